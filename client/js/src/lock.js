// One acquisition of a lock. Locks use the same keys and values as the Go package client/lock.

import { randomHex } from './encoding.js'
import { ConditionFailed, LockLost, NotApplied, ignoreKvorumError } from './errors.js'
import { Operation } from './operation.js'
import { Scope, sleep } from './scope.js'
import { transact } from './transaction.js'

/** How long a cancelled acquisition waits for its reply, and then for the deletion of its key. */
const CLEANUP_TIMEOUT_MS = 2000
/** The rest of the TTL is for stopping the work, and for clocks that run at different speeds. */
const SAFE_PART_OF_TTL = 0.9

export class Lock {
  token = 0
  #transport
  #ttlMs
  #renewed = performance.now() // before the request is sent, so the key outlives our deadline
  /** Cancelled when the lock is lost or released. */
  #held = new Scope()
  /** @type {Promise<boolean> | undefined} */
  #released
  #releasing = new Scope()

  /**
   * @param {import('./transport.js').Transport} transport @param {string} key
   * @param {number} ttlMs @param {string} holder
   */
  constructor(transport, key, ttlMs, holder) {
    this.#transport = transport
    this.#ttlMs = ttlMs
    this.condition = { key, value: JSON.stringify({ value: holder, id: randomHex(16) }) }
    this.lost = lostSignal(this.#held, () => this.#checkDeadline())
  }

  /**
   * Tries to create the key. Returns false if somebody else has the lock.
   * @param {Scope} scope Ends the attempt. The key is then deleted if it may have been created.
   */
  async tryAcquire(scope) {
    try {
      this.token = await this.#create(scope)
      // If the reply was slow, the lock needs a renewal before it is used.
      if (this.#timeLeft < this.#ttlMs / 2) await this.#renew({ parent: scope })
    } catch (error) {
      if (error instanceof ConditionFailed) return false
      if (this.token || !(error instanceof NotApplied)) await this.abandon()
      throw error
    }
    if (this.#held.reason || this.#timeLeft < this.#ttlMs / 2) {
      await this.abandon()
      return false
    }
    void this.#keepRenewing()
    void this.#awaitDeadline()
    return true
  }

  /**
   * Releases the lock. Returns false if the lock is known to have been lost before. If the deletion
   * fails, the key expires. Further calls return the result of the first.
   */
  release() {
    return (this.#released ??= this.#delete())
  }

  /** Gives up the lock, which then counts as lost. It waits only briefly for the release. */
  async abandon() {
    this.#held.cancel()
    const patience = new Scope({ timeoutMs: CLEANUP_TIMEOUT_MS })
    patience.onCancel(reason => this.#releasing.cancel(reason))
    await this.release()
    patience.cancel()
  }

  /**
   * The request is not aborted as soon as the scope is cancelled. An aborted request could create
   * the key after the client has tried to delete it.
   * @param {Scope} scope
   */
  async #create(scope) {
    const { key, value } = this.condition
    const request = new Scope()
    const removeListener = scope.onCancel(reason => {
      void sleep(CLEANUP_TIMEOUT_MS, request).then(() => request.cancel(reason))
    })
    try {
      const operation = new Operation('put', key, { ifAbsent: true, ttlMs: this.#ttlMs }, value)
      const item = await this.#transport.execute(operation, { parent: request })
      return item.revision
    } finally {
      removeListener()
      request.cancel()
    }
  }

  async #delete() {
    const wasHeld = !this.lost.aborted
    this.#held.cancel()
    const limits = { parent: this.#releasing, timeoutMs: this.#ttlMs }
    const found = await this.#ifHeld({ op: 'delete' }, limits).catch(ignoreKvorumError)
    // A missing key means that the lock was lost, unless the deadline has passed by now: then the
    // key may simply have expired during this call.
    return wasHeld && (found !== false || this.#timeLeft <= 0)
  }

  async #keepRenewing() {
    const ttl = this.#ttlMs
    for (;;) {
      await sleep(Math.max(this.#renewed + ttl / 3 - performance.now(), ttl / 20), this.#held)
      if (this.lost.aborted) return
      // The loop retries until the lock's deadline.
      await this.#renew({ parent: this.#held, timeoutMs: ttl / 4 }).catch(ignoreKvorumError)
    }
  }

  async #awaitDeadline() {
    while (!this.lost.aborted) await sleep(this.#timeLeft, this.#held)
  }

  /** @param {import('./call.js').Limits} limits */
  async #renew(limits) {
    const begun = performance.now()
    const found = await this.#ifHeld({ op: 'expiry', ttlMs: this.#ttlMs }, limits)
    if (found) this.#renewed = begun
    else this.#held.cancel()
  }

  /**
   * A renewal has no write id, because a repetition only lets the key live longer. So a renewal
   * never waits for a writer, and is not refused if a shard has too many writers.
   * @param {{op: 'delete'} | {op: 'expiry', ttlMs: number}} step @param {import('./call.js').Limits} limits
   */
  async #ifHeld(step, limits) {
    const { key } = this.condition
    const transaction = { compare: [this.condition], then: [{ ...step, key }] }
    const { succeeded } = await transact(this.#transport, transaction, limits, {
      lane: { kind: 'renewals', shard: this.#transport.cluster.table.shardOf(key) },
      isIdempotent: step.op === 'expiry',
    })
    return succeeded
  }

  #checkDeadline() {
    if (this.#timeLeft <= 0) this.#held.cancel()
  }

  get #timeLeft() {
    return this.#renewed + SAFE_PART_OF_TTL * this.#ttlMs - performance.now()
  }
}

/**
 * Returns a signal that aborts when the scope is cancelled. Reading the signal first calls `check`,
 * because no timer runs while the work blocks the thread.
 * @param {Scope} held @param {() => void} check
 */
function lostSignal(held, check) {
  const controller = new AbortController()
  const { signal } = controller
  held.onCancel(() => controller.abort(new LockLost('lock-lost', 'the lock is no longer held')))
  for (const name of ['aborted', 'reason', 'throwIfAborted']) {
    Object.defineProperty(signal, name, {
      get() {
        check()
        return Reflect.get(AbortSignal.prototype, name, signal)
      },
    })
  }
  return signal
}
