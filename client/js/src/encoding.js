// Keys, values and numbers, and their forms in the HTTP API.

/** @typedef {import('../types.js').Data} Data */
/** @typedef {Record<string, any>} Fields */

const encoder = new TextEncoder()
/** A decoder that throws a TypeError unless the bytes are UTF-8. */
export const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** @param {Data} data */
export function toBytes(data) {
  return data instanceof Uint8Array ? data : encoder.encode(checkText(data))
}

/**
 * Returns data that the caller can no longer change, because each attempt must send the same bytes.
 * @param {Data} data @returns {Data}
 */
export function copyOf(data) {
  return data instanceof Uint8Array ? new Uint8Array(data) : checkText(data)
}

/**
 * Rejects lone surrogates. TextEncoder would replace them, so different keys could become equal.
 * @param {unknown} data
 */
function checkText(data) {
  if (typeof data === 'string' && !/\p{Surrogate}/u.test(data)) return data
  throw new TypeError('keys and values are well-formed strings or Uint8Arrays')
}

/** @param {Uint8Array} bytes */
export function toBase64(bytes) {
  return btoa(Array.from(bytes, byte => String.fromCharCode(byte)).join(''))
}

/**
 * Returns the bytes of a field that a node sends as text or in base64.
 * @param {Fields} entry @param {string} name
 */
export function decodeField(entry, name) {
  const base64 = entry[`${name}_base64`]
  return base64 ? Uint8Array.from(atob(base64), character => character.charCodeAt(0)) : toBytes(entry[name] ?? '')
}

/** @param {Data} data */
export function percentEncode(data) {
  return Array.from(toBytes(data), byte => String.fromCharCode(byte).replace(/\W/, `%${hex(byte)}`)).join('')
}

/** @param {Fields} query */
export function formatQuery(query) {
  const pairs = Object.entries(query)
    .filter(([, value]) => value !== undefined && value !== false)
    .map(([name, value]) => `${snakeCase(name)}=${percentEncode(formatValue(value))}`)
  return pairs.length ? `?${pairs.join('&')}` : ''
}

/** @param {Data | number | bigint | boolean | Date} value @returns {Data} */
export function formatValue(value) {
  if (typeof value === 'number' && !Number.isSafeInteger(value)) {
    throw new RangeError(`${value} is no safe integer: round it, or use a bigint`)
  }
  if (value instanceof Date) return value.toISOString()
  return typeof value === 'object' ? value : String(value)
}

/**
 * Returns the parameters of a read that may be stale by some milliseconds.
 * @param {number | undefined} maxStaleMs
 */
export function consistencyQuery(maxStaleMs) {
  return maxStaleMs === undefined ? {} : { consistency: 'bounded', maxStale: `${formatValue(maxStaleMs)}ms` }
}

/**
 * Builds the JSON of an operation or a comparison by hand, because JSON.stringify cannot write a
 * bigint.
 * @param {Fields} fields
 */
export function stringifyFields(fields) {
  return `{${Object.entries(fields).flatMap(stringifyField).join(',')}}`
}

/** @param {[string, any]} field */
function stringifyField([name, value]) {
  if (value === undefined) return []
  if (name === 'key' || name === 'value') {
    if (value instanceof Uint8Array) return `"${name}_base64":"${toBase64(value)}"`
    checkText(value)
  }
  const isNumber = typeof value === 'number' || typeof value === 'bigint'
  return `${JSON.stringify(snakeCase(name))}:${isNumber ? formatValue(value) : JSON.stringify(value)}`
}

/**
 * Returns random bytes as hexadecimal digits. It keeps no buffer of random bytes, because a clone
 * of a virtual machine would have the same buffer.
 * @param {number} bytes
 */
export function randomHex(bytes) {
  return Array.from(crypto.getRandomValues(new Uint8Array(bytes)), hex).join('')
}

/** @param {number} byte */
function hex(byte) {
  return byte.toString(16).padStart(2, '0')
}

/** @param {string} name */
function snakeCase(name) {
  return name.replace(/[A-Z]/g, letter => `_${letter.toLowerCase()}`)
}
