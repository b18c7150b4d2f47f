// A shop with sessions, a rate limit, a lock and a watch. It has no retry code.
// It uses `kvorum dev`, or KVORUM_ENDPOINT, KVORUM_TOKEN and NODE_EXTRA_CA_CERTS.
// Keys begin with "shop:".

import { Client } from 'kvorum'

// @ts-ignore: the types of Node may not be installed
const { KVORUM_ENDPOINT, KVORUM_TOKEN } = process.env
const kv = new Client(KVORUM_ENDPOINT, { token: KVORUM_TOKEN })

/** @param {string} user */
async function signIn(user) {
  const session = crypto.randomUUID()
  await kv.put(`shop:session:${session}`, user, { expiresAt: new Date(Date.now() + 30 * 60_000) })
  return session
}

/** @param {string} session @param {string} product */
async function order(session, product) {
  const user = await kv.get(`shop:session:${session}`)
  if (!user) return 'sign in first'
  const orders = await kv.increment(`shop:rate:${session}`, { ttlMs: 60_000 })
  if (orders > 2) return 'only two orders a minute'
  await kv.put(`shop:order:${user.text}:${product}`, product)
  return 'ordered'
}

async function writeReport() {
  await kv.lock('shop:report', async lock => {
    const products = []
    for await (const item of kv.list('shop:order:', { snapshot: true })) products.push(item.text)
    // The condition refuses the write if this process was paused and has lost the lock.
    await kv.transact({
      compare: [lock.condition],
      then: [{ op: 'put', key: 'shop:report', value: products.join(', ') }],
    })
  })
}

const session = await signIn('ada')
for (const product of ['tea', 'milk', 'cake']) {
  console.log(`${product}: ${await order(session, product)}`)
}
await kv.delete(`shop:session:${session}`)
console.log(`jam: ${await order(session, 'jam')}`)

for await (const event of kv.watch({ key: 'shop:report', fromNow: true })) {
  if (event.kind === 'ready') await writeReport() // no later change is missed
  if (event.kind === 'put') {
    console.log(`new report: ${event.item.text}`)
    break
  }
}
