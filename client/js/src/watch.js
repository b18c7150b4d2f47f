import { MAX_SILENCE_MS } from './call.js'
import { formatQuery } from './encoding.js'
import { NotApplied } from './errors.js'
import { Failure } from './failure.js'
import { Item } from './item.js'
import { Scope, backoff, sleep } from './scope.js'

/** @typedef {import('../types.js').Event} WatchEvent */
/** @typedef {import('./encoding.js').Fields} Fields */

/** How long a watch may try to resume before the application is told. A quick failover stays hidden. */
const STALE_AFTER_MS = 2000
const CHANGES = ['put', 'deleted', 'expired']

/**
 * Returns the events of a watch, which connects when the iteration begins.
 * @param {import('./transport.js').Transport} transport @param {Fields} options
 * @param {import('./call.js').Limits} limits @returns {import('../types.js').Watch}
 */
export function watch(transport, options, limits) {
  const state = new Watch(transport, options)
  const events = state.events(limits)
  // A generator does not return while it waits for an event, so the watch is cancelled first.
  const returnWhenIdle = events.return.bind(events)
  const stop = () => {
    state.cancel()
    return returnWhenIdle()
  }
  return Object.assign(events, { return: stop, [Symbol.asyncDispose]: async () => void (await stop()) })
}

/** The time from the loss of a watch's connection until the copy is current again. */
class Outage {
  isReported = false
  #grace

  /** @param {Failure} cause @param {Scope} parent */
  constructor(cause, parent) {
    this.cause = cause
    this.#grace = new Scope({ parent, timeoutMs: STALE_AFTER_MS })
  }

  /** @param {Failure} cause Why an attempt to resume has failed. */
  confirm(cause) {
    this.cause = cause
    this.#grace.cancel()
  }

  end() {
    this.#grace.cancel()
  }

  /**
   * Returns true if the outage must be reported before the next event arrives.
   * @param {Promise<unknown>} next @returns {Promise<boolean>}
   */
  isDueBefore(next) {
    return new Promise(resolve => {
      const removeListener = this.#grace.onCancel(() => resolve(true))
      const arrive = () => {
        removeListener()
        resolve(false)
      }
      next.then(arrive, arrive)
    })
  }
}

class Watch {
  #transport
  #target
  #mayReset
  #scope = new Scope()
  /** The id of the last message, after which the watch resumes. */
  #id
  #wasConnected = false
  #failures = 0
  /** The application has got events since the last reset. */
  #hasEvents = false
  /** The application has got "ready", and neither "stale" nor "reset" since. */
  #isReady = false
  /** @type {Outage | undefined} */
  #outage

  /** @param {import('./transport.js').Transport} transport @param {Fields} options */
  constructor(transport, { after = '', fromNow, ...query }) {
    this.#transport = transport
    this.#target = `/v1/watch${formatQuery({ ...query, from: fromNow && 'now' })}`
    this.#mayReset = !after && !fromNow
    this.#id = after
  }

  cancel() {
    this.#scope.cancel()
  }

