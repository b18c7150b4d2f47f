// The view "Data": one page of the keys with a prefix, which a watch keeps up to date. The
// address of the page names the prefix and the open key: #data?prefix=user:&key=user:ada.

import {
  deletePrefix, isFinal, isUpToDate, mayRead, mayWrite, readablePrefixes, rowOf, subscribe, usageOf,
} from './api.js'
import { abridged, fromJSON, fromQuery, fromText, printable, toQuery, toText, toURL } from './bytes.js'
import { closeDialog, propose } from './dialog.js'
import { h, redraw } from './dom.js'
import { editorView, noteChange, openedKey, openKey, openNewKey, timeLeft } from './editor.js'
import { counted, number, size } from './format.js'
import { applyChange, foldersOf, loadList, loadTree } from './tree.js'
import { button, choice, errorBox, field, table } from './widgets.js'

const shownChanges = 10
const checkInterval = 5000 // ms
const reloadPause = 300 // ms; all changes within this time cause only one new listing

const state = {
  input: '', prefix: '', // the prefix as it is being typed, and the submitted prefix as bytes
  layout: 'Tree', open: new Set(), // open has the folders that are expanded
  starts: [''], // the start key of each page, up to the page that is shown
  page: null, error: null,
  loading: null, // the promise of the latest listing, while that listing runs
  follow: true, live: false, changes: [], stopWatch: null, reloadTimer: null,
  upToDate: true, checkTimer: null,
}

// followData loads the open page and keeps it up to date. It returns a function that stops the updates.
export function followData() {
  readAddress()
  if (!mayRead(state.prefix)) {
    const readable = readablePrefixes().map(fromText)
    setPrefix(readable.find(prefix => openedKey()?.startsWith(prefix)) ?? readable[0])
    updateAddress()
  }
  start()
  return stop
}

// openDataLink follows a change of the address while this view is open.
export function openDataLink() {
  const before = state.prefix
  readAddress()
  if (state.prefix === before) load()
  else start()
  redraw()
}

const linkTo = (prefix, key) => '#data?' + toQuery({ prefix, key })

function updateAddress() {
  if (location.hash.startsWith('#data')) history.replaceState(null, '', linkTo(state.prefix, openedKey()))
}

// readAddress changes nothing for a plain #data, so the view stays as the user has left it.
function readAddress() {
  if (location.hash.startsWith('#data?')) {
    const { prefix = '', key } = fromQuery(location.hash)
    if (prefix !== state.prefix) setPrefix(prefix)
    if (key !== openedKey()) {
      openKey(key)
      for (const folder of foldersOf(key ?? '')) state.open.add(folder)
    }
  }
  updateAddress()
}

function setPrefix(prefix) {
  Object.assign(state, { prefix, input: toText(prefix) ?? '', starts: [''], page: null, changes: [] })
}

function find(input) {
  setPrefix(fromText(input))
  history.pushState(null, '', linkTo(state.prefix, openedKey()))
  start()
}

function start() {
  stop()
  load()
  if (!state.follow || !mayRead(state.prefix)) return
  state.checkTimer = setInterval(checkNode, checkInterval)
  function ready() {
    state.live = true
    loadSoon() // keys may have changed before the watch began
  }
  function interrupted() {
    if (state.live) addChange('This list may miss some changes: there were too many, or the connection broke.', '')
    state.live = false
  }
  const handlers = { ready, put: changed, deleted: changed, expired: changed }
  state.stopWatch = subscribe(`/v1/watch?from=now&prefix=${toURL(state.prefix)}`, handlers, interrupted)
}

// checkNode asks whether the node is up to date. The watch cannot tell, because it is silent both
// when nothing changes and when its node hangs or is cut off.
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
  const loadPage = state.layout === 'Tree' ? loadTree : loadList
  const loading = state.loading = loadPage(state.prefix, state.starts.at(-1), state.open)
  const result = await loading.then(page => ({ page, error: null }), error => ({ page: null, error }))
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

function addChange(kind, key) {
  state.changes = [{ kind, key, at: new Date() }, ...state.changes.slice(0, shownChanges - 1)]
}

function changed(event, kind) {
  const row = rowOf(event)
  addChange(kind, row.key)
  noteChange(row)
  if (state.loading || !state.page || !applyChange(state.page, row, kind === 'put')) loadSoon()
}

function turnTo(starts) {
  state.starts = starts
  return load()
}

const amount = ({ complete, keys, bytes }) =>
  `${complete ? '' : 'more than '}${counted(keys, 'key')} with ${size(bytes)}`

function largestGroups(usage) {
  const name = prefix => h('a.key', { href: linkTo(prefix, openedKey()), onclick: closeDialog }, abridged(prefix))
  return table(['Prefix', 'Keys', 'Memory', 'Share'], usage.largest.map(group => [
    name(fromJSON(group, 'prefix')), number(group.keys), size(group.bytes),
    h('progress', { value: group.bytes / usage.bytes }),
  ]))
}

