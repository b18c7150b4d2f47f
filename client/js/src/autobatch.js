// Combines concurrent calls into requests. client/DESIGN.md has the rules.

import { readResults } from './batchreply.js'
import { Failure, failureOfResult } from './failure.js'
import { Item } from './item.js'
import { Scope } from './scope.js'

/** @typedef {import('./operation.js').Operation} Operation */

/** With two requests, the next has reached the leader when the leader has replicated the previous. */
const QUEUE_DEPTH = 2
/** How long a request counts as in flight. A slow request must not delay the calls behind it. */
const MAX_BATCH_WAIT_MS = 10
/** A batch of one of these sizes is sent at once, because it already fills a log entry. */
const FULL_BATCH_CALLS = 512
const FULL_BATCH_BYTES = 256 << 10
/** How long calls are sent alone after a node or a proxy has refused a whole batch. */
const REFUSAL_PAUSE_MS = 10_000

/** What an attempt returns if it was not executed, and its call must be sent as a request of its own. */
export const SEND_ALONE = Symbol('send alone')

/** One attempt of a call. It first waits in a queue, and then for the reply to its request. */
class QueuedAttempt {
  /** @type {(result: Item | typeof SEND_ALONE | undefined) => void} */
  resolve = () => {}
  /** @type {(error: unknown) => void} */
  reject = () => {}
  /** @type {(reason: import('./scope.js').Reason) => void} Called if the call ends before the attempt. */
  onCancel = () => {}

  /**
   * @param {Operation} operation @param {import('./outcome.js').Outcome} outcome
   * @param {import('./call.js').Call} call
   */
  constructor(operation, outcome, call) {
    this.operation = operation
    this.outcome = outcome
    this.call = call
  }
}

/** The attempts that may share a request: the reads or the writes of one shard. */
class Queue {
  /** @type {Set<QueuedAttempt>} */
  attempts = new Set()
  recentRequests = 0
  isWaitingForLane = false

  /** @param {import('./lanes.js').Lane} lane */
  constructor(lane) {
    this.lane = lane
  }
}

export class AutoBatcher {
  #cluster
  #lanes
  /** @type {Map<string, Queue>} */
  #queues = new Map()
  #pausedUntil = -Infinity
  /** A queue waits for its lane without a limit, because each of its calls has its own limit. */
  #unlimited = new Scope()

  /** @param {import('./cluster.js').Cluster} cluster @param {import('./lanes.js').Lanes} lanes */
  constructor(cluster, lanes) {
    this.#cluster = cluster
    this.#lanes = lanes
  }

  /**
   * Makes one attempt of a call. Throws a Failure if the attempt fails. Returns undefined if the
   * call ended before the attempt was sent.
   * @param {Operation} operation @param {import('./outcome.js').Outcome} outcome
   * @param {import('./call.js').Call} call @returns {Promise<Item | typeof SEND_ALONE | undefined>}
   */
  async attempt(operation, outcome, call) {
    if (call.isOver) return undefined
    const attempt = new QueuedAttempt(operation, outcome, call)
    const removeListener = call.waiting.onCancel(reason => attempt.onCancel(reason))
    try {
      return await new Promise((resolve, reject) => {
        attempt.resolve = resolve
        attempt.reject = reject
        this.#enqueue(attempt)
      })
    } finally {
      removeListener()
    }
  }

