import { copyOf, stringifyFields } from './encoding.js'
import { Item, ItemWithoutValue } from './item.js'
import { CHECKS, EXPIRIES, checkIdentity, refuseMissing, refuseUnknown } from './options.js'

/** @typedef {import('./encoding.js').Fields} Fields */

/**
 * Runs a transaction.
 * @param {import('./transport.js').Transport} transport
 * @param {import('../types.js').Transaction & import('../types.js').WriteIdentity} transaction
 * @param {import('./call.js').Limits} limits
 * @param {Pick<import('./transport.js').ApiRequest, 'lane' | 'isIdempotent'>} [delivery]
 * @returns {Promise<import('../types.js').TransactionResult>}
 */
export async function transact(transport, transaction, limits, delivery) {
  refuseUnknown(transaction, ['compare', 'then', 'else', 'idempotencyKey', 'writeId'])
  refuseMissing(transaction, CHECKS)
  checkIdentity(transaction)
  const { compare = [], then = [], else: otherwise = [], idempotencyKey, writeId } = transaction
  const steps = [...then, ...otherwise]
  for (const step of steps) refuseMissing(step, step.op === 'expiry' ? EXPIRIES : CHECKS)
  const lists = Object.entries({ compare, then, else: otherwise })
  const body = `{${lists.map(([name, list]) => `"${name}":[${list.map(stringifyFields).join(',')}]`).join(',')}}`
  const [thenKeys, elseKeys] = [then, otherwise].map(branch => branch.map(step => copyOf(step.key)))
  const effect = { write: steps.some(step => step.op !== 'get'), isTransaction: true, idempotencyKey, writeId }
  const request = { method: 'POST', target: '/v1/txn', body, ...effect, ...delivery }
  return transport.request(request, limits, async reply => {
    const { succeeded, replayed, results = [] } = JSON.parse(await reply.text())
    const keys = succeeded ? thenKeys : elseKeys
    if (replayed && (results?.length ?? 0) < keys.length) return { succeeded, results: null }
    return { succeeded, results: keys.map((key, i) => itemOf(results[i], key)) }
  })
}

/** @param {Fields} result @param {import('../types.js').Data} key */
function itemOf(result, key) {
  if (result.problem?.code === 'value-not-kept') return new ItemWithoutValue(result, key)
  return result.status === 404 ? null : new Item(result, key)
}
