// Client of kvorum, a linearizable key-value store, for Node and browsers.
// types.d.ts documents the API. The rules are in client/README.md of the repository.

/** @typedef {import('./types.js').Client} Api */
/** @typedef {import('./types.js').Data} Data */
/** @typedef {import('./types.js').Event} WatchEvent */
/** @typedef {import('./types.js').Operation} Operation */
/** @typedef {Record<string, any>} Fields */

const FIRST_ATTEMPT_MS = 2000
const MAX_SILENCE_MS = 15_000 // a node answers, or sends a heartbeat, within 10 s
const IDEMPOTENCY_LIFETIME_MS = 100_000 // nodes keep an idempotency key for at least 120 s
const MAX_SNAPSHOT = 100_000

/** @implements {Api} */
export class Client {
  #transport

  /** @param {string | string[]} endpoints @param {import('./types.js').ClientOptions} options */
  constructor(endpoints = 'http://127.0.0.1:8080', options = {}) {
    checkOptions(options, '{ token }')
    const { token, timeoutMs = 30_000, ...rest } = options
    refuseOptions(rest)
    const urls = typeof endpoints === 'string' ? endpoints.split(',') : endpoints
    this.#transport = new Transport(urls, token, timeoutMs)
  }

  /** @type {Api['get']} */
  async get(key, options = {}) {
    checkOptions(options, '{ signal }')
    const { signal, ...query } = options
    const request = { method: 'GET', path: keyPath(key), query, signal }
    return this.#transport.call(request, reply => readItem(key, reply)).catch(nullIfAbsent)
  }

  /** @type {Api['put']} */
  async put(key, value, options = {}) {
    checkOptions(options, '{ ttlMs: 5000 }')
    // A copy, because each attempt must send the same bytes.
    const body = new Uint8Array(toBytes(value))
    const request = { ...writeRequest('PUT', keyPath(key), options), body }
    return this.#transport.call(request, readRevision)
  }

  /** @type {Api['delete']} */
  async delete(key, options = {}) {
    checkOptions(options, '{ ifRevision: 7 }')
    const request = writeRequest('DELETE', keyPath(key), options)
    return (await this.#transport.call(request, reply => reply.text()).catch(nullIfAbsent)) !== null
  }

  /** @type {Api['expire']} */
  async expire(key, options = {}) {
    checkOptions(options, '{ ttlMs: 5000 } or { expiresAt: date }')
    refuseMissing(options, EXPIRIES)
    const never = options.expiresAt ? {} : { ttl: 'none' }
    const request = writeRequest('POST', `${keyPath(key)}/expiry`, { ...never, ...options })
    return this.#transport.call(request, readRevision).catch(nullIfAbsent)
  }

  /** @type {Api['increment']} */
  async increment(key, options = {}) {
    checkOptions(options, '{ by: 5 }')
    const request = writeRequest('POST', `${keyPath(key)}/increment`, options)
    return this.#transport.call(request, async reply => BigInt(await reply.text()))
  }

  /** @type {Api['transact']} */
  async transact(transaction) {
    checkOptions(transaction, '{ then: [operation] }')
    const { compare = [], then = [], else: otherwise = [], ...options } = transaction
    const { idempotencyKey, signal, ...unknown } = options
    refuseOptions(unknown)
    refuseMissing(transaction, CHECKS)
    for (const step of [...then, ...otherwise]) {
      refuseMissing(step, step.op === 'expiry' ? EXPIRIES : CHECKS)
    }
    const request = {
      ...writeRequest('POST', '/v1/txn', options),
      body: stringifyTransaction({ compare, then, else: otherwise }),
      write: [...then, ...otherwise].some(step => step.op !== 'get'),
    }
    return this.#transport.call(request, async reply => {
      const { succeeded, replayed, results } = JSON.parse(await reply.text())
      /** @type {(step: Operation, i: number) => Item | null} */
      const result = ({ key }, i) => (results[i].status === 404 ? null : new Item(results[i], key))
      return { succeeded, results: replayed ? null : (succeeded ? then : otherwise).map(result) }
    })
  }

  /** @type {Api['list']} */
  async *list(prefix = '', options = {}) {
    checkOptions(options, '{ limit: 10 }')
    refuseUndefinedPrefix(arguments)
    let { limit = Infinity, pageSize = 1000, ...range } = options
    const size = options.snapshot ? MAX_SNAPSHOT : pageSize
    /** @type {string | undefined} */
    let cursor
    while (limit !== 0) {
      const page = await this.#page({ prefix, ...range, cursor, limit: Math.min(limit, size) })
      cursor = page.end.cursor
      limit -= page.entries.length
      if (options.snapshot && cursor && limit !== 0) {
        throw new NotApplied('invalid-request', `a snapshot has at most ${size} keys: list fewer`)
      }
      for (const entry of page.entries) yield new Item(entry)
      if (!cursor) return
    }
  }

  /** @type {Api['count']} */
  async count(prefix = '', options = {}) {
    checkOptions(options, '{ snapshot: true }')
    refuseUndefinedPrefix(arguments)
    return (await this.#page({ prefix, ...options, count: true })).end.count
  }

  /** @type {Api['watch']} */
  watch(options) {
    checkOptions(options, '{ key } or { prefix }')
    if (options.after !== '') refuseMissing(options, ['after']) // the watch would miss deletions
    return new Watch(this.#transport, options).events()
  }

  /** @type {Api['lock']} */
  async lock(name, work, options = {}) {
    checkOptions(options, '{ ttlMs: 5000 }')
    const waiter = new Waiter(this, name.replace(/[^:/]*$/, 'lock:$&'))
    const lock = await waiter.acquire(options)
    // This is awaited later, because leaving the queue can outlast the lock's TTL.
    const left = waiter.leave()
    let result, wasHeld
    try {
      result = await work(lock)
    } finally {
      wasHeld = await lock.release()
      await left
    }
    if (!wasHeld) throw new LockLost('lock-lost', `${name} was lost before the work ended`)
    return result
  }

  /**
   * Reads one whole page before returning it, so that a retry never yields a key twice.
   * @type {(options: Fields) => Promise<{entries: Fields[], end: Fields}>}
   */
  #page({ signal, ...query }) {
    return this.#transport.call({ method: 'GET', path: '/v1/kv', query, signal }, async reply => {
      const entries = []
      for await (const line of reply.lines()) entries.push(JSON.parse(line))
      const end = entries.pop()
      const canContinue = entries.length > 0 && end.cursor && !query.snapshot
      if (!end.complete && !canContinue) throw new Failure(end.problem)
      return { entries, end }
    })
  }
}

