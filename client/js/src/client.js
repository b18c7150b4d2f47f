import { Batch } from './batch.js'
import { toBytes } from './encoding.js'
import { NotApplied, nullIfAbsent } from './errors.js'
import { Locks } from './locks.js'
import { Operation } from './operation.js'
import { checkOptions, refuseMissing, refuseUndefinedPrefix, refuseUnknown } from './options.js'
import { count, deletePrefix, list } from './ranges.js'
import { Scope } from './scope.js'
import { transact } from './transaction.js'
import { Transport } from './transport.js'
import { watch } from './watch.js'

/** @typedef {import('../types.js').Client} Api */
/** @typedef {import('../types.js').Data} Data */
/** @typedef {import('./encoding.js').Fields} Fields */

/**
 * All fields are private, so printing a client shows no token.
 * @implements {Api}
 */
export class Client {
  #scope = new Scope()
  #transport
  #locks
  /** @type {Promise<void> | undefined} */
  #closed

  /** @param {string | string[]} endpoints @param {import('../types.js').ClientOptions} options */
  constructor(endpoints = 'http://127.0.0.1:8080', options = {}) {
    checkOptions(options, '{ token }')
    refuseUnknown(options, ['token', 'timeoutMs'])
    const { token, timeoutMs = 30_000 } = options
    const urls = typeof endpoints === 'string' ? endpoints.split(',') : endpoints
    this.#transport = new Transport(urls, token, timeoutMs)
    this.#locks = new Locks(this.#transport, this.#scope)
  }

  /** @type {Api['get']} */
  async get(key, options = {}) {
    checkOptions(options, '{ maxStaleMs: 500 }')
    return this.#execute('get', key, options).catch(nullIfAbsent)
  }

  /** @type {Api['put']} */
  async put(key, value, options = {}) {
    checkOptions(options, '{ ttlMs: 5000 }')
    const item = await this.#execute('put', key, options, value)
    return item.revision
  }

  /** @type {Api['delete']} */
  async delete(key, options = {}) {
    checkOptions(options, '{ ifRevision: 7 }')
    return (await this.#execute('delete', key, options).catch(nullIfAbsent)) !== null
  }

  /** @type {Api['expire']} */
  async expire(key, options = {}) {
    checkOptions(options, '{ ttlMs: 5000 } or { expiresAt: date }')
    const item = await this.#execute('expiry', key, options).catch(nullIfAbsent)
    return item && item.revision
  }

  /** @type {Api['increment']} */
  async increment(key, options = {}) {
    checkOptions(options, '{ by: 5 }')
    const item = await this.#execute('increment', key, options)
    return BigInt(item.text)
  }

  /** @type {Api['transact']} */
  async transact(options) {
    checkOptions(options, '{ then: [operation] }')
    const { signal, ...transaction } = options
    return transact(this.#transport, transaction, this.#limits(signal))
  }

  /** @type {Api['batch']} */
  async batch(operations, options = {}) {
    checkOptions(options, '{ signal }')
    refuseUnknown(options, ['signal'])
    return new Batch(this.#transport, operations).run(this.#limits(options.signal))
  }

  /** @type {Api['list']} */
  async *list(prefix = '', options = {}) {
    checkOptions(options, '{ limit: 10 }')
    refuseUndefinedPrefix(arguments)
    const { signal, ...range } = options
    yield* list(this.#transport, prefix, range, this.#limits(signal))
  }

  /** @type {Api['count']} */
  async count(prefix = '', options = {}) {
    checkOptions(options, '{ snapshot: true }')
    refuseUndefinedPrefix(arguments)
    const { signal, ...range } = options
    return count(this.#transport, prefix, range, this.#limits(signal))
  }

  /** @type {Api['deletePrefix']} */
  async deletePrefix(prefix, options = {}) {
    checkOptions(options, '{ signal }')
    refuseUnknown(options, ['signal'])
    return deletePrefix(this.#transport, prefix, this.#limits(options.signal))
  }

  /** @type {Api['watch']} */
  watch(options) {
    checkOptions(options, '{ key } or { prefix }')
    if (options.after !== '') refuseMissing(options, ['after']) // the watch would miss deletions
    const { reason } = this.#scope
    if (reason) throw new NotApplied(reason.code, reason.detail)
    const { signal, ...query } = options
    return watch(this.#transport, query, this.#limits(signal))
  }

  /** @type {Api['lock']} */
  async lock(name, work, options = {}) {
    if (typeof work !== 'function') throw new TypeError('give a function, as in lock(name, async lock => {}, options)')
    checkOptions(options, '{ ttlMs: 5000 }')
    return this.#locks.run(name, work, options)
  }

  /** @type {Api['close']} */
  close() {
    this.#scope.cancel({ code: 'closed', detail: 'the client was closed' })
    return (this.#closed ??= this.#locks.close().then(() => this.#transport.cluster.close()))
  }

  [Symbol.asyncDispose]() {
    return this.close()
  }

  /** @param {string} op @param {Data} key @param {Fields} options @param {Data} [value] */
  #execute(op, key, { signal, ...options }, value) {
    const bytes = toBytes(key)
    if ([1, 2].includes(bytes.length) && bytes.every(byte => byte === 0x2e)) {
      throw new TypeError('browsers remove the keys "." and ".." from a URL: use a transaction')
    }
    return this.#transport.execute(new Operation(op, key, options, value), this.#limits(signal))
  }

  /** @param {AbortSignal} [signal] */
  #limits(signal) {
    return { parent: this.#scope, signal }
  }
}
