// Tests in Node that look at the requests of the client, or disturb them.

import { inspect } from 'node:util'
import { ClusterTable } from '../../../../client/js/src/table.js'
import { equal, errorOf, nextKind, ok, times, until } from './harness.mjs'
import { startProxy, startTunnel } from './proxy.mjs'

const NO_LEADER = { status: 503, code: 'no-leader', outcome: 'unknown' }

const isWrite = request => request.method !== 'GET'
const isWatch = request => request.url.startsWith('/v1/watch')
const isAutoBatch = request => request.url === '/v1/batch?auto=true'
const writeIdsOf = proxy => proxy.requests.map(request => request.headers['kvorum-write-id']).filter(Boolean)

/** Returns a proxy and a client that sends auto-batches through it. */
async function connectByProxy(context, options) {
  const proxy = await startProxy(context)
  const kv = context.connect(proxy.url, options)
  await until(async () => {
    await Promise.all(times(4, () => kv.get('absent')))
    return proxy.requests.some(isAutoBatch)
  })
  proxy.requests.length = 0
  return { proxy, kv }
}

/** Makes the proxy treat the next matching requests in the given ways, and pass on all others. */
function disturb(proxy, matches, ...actions) {
  proxy.handle = request => (matches(request) ? actions.shift() : undefined)
}

export async function manyCallsNeedFewRequestsAndConnections(context) {
  const proxy = await startProxy(context)
  const kv = context.connect(proxy.url)
  const { signal } = new AbortController()
  let warning
  process.on('warning', given => (warning = given))
  await Promise.all(times(10_000, i => kv.put(`${context.prefix}${i}`, 'v', { signal })))
  ok(proxy.requests.length < 2000, `${proxy.requests.length} requests`)
  await Promise.all(times(500, i => kv.transact({ then: [{ op: 'get', key: `${context.prefix}${i}` }] })))
  ok(proxy.connections <= 130, `${proxy.connections} connections`)
  equal([await kv.count(context.prefix), warning], [10_000, undefined])
  await kv.close()
  await until(() => proxy.sockets.size === 0)
}

export async function deadShardDelaysNoOtherShardAndNoLock(context) {
  const { proxy, kv } = await connectByProxy(context)
  const [dead, alive] = [`${context.prefix}dead0`, `${context.prefix}alive1`]
  const controller = new AbortController()
  const { signal } = controller
  proxy.handle = ({ url, body }) => ((url + body).includes('dead0') ? 'hang' : undefined)
  await kv.lock(`${context.prefix}a`, async ({ lost }) => {
    const stuck = times(2000, i => {
      if (i < 300) return errorOf(kv.put(dead, 'x'.repeat(20_000), { signal }))
      if (i < 600) return errorOf(kv.transact({ then: [{ op: 'get', key: dead }], signal }))
      return errorOf(kv.get(dead, { signal }))
    })
    await until(() => lost.aborted || proxy.requests.some(({ body }) => body.includes('"expiry"')))
    await kv.put(alive, '')
    ok(!lost.aborted, 'the lock was lost')
    ok(proxy.requests.length < 150, `${proxy.requests.length} requests`)
    controller.abort()
    const writes = (await Promise.all(stuck)).slice(0, 300)
    equal(writes, times(300, i => (i < 16 ? 'UnknownOutcome aborted' : 'NotApplied aborted')))
  }, { ttlMs: 6000 })
}

export async function lostAutoBatchCountsNothingTwice(context) {
  const { proxy, kv } = await connectByProxy(context)
  disturb(proxy, isAutoBatch, 'lose-reply', NO_LEADER, 'lose-reply')
  const sums = await Promise.all(times(100, () => kv.increment(`${context.prefix}n`)))
  equal(sums.map(Number).sort((a, b) => a - b), times(100, i => i + 1))
}

export async function refusedAutoBatchIsSentAsSingleRequests(context) {
  const { proxy, kv } = await connectByProxy(context)
  proxy.handle = request => isAutoBatch(request) && { status: 403, code: 'not-allowed', outcome: 'not-applied' }
  await Promise.all(times(20, () => kv.increment(`${context.prefix}n`)))
  equal(await kv.increment(`${context.prefix}n`), 21n)
}

export async function writersAreReusedUnlessTheOutcomeIsUnknown(context) {
  const { proxy, kv } = await connectByProxy(context)
  const key = `${context.prefix}n`
  await kv.increment(key)
  disturb(proxy, isWrite, 'lose-reply', { status: 507, code: 'disk-full', outcome: 'unknown' })
  const { writeId } = await kv.increment(key).catch(error => error)
  equal([await kv.increment(key), await kv.increment(key, { writeId })], [3n, 2n])
  const ids = writeIdsOf(proxy).map(id => id.split('-'))
  const first = ids[0][0]
  const sent = ids.map(([writer, number]) => `${writer === first} ${number}`)
  equal(sent, ['true 1', 'true 2', 'true 2', 'false 1', 'true 2'])
}

