// The errors that callers see. Their messages never contain a key, a value or a token that the
// client was given, because applications log errors.

export class KvorumError extends Error {
  name = 'KvorumError'

  /** @param {string} code @param {string} detail */
  constructor(code, detail) {
    super(`${code}: ${detail}`)
    this.code = code
  }
}

export class NotApplied extends KvorumError {
  name = 'NotApplied'
  temporary = false
}

export class UnknownOutcome extends KvorumError {
  name = 'UnknownOutcome'
  /** @type {string | undefined} */
  writeId
}

export class ConditionFailed extends NotApplied {
  name = 'ConditionFailed'
  revision = 0
}

export class LockHeld extends NotApplied {
  name = 'LockHeld'
  temporary = true
}

export class LockLost extends KvorumError {
  name = 'LockLost'
}

/** @param {unknown} error */
export function nullIfAbsent(error) {
  if (error instanceof NotApplied && error.code === 'not-found') return null
  throw error
}

/** @param {unknown} error */
export function ignoreKvorumError(error) {
  if (!(error instanceof KvorumError)) throw error
}
