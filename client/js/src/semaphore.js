/** @typedef {import('./scope.js').Scope} Scope */

/** A number of permits, which are granted in the order of the requests. */
export class Semaphore {
  #limit
  #used = 0
  /** @type {Set<{count: number, grant: () => void}>} */
  #waiting = new Set()

  /** @param {number} limit */
  constructor(limit) {
    this.#limit = limit
  }

  get isIdle() {
    return this.#used === 0 && this.#waiting.size === 0
  }

  /**
   * Waits for permits. Returns false, and takes none, if the scope is cancelled first.
   * @param {Scope} scope @returns {Promise<boolean>}
   */
  async acquire(scope, count = 1) {
    if (scope.reason) return false
    if (count === 0 || (this.#waiting.size === 0 && this.#used + count <= this.#limit)) {
      this.#used += count
      return true
    }
    return new Promise(resolve => {
      const removeListener = scope.onCancel(() => {
        this.#waiting.delete(request)
        resolve(false)
        this.#grantWaiting() // a smaller request may fit now
      })
      const grant = () => {
        removeListener()
        resolve(true)
      }
      const request = { count, grant }
      this.#waiting.add(request)
    })
  }

  release(count = 1) {
    this.#used -= count
    this.#grantWaiting()
  }

  #grantWaiting() {
    for (const request of this.#waiting) {
      if (this.#used + request.count > this.#limit) return
      this.#waiting.delete(request)
      this.#used += request.count
      request.grant()
    }
  }
}

/** A semaphore for each name. Only the semaphores that are in use take memory. */
export class Semaphores {
  #limit
  /** @type {Map<string, Semaphore>} */
  #byName = new Map()

  /** @param {number} limit The number of permits for each name. */
  constructor(limit) {
    this.#limit = limit
  }

  /**
   * Waits for one permit. Returns false if the scope is cancelled first.
   * @param {string} name @param {Scope} scope
   */
  async acquire(name, scope) {
    if (scope.reason) return false
    const semaphore = this.#byName.get(name) ?? new Semaphore(this.#limit)
    this.#byName.set(name, semaphore)
    return semaphore.acquire(scope)
  }

  /** @param {string} name */
  release(name) {
    const semaphore = this.#byName.get(name)
    semaphore?.release()
    if (semaphore?.isIdle) this.#byName.delete(name)
  }
}
