import { FIRST_ATTEMPT_MS } from './call.js'
import { Endpoints } from './endpoints.js'
import { Exchange } from './exchange.js'
import { Failure, notSent, readFailure } from './failure.js'
import { createHttp } from './platform.js'
import { Scope } from './scope.js'
import { ClusterTable } from './table.js'

/** @typedef {import('./exchange.js').HttpRequest} HttpRequest */
/** @typedef {{scope: Scope, maxSilenceMs: number}} AttemptLimits */

const TABLE_PATH = '/v1/cluster/table'

/** Sends single attempts to one cluster, and learns from their replies where to send the next. */
export class Cluster {
  #http = createHttp()
  /** The scope of the requests that no call waits for. */
  #background = new Scope()
  /** @type {Record<string, string>} */
  #headers = {}

  /** @param {string[]} urls @param {string | undefined} token */
  constructor(urls, token) {
    if (token) this.#headers.Authorization = `Bearer ${checkToken(token)}`
    // A probe of a learnt node asks for the table, because that also checks the host name and the
    // token. A configured endpoint must be ready, or the client would go back to a draining node.
    this.endpoints = new Endpoints(urls, Boolean(token), async (endpoint, isLearnt) =>
      Boolean(await this.#ask(endpoint, isLearnt ? TABLE_PATH : '/v1/health/ready')),
    )
    this.table = new ClusterTable(
      endpoint => this.#ask(endpoint, TABLE_PATH).then(parseTable),
      addresses => this.endpoints.learn(addresses),
    )
  }

  /**
   * Makes one attempt at the preferred endpoint. Throws a Failure if the attempt fails. `read` must
   * consume the body, or pass the reply on.
   * @type {<T>(request: HttpRequest, limits: AttemptLimits, read: (reply: Exchange) => Promise<T>) => Promise<T>}
   */
  async attempt(request, limits, read) {
    const endpoint = this.endpoints.preferred
    try {
      const result = await this.#exchange(endpoint, request, limits, read)
      this.noteAnswer(endpoint)
      return result
    } catch (error) {
      const { reason } = limits.scope
      if (error instanceof Failure && (!reason || reason.isTimeout)) this.noteFailure(endpoint, error)
      throw error
    }
  }

  /** @param {string} endpoint */
  noteAnswer(endpoint) {
    this.endpoints.confirm(endpoint)
    this.table.refreshIfDue(endpoint)
  }

  /** @param {string} endpoint @param {Failure} failure */
  noteFailure(endpoint, failure) {
    if (failure.isOfEndpoint) {
      this.endpoints.leave(endpoint)
      this.table.expectChange()
    } else if (!failure.isOfInvalidRequest) {
      this.noteAnswer(endpoint) // for example, a key is absent
    }
  }

  /** Closes the connections. The caller must have ended all its requests. */
  async close() {
    this.#background.cancel()
    const http = await this.#http
    http.close()
  }

  /**
   * @type {<T>(endpoint: string, request: HttpRequest, limits: AttemptLimits,
   *   read: (reply: Exchange) => Promise<T>) => Promise<T>}
   */
  async #exchange(endpoint, request, limits, read) {
    const http = await this.#http
    if (limits.scope.reason) throw notSent(limits.scope.reason.detail)
    const headers = { ...request.headers, ...this.#headers }
    const exchange = new Exchange(http, endpoint, { ...request, headers }, limits)
    try {
      await exchange.awaitReply()
      await this.#check(exchange)
      return await read(exchange)
    } catch (error) {
      exchange.close()
      throw exchange.failureOf(error)
    }
  }

  /** @param {Exchange} reply */
  async #check(reply) {
    const { status } = reply
    const cluster = [401, 403, 503].includes(status) ? undefined : reply.header('Kvorum-Cluster')
    if (cluster && (this.#headers['Kvorum-Cluster'] ??= cluster) !== cluster) {
      throw new Failure({ code: 'wrong-cluster', detail: 'the endpoints are of two clusters' })
    }
    this.table.noteEpoch(Number(reply.header('Kvorum-Epoch')))
    if (status < 200 || status > 299 || reply.header('Kvorum-Outcome') !== 'applied') throw await readFailure(reply)
  }

  /**
   * Makes one attempt of a read in the background. Returns the body, or undefined if the attempt fails.
   * @param {string} endpoint @param {string} target
   */
  #ask(endpoint, target) {
    const limits = { scope: this.#background, maxSilenceMs: FIRST_ATTEMPT_MS }
    return this.#exchange(endpoint, { method: 'GET', target }, limits, reply => reply.text()).catch(() => undefined)
  }
}

/** @param {string | undefined} text */
function parseTable(text = '') {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/**
 * Refuses a token that cannot be sent in a header. The error of the HTTP library would quote it.
 * @param {string} token
 */
function checkToken(token) {
  if (/^[!-~]+$/.test(token.trim())) return token.trim()
  throw new TypeError('a token has only visible ASCII characters')
}