  /**
   * Yields the events of the nodes, and "stale" when an outage has lasted too long.
   * @param {import('./call.js').Limits} limits @returns {AsyncGenerator<WatchEvent, void>}
   */
  async *events({ parent, signal }) {
    if (this.#scope.reason) return
    const scope = (this.#scope = new Scope({ parent, signal }))
    try {
      while (!scope.reason) {
        if (this.#hasEvents && !this.#id) {
          this.#hasEvents = false
          this.#isReady = false
          yield { kind: 'reset', id: '' }
        }
        yield* this.#withStale(this.#connection())
      }
    } finally {
      scope.cancel()
    }
  }

  /** @param {AsyncGenerator<WatchEvent, void>} events @returns {AsyncGenerator<WatchEvent, void>} */
  async *#withStale(events) {
    for (;;) {
      const outage = this.#outage
      const id = this.#id // the next event may move the position before the application has got it
      const next = events.next()
      if (outage && !outage.isReported && (await outage.isDueBefore(next)) && !this.#scope.reason) {
        outage.isReported = true
        this.#isReady = false
        yield { kind: 'stale', id, cause: new NotApplied(outage.cause.code, outage.cause.detail) }
      }
      const { done, value } = await next
      if (done || this.#scope.reason) return
      if (value.kind === 'ready') {
        this.#outage?.end()
        this.#outage = undefined
        if (this.#isReady) continue
        this.#isReady = true
      }
      this.#hasEvents = true
      yield value
    }
  }

  /**
   * Yields the events of one connection. Throws only if the watch cannot continue.
   * @returns {AsyncGenerator<WatchEvent, void>}
   */
  async *#connection() {
    if (this.#failures > 0) await sleep(backoff(this.#failures), this.#scope)
    this.#failures++
    const scope = new Scope({ parent: this.#scope })
    try {
      const reply = await this.#connect(scope)
      const failure = yield* this.#read(reply)
      if (scope.reason) return
      if (failure.code === 'watch-gap') throw new NotApplied(failure.code, failure.detail)
      // A reader that is too slow would be too slow at every node.
      if (failure.code !== 'watch-too-slow') this.#transport.cluster.noteFailure(reply.endpoint, failure)
      this.#noteOutage(failure)
    } catch (error) {
      if (scope.reason) return
      if (!(error instanceof NotApplied)) throw error
      if (error.code === 'watch-gap' && this.#mayReset) this.#id = ''
      else if (!(this.#wasConnected && error.temporary)) throw error
      if (!this.#outage) this.#noteOutage(new Failure({ code: error.code, detail: 'the watch starts again' }))
    } finally {
      scope.cancel()
    }
  }

  /** @param {Scope} parent */
  async #connect(parent) {
    /** @type {import('./transport.js').ApiRequest} */
    const request = {
      method: 'GET',
      target: this.#target,
      headers: this.#id ? { 'Last-Event-ID': this.#id } : {},
      lane: { kind: 'stream' },
      onFailure: failure => {
        if (failure.isTemporary) this.#outage?.confirm(failure)
      },
    }
    const reply = await this.#transport.request(request, { parent }, async reply => reply)
    reply.maxSilenceMs = MAX_SILENCE_MS
    this.#wasConnected = true
    return reply
  }

  /**
   * Yields the events of a reply, and returns why it has ended.
   * @param {import('./exchange.js').Exchange} reply @returns {AsyncGenerator<WatchEvent, Failure>}
   */
  async *#read(reply) {
    try {
      for await (const { event: kind, id = this.#id, data = '{}' } of readMessages(reply)) {
        const entry = JSON.parse(data)
        this.#id = id
        if (kind === 'end') return new Failure({ code: entry.code, detail: entry.detail })
        // An application that only watches must also learn of new nodes.
        this.#transport.cluster.table.refreshIfDue(reply.endpoint)
        if (kind === 'ready') {
          this.#failures = Math.min(this.#failures, 1)
          yield { kind, id }
        } else if (CHANGES.includes(kind)) {
          // A reader that is catching up resumes without a pause, or it would lose what it has gained.
          this.#failures = id ? 0 : 1
          const item = new Item(entry)
          yield { kind, id, item, previous: entry.previous && new Item(entry.previous, item.keyBytes) }
        }
      }
      return reply.failureOf(new Error('the stream has ended'))
    } catch (error) {
      return reply.failureOf(error)
    }
  }

  /** @param {Failure} failure */
  #noteOutage(failure) {
    if (this.#outage) this.#outage.confirm(failure)
    else this.#outage = new Outage(failure, this.#scope)
  }
}

/**
 * Yields the fields of each complete server-sent event.
 * @param {import('./exchange.js').Exchange} reply
 */
async function* readMessages(reply) {
  /** @type {Fields} */
  let fields = {}
  for await (const line of reply.lines()) {
    if (line) {
      const [name] = line.split(': ', 1)
      fields[name] = line.slice(name.length + 2)
    } else {
      yield fields
      fields = {}
    }
  }
}
