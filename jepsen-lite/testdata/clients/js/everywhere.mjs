// Tests that run in Node and in a browser.

import { REQUEST_LIMITS } from '../../../../client/js/src/platform.js'
import { equal, errorOf, nextKind, ok, times, until } from './harness.mjs'

/** Takes a lock, and holds it until `release` is called. */
function hold(kv, name, options) {
  return new Promise((acquired, failed) => {
    const ended = kv.lock(name, lock => new Promise(release => acquired({ lock, release, ended })), options)
    ended.catch(failed)
  })
}

export async function callsAtOnceGetTheirOwnResults({ connect, prefix }) {
  const kv = connect()
  const key = i => (i % 2 ? `${prefix}${i}` : Uint8Array.of(...new TextEncoder().encode(`${prefix}${i}`), 0xff))
  const revisions = await Promise.all(times(2000, i => kv.put(key(i), `é${i}`, { ttlMs: 3_600_000 })))
  const items = await Promise.all(times(2001, i => kv.get(key(i))))
  equal(items.pop(), null)
  equal(items.map(item => [item.text, item.revision, item.ttlMs > 0]), revisions.map((r, i) => [`é${i}`, r, true]))
  const sums = await Promise.all(times(1000, () => kv.increment(`${prefix}n`)))
  equal(sums.map(Number).sort((a, b) => a - b), times(1000, i => i + 1))
  const creations = await Promise.all(times(50, () => errorOf(kv.put(`${prefix}once`, '', { ifAbsent: true }))))
  equal(creations.sort(), [...times(49, () => 'ConditionFailed precondition-failed'), 'no error'])
  equal(await kv.deletePrefix(prefix), 2002)
  equal(await errorOf(kv.deletePrefix('')), 'TypeError undefined')
}

export async function batchHasOneOutcomeForEachOperation({ connect, prefix }) {
  const [a, b] = [`${prefix}a`, `${prefix}b`]
  const results = await connect().batch([
    { op: 'put', key: a, value: '1' },
    { op: 'increment', key: a, by: 2n ** 60n },
    { op: 'put', key: a, value: '', ifAbsent: true },
    { op: 'get', key: b },
    { op: 'delete', key: b },
  ])
  equal(results.map(({ outcome, item, error }) => [outcome, item?.text ?? error?.code]), [
    ['applied', ''],
    ['applied', String(2n ** 60n + 1n)],
    ['not-applied', 'precondition-failed'],
    ['applied', undefined],
    ['not-applied', 'not-found'],
  ])
  equal(await connect().batch([]), [])
  const stranger = connect(undefined, { token: 'wrong' })
  equal(await errorOf(stranger.batch([{ op: 'delete', key: a }])), 'NotApplied token-needed')
}

export async function itemsAreReadable({ connect, prefix }) {
  const kv = connect()
  const revision = await kv.put(`${prefix}a`, 'Zoë')
  equal(JSON.parse(String(await kv.get(`${prefix}a`))), { key: `${prefix}a`, value: 'Zoë', revision })
  await kv.put(`${prefix}a`, Uint8Array.of(0xff))
  equal((await kv.get(`${prefix}a`)).toJSON().valueBase64, '/w==')
}

export async function lockIsLostWithoutATimer({ connect, prefix }) {
  const ended = connect().lock(`${prefix}a`, async ({ lost }) => {
    const wasLost = lost.aborted
    for (const end = performance.now() + 900; performance.now() < end; );
    equal([wasLost, lost.aborted, lost.reason.name], [false, true, 'LockLost'])
  }, { ttlMs: 1000 })
  equal(await errorOf(ended), 'LockLost lock-lost')
}

export async function waitersGetTheLockInOrder({ connect, prefix }) {
  const kv = connect()
  const order = []
  await Promise.all(times(20, i => kv.lock(`${prefix}a`, () => order.push(i))))
  equal(order, times(20, i => i))
  equal(await kv.count(prefix), 0)
}

export async function waitersOfManyLocksAllGetThrough({ connect, prefix }) {
  const [kv, other] = [connect(), connect()]
  const locks = REQUEST_LIMITS.lockWatches + 4 // some waiters cannot watch
  const held = await Promise.all(times(locks, i => hold(other, `${prefix}${i}`)))
  const waiters = times(locks, i => kv.lock(`${prefix}${i}`, () => {}))
  await until(async () => (await other.count(prefix)) === 2 * locks)
  for (const { release } of held) release()
  await Promise.all([...waiters, ...held.map(({ ended }) => ended)])
}

export async function abortedWaitersLeaveNothing({ connect, prefix }) {
  const kv = connect()
  const controller = new AbortController()
  const { signal } = controller
  const first = await hold(kv, `${prefix}a`)
  const waiters = times(20, () => errorOf(kv.lock(`${prefix}a`, () => {}, { signal })))
  await until(async () => (await kv.count(prefix)) === 2)
  controller.abort()
  equal(await Promise.all(waiters), times(20, () => 'LockHeld lock-held'))
  first.release()
  await first.ended
  equal(await kv.count(prefix), 0)
}

export async function closeEndsEverything({ connect, prefix }) {
  const [kv, other] = [connect(), connect()]
  const held = await hold(kv, `${prefix}a`, { ttlMs: 3_600_000 })
  const waiter = errorOf(kv.lock(`${prefix}a`, () => {}))
  const events = kv.watch({ key: `${prefix}w` })
  equal(await nextKind(events), 'ready')
  const event = nextKind(events)
  await until(async () => (await other.count(prefix)) === 2)
  const unsent = errorOf(kv.put(`${prefix}unsent`, ''))
  await kv[Symbol.asyncDispose]()
  equal(await other.count(prefix), 0)
  ok(held.lock.lost.aborted, 'the holder does not know that its lock is gone')
  held.release()
  equal(
    await Promise.all([errorOf(held.ended), waiter, event, unsent, errorOf(kv.get('a'))]),
    ['LockLost lock-lost', 'NotApplied closed', undefined, 'NotApplied closed', 'NotApplied closed'],
  )
}

export async function watchEndsWhileItWaits({ connect, prefix }) {
  const events = connect().watch({ prefix })
  equal(await nextKind(events), 'ready')
  const pending = nextKind(events)
  await events[Symbol.asyncDispose]()
  equal(await pending, undefined)
}

export async function manyWatchesBlockNoCall({ connect, prefix }) {
  const kv = connect()
  const watches = times(20, () => kv.watch({ prefix }))
  equal(await Promise.all(watches.map(nextKind)), times(20, () => 'ready'))
  await kv.put(`${prefix}a`, '')
  equal(await Promise.all(watches.map(nextKind)), times(20, () => 'put'))
}
