import { readResults } from './batchreply.js'
import { percentEncode } from './encoding.js'
import { NotApplied, UnknownOutcome } from './errors.js'
import { Failure, failureOfResult } from './failure.js'
import { Item } from './item.js'
import { Operation } from './operation.js'
import { checkOptions, refuseUnknown } from './options.js'
import { Outcome } from './outcome.js'

/** @typedef {import('../types.js').BatchResult} BatchResult */
/** @typedef {import('./call.js').Call} Call */

const MAX_BATCH_OPERATIONS = 10_000

/** One operation of a batch, with what is known about it. */
class Entry {
  /** @type {BatchResult | undefined} Set once a node has given the final result. */
  result

  /** @param {import('./encoding.js').Fields} description */
  constructor(description) {
    checkOptions(description, "{ op: 'get', key: 'a' }")
    const { op, key, value, ...options } = description
    if (op === 'get') refuseUnknown(options, [])
    this.operation = new Operation(op, key, options, value)
    if (op !== 'put' && value !== undefined) throw new TypeError('only a put has a value')
    this.outcome = new Outcome(this.operation)
  }

  /** @param {import('./scope.js').Reason} [cancelled] @returns {BatchResult} */
  failedResult(cancelled) {
    const error = this.outcome.error(cancelled)
    if (error instanceof UnknownOutcome) return { outcome: 'unknown', item: null, error }
    if (error.code === 'not-found' && !this.operation.write) return { outcome: 'applied', item: null }
    return { outcome: 'not-applied', item: null, error }
  }
}

/**
 * A call of Client.batch. A result from a node is final. If the request fails, the operations that
 * have no result are sent again.
 */
export class Batch {
  #transport
  #entries
  /** If a key occurs twice, a repetition could execute its first operation after its second. */
  #keysAreDistinct

  /** @param {import('./transport.js').Transport} transport @param {import('./encoding.js').Fields[]} operations */
  constructor(transport, operations) {
    if (!Array.isArray(operations)) throw new TypeError('give the operations as an array')
    if (operations.length > MAX_BATCH_OPERATIONS) {
      throw new NotApplied('value-too-large', `a batch has at most ${MAX_BATCH_OPERATIONS} operations: send fewer`)
    }
    this.#transport = transport
    this.#entries = operations.map(description => new Entry(description))
    const keys = new Set(this.#entries.map(({ operation }) => percentEncode(operation.key)))
    this.#keysAreDistinct = keys.size === operations.length
  }

  /** @param {import('./call.js').Limits} limits @returns {Promise<BatchResult[]>} */
  async run(limits) {
    const entries = this.#entries
    const pool = this.#transport.writersOf('batch')
    const call = this.#transport.startCall(limits)
    try {
      const writes = entries.filter(({ outcome }) => outcome.needsWriter)
      const writers = await pool.take(writes.length, call.waiting)
      writers?.forEach((writer, i) => writes[i].outcome.useWriter(writer))
      while (writers && (await this.#attempt(call)));
      const results = entries.map(entry => entry.result ?? entry.failedResult(call.waiting.reason))
      const hasFailedAsWhole = entries.every((entry, i) => !entry.result && results[i].outcome === 'not-applied')
      if (hasFailedAsWhole && entries.length > 0) throw results[0].error
      return results
    } finally {
      for (const { outcome, result } of entries) outcome.releaseWriter(pool, result?.outcome === 'applied')
      call.end()
    }
  }

  /**
   * Sends the operations that have no result. Returns true if another attempt is due.
   * @param {Call} call
   */
  async #attempt(call) {
    const sent = this.#entries.filter(entry => !entry.result && entry.outcome.mayBeRepeated)
    if (sent.length === 0) return false
    const body = sent.map(({ operation, outcome }) => operation.toLine(outcome)).join('')
    const request = { method: 'POST', target: '/v1/batch', body, isSlow: !this.#keysAreDistinct }
    let answered = 0
    try {
      const wasSent = await this.#transport.attempt(request, call, sent[0].outcome, async reply => {
        await readResults(reply, sent.length, (index, result) => {
          this.#take(sent[index], result, reply.endpoint)
          answered++
        })
        return true
      })
      return Boolean(wasSent)
    } catch (failure) {
      if (!(failure instanceof Failure)) throw failure
      const unanswered = sent.slice(answered)
      for (const { outcome } of unanswered) outcome.record(failure)
      if (!failure.isTemporary || (failure.mayBeApplied && !this.#keysAreDistinct)) return false
      const isRefusedWrite = unanswered.some(({ operation, outcome }) => operation.write && outcome.isNotApplied)
      return call.waitForRetry(failure, { isMisconfigured: sent[0].outcome.isMisconfigured, isRefusedWrite })
    }
  }

  /** @param {Entry} entry @param {import('./encoding.js').Fields} result @param {string} endpoint */
  #take(entry, result, endpoint) {
    const failure = failureOfResult(result)
    if (!failure) {
      entry.result = { outcome: 'applied', item: new Item(result, entry.operation.key) }
      return
    }
    if (failure.isOfEndpoint) this.#transport.cluster.noteFailure(endpoint, failure)
    const isDueAgain = entry.outcome.record(failure)
    if (!isDueAgain || !this.#keysAreDistinct) entry.result = entry.failedResult()
  }
}
