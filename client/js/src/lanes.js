import { REQUEST_LIMITS } from './platform.js'
import { Semaphore, Semaphores } from './semaphore.js'

/** @typedef {import('./scope.js').Scope} Scope */

/**
 * The kind of a request, as far as its wait for a connection depends on that.
 * - "general": transactions, listings, and calls whose shard is not known.
 * - "reads", "writes": the auto-batches of one shard.
 * - "alone": the calls of one shard that cannot be in an auto-batch.
 * - "renewals": the renewals and releases of the locks of one shard.
 * - "stream": a watch, which has its own connection.
 * @typedef {{kind: 'general' | 'reads' | 'writes' | 'alone' | 'renewals' | 'stream', shard?: number}} Lane
 */

/**
 * Limits the requests in flight, and so the connections. Each lane may use only a part of the
 * limit, so that the requests for a dead shard delay no others. Renewals do not count towards the
 * limit, so that no other request can make a holder lose its lock.
 */
export class Lanes {
  #allCalls = new Semaphore(REQUEST_LIMITS.calls)
  #general = new Semaphores(REQUEST_LIMITS.generalCalls)
  #ofShards = new Semaphores(REQUEST_LIMITS.callsOfLane)
  #renewals = new Semaphores(REQUEST_LIMITS.renewalsOfShard)

  /**
   * Waits until a request may be sent. Returns a function that must be called when the request has
   * ended, or undefined if the scope was cancelled first.
   * @param {Lane} lane @param {Scope} scope @returns {Promise<(() => void) | undefined>}
   */
  async enter({ kind, shard }, scope) {
    if (kind === 'stream') return () => {}
    if (kind === 'renewals') return enterOne(this.#renewals, String(shard), scope)
    const leaveLane = await (shard === undefined
      ? enterOne(this.#general, 'general', scope)
      : enterOne(this.#ofShards, `${kind} ${shard}`, scope))
    if (!leaveLane) return undefined
    if (!(await this.#allCalls.acquire(scope))) {
      leaveLane()
      return undefined
    }
    return () => {
      this.#allCalls.release()
      leaveLane()
    }
  }
}

/** @param {Semaphores} semaphores @param {string} name @param {Scope} scope */
async function enterOne(semaphores, name, scope) {
  return (await semaphores.acquire(name, scope)) ? () => semaphores.release(name) : undefined
}
