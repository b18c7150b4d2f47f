// Cancellation and time.

/**
 * Why a scope was cancelled. The code "timeout" is for the client's own time limits, and the other
 * codes become the code of the call's error.
 * @typedef {{code: 'aborted' | 'closed' | 'timeout', detail: string, isTimeout?: boolean}} Reason
 */

/** @type {Reason} */
const TIMED_OUT = { code: 'timeout', detail: 'timed out', isTimeout: true }
/** @type {Reason} */
const ENDED = { code: 'aborted', detail: 'the work has ended' }
const MAX_TIMER_MS = 2 ** 31 - 1 // a longer timer fires at once

/** @type {WeakMap<AbortSignal, Scope>} */
const scopesOfSignals = new WeakMap()

/**
 * The lifetime of some work. Cancelling a scope cancels the scopes below it. AbortSignal cannot be
 * used for this purpose: in Node, adding a listener takes longer the more listeners there are, and
 * more than ten listeners cause a warning.
 */
export class Scope {
  /** @type {Reason | undefined} */
  reason
  /** @type {Set<(reason: Reason) => void>} */
  #listeners = new Set()

  /**
   * Whoever creates a scope must cancel it when the work has ended, or its parent keeps it.
   * @param {{parent?: Scope, signal?: AbortSignal, timeoutMs?: number}} limits
   */
  constructor({ parent, signal, timeoutMs = Infinity } = {}) {
    if (signal) this.#follow(scopeOfSignal(signal))
    if (parent) this.#follow(parent)
    if (timeoutMs <= MAX_TIMER_MS) {
      const timer = setTimeout(() => this.cancel(TIMED_OUT), timeoutMs)
      this.onCancel(() => clearTimeout(timer))
    }
  }

  /** @param {Reason} reason */
  cancel(reason = ENDED) {
    if (this.reason) return
    this.reason = reason
    for (const listener of this.#listeners) listener(reason)
    this.#listeners.clear()
  }

  /**
   * Calls the listener when the scope is cancelled, or at once if it has been cancelled. Returns a
   * function that removes the listener.
   * @param {(reason: Reason) => void} listener
   */
  onCancel(listener) {
    if (this.reason) listener(this.reason)
    else this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  /** @param {Scope} parent */
  #follow(parent) {
    this.onCancel(parent.onCancel(reason => this.cancel(reason)))
  }
}

/**
 * Returns the scope that an AbortSignal cancels. All calls with the same signal share one listener.
 * @param {AbortSignal} signal
 */
function scopeOfSignal(signal) {
  const scope = scopesOfSignals.get(signal) ?? new Scope()
  const abort = () => {
    const isTimeout = signal.reason?.name === 'TimeoutError'
    scope.cancel({ code: 'aborted', detail: String(signal.reason), isTimeout })
  }
  if (signal.aborted) abort()
  else if (!scopesOfSignals.has(signal)) signal.addEventListener('abort', abort, { once: true })
  scopesOfSignals.set(signal, scope)
  return scope
}

/**
 * Returns after some milliseconds, or as soon as the scope is cancelled.
 * @param {number} ms @param {Scope} [scope] @returns {Promise<unknown>}
 */
export function sleep(ms, scope) {
  return new Promise(resolve => new Scope({ parent: scope, timeoutMs: ms }).onCancel(resolve))
}

/**
 * Returns the pause after some failures in a row, in milliseconds.
 * @param {number} failures
 */
export function backoff(failures) {
  return (Math.min(12.5 * 2 ** failures, 1000) * (1 + Math.random())) / 2
}