// Errors

export class KvorumError extends Error {
  name = 'KvorumError'

  /** @param {string} code @param {string} detail */
  constructor(code, detail) {
    super(`${code}: ${detail}`)
    this.code = code
  }
}

export class NotApplied extends KvorumError {
  name = 'NotApplied'
  temporary = false
}

export class UnknownOutcome extends KvorumError {
  name = 'UnknownOutcome'
  idempotencyKey = ''
}

export class ConditionFailed extends NotApplied {
  name = 'ConditionFailed'
  revision = 0
}

export class LockHeld extends NotApplied {
  name = 'LockHeld'
  temporary = true
}

export class LockLost extends KvorumError {
  name = 'LockLost'
}

/** @param {unknown} error */
function nullIfAbsent(error) {
  if (error instanceof NotApplied && error.code === 'not-found') return null
  throw error
}

/** @param {unknown} error */
function ignoreKvorumError(error) {
  if (!(error instanceof KvorumError)) throw error
}

/**
 * Rejects options that are not a plain object. A number or a Date has no fields, so it would
 * otherwise be silently treated as empty options.
 * @param {unknown} options @param {string} example
 */
function checkOptions(options, example) {
  if (Object.prototype.toString.call(options) !== '[object Object]') {
    throw new TypeError(`give options as an object, as in ${example}`)
  }
}

// Each of these options adds a check to a write.
const CHECKS = ['compare', 'ifRevision', 'ifAbsent', 'ifPresent', 'min', 'max', 'idempotencyKey']
// Without these options, an expiry operation removes the key's expiry.
const EXPIRIES = ['ttlMs', 'expiresAt']
const ABSENT_KEY_ADVICE = '; only put takes ifAbsent, for a key that must not exist'

/**
 * Refuses options that are given without a value. Such a value usually comes from a failed lookup,
 * as in item?.revision, and ignoring the option would silently change what the call does.
 * @param {Fields} options @param {string[]} names
 */
function refuseMissing(options, names) {
  for (const name of names) {
    if (!(name in options) || !isMissing(options[name])) continue
    if (name === 'ifRevision' && options.ifAbsent) continue
    if (['ifAbsent', 'ifPresent'].includes(name) && options[name] === false) continue
    const advice = name === 'ifRevision' ? ABSENT_KEY_ADVICE : ''
    const value = JSON.stringify(options[name])
    throw new TypeError(`${name} is ${value}: give it a value, or leave it out${advice}`)
  }
}

/**
 * Refuses an undefined prefix, which the default parameter would turn into all keys.
 * @param {IArguments} given
 */
function refuseUndefinedPrefix(given) {
  if (given.length > 0 && given[0] === undefined) {
    throw new TypeError("the prefix is undefined: give it a value, or '' for all keys")
  }
}

/** @param {any} value */
function isMissing(value) {
  return [undefined, null, false, ''].includes(value)
}

/** @param {Fields} unknown */
function refuseOptions(unknown) {
  for (const name in unknown) throw new TypeError(`there is no option ${name}: see types.d.ts`)
}

// Endpoints, retries and outcomes

