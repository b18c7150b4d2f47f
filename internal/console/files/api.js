// Requests to the node, and the user who is signed in.

import { fromJSON, fromText, toQuery, toURL } from './bytes.js'
import { redraw } from './dom.js'

const signInPath = '/console/api/sign-in'
const requestTimeout = 30_000 // ms; longer than the timeouts of nodes and HAProxy, whose errors say more
const reconnectPause = 1000 // ms

// user has the name and the permissions of the token. user.expired is true if the sign-in has ended
// although the user did not sign out.
export const user = { known: false, name: '', permissions: {}, expired: false }
// The event "change" says that the user has changed.
export const userEvents = new EventTarget()

const within = (key, prefixes = []) => prefixes.some(prefix => key.startsWith(fromText(prefix)))
export const mayWrite = key => Boolean(user.permissions.admin) || within(key, user.permissions.write)
export const mayRead = key => mayWrite(key) || within(key, user.permissions.read)
export const readablePrefixes = () =>
  user.permissions.admin ? [''] : [...new Set([...user.permissions.write ?? [], ...user.permissions.read ?? []])]

function setUser(now, expired) {
  if (user.known && now.name === user.name) return
  Object.assign(user, now, { known: true, expired })
  userEvents.dispatchEvent(new Event('change'))
}

export async function loadUser() {
  const now = await call('GET', signInPath)
  setUser(now, user.name !== '' && now.name === '')
}

// signIn exchanges a token for a cookie that scripts cannot read.
export async function signIn(token) {
  if (!/^[!-~]+$/.test(token)) throw new Error('this is not a token: it begins with kvt_ and has no spaces')
  const reply = await send('POST', signInPath, { headers: { Authorization: 'Bearer ' + token } })
  setUser(JSON.parse(reply), false)
}

export async function signOut() {
  setUser(await call('DELETE', signInPath), false)
}

// A browser silently repeats a request when its connection breaks, so "not applied" may describe
// only the second attempt. With the following errors, the first attempt must have been refused too.
const finalRefusals = ['invalid-request', 'not-allowed', 'key-too-long', 'value-too-large']
export const isFinal = error => finalRefusals.includes(error.code)

// errorOf turns a problem of the API into an error. If the request was a change, the message
// also says what is known about the outcome.
function errorOf(problem, isChange) {
  let message = problem.detail
  if (isChange && isFinal(problem)) message = 'Nothing was changed: ' + message
  else if (isChange) message += '. It is not known whether the change was made: check before you repeat it'
  return Object.assign(new Error(message), { code: problem.code })
}

// The id of the cluster that this page shows. Any other cluster refuses the page's requests.
let cluster = ''

// send returns the body of the reply, or throws.
async function send(method, path, { body, headers, timeout = requestTimeout } = {}) {
  let problem = { detail: 'there was no reply from kvorum' }
  try {
    const response = await fetch(path, {
      method, body,
      headers: { 'Kvorum-Console': '1', 'Kvorum-Cluster': cluster, ...headers },
      signal: AbortSignal.timeout(timeout),
    })
    cluster ||= response.headers.get('Kvorum-Cluster') ?? ''
    if (response.ok) return await response.text()
    if (response.headers.has('Kvorum-Outcome')) problem = await response.json()
  } catch {
    // There was no usable reply, so problem keeps its initial value.
  }
  if (problem.code === 'wrong-cluster') {
    problem.detail = 'another cluster answers at this address now: load the page again to use it'
  }
  if (problem.code === 'token-needed' && path !== signInPath) loadUser().catch(() => {})
  throw errorOf(problem, method !== 'GET' && path !== signInPath)
}

export async function call(method, path, body) {
  return JSON.parse(await send(method, path, { body: body && JSON.stringify(body) }))
}

const lines = text => text.trimEnd().split('\n').map(line => JSON.parse(line))

// rowOf reads a line of a listing, or an event of a watch. expires is a time of performance.now().
// deadline is the text of expires_at, if the key has one.
export function rowOf(json) {
  const expires = json.ttl_ms ? performance.now() + json.ttl_ms : null
  return {
    key: fromJSON(json, 'key'), value: fromJSON(json, 'value'), revision: json.revision,
    expires, deadline: json.expires_at,
  }
}

// list returns rows in the order of their keys, and a cursor if there may be more rows. range has
// the field prefix, and optionally start and delimiter, all as bytes. The row of a common prefix
// has only a key.
export async function list(range, limit) {
  const query = `${toQuery(range)}&limit=${limit}`
  const rows = lines(await send('GET', '/v1/kv?' + query))
  const end = rows.pop()
  if (!end.complete) throw new Error(end.problem?.detail ?? 'the listing was cut off: try again')
  return {
    rows: rows.map(json => json.prefix || json.prefix_base64 ? { key: fromJSON(json, 'prefix') } : rowOf(json)),
    cursor: end.cursor,
  }
}

// isUpToDate reports whether the node can confirm with all shards that it has their newest data.
export function isUpToDate(prefix, timeout) {
  return send('HEAD', `/v1/kv?limit=1&prefix=${toURL(prefix)}`, { timeout }).then(() => true, () => false)
}

// get and write keep the key out of the path, where browsers would change keys such as "..".
export async function get(key) {
  return (await list({ prefix: key }, 1)).rows.find(row => row.key === key)
}

// write executes one operation of a batch, and returns the new revision.
export async function write(key, operation) {
  // Without an idempotency key, a second attempt of the browser would fail on its condition.
  const idempotencyKey = 'console-' + crypto.getRandomValues(new Uint32Array(4)).join('-')
  const body = JSON.stringify({ ...operation, key_base64: btoa(key), idempotency_key: idempotencyKey })
  const [result] = lines(await send('POST', '/v1/batch', { body }))
  if (result.outcome !== 'applied') throw errorOf(result.problem, true)
  return result.revision
}

export const usageOf = prefix => call('GET', '/console/api/usage?prefix=' + toURL(prefix))
export const deletePrefix = prefix => call('DELETE', '/v1/kv?prefix=' + toURL(prefix))

// subscribe passes server-sent events to the handlers of their names, and connects again when the
// stream breaks, or when no event has come for maxSilence (ms, optional). It returns a function
// that ends the stream.
export function subscribe(path, handlers, onBreak, maxSilence) {
  let source, timer
  function close() {
    source.close()
    clearTimeout(timer)
  }
  function broken() {
    close()
    timer = setTimeout(open, reconnectPause)
    loadUser().catch(() => {}) // the cookie may have expired
    onBreak()
    redraw()
  }
  function expectEvent() {
    clearTimeout(timer)
    if (maxSilence) timer = setTimeout(broken, maxSilence)
  }
  function open() {
    source = new EventSource(path)
    source.onerror = broken
    expectEvent()
    for (const [name, handler] of Object.entries(handlers)) {
      source.addEventListener(name, event => {
        expectEvent()
        handler(JSON.parse(event.data), name)
        redraw()
      })
    }
  }
  open()
  return close
}
