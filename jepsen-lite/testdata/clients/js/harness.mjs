// A test runner that works in Node and in browsers.

import { Client } from '../../../../client/js/kvorum.js'

const TEST_TIMEOUT_MS = 60_000

export function equal(got, want) {
  const show = value => JSON.stringify(value, (_, field) => (typeof field === 'bigint' ? `${field}n` : field))
  if (show(got) !== show(want)) throw new Error(`got ${show(got)}, want ${show(want)}`)
}

export function ok(holds, message) {
  if (!holds) throw new Error(message)
}

/** Returns the class and the code of the error with which a promise rejects. */
export function errorOf(promise) {
  return promise.then(() => 'no error', error => `${error.name} ${error.code}`)
}

export function times(count, make) {
  return Array.from({ length: count }, (_, i) => make(i))
}

/** Polls a condition. The timeout of the test ends the wait. */
export async function until(holds) {
  while (!(await holds())) await new Promise(wake => setTimeout(wake, 10))
}

export async function nextKind(events) {
  return (await events.next()).value?.kind
}

/** Runs the tests one after the other, and returns their failures as text. */
export async function runTests(tests, { endpoints, token, platform }) {
  let failures = ''
  for (const [name, test] of Object.entries(tests)) {
    const cleanups = []
    const context = {
      endpoints,
      token,
      prefix: `${platform}:${name}:`,
      cleanUp: cleanup => cleanups.push(cleanup),
      connect(urls = endpoints, options = {}) {
        const kv = new Client(urls, { token, ...options })
        cleanups.push(() => kv.close())
        return kv
      },
    }
    const begun = performance.now()
    await new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(new Error('the test hangs')), TEST_TIMEOUT_MS)
      cleanups.push(() => clearTimeout(timer))
      test(context).then(resolve, reject)
    }).catch(error => (failures += `${name}: ${error.stack}\n`))
    for (const cleanup of cleanups.reverse()) await cleanup()
    console.log(`${name}: ${Math.round(performance.now() - begun)} ms`)
  }
  return failures
}