  /** @param {QueuedAttempt} attempt */
  #enqueue(attempt) {
    const shard = this.#cluster.table.shardOf(attempt.operation.key)
    const kind = attempt.operation.write ? 'writes' : 'reads'
    const name = `${kind} ${shard}`
    const queue = this.#queues.get(name) ?? new Queue({ kind, shard })
    this.#queues.set(name, queue)
    queue.attempts.add(attempt)
    attempt.onCancel = () => {
      queue.attempts.delete(attempt)
      attempt.resolve(undefined)
    }
    void this.#drain(queue)
  }

  /**
   * Sends requests while the queue may have more in flight. The calls of a request are chosen only
   * when it can be sent, so a call that ends earlier is certainly not applied.
   * @param {Queue} queue
   */
  async #drain(queue) {
    while (!queue.isWaitingForLane && this.#maySend(queue)) {
      queue.isWaitingForLane = true
      const leaveLane = await this.#lanes.enter(queue.lane, this.#unlimited)
      queue.isWaitingForLane = false
      void this.#sendNext(queue).finally(leaveLane)
    }
  }

  /** @param {Queue} queue */
  #maySend(queue) {
    const { size } = queue.attempts
    return size > 0 && (queue.recentRequests < QUEUE_DEPTH || size >= FULL_BATCH_CALLS || !this.#mayCombine(queue))
  }

  /** @param {Queue} queue */
  #mayCombine(queue) {
    return queue.lane.shard !== undefined && performance.now() >= this.#pausedUntil
  }

  /** @param {Queue} queue */
  async #sendNext(queue) {
    const { attempts, lines } = this.#take(queue)
    if (attempts.length === 0) return
    queue.recentRequests++
    const recent = new Scope({ timeoutMs: MAX_BATCH_WAIT_MS })
    recent.onCancel(() => {
      queue.recentRequests--
      void this.#drain(queue)
    })
    await this.#send(attempts, lines)
    recent.cancel()
  }

  /**
   * Removes the attempts of the next request from a queue.
   * @param {Queue} queue
   */
  #take(queue) {
    const maxCalls = this.#mayCombine(queue) ? FULL_BATCH_CALLS : 1
    const attempts = []
    let lines = ''
    for (const attempt of queue.attempts) {
      if (attempts.length >= maxCalls || lines.length >= FULL_BATCH_BYTES) break
      queue.attempts.delete(attempt)
      const { operation, outcome, call } = attempt
      if (call.isOver || !outcome.mayBeRepeated) {
        attempt.resolve(undefined)
      } else if (this.#cluster.table.shardOf(operation.key) !== queue.lane.shard) {
        this.#enqueue(attempt) // the table has arrived or changed while the attempt waited
      } else {
        attempts.push(attempt)
        lines += operation.toLine(outcome)
      }
    }
    return { attempts, lines }
  }

  /**
   * Sends one request, and settles each of its attempts. The request is aborted when no call waits
   * for it any more.
   * @param {QueuedAttempt[]} attempts @param {string} lines
   */
  async #send(attempts, lines) {
    const scope = new Scope()
    const waiting = new Set(attempts)
    for (const attempt of attempts) {
      attempt.call.beginAttempt()
      attempt.onCancel = reason => {
        waiting.delete(attempt)
        // The last call waits for the failure of the request, which may prove that nothing was sent.
        if (waiting.size === 0) scope.cancel(reason)
        else attempt.reject(new Failure({ code: 'no-reply', detail: reason.detail }))
      }
    }
    const limits = { scope, maxSilenceMs: Math.max(...attempts.map(({ call }) => call.maxSilenceMs)) }
    try {
      if (attempts.length === 1) {
        const [{ operation, outcome, resolve }] = attempts
        resolve(await this.#cluster.attempt(operation.toRequest(outcome), limits, reply => operation.readReply(reply)))
      } else {
        const request = { method: 'POST', target: '/v1/batch?auto=true', body: lines }
        await this.#cluster.attempt(request, limits, reply => this.#settleAll(attempts, waiting, reply))
      }
    } catch (error) {
      const isRefused = attempts.length > 1 && isRefusalOfBatch(error)
      if (isRefused) this.#pausedUntil = performance.now() + REFUSAL_PAUSE_MS
      for (const attempt of attempts) {
        if (isRefused) attempt.resolve(SEND_ALONE)
        else attempt.reject(error) // this has no effect on an attempt that has its result
      }
    }
  }

  /**
   * @param {QueuedAttempt[]} attempts @param {Set<QueuedAttempt>} waiting
   * @param {import('./exchange.js').Exchange} reply
   */
  async #settleAll(attempts, waiting, reply) {
    await readResults(reply, attempts.length, (index, result) => {
      const attempt = attempts[index]
      const failure = failureOfResult(result)
      waiting.delete(attempt)
      this.#cluster.table.noteEpoch(result.receipt?.epoch)
      if (!failure) {
        attempt.resolve(new Item(result, attempt.operation.key))
      } else if (failure.code === 'send-alone' && !failure.mayBeApplied) {
        attempt.resolve(SEND_ALONE)
      } else {
        if (failure.isOfEndpoint) this.#cluster.noteFailure(reply.endpoint, failure)
        attempt.reject(failure)
      }
    })
  }
}

/**
 * Reports whether a batch was refused for a reason that may not apply to single requests, for
 * example by a proxy that restricts paths or the size of bodies.
 * @param {unknown} error
 */
function isRefusalOfBatch(error) {
  return error instanceof Failure && error.isOfInvalidRequest && !error.mayBeApplied
}
