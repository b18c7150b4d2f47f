// Calls for all keys with a prefix.

import { consistencyQuery, formatQuery, toBytes } from './encoding.js'
import { KvorumError, NotApplied, UnknownOutcome } from './errors.js'
import { Failure } from './failure.js'
import { Item } from './item.js'

/** @typedef {import('../types.js').Data} Data */
/** @typedef {import('./call.js').Limits} Limits */
/** @typedef {import('./encoding.js').Fields} Fields */
/** @typedef {import('./transport.js').Transport} Transport */

const MAX_SNAPSHOT_KEYS = 100_000

/** @param {Transport} transport @param {Data} prefix @param {Fields} options @param {Limits} limits */
export async function* list(transport, prefix, options, limits) {
  let { limit = Infinity, pageSize = 1000, ...range } = options
  const size = options.snapshot ? MAX_SNAPSHOT_KEYS : pageSize
  /** @type {string | undefined} */
  let cursor
  while (limit !== 0) {
    const page = await readPage(transport, { prefix, ...range, cursor, limit: Math.min(limit, size) }, limits)
    cursor = page.end.cursor
    limit -= page.entries.length
    if (options.snapshot && cursor && limit !== 0) {
      throw new NotApplied('invalid-request', `a snapshot has at most ${size} keys: list fewer`)
    }
    for (const entry of page.entries) yield new Item(entry)
    if (!cursor) return
  }
}

/**
 * @param {Transport} transport @param {Data} prefix @param {Fields} options @param {Limits} limits
 * @returns {Promise<number>}
 */
export async function count(transport, prefix, options, limits) {
  const page = await readPage(transport, { prefix, ...options, count: true }, limits)
  return page.end.count
}

/**
 * Reads one whole page before returning it, so that a retry never yields a key twice. Nodes refuse
 * unknown parameters, so a misspelt option is not ignored.
 * @param {Transport} transport @param {Fields} parameters @param {Limits} limits
 * @returns {Promise<{entries: Fields[], end: Fields}>}
 */
function readPage(transport, { maxStaleMs, ...query }, limits) {
  const target = `/v1/kv${formatQuery({ ...query, ...consistencyQuery(maxStaleMs) })}`
  return transport.request({ method: 'GET', target }, limits, async reply => {
    const entries = []
    for await (const line of reply.lines()) entries.push(JSON.parse(line))
    const end = entries.pop()
    if (end?.complete === undefined) throw new Error('the listing was cut off')
    const canContinue = entries.length > 0 && end.cursor && !query.snapshot
    if (!end.complete && !canContinue) throw new Failure(end.problem)
    return { entries, end }
  })
}

/**
 * Sends requests until the deletion is complete. Each request has the timeout of a call.
 * @param {Transport} transport @param {Data} prefix @param {Limits} limits
 */
export async function deletePrefix(transport, prefix, limits) {
  if (toBytes(prefix).length === 0) throw new TypeError('the prefix is empty: say how the keys begin')
  const target = `/v1/kv${formatQuery({ prefix })}`
  const request = { method: 'DELETE', target, write: true, isIdempotent: true, isSlow: true }
  let deleted = 0
  try {
    for (;;) {
      const piece = await transport.request(request, limits, readPiece)
      deleted += piece.deleted
      if (piece.complete) return deleted
    }
  } catch (error) {
    if (deleted === 0 || !(error instanceof KvorumError)) throw error
    throw new UnknownOutcome(error.code, `${deleted} keys were deleted, perhaps not all: ${error.message}`)
  }
}

/**
 * A request that has deleted nothing counts as a failed attempt, so that the call ends in time.
 * @param {import('./exchange.js').Exchange} reply @returns {Promise<Fields>}
 */
async function readPiece(reply) {
  const piece = JSON.parse(await reply.text())
  if (!piece.complete && !(piece.deleted > 0)) throw new Failure(piece.problem)
  return piece
}
