// The view "Data": one page of the keys with a prefix, which a watch keeps up to date.

import { deletePrefix, isFinal, isUpToDate, list, mayRead, mayWrite, readablePrefixes, rowOf, subscribe, usageOf } from './api.js'
import { abridged, beginning, fromJSON, fromText, printable, toText, toURL } from './bytes.js'
import { closeDialog, propose } from './dialog.js'
import { h, redraw } from './dom.js'
import { editorView, noteChange, openKey, openNewKey, timeLeft } from './editor.js'
import { counted, number, size } from './format.js'
import { button, errorBox, field, table } from './widgets.js'

const pageSize = 50
const shownChanges = 10
const previewLength = 120 // bytes
const checkInterval = 5000 // ms
const reloadPause = 300 // ms; many changes in this time cause one listing

const state = {
  input: '', prefix: '', // as typed, and as bytes when it was submitted
  pages: [{ after: '' }], // up to the open one: their cursors, and the last key before each
  rows: null, cursor: null, error: null,
  loading: null, // the latest listing, until it has ended
  follow: true, live: false, changes: [], stopWatch: null, reloadTimer: null,
  upToDate: true, checkTimer: null,
}

// followData loads the open page and keeps it up to date. It returns a function that ends this.
export function followData() {
  if (mayRead(state.prefix)) start()
  else find(readablePrefixes()[0])
  return stop
}

function find(input) {
  Object.assign(state, { input, prefix: fromText(input), pages: [{ after: '' }], rows: null, cursor: null, changes: [] })
  start()
}

function start() {
  stop()
  load()
  if (!state.follow || !mayRead(state.prefix)) return
  state.checkTimer = setInterval(checkNode, checkInterval)
  function ready() {
    state.live = true
    loadSoon() // for what has changed before the watch began
  }
  function interrupted() {
    if (state.live) addChange('This list may miss some changes: there were too many, or the connection broke.', '')
    state.live = false
  }
  const handlers = { ready, put: changed, deleted: changed, expired: changed }
  state.stopWatch = subscribe(`/v1/watch?from=now&prefix=${toURL(state.prefix)}`, handlers, interrupted)
}

// checkNode is needed because a watch is silent both when nothing changes, and when its node hangs
// or is cut off.
async function checkNode() {
  state.upToDate = await isUpToDate(state.prefix, checkInterval)
  if (state.upToDate && state.error && !isFinal(state.error)) loadSoon()
}

function stop() {
  clearInterval(state.checkTimer)
  state.stopWatch?.()
  clearTimeout(state.reloadTimer)
  Object.assign(state, { live: false, reloadTimer: null })
}

async function load() {
  const loading = state.loading = list(state.prefix, pageSize, state.pages.at(-1).cursor)
  const result = await loading.then(
    ({ rows, cursor }) => ({ rows: rows.map(summary), cursor, error: null }),
    error => ({ rows: null, cursor: null, error }))
  if (state.loading === loading) Object.assign(state, result, { loading: null })
  redraw()
}

function loadSoon() {
  state.reloadTimer ??= setTimeout(() => {
    state.reloadTimer = null
    if (state.loading) loadSoon()
    else load()
  }, reloadPause)
}

function summary({ value, ...row }) {
  return { ...row, bytes: value.length, preview: toText(beginning(value, previewLength)) }
}

function addChange(kind, key) {
  state.changes = [{ kind, key, at: new Date() }, ...state.changes.slice(0, shownChanges - 1)]
}

function changed(event, kind) {
  const row = rowOf(event)
  addChange(kind, row.key)
  noteChange(row)
  if (state.loading || !state.rows) return loadSoon()
  const at = state.rows.findIndex(shown => shown.key === row.key)
  const isOnPage = row.key > state.pages.at(-1).after && (!state.cursor || row.key <= state.rows.at(-1).key)
  if (at >= 0 && kind === 'put') {
    if (row.revision > state.rows[at].revision) state.rows[at] = summary(row)
  } else if (isOnPage) {
    loadSoon()
  }
}

function turnTo(pages) {
  state.pages = pages
  return load()
}

const amount = ({ complete, keys, bytes }) => `${complete ? '' : 'more than '}${counted(keys, 'key')} with ${size(bytes)}`

