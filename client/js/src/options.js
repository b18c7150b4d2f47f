// Checks of the options of a call. They throw before anything is sent.

/** @typedef {import('./encoding.js').Fields} Fields */

/** Each of these options adds a check to a write. */
export const CHECKS = ['compare', 'ifRevision', 'ifAbsent', 'ifPresent', 'min', 'max', 'idempotencyKey', 'writeId']
/** Without these options, an expiry operation removes the key's expiry. */
export const EXPIRIES = ['ttlMs', 'expiresAt']

const ABSENT_KEY_ADVICE = '; only put takes ifAbsent, for a key that must not exist'

/**
 * Rejects options that are not a plain object. A number or a Date has no fields, so it would
 * otherwise be silently treated as empty options.
 * @param {unknown} options @param {string} example
 */
export function checkOptions(options, example) {
  if (Object.prototype.toString.call(options) !== '[object Object]') {
    throw new TypeError(`give options as an object, as in ${example}`)
  }
}

/**
 * Refuses options that are given without a value. Such a value usually comes from a failed lookup,
 * as in item?.revision, and ignoring the option would silently change what the call does.
 * @param {Fields} options @param {string[]} names
 */
export function refuseMissing(options, names) {
  for (const name of names) {
    if (!(name in options) || !isMissing(options[name])) continue
    if (name === 'ifRevision' && options.ifAbsent) continue
    if (['ifAbsent', 'ifPresent'].includes(name) && options[name] === false) continue
    const advice = name === 'ifRevision' ? ABSENT_KEY_ADVICE : ''
    const value = JSON.stringify(options[name])
    throw new TypeError(`${name} is ${value}: give it a value, or leave it out${advice}`)
  }
}

/**
 * Refuses all options except the known ones, so that a misspelt option is not ignored.
 * @param {Fields} options @param {string[]} known
 */
export function refuseUnknown(options, known) {
  for (const name in options) {
    if (!known.includes(name)) throw new TypeError(`there is no option ${name}: see types.d.ts`)
  }
}

/**
 * Refuses an undefined prefix, which the default parameter would turn into all keys.
 * @param {IArguments} given
 */
export function refuseUndefinedPrefix(given) {
  if (given.length > 0 && given[0] === undefined) {
    throw new TypeError("the prefix is undefined: give it a value, or '' for all keys")
  }
}

/** @param {Fields} options */
export function checkCondition({ ifAbsent, ifPresent, ifRevision }) {
  if (ifRevision === 0) throw new RangeError(`ifRevision is 0, which no key has${ABSENT_KEY_ADVICE}`)
  if (ifAbsent && (ifPresent || !isMissing(ifRevision))) {
    throw new TypeError('ifAbsent excludes ifPresent and ifRevision: give only one condition')
  }
}

/**
 * Checks the options with which a caller identifies a write.
 * @param {Fields} options
 */
export function checkIdentity({ idempotencyKey, writeId }) {
  if (idempotencyKey !== undefined && writeId !== undefined) {
    throw new TypeError('idempotencyKey excludes writeId: give only one')
  }
  if (idempotencyKey !== undefined && !(typeof idempotencyKey === 'string' && /^[!#-~]{1,255}$/.test(idempotencyKey))) {
    throw new TypeError('idempotencyKey must have 1 to 255 visible ASCII characters, and no double quote')
  }
  if (writeId !== undefined && !/^[0-9a-f]{16}-\d+-[0-9a-f]{8}$/.test(writeId)) {
    throw new TypeError('writeId must be the writeId of an UnknownOutcome')
  }
}

/** @param {any} value */
function isMissing(value) {
  return [undefined, null, false, ''].includes(value)
}
