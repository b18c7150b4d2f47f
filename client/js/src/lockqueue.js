// The queue of a lock, which follows the rules of the Go package client/lock.

import { randomHex, toBytes } from './encoding.js'
import { ignoreKvorumError } from './errors.js'
import { Operation } from './operation.js'
import { list } from './ranges.js'
import { Scope, sleep } from './scope.js'

const TICKET_DIGITS = 12
const TICKET_TTL_MS = 5000
/** Listing the queue needs all shards, but a lock must keep working as long as its own shard works. */
const QUEUE_TIMEOUT_MS = 2000

/**
 * The place of one caller in the queue of a lock. The queue only decides who tries next, so its
 * errors are ignored.
 */
export class Ticket {
  #transport
  #prefix
  /** The key of this ticket, once the caller has joined the queue. */
  #key = ''
  /** The number for a new ticket, or 0 if the queue could not be listed. */
  #nextNumber = 0
  #joined = new Scope()
  #renewing = Promise.resolve()

  /** @param {import('./transport.js').Transport} transport @param {string} lockKey */
  constructor(transport, lockKey) {
    this.#transport = transport
    this.#prefix = `${lockKey}/queue/`
  }

  /**
   * Returns the key of the ticket directly before this one. Returns undefined if there is none, or
   * if the queue cannot be listed.
   * @param {Scope} scope
   */
  async findAhead(scope) {
    const limits = { parent: scope, timeoutMs: QUEUE_TIMEOUT_MS }
    const prefixBytes = toBytes(this.#prefix).length
    let ahead
    this.#nextNumber = 1
    try {
      for await (const { keyBytes, ttlMs } of list(this.#transport, this.#prefix, { keysOnly: true }, limits)) {
        const name = new TextDecoder().decode(keyBytes.subarray(prefixBytes))
        const number = /^(\d{12})-/.exec(name)?.[1]
        if (number && ttlMs && (!this.#key || this.#prefix + name < this.#key)) {
          ahead = this.#prefix + name
          this.#nextNumber = Number(number) + 1
        }
      }
      return ahead
    } catch (error) {
      ignoreKvorumError(error)
      this.#nextNumber = 0
      return undefined
    }
  }

  /** Stores the ticket behind those that findAhead has seen, and renews it until leave is called. */
  join() {
    if (this.#key || !this.#nextNumber) return
    this.#key = `${this.#prefix}${String(this.#nextNumber).padStart(TICKET_DIGITS, '0')}-${randomHex(16)}`
    this.#renewing = this.#keepRenewing()
  }

  async leave() {
    if (!this.#key) return
    this.#joined.cancel()
    await this.#renewing
    await this.#write(new Operation('delete', this.#key, {})) // if this fails, the ticket expires
  }

  async #keepRenewing() {
    while (!this.#joined.reason) {
      const begun = performance.now()
      await this.#write(new Operation('put', this.#key, { ttlMs: TICKET_TTL_MS }, ''))
      await sleep(begun + TICKET_TTL_MS / 3 - performance.now(), this.#joined)
    }
  }

  /**
   * A write is never cancelled, because it could then store the ticket after leave has deleted it.
   * @param {Operation} operation
   */
  async #write(operation) {
    await this.#transport.execute(operation, { timeoutMs: QUEUE_TIMEOUT_MS }).catch(ignoreKvorumError)
  }
}