export async function writeWithoutMemoryForItsWriterHasNoIdAndIsNotRepeated(context) {
  const { proxy, kv } = await connectByProxy(context)
  const key = `${context.prefix}n`
  const full = { status: 429, code: 'too-many-writers', outcome: 'unknown' }
  disturb(proxy, isWrite, full)
  equal([await kv.increment(key), writeIdsOf(proxy).length], [1n, 1])
  disturb(proxy, isWrite, full, 'lose-reply')
  equal(await errorOf(kv.increment(key)), 'UnknownOutcome no-reply')
  disturb(proxy, isWrite, 'lose-reply', full) // the first attempt was applied, so the id must stay
  equal(await kv.increment(key), 3n)
}

export async function cloneOfTheProcessCausesNoLostWrite(context) {
  for (const ahead of [1, 2]) {
    const { proxy, kv } = await connectByProxy(context)
    const key = `${context.prefix}${ahead}`
    await kv.increment(key)
    const [writer] = writeIdsOf(proxy)[0].split('-')
    await context.connect().increment(key, { writeId: `${writer}-${1 + ahead}-00000000` })
    equal(await kv.increment(key), 3n)
  }
  const { proxy, kv } = await connectByProxy(context)
  disturb(proxy, isWrite, 'lose-reply', { status: 409, code: 'write-id-passed', outcome: 'unknown' })
  equal(await errorOf(kv.increment(`${context.prefix}n`)), 'UnknownOutcome write-id-passed')
}

export async function repeatedTransactionHasSumsButNoValues(context) {
  const { proxy, kv } = await connectByProxy(context)
  const [present, absent, counter] = times(3, i => `${context.prefix}${i}`)
  await kv.put(present, 'v')
  disturb(proxy, isWrite, 'lose-reply')
  const then = [{ op: 'get', key: present }, { op: 'get', key: absent }, { op: 'increment', key: counter }]
  const { results } = await kv.transact({ then })
  equal([results[1], results[2].text, results[0].toJSON().valueNotKept], [null, '1', true])
  equal(await errorOf((async () => results[0].text)()), 'KvorumError value-not-kept')
}

export async function lostBatchIsRepeatedOnlyIfItsKeysAreDistinct(context) {
  const { proxy, kv } = await connectByProxy(context)
  const increments = keys => keys.map(key => ({ op: 'increment', key: context.prefix + key }))
  disturb(proxy, isWrite, 'lose-reply')
  equal((await kv.batch(increments(['a', 'b']))).map(({ item }) => item.text), ['1', '1'])
  disturb(proxy, isWrite, NO_LEADER, 'lose-reply')
  equal((await kv.batch(increments(['a', 'a']))).map(({ outcome }) => outcome), ['unknown', 'unknown'])
  equal((await kv.get(`${context.prefix}a`)).text, '3')
}

export async function boundedReadsSayHowStaleTheyMayBe(context) {
  const { proxy, kv } = await connectByProxy(context)
  const options = { maxStaleMs: 500 }
  await Promise.all([kv.get('a', options), kv.get('a', options), kv.list('a', options).next()])
  equal(proxy.requests.filter(({ url }) => url.includes('consistency=bounded&max_stale=500ms')).length, 3)
}

export async function oneDeadConnectionDiscreditsTheOthers(context) {
  const { proxy, kv } = await connectByProxy(context)
  await Promise.all(times(16, () => kv.count(context.prefix)))
  const old = new Set(proxy.sockets)
  ok(old.size >= 16, `only ${old.size} connections`)
  proxy.handle = ({ socket }) => (old.has(socket) ? 'hang' : undefined)
  equal(await errorOf(kv.get('absent', { signal: AbortSignal.timeout(200) })), 'NotApplied aborted')
  equal(await kv.get('absent', { signal: AbortSignal.timeout(10_000) }), null)
  await until(() => [...old].every(socket => !proxy.sockets.has(socket)))
}