// Nodes record these refusals of a single write under its idempotency key, so they cover all
// attempts.
const RECORDED = ['precondition-failed', 'not-found', 'not-a-number', 'number-out-of-range']
const RETRY_STATUSES = [408, 421, 429, 500, 502, 503, 504]
// Nodes and proxies reject a malformed or unauthorized request with these, before executing it.
const INVALID_STATUSES = [400, 401, 403, 405, 413, 414, 422, 431]
// A browser resends a request automatically if a reused connection breaks.
const FETCH_MAY_RESEND = !(globalThis.navigator?.userAgent ?? 'Node.js').startsWith('Node.js')

/**
 * @typedef {object} ApiRequest
 * @property {string} method
 * @property {string} path
 * @property {Fields} query Nodes refuse unknown names, so a misspelt option is not ignored.
 * @property {Fields} [headers]
 * @property {BodyInit} [body]
 * @property {boolean} [write]
 * @property {string} [idempotencyKey] Set only if the caller supplied an idempotency key.
 * @property {AbortSignal} [signal]
 */

/** Sends requests to the endpoints of one cluster. */
class Transport {
  #endpoints
  #preferred
  #timeoutMs
  /** @type {Fields} */
  #headers

  /** @param {string[]} endpoints @param {string | undefined} token @param {number} timeoutMs */
  constructor(endpoints, token, timeoutMs) {
    if (!endpoints.length) throw new TypeError('give an endpoint, such as http://127.0.0.1:8080')
    if (!(timeoutMs > 0 && timeoutMs <= IDEMPOTENCY_LIFETIME_MS)) {
      throw new RangeError(`timeoutMs must be above 0 and at most ${IDEMPOTENCY_LIFETIME_MS}`)
    }
    this.#endpoints = [...new Set(endpoints.map(text => parseEndpoint(text, Boolean(token))))]
    this.#preferred = this.#endpoints[0]
    this.#timeoutMs = timeoutMs
    this.#headers = token ? { Authorization: `Bearer ${token.trim()}` } : {}
  }

