import { Failure } from './failure.js'

/** @typedef {import('./scope.js').Scope} Scope */

/**
 * @typedef {object} HttpRequest
 * @property {string} method
 * @property {string} target The path and the query.
 * @property {Record<string, string>} [headers]
 * @property {import('../types.js').Data} [body]
 *
 * @typedef {object} Reply
 * @property {number} status
 * @property {(name: string) => string | undefined} header
 * @property {() => Promise<Uint8Array | undefined>} read Returns undefined at the end of the body.
 *
 * @typedef {object} SentRequest
 * @property {Promise<Reply>} reply
 * @property {() => void} abort
 * @property {() => boolean} mayHaveArrived False proves that the endpoint has not got the request.
 *
 * @typedef {object} Http
 * @property {(endpoint: string, request: HttpRequest) => SentRequest} send
 * @property {(endpoint: string) => void} discredit Stops using the connections that exist now.
 * @property {() => void} close
 */

/** One request with its reply. It ends if its scope is cancelled, or the endpoint is silent for too long. */
export class Exchange {
  status = 0
  timedOut = false
  #http
  #request
  #hasEnded = false
  #removeListener = () => {}
  /** @type {Reply | undefined} */
  #reply
  /** @type {((error: Error) => void) | undefined} */
  #interrupt

  /**
   * Sends the request.
   * @param {Http} http @param {string} endpoint @param {HttpRequest} request
   * @param {{scope: Scope, maxSilenceMs: number}} limits
   */
  constructor(http, endpoint, request, { scope, maxSilenceMs }) {
    this.endpoint = endpoint
    this.maxSilenceMs = maxSilenceMs
    this.#http = http
    this.#request = http.send(endpoint, request)
    this.#request.reply.catch(() => {}) // after close, nobody waits for the reply
    this.#removeListener = scope.onCancel(reason => (reason.isTimeout ? this.#timeOut() : this.close()))
  }

  /** Waits for the status and the headers of the reply. */
  async awaitReply() {
    this.#reply = await this.#inTime(() => this.#request.reply)
    this.status = this.#reply.status
  }

  /** @param {string} name */
  header(name) {
    return this.#reply?.header(name)
  }

  async bytes() {
    const chunks = []
    for (let chunk; (chunk = await this.#read()); ) chunks.push(chunk)
    const all = new Uint8Array(chunks.reduce((sum, chunk) => sum + chunk.length, 0))
    let offset = 0
    for (const chunk of chunks) {
      all.set(chunk, offset)
      offset += chunk.length
    }
    return all
  }

  async text() {
    return new TextDecoder().decode(await this.bytes())
  }

  /** Yields only complete lines. */
  async *lines() {
    const decoder = new TextDecoder()
    let rest = ''
    for (let chunk; (chunk = await this.#read()); ) {
      const lines = decoder.decode(chunk, { stream: true }).split('\n')
      lines[0] = rest + lines[0]
      rest = lines.pop() ?? ''
      yield* lines
    }
  }

  /** Aborts the request, unless its reply has been read to the end. */
  close() {
    if (this.#hasEnded) return
    this.#end()
    this.#request.abort()
    this.#interrupt?.(new Error('aborted'))
  }

  /**
   * Describes an error that occurred while the reply was awaited, read or parsed.
   * @param {any} error
   */
  failureOf(error) {
    if (error instanceof Failure) return error
    const cause = error.errors?.[0] ?? error // Node may have tried several addresses
    // The message of a parser would quote keys and values.
    const message = cause instanceof SyntaxError ? 'the reply is malformed' : cause.message
    const detail = `${this.endpoint}: ${this.timedOut ? 'timed out' : message}`
    const attempt = { mayBeApplied: this.#request.mayHaveArrived(), timedOut: this.timedOut }
    if (/CERT|UNABLE_TO_VERIFY/.test(cause.code)) {
      const advice = "set NODE_EXTRA_CA_CERTS to a file with the output of 'kvorum secret ca'"
      return new Failure({ code: 'bad-certificate', detail: `${detail}: ${advice}` }, attempt)
    }
    return new Failure({ code: 'no-reply', detail }, attempt)
  }

  async #read() {
    const chunk = await this.#inTime(() => /** @type {Reply} */ (this.#reply).read())
    if (!chunk) this.#end()
    return chunk
  }

  /** @type {<T>(step: () => Promise<T>) => Promise<T>} */
  async #inTime(step) {
    // Without this check, an aborted body would look complete.
    if (this.#hasEnded) throw new Error('aborted')
    const timer = setTimeout(() => this.#timeOut(), this.maxSilenceMs)
    try {
      return await new Promise((resolve, reject) => {
        this.#interrupt = reject
        step().then(resolve, reject)
      })
    } catch (error) {
      if (!this.#hasEnded) this.#http.discredit(this.endpoint) // the connection broke
      throw error
    } finally {
      clearTimeout(timer)
    }
  }

  #timeOut() {
    this.timedOut = true
    this.#http.discredit(this.endpoint)
    this.close()
  }

  #end() {
    this.#hasEnded = true
    this.#removeListener()
  }
}
