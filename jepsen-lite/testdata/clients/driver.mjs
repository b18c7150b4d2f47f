// Executes the calls of clients_driver_test.go, which describes the format.

import { Client } from '../../../client/js/kvorum.js'

const objects = new Map()

function decode(name, value) {
  if (typeof value !== 'string') return value
  if (name === 'expiresAt' || /^\d{4}-.*Z$/.test(value)) return new Date(value)
  if (name === 'signal') return value === '0' ? AbortSignal.abort() : AbortSignal.timeout(+value)
  if (/^-?\d+n$/.test(value)) return BigInt(value.slice(0, -1))
  if (/^0x/.test(value)) return Uint8Array.from(value.slice(2).match(/../g), h => parseInt(h, 16))
  return value
}

function show(value) {
  if (typeof value !== 'object' || !value) return String(value ?? null)
  if (value instanceof Uint8Array) {
    if (value.every(byte => byte >= 32 && byte < 127)) return new TextDecoder().decode(value)
    return `0x${Array.from(value, byte => byte.toString(16).padStart(2, '0')).join('')}`
  }
  if (Array.isArray(value)) return `[${value.map(show).join(' ')}]`
  if ('succeeded' in value) return `${value.succeeded} ${show(value.results)}`
  if (value.kind === 'stale') return `stale #${value.id}`
  if (value.kind) {
    return [value.kind, value.item, value.previous, `#${value.id}`].filter(Boolean).map(show).join(' ')
  }
  if (value.isPrefix) return `${show(value.keyBytes)}...`
  const ttl = value.ttlMs ? `+${Math.round(value.ttlMs / 3_600_000)}h` : ''
  const deadline = value.expiresAt ? `+${value.expiresAt.toISOString().slice(0, 13)}` : ''
  return `${show(value.keyBytes)}=${show(value.value)}@${value.revision}${ttl}${deadline}`
}

const constructors = {
  new: (_, ...args) => new Client(...args),

  watch(client, options) {
    if (typeof options === 'string') return client.watch(options)
    const end = new AbortController()
    const events = client.watch({ ...options, signal: end.signal })
    return { next: async () => (await events.next()).value, close: () => end.abort() }
  },

  lock: (client, name, options) =>
    new Promise((acquired, failed) => {
      const work = ({ token, condition, lost }) =>
        new Promise(finish =>
          acquired({
            token: () => token,
            condition: () => JSON.stringify(condition),
            lost: () => lost.aborted,
            release: () => (finish(), released),
          }),
        )
      const released = client.lock(name, work, options)
      released.catch(failed)
    }),
}

async function execute({ id, target, method, args }) {
  if (method in constructors) {
    objects.set(id, await constructors[method](objects.get(target), ...args))
    return id
  }
  if (method === 'incrementAtOnce') {
    const [key, length] = args
    const sums = await Promise.all(Array.from({ length }, () => objects.get(target).increment(key)))
    return show(sums.map(Number).sort((a, b) => a - b))
  }
  const result = await objects.get(target)[method](...args)
  if (method !== 'list') return show(result)
  const items = []
  for await (const item of result) items.push(item)
  return show(items)
}

// JSON has no undefined, and a reviver that returns it would delete the field.
function setUndefined(object) {
  for (const [name, value] of Object.entries(object)) {
    if (value === 'undefined') object[name] = undefined
    else if (Array.isArray(value) || value?.constructor === Object) setUndefined(value)
  }
  return object
}

export function answer(line) {
  return execute(setUndefined(JSON.parse(line, decode))).catch(error => {
    const field = error.writeId ?? error.revision
    return `!${error.name} ${error.message}${field === undefined ? '' : ` #${field}`}`
  })
}

if (globalThis.process) {
  const { createInterface } = await import('node:readline')
  for await (const line of createInterface({ input: process.stdin })) {
    answer(line).then(reply => console.log(JSON.stringify([JSON.parse(line).id, reply])))
  }
  process.exit()
}
