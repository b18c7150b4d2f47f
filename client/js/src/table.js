import { toBytes } from './encoding.js'

/** @typedef {import('./encoding.js').Fields} Fields */

const MIN_REFRESH_INTERVAL_MS = 1000
const MAX_AGE_MS = 30_000
const SLOTS = 256

/** The client's copy of the cluster's table, which says which shard has which keys. */
export class ClusterTable {
  #fetchTable
  #onChange
  #epoch = 0
  /** @type {number[]} The shard of each slot. */
  #slots = []
  /** @type {Map<number, Fields[]>} The parts of each slot that is divided among several shards. */
  #parts = new Map()
  #isWanted = true
  #isFetching = false
  #fetched = -Infinity

  /**
   * @param {(endpoint: string) => Promise<Fields | undefined>} fetchTable Returns undefined if it fails.
   * @param {(addresses: string[]) => void} onChange Gets the API addresses of the nodes.
   */
  constructor(fetchTable, onChange) {
    this.#fetchTable = fetchTable
    this.#onChange = onChange
  }

  /**
   * Returns the shard of a key, or undefined while the table is not known. The slot of a key is its
   * last byte, and its bucket within the slot is the lowest byte of its CRC-32C.
   * @param {import('../types.js').Data} key @returns {number | undefined}
   */
  shardOf(key) {
    const bytes = toBytes(key)
    const slot = bytes[bytes.length - 1]
    const parts = this.#parts.get(slot)
    if (!parts) return this.#slots[slot]
    const bucket = crc32c(bytes) & 0xff
    return parts.filter(part => part.first_bucket <= bucket).at(-1)?.shard
  }

  /** Makes the next call of refreshIfDue fetch the table. */
  expectChange() {
    this.#isWanted = true
  }

  /** @param {number} epoch The epoch of the table that a replica has used. */
  noteEpoch(epoch) {
    if (epoch > this.#epoch) this.expectChange()
  }

  /**
   * Fetches the table in the background if it may have changed. There is no timer, so a client that
   * makes no calls sends nothing.
   * @param {string} endpoint An endpoint that has just answered.
   */
  refreshIfDue(endpoint) {
    const age = performance.now() - this.#fetched
    if (!this.#isFetching && age >= (this.#isWanted ? MIN_REFRESH_INTERVAL_MS : MAX_AGE_MS)) {
      void this.#refresh(endpoint)
    }
  }

  /** @param {string} endpoint */
  async #refresh(endpoint) {
    this.#isFetching = true
    this.#isWanted = false
    this.#fetched = performance.now()
    const table = await this.#fetchTable(endpoint)
    this.#isFetching = false
    if (table?.slots?.length !== SLOTS || !(table.epoch >= this.#epoch)) {
      this.expectChange()
      return
    }
    /** @type {{divisions?: Fields[], nodes?: Fields[]}} */
    const { divisions = [], nodes = [] } = table
    this.#epoch = table.epoch
    this.#slots = table.slots
    this.#parts.clear()
    for (const division of divisions) {
      for (const slot of division.slots) this.#parts.set(slot, division.parts)
    }
    this.#onChange(nodes.map(node => node.api_address))
  }
}

/** @param {Uint8Array} bytes */
function crc32c(bytes) {
  const polynomial = 0x82f63b78
  let crc = ~0
  for (const byte of bytes) {
    crc ^= byte
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? polynomial : 0)
  }
  return ~crc
}