export async function learntNodesAreUsedOnlyWhileTheEndpointIsDown(context) {
  const tunnel = await startTunnel(context)
  const kv = context.connect(tunnel.url, { timeoutMs: 1000 })
  const works = async () => (await errorOf(kv.get('absent'))) === 'no error'
  await until(async () => {
    tunnel.isDown = false
    await works()
    await works() // time for the table to arrive
    tunnel.isDown = true
    tunnel.cut()
    return works()
  })
  tunnel.isDown = false
  await until(async () => {
    const before = tunnel.bytes
    await kv.put(`${context.prefix}a`, 'x'.repeat(50_000))
    return tunnel.bytes > before + 50_000
  })
}

export async function unusableLearntNodesDoNotChangeAnError(context) {
  const { proxy, kv } = await connectByProxy(context, { timeoutMs: 1500 }) // the nodes do not speak plain HTTP
  proxy.handle = () => NO_LEADER
  // On a slow machine the deadline may interrupt an attempt, whose outcome is then unknown.
  await until(async () => (await errorOf(kv.put(`${context.prefix}a`, ''))) === 'NotApplied no-leader')
}

export async function dividedSlotsFollowTheBucketOfTheKey() {
  // The CRC-32C of "123456789" is 0xe3069283.
  const parts = [0, 0x83, 0x84].map((first_bucket, i) => ({ first_bucket, shard: i + 1 }))
  const fetched = { epoch: 1, slots: times(256, () => 0), divisions: [{ slots: ['9'.charCodeAt(0)], parts }] }
  const table = new ClusterTable(async () => fetched, () => {})
  table.refreshIfDue('')
  await until(() => table.shardOf('a') === 0)
  equal(table.shardOf('123456789'), 2)
}

export async function watchReportsEachOutageOnce(context) {
  const { proxy, kv } = await connectByProxy(context)
  const events = kv.watch({ prefix: context.prefix })
  equal(await nextKind(events), 'ready')
  for (const outage of [NO_LEADER, 'hang']) {
    let repair
    const repaired = new Promise(resolve => (repair = resolve))
    disturb(proxy, isWatch, ...(outage === 'hang' ? [repaired] : times(3, () => outage)))
    proxy.cut()
    const { value: stale } = await events.next()
    equal([stale.kind, stale.cause.code], ['stale', outage.code ?? 'no-reply'])
    await context.connect().put(`${context.prefix}a`, '')
    repair()
    const kinds = [await nextKind(events), await nextKind(events)]
    equal(kinds.sort(), ['put', 'ready'])
  }
}

export async function leavingTheLoopClosesTheConnectionOfAWatch(context) {
  const { proxy, kv } = await connectByProxy(context)
  for await (const _ of kv.watch({ prefix: context.prefix })) break
  const { socket } = proxy.requests.find(isWatch)
  await until(() => socket.destroyed)
}

export async function lockWaitersWatchInsteadOfPolling(context) {
  const { proxy, kv } = await connectByProxy(context)
  const name = `${context.prefix}a`
  let waiters
  await context.connect().lock(name, async () => {
    waiters = times(10, () => kv.lock(name, () => {}))
    await until(() => proxy.requests.filter(({ url }) => url.includes('queue') && url.includes('ttl')).length >= 2)
    // The list, the failed put, the watch, and the ticket with its first renewal.
    equal(proxy.requests.filter(({ url }) => !url.startsWith('/v1/cluster')).length, 5)
  })
  await Promise.all(waiters)
}

export async function abortedAcquisitionInFlightReleasesTheLock(context) {
  const { proxy, kv } = await connectByProxy(context)
  const controller = new AbortController()
  let hasArrived = false
  proxy.handle = async ({ method }) => {
    if (method !== 'PUT') return
    controller.abort()
    // These calls give a client that has aborted its request the time to try a release.
    for (let i = 0; i < 5; i++) await context.connect().get('absent')
    hasArrived = true
  }
  const options = { ttlMs: 3_600_000, signal: controller.signal }
  equal(await errorOf(kv.lock(`${context.prefix}a`, () => {}, options)), 'LockHeld lock-held')
  equal([hasArrived, await kv.count(context.prefix)], [true, 0])
}

export async function nothingPrintsASecret(context) {
  const { proxy, kv } = await connectByProxy(context, { timeoutMs: 300 })
  const errors = [await kv.lock('secret', () => kv.lock('secret', () => {}, { waitMs: 0 })).catch(error => error)]
  proxy.handle = () => 'hang'
  errors.push(await kv.put('secret', 'secret').catch(error => error))
  errors.push(await (async () => context.connect(undefined, { token: 'secret\nsecret' }))().catch(error => error))
  const text = inspect([kv, kv.watch({ key: 'secret' }), errors], { depth: null, showHidden: true })
  ok(errors.every(error => error instanceof Error) && !text.includes('secret') && !text.includes(context.token), text)
}