// memoryUse has the form of a change (see dialog.js), but only shows which prefixes use the memory.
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
    turnTo([''])
    if (!complete) {
      throw new Error(
        `Deleted at least ${counted(deleted, 'key')}, but not all. Repeat it for the rest: ${problem.detail}`)
    }
    // No number is shown: if the browser repeated the request, deleted counts only the last attempt.
    return 'The keys are deleted.'
  },
})

export const dataView = () => [
  h('h1', 'Data'),
  h('form.row', { onsubmit: () => find(state.input) },
    field('Keys that begin with', state, 'input', { type: 'search' }),
    h('button.primary', 'Find'),
    readablePrefixes().some(prefix => mayWrite(fromText(prefix))) && button('New key', () => {
      openNewKey(state.input)
      updateAddress()
    }),
    state.page?.rows.length > 0 && button('Memory use…', () => propose(memoryUse(state.prefix))),
    state.prefix !== '' && mayWrite(state.prefix) && state.page?.rows.length > 0 &&
      button('Delete all found…', () => propose(deleteAll(state.prefix)))),
  !mayRead('') && h('div.row', h('span.muted', 'You may read:'),
    readablePrefixes().map(prefix => button(prefix, () => find(prefix)))),
  h('div.columns', keysView(), h('div',
    editorView(() => {
      updateAddress()
      load()
    }),
    changesView())),
]

function keysView() {
  const { page, starts } = state
  const turn = (text, possible, to) =>
    h('button', { type: 'button', disabled: !possible, onclick: () => turnTo(to) }, text)
  function setLayout(layout) {
    state.layout = layout
    return turnTo([''])
  }
  return h('section.card.keys',
    h('div.heading', h('h2', pathView()), h('div.heading',
      (starts.length > 1 || page?.next) && h('div',
        turn('Previous', starts.length > 1, starts.slice(0, -1)), ` Page ${starts.length} `,
        turn('Next', page?.next && page.start === starts.at(-1), [...starts, page?.next])),
      choice('Layout', ['Tree', 'List'], state.layout, setLayout))),
    errorBox(state.error),
    page?.rows.length > 0
      ? table(['Key', 'Value', 'Size', 'Expires'], tableRows(page, 0))
      : !state.error && h('p.muted', page ? 'No keys found.' : 'Loading…'))
}

// pathView links to the folders above the prefix.
function pathView() {
  return [...new Set(['', ...foldersOf(state.prefix), state.prefix])].map((prefix, i, all) => {
    const name = i === 0 ? 'Keys' : abridged(prefix.slice(all[i - 1].length))
    return [
      i > 0 && ' › ',
      prefix !== state.prefix && mayRead(prefix) ? h('a', { href: linkTo(prefix, openedKey()) }, name) : name,
    ]
  })
}

function tableRows(page, depth) {
  const indented = element => h('div.branch', Array.from({ length: depth }, () => h('span.indent')), element)
  const name = ({ key }) => abridged((depth > 0 && key.slice(page.prefix.length)) || key)
  const keyRow = row => [
    indented(h('a.key',
      { href: linkTo(state.prefix, row.key), 'aria-current': row.key === openedKey() && 'true' }, name(row))),
    h('span.preview', row.preview ?? h('em', 'binary')), size(row.bytes), timeLeft(row),
  ]
  const folderRows = row => [
    [
      indented(h('button.key.folder',
        { type: 'button', 'aria-expanded': String(state.open.has(row.key)), onclick: () => toggleFolder(row.key) },
        name(row))),
      '', '', '',
    ],
    ...row.page && state.open.has(row.key) ? tableRows(row.page, depth + 1) : [],
  ]
  const rows = page.rows.flatMap(row => row.isFolder ? folderRows(row) : [keyRow(row)])
  if (depth > 0 && page.next) {
    rows.push([indented(h('a', { href: linkTo(page.prefix, openedKey()) }, 'All keys of this folder…')), '', '', ''])
  }
  return rows
}

function toggleFolder(folder) {
  if (!state.open.delete(folder)) state.open.add(folder)
  return load()
}

function changesView() {
  function toggle(event) {
    state.follow = event.target.checked
    start()
  }
  return h('section.card.changes',
    h('div.heading', h('h2', 'Changes'),
      h('label', h('input', { type: 'checkbox', checked: state.follow, onchange: toggle }), ' Follow')),
    !state.follow ? h('p.muted', 'Paused.')
      : !mayRead(state.prefix) ? h('p.muted', 'Choose keys that you may read.')
      : state.live && state.upToDate ? h('p.muted', 'Changes appear as they happen.')
      : h('p.box.warning', 'Not connected to all shards. The keys may be out of date.'),
    h('ul', state.changes.map(({ at, kind, key }) => h('li',
      h('span.muted', at.toLocaleTimeString()), ` ${kind} `,
      key && h('a.key', { href: linkTo(state.prefix, key) }, abridged(key))))))
}