function largestGroups(usage) {
  function show(prefix) {
    closeDialog()
    find(toText(prefix))
    location.hash = '#data'
  }
  const name = prefix => toText(prefix) === null ? h('code', abridged(prefix)) : button(abridged(prefix), () => show(prefix), 'key')
  return table(['Prefix', 'Keys', 'Memory', 'Share'], usage.largest.map(group => [
    name(fromJSON(group, 'prefix')), number(group.keys), size(group.bytes), h('progress', { value: group.bytes / usage.bytes }),
  ]))
}

// memoryUse is for the dialog. It changes nothing.
export const memoryUse = prefix => ({
  title: 'What takes the memory',
  async plan() {
    const usage = await usageOf(prefix)
    return [h('p', `Found ${amount(usage)}.`), largestGroups(usage)]
  },
})

const deleteAll = prefix => ({
  title: `Delete all keys that begin with ${printable(prefix)}`,
  command: toText(prefix) && ['delete', '--prefix=' + toText(prefix)],
  confirm: 'Delete these keys',
  dangerous: true,
  async plan() {
    const usage = await usageOf(prefix)
    return [h('p', `This deletes ${amount(usage)}. It cannot be undone.`), largestGroups(usage)]
  },
  async run() {
    const { deleted, complete, problem } = await deletePrefix(prefix)
    turnTo(state.pages.slice(0, 1))
    if (!complete) throw new Error(`Deleted at least ${counted(deleted, 'key')}, but not all. Repeat it for the rest: ${problem.detail}`)
    return 'The keys are deleted.' // deleted does not count those of an attempt that the browser repeated
  },
})

export const dataView = () => [
  h('h1', 'Data'),
  h('form.row', { onsubmit: () => find(state.input) },
    field('Keys that begin with', state, 'input', { type: 'search' }),
    h('button.primary', 'Find'),
    readablePrefixes().some(prefix => mayWrite(fromText(prefix))) && button('New key', () => openNewKey(state.input)),
    state.rows?.length > 0 && button('Memory use…', () => propose(memoryUse(state.prefix))),
    state.prefix !== '' && mayWrite(state.prefix) && state.rows?.length > 0 && button('Delete all found…', () => propose(deleteAll(state.prefix)))),
  !mayRead('') && h('div.row', h('span.muted', 'You may read:'), readablePrefixes().map(prefix => button(prefix, () => find(prefix)))),
  h('div.columns', keysView(), h('div', editorView(load), changesView())),
]

function keysView() {
  const { rows, pages, cursor } = state
  const cells = row => [
    button(abridged(row.key), () => openKey(row.key), 'key'),
    h('span.preview', row.preview ?? h('em', 'binary')), size(row.bytes), timeLeft(row),
  ]
  const turn = (text, possible, to) => h('button', { type: 'button', disabled: !possible, onclick: () => turnTo(to()) }, text)
  return h('section.card.keys',
    h('div.heading', h('h2', 'Keys'), h('div',
      turn('Previous', pages.length > 1, () => pages.slice(0, -1)), ` Page ${pages.length} `,
      turn('Next', cursor, () => cursor === pages.at(-1).cursor ? pages : [...pages, { cursor, after: rows.at(-1).key }]))),
    errorBox(state.error),
    rows?.length > 0 ? table(['Key', 'Value', 'Size', 'Expires'], rows.map(cells)) : !state.error && h('p.muted', rows ? 'No keys found.' : 'Loading…'))
}

function changesView() {
  function toggle(event) {
    state.follow = event.target.checked
    start()
  }
  return h('section.card.changes',
    h('div.heading', h('h2', 'Changes'), h('label', h('input', { type: 'checkbox', checked: state.follow, onchange: toggle }), ' Follow')),
    !state.follow ? h('p.muted', 'Paused.')
      : !mayRead(state.prefix) ? h('p.muted', 'Choose keys that you may read.')
      : state.live && state.upToDate ? h('p.muted', 'Changes appear as they happen.')
      : h('p.box.warning', 'Not connected to all shards. The keys may be out of date.'),
    h('ul', state.changes.map(({ at, kind, key }) => h('li', h('span.muted', at.toLocaleTimeString()), ` ${kind} `, h('code', abridged(key))))))
}
