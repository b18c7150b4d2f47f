import { toBytes } from './encoding.js'
import { LockHeld, LockLost, NotApplied, ignoreKvorumError, nullIfAbsent } from './errors.js'
import { Lock } from './lock.js'
import { Ticket } from './lockqueue.js'
import { Operation } from './operation.js'
import { refuseUnknown } from './options.js'
import { REQUEST_LIMITS } from './platform.js'
import { Scope, sleep } from './scope.js'
import { Semaphore, Semaphores } from './semaphore.js'
import { watch } from './watch.js'

const MIN_TTL_MS = 100
/** How long a waiter waits for one key before it lists the queue again. The key's shard may have failed. */
const RECHECK_INTERVAL_MS = 10_000
/** How often a waiter reads a key that it cannot watch. */
const POLL_INTERVAL_MS = 250

/**
 * @typedef {object} Acquisition
 * @property {string} key
 * @property {number} ttlMs
 * @property {string} holder
 * @property {Scope} scope Cancelled by the caller or by the end of the client.
 * @property {Scope} waiting Also cancelled after waitMs, which does not interrupt an attempt.
 */

/** The locks of one client, and their waiters. */
export class Locks {
  #transport
  #clientScope
  /** Only the first waiter for a lock talks to the cluster. The others wait here, in order. */
  #turns = new Semaphores(1)
  #watches = new Semaphore(REQUEST_LIMITS.lockWatches)
  /** @type {Set<Lock>} */
  #held = new Set()
  /** @type {Set<Promise<unknown>>} The work that must end before the connections are closed. */
  #unfinished = new Set()

  /** @param {import('./transport.js').Transport} transport @param {Scope} clientScope */
  constructor(transport, clientScope) {
    this.#transport = transport
    this.#clientScope = clientScope
  }

  /** @type {import('../types.js').Client['lock']} */
  async run(name, work, options = {}) {
    refuseUnknown(options, ['ttlMs', 'waitMs', 'holder', 'signal'])
    const { ttlMs = 15_000, waitMs = Infinity, holder = '', signal } = options
    if (!(ttlMs >= MIN_TTL_MS)) throw new RangeError(`ttlMs must be at least ${MIN_TTL_MS}`)
    if (!(waitMs >= 0)) throw new RangeError('waitMs must be at least 0')
    const key = name.replace(/[^:/]*$/, 'lock:$&')
    toBytes(key) // throws if the name is malformed
    const scope = new Scope({ parent: this.#clientScope, signal })
    const waiting = new Scope({ parent: scope, timeoutMs: waitMs })
    const acquiring = this.#acquire({ key, ttlMs, holder, scope, waiting }).finally(() => scope.cancel())
    const { lock, ticketRemoved } = await this.#track(acquiring)
    let result
    let wasHeld
    try {
      // The client may have been closed since the lock was acquired.
      if (!lock.lost.aborted) result = await work({ token: lock.token, condition: lock.condition, lost: lock.lost })
    } finally {
      wasHeld = await lock.release()
      this.#held.delete(lock)
      await ticketRemoved
    }
    if (!wasHeld) throw new LockLost('lock-lost', 'the lock was lost before the work ended')
    return /** @type {any} */ (result) // the work has run, because the lock was held
  }

  /** Releases all locks and tickets. The scope of the client must have been cancelled. */
  async close() {
    for (const lock of this.#held) this.#track(lock.abandon())
    while (this.#unfinished.size > 0) await Promise.allSettled(this.#unfinished)
  }

  /** @type {<T>(work: Promise<T>) => Promise<T>} */
  #track(work) {
    const forget = () => this.#unfinished.delete(work)
    this.#unfinished.add(work)
    work.then(forget, forget)
    return work
  }

  /** @param {Acquisition} acquisition */
  async #acquire(acquisition) {
    const { key, scope, waiting } = acquisition
    const ticket = new Ticket(this.#transport, key)
    if (await this.#turns.acquire(key, waiting)) {
      let lock
      try {
        lock = await this.#contend(acquisition, ticket)
        // The caller awaits the removal later, because it can outlast the lock's TTL.
        if (lock) return { lock, ticketRemoved: this.#track(ticket.leave()) }
      } catch (error) {
        if (!scope.reason) throw error
      } finally {
        if (!lock) await ticket.leave()
        this.#turns.release(key)
      }
    }
    if (scope.reason?.code === 'closed') throw new NotApplied(scope.reason.code, scope.reason.detail)
    throw new LockHeld('lock-held', 'somebody else has the lock, or is the next to get it')
  }

  /**
   * Tries to take the lock whenever nobody is ahead. Returns undefined if the wait ends first.
   * @param {Acquisition} acquisition @param {Ticket} ticket
   */
  async #contend({ key, ttlMs, holder, scope, waiting }, ticket) {
    do {
      const ahead = await ticket.findAhead(scope)
      if (!ahead && !scope.reason) {
        const lock = new Lock(this.#transport, key, ttlMs, holder)
        if (await lock.tryAcquire(scope)) return this.#hold(lock, scope)
      }
      if (waiting.reason) break
      ticket.join()
      await this.#awaitRemoval(ahead ?? key, waiting)
    } while (!waiting.reason)
    return undefined
  }

  /** @param {Lock} lock @param {Scope} scope */
  async #hold(lock, scope) {
    if (scope.reason) {
      await lock.abandon()
      return undefined
    }
    this.#held.add(lock)
    return lock
  }

  /**
   * Waits until a key is absent. It may return earlier, so the caller must check again.
   * @param {string} key @param {Scope} parent
   */
  async #awaitRemoval(key, parent) {
    const scope = new Scope({ parent, timeoutMs: RECHECK_INTERVAL_MS })
    try {
      // While all connections for lock watches are in use, the waiter polls.
      while (!(await this.#watches.acquire(new Scope({ parent: scope, timeoutMs: POLL_INTERVAL_MS })))) {
        const read = this.#transport.execute(new Operation('get', key, {}), { parent: scope })
        if (!(await read.catch(nullIfAbsent))) return
      }
      await this.#watchRemoval(key, scope).finally(() => this.#watches.release())
    } catch (error) {
      ignoreKvorumError(error)
      await sleep(POLL_INTERVAL_MS, scope)
    } finally {
      scope.cancel()
    }
  }

  /** @param {string} key @param {Scope} parent */
  async #watchRemoval(key, parent) {
    let isPresent = false
    for await (const { kind } of watch(this.#transport, { key }, { parent })) {
      if (kind === 'put') isPresent = true
      else if (kind !== 'ready' || !isPresent) return
    }
  }
}
