import { Scope, backoff, sleep } from './scope.js'

/** @typedef {import('./failure.js').Failure} Failure */

/** A node answers, or sends a heartbeat, within 10 s. */
export const MAX_SILENCE_MS = 15_000
/** How long the first attempt may be silent if there is another endpoint to try. */
export const FIRST_ATTEMPT_MS = 2000

/**
 * What ends a call.
 * @typedef {object} Limits
 * @property {Scope} [parent] The scope of the client, or of a part of it.
 * @property {AbortSignal} [signal]
 * @property {number} [timeoutMs] Default: the timeout of the client.
 */

/** The time limits of one call, and the pauses between its attempts. */
export class Call {
  #deadline
  #endpoints
  #failures = 0
  #timeouts = 0
  #attemptBegun = performance.now()

  /** @param {Limits & {timeoutMs: number}} limits @param {import('./endpoints.js').Endpoints} endpoints */
  constructor({ parent, signal, timeoutMs }, endpoints) {
    this.#deadline = performance.now() + timeoutMs
    this.#endpoints = endpoints
    /** The scope of requests. It has no timeout, so that a long reply can be read while it arrives. */
    this.scope = new Scope({ parent, signal })
    /** The scope of everything that the call waits for: writers, connections, auto-batches and pauses. */
    this.waiting = new Scope({ parent: this.scope, timeoutMs })
  }

  /** Also true if the timer has not fired yet. */
  get isOver() {
    return Boolean(this.waiting.reason) || this.timeLeft <= 0
  }

  get timeLeft() {
    return this.#deadline - performance.now()
  }

  /** How long the next attempt may be silent, regardless of the time that is left. */
  get maxSilenceMs() {
    const first = this.#endpoints.count > 1 ? FIRST_ATTEMPT_MS : MAX_SILENCE_MS
    return first * 2 ** this.#timeouts
  }

  beginAttempt() {
    this.#attemptBegun = performance.now()
  }

  /**
   * Waits until the next attempt is due. Returns false if the call should give up.
   * @param {Failure} failure @param {{isMisconfigured: boolean, isRefusedWrite: boolean}} state
   */
  async waitForRetry(failure, { isMisconfigured, isRefusedWrite }) {
    const endpoints = this.#endpoints.count
    this.#failures++
    if (failure.timedOut) this.#timeouts++
    if (isMisconfigured && this.#failures >= 2 * endpoints) return false
    let pause = backoff(this.#failures)
    if (failure.status === 429 || (this.#failures >= endpoints && !isMisconfigured)) {
      pause = Math.max(pause, Math.min(failure.retryAfterMs, this.timeLeft / 2))
    }
    // Retry a write only if the time left lets a node refuse it again. If the deadline interrupted
    // the attempt, a write that is now known to be not applied would get an unknown outcome.
    const needed = isRefusedWrite ? performance.now() - this.#attemptBegun + 100 : 0
    if (pause + needed >= this.timeLeft) return false
    await sleep(Math.max(pause, Math.min(this.#endpoints.searchTimeLeft, this.timeLeft / 2)), this.waiting)
    return !this.isOver
  }

  end() {
    this.scope.cancel()
  }
}
