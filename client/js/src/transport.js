import { AutoBatcher, SEND_ALONE } from './autobatch.js'
import { Call, MAX_SILENCE_MS } from './call.js'
import { Cluster } from './cluster.js'
import { Failure } from './failure.js'
import { Lanes } from './lanes.js'
import { MAX_REPEAT_MS, Outcome } from './outcome.js'
import { WriterPool } from './writers.js'

/** @typedef {import('./call.js').Limits} Limits */
/** @typedef {import('./exchange.js').Exchange} Exchange */
/** @typedef {import('./exchange.js').HttpRequest} HttpRequest */

/**
 * @typedef {object} Delivery How a request is sent.
 * @property {import('./lanes.js').Lane} [lane] Default: the general lane.
 * @property {boolean} [isSlow] A healthy node may take several seconds, so the attempt must not end early.
 * @property {(failure: Failure) => void} [onFailure] Called for each failed attempt.
 *
 * @typedef {HttpRequest & import('./outcome.js').Effect & Delivery} ApiRequest
 */

/** Runs calls: it gives each write its id, and repeats attempts until the outcome is known. */
export class Transport {
  /** @type {Map<string, WriterPool>} */
  #writers = new Map()
  #lanes = new Lanes()
  #batcher
  #timeoutMs

  /** @param {string[]} urls @param {string | undefined} token @param {number} timeoutMs */
  constructor(urls, token, timeoutMs) {
    if (!(timeoutMs > 0 && timeoutMs <= MAX_REPEAT_MS)) {
      throw new RangeError(`timeoutMs must be above 0 and at most ${MAX_REPEAT_MS}`)
    }
    this.cluster = new Cluster(urls, token)
    this.#batcher = new AutoBatcher(this.cluster, this.#lanes)
    this.#timeoutMs = timeoutMs
  }

  /**
   * Returns the pool of writers for one kind of write. Each shard has its own pool for writes of one
   * key, so that writes that wait for a failed shard cannot take the writers of other shards.
   * @param {string} kind
   */
  writersOf(kind) {
    const pool = this.#writers.get(kind) ?? new WriterPool()
    this.#writers.set(kind, pool)
    return pool
  }

  /**
   * Runs an operation on one key, in an auto-batch if possible.
   * @param {import('./operation.js').Operation} operation @param {Limits} limits
   */
  execute(operation, limits) {
    let isAlone = !operation.fitsAutoBatch
    const writers = this.writersOf(`shard ${this.cluster.table.shardOf(operation.key)}`)
    return this.#run(operation, writers, limits, async (call, outcome) => {
      if (!isAlone) {
        const result = await this.#batcher.attempt(operation, outcome, call)
        if (result !== SEND_ALONE) return result
        isAlone = true
      }
      /** @type {import('./lanes.js').Lane} */
      const lane = { kind: 'alone', shard: this.cluster.table.shardOf(operation.key) }
      return this.attempt({ ...operation.toRequest(outcome), lane }, call, outcome, reply => operation.readReply(reply))
    })
  }

  /**
   * Sends a request until `read` returns an object. `read` must consume the body. Only the reply of
   * a watch may be passed on, and its scope must be the parent in the limits.
   * @type {<T extends object>(request: ApiRequest, limits: Limits, read: (reply: Exchange) => Promise<T>)
   *   => Promise<T>}
   */
  request(request, limits, read) {
    return this.#run(request, this.writersOf('request'), limits, (call, outcome) => {
      const headers = { ...request.headers, ...outcome.headers }
      return this.attempt({ ...request, headers }, call, outcome, read)
    })
  }

  /**
   * Starts a call, which the caller must end.
   * @param {Limits} limits
   */
  startCall(limits) {
    const timeoutMs = Math.min(limits.timeoutMs ?? this.#timeoutMs, MAX_REPEAT_MS)
    return new Call({ ...limits, timeoutMs }, this.cluster.endpoints)
  }

  /**
   * Makes one attempt as a request of its own. Throws a Failure if the attempt fails. Returns
   * undefined if the call ended before the attempt was sent.
   * @type {<T>(request: ApiRequest, call: Call, outcome: Outcome, read: (reply: Exchange) => Promise<T>)
   *   => Promise<T | undefined>}
   */
  async attempt(request, call, outcome, read) {
    const leaveLane = await this.#lanes.enter(request.lane ?? { kind: 'general' }, call.waiting)
    try {
      if (!leaveLane || call.isOver || !outcome.mayBeRepeated) return undefined
      call.beginAttempt()
      const patience = request.isSlow ? Math.max(call.maxSilenceMs, MAX_SILENCE_MS) : call.maxSilenceMs
      const limits = { scope: call.scope, maxSilenceMs: Math.min(patience, call.timeLeft) }
      return await this.cluster.attempt(request, limits, read)
    } finally {
      leaveLane?.()
    }
  }

  /**
   * Makes attempts until one returns a result. An attempt that returns undefined ends the call.
   * @type {<T>(effect: import('./outcome.js').Effect & Delivery, pool: WriterPool, limits: Limits,
   *   attempt: (call: Call, outcome: Outcome) => Promise<T | undefined>) => Promise<T>}
   */
  async #run(effect, pool, limits, attempt) {
    const call = this.startCall(limits)
    const outcome = new Outcome(effect)
    let result
    try {
      if (outcome.needsWriter) {
        const writers = await pool.take(1, call.waiting)
        if (!writers) throw outcome.error(call.waiting.reason)
        outcome.useWriter(writers[0])
      }
      for (;;) {
        try {
          result = await attempt(call, outcome)
          break
        } catch (failure) {
          if (!(failure instanceof Failure)) throw failure
          effect.onFailure?.(failure)
          if (!(await awaitRetry(call, outcome, failure, Boolean(effect.write)))) break
        }
      }
      if (result === undefined) throw outcome.error(call.waiting.reason)
      return result
    } finally {
      outcome.releaseWriter(pool, result !== undefined)
      // The reply of a watch outlives its call, and ends with the parent scope.
      if (effect.lane?.kind === 'stream') call.waiting.cancel()
      else call.end()
    }
  }
}

/**
 * Records a failed attempt, and waits until the next is due. Returns false if the call should give up.
 * @param {Call} call @param {Outcome} outcome @param {Failure} failure @param {boolean} isWrite
 */
async function awaitRetry(call, outcome, failure, isWrite) {
  if (outcome.record(failure)) return true
  const state = { isMisconfigured: outcome.isMisconfigured, isRefusedWrite: isWrite && outcome.isNotApplied }
  return failure.isTemporary && call.waitForRetry(failure, state)
}
