/** @typedef {import('./encoding.js').Fields} Fields */

const RETRY_STATUSES = [408, 421, 429, 500, 502, 503, 504]
// Nodes and proxies reject a malformed or unauthorized request with these, before executing it.
const INVALID_STATUSES = [400, 401, 403, 405, 413, 414, 422, 431]
// With these statuses, a node has refused the attempt for a temporary reason. It reports "unknown"
// only because it cannot rule out earlier attempts, which the client tracks on its own.
const REFUSAL_STATUSES = [429, 503, 507]

/** The failure of one attempt. The status 0 means that there was no complete reply. */
export class Failure {
  /**
   * @param {Fields} problem
   * @param {{mayBeApplied?: boolean, retryAfterMs?: number, timedOut?: boolean}} attempt
   */
  constructor(problem, { mayBeApplied = true, retryAfterMs = 0, timedOut = false } = {}) {
    const { code, title, detail, status = 0, revision = 0 } = problem
    /** @type {string} */
    this.code = code
    /** @type {string} */
    this.detail = detail ?? title ?? ''
    /** @type {number} */
    this.status = status
    this.revision = revision
    this.mayBeApplied = mayBeApplied
    this.retryAfterMs = retryAfterMs
    this.timedOut = timedOut
  }

  /** The same request may succeed later. */
  get isTemporary() {
    return this.code === 'transaction-conflict' || this.isOfEndpoint
  }

  /** The same request may succeed at another endpoint. */
  get isOfEndpoint() {
    return !this.status || RETRY_STATUSES.includes(this.status)
  }

  /** Every attempt of the same request would be rejected without being executed. */
  get isOfInvalidRequest() {
    return INVALID_STATUSES.includes(this.status)
  }
}

/**
 * Returns the failure of an attempt that was never sent.
 * @param {string} cause
 */
export function notSent(cause) {
  return new Failure({ code: 'no-reply', detail: `the request was not sent: ${cause}` }, { mayBeApplied: false })
}

/**
 * Reads the failure from a reply that does not have the outcome "applied", or has an error status.
 * @param {import('./exchange.js').Exchange} reply
 */
export async function readFailure(reply) {
  const { status } = reply
  const outcome = reply.header('Kvorum-Outcome')
  const body = await reply.text()
  if (!outcome) {
    // The body is left out, because the error page of a proxy may quote the URL with the key.
    const detail = `${reply.endpoint}: status ${status} from a proxy or another server`
    return new Failure({ code: 'no-reply', detail, status }, { mayBeApplied: !INVALID_STATUSES.includes(status) })
  }
  const retryAfterMs = 1000 * Number(reply.header('Retry-After')) || 0
  return refusal({ ...JSON.parse(body), status }, outcome, retryAfterMs)
}

/**
 * Returns the failure in the result of one operation of a batch, or undefined if it has succeeded.
 * @param {Fields} result
 */
export function failureOfResult({ problem, status, outcome }) {
  if (!problem && outcome === 'applied') return undefined
  if (!problem) return new Failure({ code: 'no-reply', detail: `the result says ${outcome} without a reason` })
  // A result has no Retry-After, so assume the shortest time that a node would ask for.
  return refusal({ ...problem, status }, outcome, [429, 503].includes(status) ? 1000 : 0)
}

/** @param {Fields} problem @param {string} outcome @param {number} retryAfterMs */
function refusal(problem, outcome, retryAfterMs) {
  const hadNoEffect = problem.code === 'transaction-conflict' || REFUSAL_STATUSES.includes(problem.status)
  return new Failure(problem, { mayBeApplied: outcome !== 'not-applied' && !hadNoEffect, retryAfterMs })
}
