import { decodeField, toBase64, toBytes, utf8 } from './encoding.js'
import { KvorumError } from './errors.js'

/** @typedef {import('./encoding.js').Fields} Fields */

/** A key with its value. */
export class Item {
  /**
   * @param {Fields} entry A row of a listing, the data of an event, or the result of an operation.
   * @param {import('../types.js').Data} key
   */
  constructor(entry, key = decodeField(entry, 'key')) {
    const prefix = decodeField(entry, 'prefix')
    this.isPrefix = prefix.length > 0
    this.keyBytes = this.isPrefix ? prefix : toBytes(key)
    this.value = decodeField(entry, 'value')
    this.revision = entry.revision ?? 0
    this.ttlMs = entry.ttl_ms
    this.expiresAt = entry.expires_at ? new Date(entry.expires_at) : undefined
  }

  get key() {
    return utf8.decode(this.keyBytes)
  }

  get text() {
    return utf8.decode(this.value)
  }

  /** @returns {import('../types.js').ItemJSON} */
  toJSON() {
    return {
      ...textOrBase64('key', this.keyBytes),
      ...textOrBase64('value', this.value),
      revision: this.revision,
      ...(this.ttlMs && { ttlMs: this.ttlMs }),
      ...(this.expiresAt && { expiresAt: this.expiresAt.toISOString() }),
      ...(this.isPrefix && { isPrefix: true }),
    }
  }

  toString() {
    return JSON.stringify(this)
  }

  /** Node calls this method for console.log. */
  [Symbol.for('nodejs.util.inspect.custom')]() {
    return this.toJSON()
  }
}

/**
 * The result of a get in a repeated transaction. The key was present, but nodes do not keep the
 * value that was read. Using the value throws, so that nobody takes it for an empty value.
 */
export class ItemWithoutValue extends Item {
  /** @param {Fields} entry @param {import('../types.js').Data} key */
  constructor(entry, key) {
    super(entry, key)
    Object.defineProperty(this, 'value', {
      enumerable: false,
      get() {
        const detail = 'the transaction was applied, but the reply with the value that it read was lost'
        throw new KvorumError('value-not-kept', detail)
      },
    })
  }

  toJSON() {
    return { ...textOrBase64('key', this.keyBytes), revision: this.revision, valueNotKept: true }
  }
}

/** @param {string} name @param {Uint8Array} bytes */
function textOrBase64(name, bytes) {
  try {
    return { [name]: utf8.decode(bytes) }
  } catch {
    return { [`${name}Base64`]: toBase64(bytes) }
  }
}
