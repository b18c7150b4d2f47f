import { consistencyQuery, copyOf, formatQuery, percentEncode, stringifyFields, toBytes } from './encoding.js'
import { Item } from './item.js'
import { CHECKS, EXPIRIES, checkCondition, checkIdentity, refuseMissing, refuseUnknown } from './options.js'

/** @typedef {import('../types.js').Data} Data */
/** @typedef {import('./encoding.js').Fields} Fields */
/** @typedef {import('./outcome.js').Outcome} Outcome */

/** A larger value would delay the other operations of an auto-batch. */
const MAX_AUTO_BATCH_VALUE_BYTES = 16 << 10

const OF_WRITES = ['idempotencyKey', 'writeId', 'ifRevision', 'ifPresent']
/** @type {Record<string, {method: string, suffix: string, options: string[]}>} */
const KINDS = {
  get: { method: 'GET', suffix: '', options: ['maxStaleMs'] },
  put: { method: 'PUT', suffix: '', options: [...OF_WRITES, ...EXPIRIES, 'ifAbsent'] },
  delete: { method: 'DELETE', suffix: '', options: OF_WRITES },
  expiry: { method: 'POST', suffix: '/expiry', options: [...OF_WRITES, ...EXPIRIES] },
  increment: { method: 'POST', suffix: '/increment', options: [...OF_WRITES, ...EXPIRIES, 'by', 'min', 'max'] },
}

/** An operation on one key. It can be sent as a request of its own, or as a line of a batch. */
export class Operation {
  #op
  #value
  #valueBytes
  #options

  /**
   * Throws if an argument is invalid, so that both forms of the operation mean the same.
   * @param {string} op @param {Data} key @param {Fields} options @param {Data} [value]
   */
  constructor(op, key, options, value) {
    if (!Object.hasOwn(KINDS, op)) throw new TypeError(`op must be one of ${Object.keys(KINDS).join(', ')}`)
    refuseUnknown(options, KINDS[op].options)
    refuseMissing(options, op === 'expiry' ? [...CHECKS, ...EXPIRIES] : CHECKS)
    checkCondition(options)
    checkIdentity(options)
    this.#op = op
    this.#value = op === 'put' ? copyOf(/** @type {Data} */ (value)) : undefined
    this.#valueBytes = toBytes(this.#value ?? '').length
    this.#options = normalize(options)
    this.key = copyOf(key)
    this.write = op !== 'get'
    /** @type {string | undefined} */
    this.idempotencyKey = options.idempotencyKey
    /** @type {string | undefined} */
    this.writeId = options.writeId
  }

  get fitsAutoBatch() {
    return this.#valueBytes <= MAX_AUTO_BATCH_VALUE_BYTES && this.#options.maxStaleMs === undefined
  }

  /** @param {Outcome} outcome @returns {import('./exchange.js').HttpRequest} */
  toRequest(outcome) {
    const { ifAbsent, ifPresent, ifRevision, ttlMs, expiresAt, by, min, max, maxStaleMs } = this.#options
    const { method, suffix } = KINDS[this.#op]
    /** @type {Record<string, string>} */
    const headers = { ...outcome.headers }
    if (ifAbsent) headers['If-None-Match'] = '*'
    if (ifPresent) headers['If-Match'] = '*'
    if (ifRevision !== undefined) headers['If-Match'] = `"${ifRevision}"`
    const removesExpiry = this.#op === 'expiry' && !expiresAt
    const ttl = ttlMs === undefined ? removesExpiry && 'none' : `${ttlMs}ms`
    const query = formatQuery({ ttl, expiresAt, by, min, max, ...consistencyQuery(maxStaleMs) })
    return { method, target: `/v1/kv/${percentEncode(this.key)}${suffix}${query}`, headers, body: this.#value }
  }

  /** @param {Outcome} outcome */
  toLine(outcome) {
    const { idempotencyKey, key } = this
    const fields = { op: this.#op, key, value: this.#value, ...this.#options, idempotencyKey, writeId: outcome.writeId }
    return `${stringifyFields(fields)}\n`
  }

  /**
   * Reads the reply to a request of its own.
   * @param {import('./exchange.js').Exchange} reply
   */
  async readReply(reply) {
    const revision = Number(reply.header('ETag')?.split('"')[1] ?? 0)
    const left = reply.header('Kvorum-Expires-In')
    const at = reply.header('Kvorum-Expires-At')
    const expiry = left && !at ? { ttl_ms: Math.round(1000 * Number(left)) } : { expires_at: at }
    return new Item({ value: await reply.bytes(), revision, ...expiry }, this.key)
  }
}

/**
 * Returns the options in the only form in which they are sent.
 * @param {Fields} options
 */
function normalize({ ifAbsent, ifPresent, ifRevision, ttlMs, expiresAt, by, min, max, maxStaleMs }) {
  const integers = { ifRevision: ifAbsent ? undefined : ifRevision, ttlMs, by, min, max, maxStaleMs }
  for (const [name, value] of Object.entries(integers)) {
    if (value === undefined) continue
    if (typeof value !== 'number' && typeof value !== 'bigint') throw new TypeError(`${name} must be a number`)
    if (typeof value === 'number' && !Number.isSafeInteger(value)) {
      throw new RangeError(`${name} is no safe integer: round it, or use a bigint`)
    }
  }
  if (ttlMs < 1) throw new RangeError('ttlMs must be at least 1')
  if (expiresAt !== undefined && !(expiresAt instanceof Date)) throw new TypeError('expiresAt must be a Date')
  return {
    ...integers,
    ifAbsent: ifAbsent ? true : undefined,
    ifPresent: ifPresent && ifRevision === undefined ? true : undefined, // a revision implies presence
    expiresAt: expiresAt?.toISOString(),
  }
}