  /**
   * Sends a request until `read` returns. `read` must consume the body, or pass the reply on.
   * @type {<T>(request: ApiRequest, read: (reply: Exchange) => Promise<T>) => Promise<T>}
   */
  async call(request, read) {
    const { method, body, signal } = request
    const target = request.path + formatQuery(request.query)
    const attempts = new Attempts(request, this.#timeoutMs, this.#endpoints.length)
    let endpoint = this.#preferred
    while (!signal?.aborted) {
      const headers = new Headers({ ...request.headers, ...this.#headers })
      if (request.write) headers.set('Idempotency-Key', `"${attempts.idempotencyKey}"`)
      const exchange = new Exchange(endpoint, attempts.nextTimeout(), signal)
      try {
        await exchange.send(target, { method, headers, body })
        await this.#check(exchange)
        return await read(exchange)
      } catch (error) {
        exchange.close()
        const failure = error instanceof Failure ? error : noReply(exchange, error)
        const cancelled = signal?.aborted && signal.reason?.name !== 'TimeoutError'
        if (failure.temporary && !failure.isConflict && !cancelled) endpoint = this.leave(endpoint)
        if (!(await attempts.waitForRetry(failure, exchange))) break
      }
    }
    throw attempts.error()
  }

  /**
   * Makes later calls avoid an endpoint, and returns the next endpoint.
   * @param {string} endpoint
   */
  leave(endpoint) {
    const next = this.#endpoints[this.#endpoints.indexOf(endpoint) + 1] ?? this.#endpoints[0]
    if (this.#preferred === endpoint) this.#preferred = next
    return next
  }

  /** @param {Exchange} reply */
  async #check(reply) {
    const { ok, status, headers } = reply.response
    const cluster = [401, 403, 503].includes(status) ? null : headers.get('Kvorum-Cluster')
    if (cluster && (this.#headers['Kvorum-Cluster'] ??= cluster) !== cluster) {
      throw new Failure({ code: 'wrong-cluster', detail: 'the endpoints are of two clusters' })
    }
    if (!ok || headers.get('Kvorum-Outcome') !== 'applied') throw await readFailure(reply)
  }
}

/** Tracks the failed attempts of one call, and decides on retries and on the final outcome. */
class Attempts {
  /** @type {Failure[]} */
  failures = []
  timeouts = 0
  // The wall clock keeps running while the machine is suspended.
  repeatDeadline = Date.now() + IDEMPOTENCY_LIFETIME_MS

  /** @param {ApiRequest} request @param {number} timeoutMs @param {number} endpoints */
  constructor(request, timeoutMs, endpoints) {
    this.request = request
    this.endpoints = endpoints
    this.deadline = performance.now() + timeoutMs
    this.idempotencyKey = request.idempotencyKey || randomId()
  }

  nextTimeout() {
    const first = this.endpoints > 1 ? FIRST_ATTEMPT_MS : MAX_SILENCE_MS
    return Math.min(first * 2 ** this.timeouts, this.#timeLeft())
  }

  /**
   * Waits until the next attempt is due. Returns false if the call should give up.
   * @param {Failure} failure @param {Exchange} exchange
   */
  async waitForRetry(failure, exchange) {
    const count = this.failures.push(failure)
    if (exchange.timedOut) this.timeouts++
    const misconfigured = this.#isMisconfigured()
    if (!failure.temporary || (misconfigured && count >= 2 * this.endpoints)) return false
    let pause = backoff(count)
    if (failure.status === 429 || (count >= this.endpoints && !misconfigured)) {
      pause = Math.max(pause, Math.min(failure.retryAfterMs, this.#timeLeft() / 2))
    }
    // Retry a write only if the time left lets a node refuse it again. If the deadline interrupted
    // the attempt, a write that is now known to be not applied would get an unknown outcome.
    const took = performance.now() - exchange.begun
    const needed = this.request.write && this.#isNotApplied() ? took + 100 : 0
    if (pause + needed >= this.#timeLeft()) return false
    await sleep(pause, this.request.signal)
    return this.#timeLeft() > 0 && Date.now() < this.repeatDeadline
  }

  error() {
    const { request, failures, idempotencyKey } = this
    const { code, detail, temporary, revision } = request.signal?.aborted
      ? new Failure({ code: 'aborted', detail: String(request.signal.reason) })
      : failures.reduce((reason, next) => (next.status || !reason.status ? next : reason))
    if (request.write && !this.#isNotApplied()) {
      const error = new UnknownOutcome(code, `the write may or may not take effect: ${detail}`)
      return Object.assign(error, { idempotencyKey })
    }
    if (code === 'precondition-failed') {
      return Object.assign(new ConditionFailed(code, detail), { revision })
    }
    const error = new NotApplied(code, detail)
    return Object.assign(error, { temporary: temporary && !this.#isMisconfigured() })
  }

  #isNotApplied() {
    const last = this.failures.at(-1)
    if (!last) return !this.request.idempotencyKey
    const recorded = RECORDED.includes(last.code) && this.request.path !== '/v1/txn'
    if (recorded && Date.now() < this.repeatDeadline) return true
    const hasUnseenAttempts = FETCH_MAY_RESEND || this.request.idempotencyKey
    if (hasUnseenAttempts && !this.failures.every(f => INVALID_STATUSES.includes(f.status))) {
      return false
    }
    return !this.failures.some(failure => failure.mayBeApplied)
  }

  #isMisconfigured() {
    return this.failures.every(({ code }) => code === 'wrong-cluster' || code === 'bad-certificate')
  }

  #timeLeft() {
    return this.deadline - performance.now()
  }
}

/** One request with its reply. It is aborted if the endpoint is silent for timeoutMs. */
class Exchange {
  response = Response.error()
  begun = performance.now()
  timedOut = false
  #controller = new AbortController()
  /** @type {ReadableStreamDefaultReader<Uint8Array> | undefined} */
  #reader
  /** @type {((error: Error) => void) | undefined} */
  #interrupt

  /** @param {string} endpoint @param {number} timeoutMs @param {AbortSignal} [signal] */
  constructor(endpoint, timeoutMs, signal) {
    this.endpoint = endpoint
    this.timeoutMs = timeoutMs
    this.signal = signal
    signal?.addEventListener('abort', this.close)
  }

  close = () => {
    this.signal?.removeEventListener('abort', this.close)
    this.#controller.abort()
    // In some versions of Node, fetch ignores its signal after a garbage collection.
    this.#interrupt?.(new Error('aborted'))
    this.#reader?.cancel().catch(() => {})
  }

  /** @param {string} target @param {RequestInit} init */
  async send(target, init) {
    init = { ...init, signal: this.#controller.signal, cache: 'no-store', redirect: 'manual' }
    this.response = await this.#inTime(fetch(this.endpoint + target, init))
    this.#reader = this.response.body?.getReader()
  }

  async bytes() {
    const chunks = []
    for await (const chunk of this.#chunks()) chunks.push(chunk)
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
    for await (const chunk of this.#chunks()) {
      const lines = decoder.decode(chunk, { stream: true }).split('\n')
      lines[0] = rest + lines[0]
      rest = lines.pop() ?? ''
      yield* lines
    }
  }

  async *#chunks() {
    while (this.#reader) {
      // Without this check, an aborted body would look complete.
      if (this.#controller.signal.aborted) throw new Error('aborted')
      const { value } = await this.#inTime(this.#reader.read())
      if (!value) break
      yield value
    }
    this.signal?.removeEventListener('abort', this.close)
  }

  /** @type {<T>(step: Promise<T>) => Promise<T>} */
  #inTime(step) {
    const timer = setTimeout(() => {
      this.timedOut = true
      this.close()
    }, this.timeoutMs)
    return new Promise((resolve, reject) => {
      this.#interrupt = reject
      step.then(resolve, reject)
    }).finally(() => clearTimeout(timer))
  }
}

/** The failure of one attempt. The status 0 means that there was no complete reply. */
class Failure {
  /** @param {Fields} problem */
  constructor(problem, mayBeApplied = true, retryAfterMs = 0) {
    const { code, title, detail, status = 0, revision = 0 } = problem
    this.code = code
    this.detail = detail ?? title ?? ''
    this.status = status
    this.revision = revision
    this.mayBeApplied = mayBeApplied
    this.retryAfterMs = retryAfterMs
    this.isConflict = code === 'transaction-conflict'
    this.temporary = !status || RETRY_STATUSES.includes(status) || this.isConflict
  }
}

/** @param {Exchange} reply */
async function readFailure(reply) {
  const { status, headers } = reply.response
  const outcome = headers.get('Kvorum-Outcome')
  const body = await reply.text()
  if (!outcome) {
    const detail = `status ${status} from a proxy or another server: ${body.slice(0, 200)}`
    return new Failure({ code: 'no-reply', detail, status }, !INVALID_STATUSES.includes(status))
  }
  const problem = { ...JSON.parse(body), status }
  // With these errors, this attempt was not applied. A node reports "unknown" only because it
  // cannot rule out earlier attempts, which the client tracks on its own.
  const refused =
    ['overloaded', 'transaction-conflict'].includes(problem.code) || [503, 507].includes(status)
  const retryAfterMs = 1000 * Number(headers.get('Retry-After')) || 0
  return new Failure(problem, outcome !== 'not-applied' && !refused, retryAfterMs)
}

/**
 * Returns the failure of an attempt without a complete reply. Only Node reports the cause, so in a
 * browser the request always counts as possibly sent.
 * @param {Exchange} exchange @param {any} error
 */
function noReply({ endpoint, timedOut, response }, error) {
  const cause = error.cause?.errors?.[0] ?? error.cause ?? error
  const detail = `${endpoint}: ${timedOut ? 'timed out' : cause.message}`
  if (/CERT|UNABLE_TO_VERIFY/.test(cause.code)) {
    const advice = "set NODE_EXTRA_CA_CERTS to a file with the output of 'kvorum secret ca'"
    return new Failure({ code: 'bad-certificate', detail: `${detail}: ${advice}` }, false)
  }
  const connected = !['connect', 'getaddrinfo'].includes(cause.syscall)
  const page = globalThis.location
  const mayBeBlocked = page && page.origin !== endpoint && !timedOut && !response.status
  const advice = mayBeBlocked
    ? `: if the node runs, it needs ${page.host} in --allowed-hosts, and for TLS a trusted certificate`
    : ''
  return new Failure({ code: 'no-reply', detail: detail + advice }, connected)
}

/** @param {string} text @param {boolean} hasToken */
function parseEndpoint(text, hasToken) {
  if (!/^https?:\/\/[^/@?#]+\/?$/.test(text.trim())) {
    throw new TypeError('write each endpoint as http://host:port or https://host:port')
  }
  const { protocol, hostname, origin } = new URL(text)
  if (hasToken && protocol === 'http:' && !/^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname)) {
    throw new TypeError(`a token is not sent over plain HTTP to ${hostname}: use https://`)
  }
  return origin
}

/** @param {number} failures */
function backoff(failures) {
  return (Math.min(12.5 * 2 ** failures, 1000) * (1 + Math.random())) / 2
}

/**
 * Returns early if the signal aborts.
 * @param {number} ms @param {AbortSignal} [signal]
 */
function sleep(ms, signal) {
  return new Promise(resolve => {
    const wake = () => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', wake)
      resolve(undefined)
    }
    const timer = setTimeout(wake, Math.min(ms, 2 ** 31 - 1)) // a longer timer fires at once
    signal?.addEventListener('abort', wake)
    if (signal?.aborted) wake()
  })
}

/** @type {(ms: number) => AbortSignal} */
function abortAfter(ms) {
  // @ts-ignore: TypeScript knows AbortSignal.timeout only from version 4.9
  return AbortSignal.timeout(Math.ceil(Math.min(ms, IDEMPOTENCY_LIFETIME_MS)))
}

function randomId() {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), hex).join('')
}

// Watches

class Watch {
  wasConnected = false
  failures = 0
  // Since the last reset:
  hasEvents = false
  isReady = false

  /** @param {Transport} transport @param {import('./types.js').WatchOptions} options */
  constructor(transport, { after = '', fromNow, signal, ...query }) {
    this.transport = transport
    this.query = { ...query, from: fromNow && 'now' }
    this.signal = signal
    this.id = after
    this.mayReset = !after && !fromNow
  }

  /** @returns {AsyncGenerator<WatchEvent, void>} */
  async *events() {
    while (!this.signal?.aborted) {
      if (this.hasEvents && !this.id) {
        this.hasEvents = this.isReady = false
        yield { kind: 'reset', id: '' }
      }
      try {
        for await (const event of this.#connection()) {
          this.failures = 0
          this.hasEvents = true
          yield event
        }
      } catch (error) {
        if (!(error instanceof NotApplied)) throw error
        if (error.code === 'aborted') return
        if (error.code === 'watch-gap' && this.mayReset) this.id = ''
        else if (!(this.wasConnected && error.temporary)) throw error
      }
      await sleep(backoff(++this.failures), this.signal)
    }
  }

  /** @returns {AsyncGenerator<WatchEvent, void>} */
  async *#connection() {
    const { query, signal } = this
    const headers = this.id ? { 'Last-Event-ID': this.id } : {}
    const request = { method: 'GET', path: '/v1/watch', query, headers, signal }
    const reply = await this.transport.call(request, async reply => reply)
    reply.timeoutMs = MAX_SILENCE_MS
    this.wasConnected = true
    for await (const { event: kind, id = this.id, data = '{}' } of readMessages(reply)) {
      const entry = JSON.parse(data)
      this.id = id
      if (entry.code === 'watch-gap') throw new NotApplied(entry.code, entry.detail)
      if (kind === 'end' || signal?.aborted) break
      if (kind === 'ready' && !this.isReady) {
        this.isReady = true
        yield { kind, id }
      } else if (['put', 'deleted', 'expired'].includes(kind)) {
        const item = new Item(entry)
        const previous = entry.previous && new Item(entry.previous, item.keyBytes)
        yield { kind, id, item, previous }
      }
    }
    if (!signal?.aborted) this.transport.leave(reply.endpoint)
  }
}

/**
 * Yields the fields of each complete server-sent event.
 * @param {Exchange} reply
 */
async function* readMessages(reply) {
  /** @type {Fields} */
  let fields = {}
  try {
    for await (const line of reply.lines()) {
      if (line) {
        const [name] = line.split(': ', 1)
        fields[name] = line.slice(name.length + 2)
      } else {
        yield fields
        fields = {}
      }
    }
  } catch {
    // A watch resumes in the same way whether its connection ends or breaks.
  } finally {
    reply.close()
  }
}

// Locks. They use the same keys, values and queue as the Go package client/lock.

const MIN_TTL_MS = 100
const TICKET_TTL_MS = 5000
// Listing the queue needs all shards, but a lock must keep working as long as its own shard works.
const QUEUE_TIMEOUT_MS = 2000
const MAX_POLL_INTERVAL_MS = 250
const CLEANUP_TIMEOUT_MS = 2000 // to delete the key after an acquisition has failed

class Lock {
  #client
  #ttlMs
  #renewed = performance.now() // before the request is sent, so the key outlives our deadline
  #end = new AbortController()
  lost = this.#end.signal
  token = 0

  /** @param {Api} client @param {string} key @param {number} ttlMs @param {string} holder */
  constructor(client, key, ttlMs, holder) {
    this.#client = client
    this.#ttlMs = ttlMs
    this.condition = { key, value: JSON.stringify({ value: holder, id: randomId() }) }
  }

  /** @param {AbortSignal} [signal] */
  async tryAcquire(signal) {
    const { key, value } = this.condition
    try {
      const options = { ifAbsent: true, ttlMs: this.#ttlMs, signal }
      this.token = await this.#client.put(key, value, options)
      // If the reply was slow, the lock needs a renewal before it is used.
      if (this.#timeLeft() < this.#ttlMs / 2) await this.#renew(signal)
    } catch (error) {
      if (error instanceof ConditionFailed) return false
      await this.release(CLEANUP_TIMEOUT_MS) // the key may have been created
      throw error
    }
    if (this.#timeLeft() < this.#ttlMs / 2) return this.release().then(() => false)
    void this.#keepRenewing()
    void this.#awaitDeadline()
    return true
  }

  isLost() {
    return this.lost.aborted || this.#timeLeft() <= 0
  }

  /** Releases the lock. Returns false if the lock is known to have been lost before. */
  async release(timeoutMs = this.#ttlMs) {
    const wasHeld = !this.isLost()
    this.#lose()
    const signal = abortAfter(timeoutMs) // if the deletion fails, the key expires
    const found = await this.#ifHeld({ op: 'delete' }, signal).catch(ignoreKvorumError)
    // A missing key means that the lock was lost, unless the deadline has passed by now: then the
    // key may simply have expired during this call.
    return wasHeld && (found !== false || this.#timeLeft() <= 0)
  }

  async #keepRenewing() {
    const ttl = this.#ttlMs
    for (;;) {
      await sleep(Math.max(this.#renewed + ttl / 3 - performance.now(), ttl / 20), this.lost)
      if (this.isLost()) return
      // The loop retries until the lock's deadline.
      await this.#renew(abortAfter(ttl / 4)).catch(ignoreKvorumError)
    }
  }

  async #awaitDeadline() {
    while (!this.isLost()) await sleep(this.#timeLeft(), this.lost)
    this.#lose()
  }

  /** @param {AbortSignal} [signal] */
  async #renew(signal) {
    const begun = performance.now()
    if (await this.#ifHeld({ op: 'expiry', ttlMs: this.#ttlMs }, signal)) this.#renewed = begun
    else this.#lose()
  }

  /** @param {{op: 'delete'} | {op: 'expiry', ttlMs: number}} step @param {AbortSignal} [signal] */
  async #ifHeld(step, signal) {
    const then = [{ ...step, key: this.condition.key }]
    return (await this.#client.transact({ compare: [this.condition], then, signal })).succeeded
  }

  #lose() {
    this.#end.abort(new LockLost('lock-lost', `${this.condition.key} is no longer held`))
  }

  #timeLeft() {
    return this.#renewed + 0.9 * this.#ttlMs - performance.now()
  }
}

/**
 * One caller in the queue of a lock. The queue only decides who tries next, so its errors are
 * ignored.
 */
class Waiter {
  ticket = ''
  nextNumber = 0 // the number for a new ticket; 0 until the queue has been listed
  storeAt = 0

  /** @param {Api} client @param {string} key */
  constructor(client, key) {
    this.client = client
    this.key = key
    this.prefix = `${key}/queue/`
  }

  /** @param {import('./types.js').LockOptions} options */
  async acquire({ ttlMs = 15_000, waitMs = Infinity, holder = '', signal, ...rest }) {
    refuseOptions(rest)
    if (!(ttlMs >= MIN_TTL_MS)) throw new RangeError(`ttlMs must be at least ${MIN_TTL_MS}`)
    const deadline = performance.now() + waitMs
    try {
      for (let polls = 1; !signal?.aborted; polls++) {
        const lock = (await this.#hasTurn(signal)) && new Lock(this.client, this.key, ttlMs, holder)
        if (lock && (await lock.tryAcquire(signal))) return lock
        if (performance.now() >= deadline) break
        await this.#keepPlace()
        await sleep(Math.min(backoff(polls), MAX_POLL_INTERVAL_MS), signal)
      }
    } catch (error) {
      if (!signal?.aborted) {
        await this.leave()
        throw error
      }
    }
    await this.leave()
    throw new LockHeld('lock-held', `somebody else has ${this.key}`)
  }

  async leave() {
    if (this.ticket) await this.#write({ op: 'delete', key: this.ticket })
  }

  /** @param {AbortSignal} [signal] */
  async #hasTurn(signal) {
    if (await this.#isBehindOthers().catch(ignoreKvorumError)) return false
    // Poll with a read, because a failed write would add an entry to the Raft log.
    return !this.ticket || !(await this.client.get(this.key, { signal }))
  }

  async #isBehindOthers() {
    const options = { keysOnly: true, signal: abortAfter(QUEUE_TIMEOUT_MS) }
    let ahead
    for await (const { keyBytes, ttlMs } of this.client.list(this.prefix, options)) {
      const key = new TextDecoder().decode(keyBytes)
      const match = /^(\d{12})-/.exec(key.slice(this.prefix.length))
      if (match && ttlMs && (!this.ticket || key < this.ticket)) ahead = Number(match[1])
    }
    this.nextNumber = (ahead ?? 0) + 1
    return ahead !== undefined
  }

  async #keepPlace() {
    if (!this.nextNumber || performance.now() < this.storeAt) return
    this.ticket ||= `${this.prefix}${String(this.nextNumber).padStart(12, '0')}-${randomId()}`
    this.storeAt = performance.now() + TICKET_TTL_MS / 3
    await this.#write({ op: 'put', key: this.ticket, value: '', ttlMs: TICKET_TTL_MS })
  }

  /** @param {Operation} step */
  async #write(step) {
    const signal = abortAfter(QUEUE_TIMEOUT_MS)
    await this.client.transact({ then: [step], signal }).catch(ignoreKvorumError)
  }
}

// Keys, values and numbers, and their forms in the HTTP API

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

class Item {
  /** @param {Fields} entry @param {Data} key */
  constructor(entry, key = decodeField(entry, 'key')) {
    const prefix = decodeField(entry, 'prefix')
    this.isPrefix = prefix.length > 0
    this.keyBytes = this.isPrefix ? prefix : toBytes(key)
    this.value = decodeField(entry, 'value')
    this.revision = entry.revision ?? 0
    this.ttlMs = entry.ttl_ms
    this.expiresAt = entry.expires_at ? new Date(entry.expires_at) : undefined
  }

  get key() {
    return utf8.decode(this.keyBytes)
  }

  get text() {
    return utf8.decode(this.value)
  }
}

/** @param {Data} key @param {Exchange} reply */
async function readItem(key, reply) {
  const [left, at] = ['In', 'At'].map(name => reply.response.headers.get(`Kvorum-Expires-${name}`))
  const expiry = left && !at ? { ttl_ms: Math.round(1000 * Number(left)) } : { expires_at: at }
  return new Item({ value: await reply.bytes(), revision: revisionOf(reply), ...expiry }, key)
}

/** @param {Exchange} reply */
async function readRevision(reply) {
  await reply.bytes() // drain the body so that the connection can be reused
  return revisionOf(reply)
}

/** @param {Exchange} reply */
function revisionOf(reply) {
  return Number(String(reply.response.headers.get('ETag')).split('"')[1])
}

/** @type {(method: string, path: string, options: Fields) => ApiRequest} */
function writeRequest(method, path, options) {
  refuseMissing(options, CHECKS)
  const { ifAbsent, ifPresent, ifRevision, ttlMs, idempotencyKey, signal, ...query } = options
  if (ifRevision === 0) throw new RangeError(`ifRevision is 0, which no key has${ABSENT_KEY_ADVICE}`)
  if (ifAbsent && (ifPresent || !isMissing(ifRevision))) {
    throw new TypeError('ifAbsent excludes ifPresent and ifRevision: give only one condition')
  }
  /** @type {Fields} */
  const headers = {}
  if (ifAbsent) headers['If-None-Match'] = '*'
  if (ifPresent) headers['If-Match'] = '*'
  if (!isMissing(ifRevision)) headers['If-Match'] = `"${formatValue(ifRevision)}"`
  if (ttlMs !== undefined) query.ttl = `${formatValue(ttlMs)}ms`
  return { method, path, query, headers, write: true, idempotencyKey, signal }
}

/** @param {Data} key */
function keyPath(key) {
  const escaped = percentEncode(key)
  if (/^(%2e){1,2}$/.test(escaped)) {
    throw new TypeError('fetch removes the keys "." and ".." from a URL: use a transaction')
  }
  return `/v1/kv/${escaped}`
}

/** @param {Fields} query */
function formatQuery(query) {
  const pairs = Object.entries(query)
    .filter(([, value]) => value !== undefined && value !== false)
    .map(([name, value]) => `${snakeCase(name)}=${percentEncode(formatValue(value))}`)
  return pairs.length ? `?${pairs.join('&')}` : ''
}

/** @param {Data | number | bigint | boolean | Date} value @returns {Data} */
function formatValue(value) {
  if (typeof value === 'number' && !Number.isSafeInteger(value)) {
    throw new RangeError(`${value} is no safe integer: round it, or use a bigint`)
  }
  if (value instanceof Date) return value.toISOString()
  return typeof value === 'object' ? value : String(value)
}

/**
 * Builds the JSON of a transaction by hand, because JSON.stringify cannot write a bigint.
 * @param {Record<string, Fields[]>} lists
 */
function stringifyTransaction(lists) {
  /** @param {Fields} step */
  const stringify = step => `{${Object.entries(step).flatMap(stringifyField)}}`
  return `{${Object.entries(lists).map(([name, steps]) => `"${name}":[${steps.map(stringify)}]`)}}`
}

/** @param {[string, any]} field */
function stringifyField([name, value]) {
  if (value === undefined) return []
  if (name === 'key' || name === 'value') {
    const bytes = toBytes(value)
    if (typeof value !== 'string') {
      return `"${name}_base64":"${btoa(Array.from(bytes, b => String.fromCharCode(b)).join(''))}"`
    }
  }
  const isNumber = typeof value === 'number' || typeof value === 'bigint'
  const json = isNumber ? formatValue(value) : JSON.stringify(value)
  return `${JSON.stringify(snakeCase(name))}:${json}`
}

/** @param {Fields} entry @param {string} name */
function decodeField(entry, name) {
  const base64 = entry[`${name}_base64`]
  return base64 ? Uint8Array.from(atob(base64), c => c.charCodeAt(0)) : toBytes(entry[name] ?? '')
}

/** @param {Data} data */
function toBytes(data) {
  if (data instanceof Uint8Array) return data
  // Reject lone surrogates. TextEncoder would replace them, so different keys could become equal.
  const isText = typeof data === 'string' && !/\p{Surrogate}/u.test(data)
  if (isText) return new TextEncoder().encode(data)
  throw new TypeError('keys and values are well-formed strings or Uint8Arrays')
}

/** @param {Data} data */
function percentEncode(data) {
  return Array.from(toBytes(data), b => String.fromCharCode(b).replace(/\W/, `%${hex(b)}`)).join('')
}

/** @param {number} byte */
function hex(byte) {
  return byte.toString(16).padStart(2, '0')
}

/** @param {string} name */
function snakeCase(name) {
  return name.replace(/[A-Z]/g, letter => `_${letter.toLowerCase()}`)
}
