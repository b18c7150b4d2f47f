import { ConditionFailed, NotApplied, UnknownOutcome } from './errors.js'
import { Failure, notSent } from './failure.js'
import { MAY_RESEND_UNSEEN } from './platform.js'
import { Writer } from './writers.js'

/** Nodes keep the result of a write for two minutes. The difference allows for delayed requests. */
export const MAX_REPEAT_MS = 100_000
// Nodes record these refusals of a single write as its result, so they cover all attempts.
const RECORDED = ['precondition-failed', 'not-found', 'not-a-number', 'number-out-of-range']

/**
 * What an operation does, as far as its outcome depends on that.
 * @typedef {object} Effect
 * @property {boolean} [write]
 * @property {boolean} [isIdempotent] Executing the write twice is harmless, so it needs no write id.
 * @property {boolean} [isTransaction] Nodes may not record the refusal of a transaction.
 * @property {string} [idempotencyKey] Given by the caller.
 * @property {string} [writeId] Given by the caller, to repeat a write.
 */

/** Tracks the id and the failed attempts of one operation, and decides on its outcome. */
export class Outcome {
  /** @type {Writer | undefined} */
  #writer
  #effect
  #hasDroppedId = false
  #mayBeApplied = false
  #isAlwaysInvalid = true
  /** @type {Failure | undefined} */
  #last
  /** @type {Failure | undefined} The last failure that a node gave, or else the last failure. */
  #reason
  // The wall clock keeps running while the machine is suspended.
  #repeatDeadline = Date.now() + MAX_REPEAT_MS

  /** @param {Effect} effect */
  constructor(effect) {
    this.#effect = effect
    this.writeId = effect.writeId
    /** True if every attempt has reached a wrong cluster or a wrong certificate. */
    this.isMisconfigured = false
  }

  get needsWriter() {
    return Boolean(this.#effect.write && !this.#effect.isIdempotent && !this.#isIdentifiedByCaller)
  }

  /**
   * The headers that make a node execute the write at most once.
   * @returns {Record<string, string>}
   */
  get headers() {
    const { write, idempotencyKey } = this.#effect
    if (write && idempotencyKey) return { 'Idempotency-Key': `"${idempotencyKey}"` }
    return write && this.writeId ? { 'Kvorum-Write-Id': this.writeId } : {}
  }

  /** False if a node might not recognize the repetition of an attempt that was applied. */
  get mayBeRepeated() {
    return Date.now() < this.#repeatDeadline && !(this.#hasDroppedId && this.#mayBeApplied)
  }

  /** True for a read, and for a write that is proved to have had no effect so far. */
  get isNotApplied() {
    const last = this.#last
    if (!this.#effect.write) return true
    if (!last) return !this.#isIdentifiedByCaller
    if (RECORDED.includes(last.code) && !this.#effect.isTransaction && this.mayBeRepeated) return true
    const hasUnseenAttempts = MAY_RESEND_UNSEEN || this.#isIdentifiedByCaller
    return !this.#mayBeApplied && (!hasUnseenAttempts || this.#isAlwaysInvalid)
  }

  /** @param {Writer} writer */
  useWriter(writer) {
    this.#writer = writer
    this.writeId = writer.nextId()
  }

  /**
   * Records a failed attempt. Returns true if the write can be sent again at once: with a new id if
   * a clone of this process has used the same writer, or without an id if the shard has no memory
   * for a new writer.
   * @param {Failure} failure
   */
  record(failure) {
    const isFirst = !this.#last
    const hasPooledId = Boolean(this.#writer) && !this.#hasDroppedId
    const mayChangeId = hasPooledId && !this.#mayBeApplied && !MAY_RESEND_UNSEEN
    const isPassedUnsent = mayChangeId && failure.code === 'write-id-passed'
    const getsNewId = (hasPooledId && failure.code === 'write-id-reused') || isPassedUnsent
    const dropsId = mayChangeId && failure.code === 'too-many-writers'
    this.#last = failure
    const isReasonPast = this.#hasDroppedId && this.#reason?.code === 'too-many-writers'
    if (failure.status || !this.#reason?.status || isReasonPast) this.#reason = failure
    const isMisconfiguration = failure.code === 'wrong-cluster' || failure.code === 'bad-certificate'
    this.isMisconfigured = isMisconfiguration && (isFirst || this.isMisconfigured)
    if (getsNewId) {
      this.useWriter(new Writer())
      this.#mayBeApplied = false
      this.#isAlwaysInvalid = true
    } else {
      this.#mayBeApplied ||= failure.mayBeApplied
      this.#isAlwaysInvalid &&= failure.isOfInvalidRequest
    }
    if (dropsId) {
      this.#hasDroppedId = true
      this.writeId = undefined
    }
    return getsNewId || dropsId
  }

  /**
   * Returns the writer to the pool, unless the outcome is unknown or the shard has refused the writer.
   * @param {import('./writers.js').WriterPool} pool @param {boolean} isApplied
   */
  releaseWriter(pool, isApplied) {
    if (!this.#writer) return
    if (!this.#hasDroppedId && (isApplied || this.isNotApplied)) pool.giveBack(this.#writer)
    else pool.drop()
  }

  /**
   * Returns the error for the caller.
   * @param {import('./scope.js').Reason} [cancelled] Why the call was cancelled, if it was.
   */
  error(cancelled) {
    const isOfCaller = cancelled && cancelled.code !== 'timeout'
    const failure = isOfCaller ? new Failure(cancelled) : this.#reason ?? notSent('too many calls were waiting')
    const { code, detail, revision } = failure
    if (!this.isNotApplied) {
      const error = new UnknownOutcome(code, `the write may or may not take effect: ${detail}`)
      return Object.assign(error, { writeId: this.writeId })
    }
    if (code === 'precondition-failed') return Object.assign(new ConditionFailed(code, detail), { revision })
    const temporary = failure.isTemporary && !this.isMisconfigured && code !== 'closed'
    return Object.assign(new NotApplied(code, detail), { temporary })
  }

  get #isIdentifiedByCaller() {
    return Boolean(this.#effect.idempotencyKey || this.#effect.writeId)
  }
}
