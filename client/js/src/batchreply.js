/**
 * Reads the reply to a batch of `count` operations, and calls `take` for each result. Throws unless
 * every operation has got its result.
 * @param {import('./exchange.js').Exchange} reply @param {number} count
 * @param {(index: number, result: import('./encoding.js').Fields) => void} take
 */
export async function readResults(reply, count, take) {
  let next = 0
  for await (const line of reply.lines()) {
    const result = JSON.parse(line)
    if (next < count && result.index === next) take(next++, result)
  }
  if (next < count) throw new Error(`operation ${next} of the batch got no result`)
}
