// Shows and changes one key. Each write has the revision that the user has seen as its condition,
// so it never replaces what somebody else has written meanwhile.

import { get, mayRead, mayWrite, write } from './api.js'
import { fromHex, fromText, indentJSON, printable, toHex, toText } from './bytes.js'
import { propose } from './dialog.js'
import { focus, h, redraw } from './dom.js'
import { duration, number, parseDuration, size } from './format.js'
import { button, choice, errorBox, field } from './widgets.js'

const shownLines = 2000 // a text field with many more lines blocks the page for seconds

const formats = {
  Text: { show: showText, read: fromText },
  JSON: { show: bytes => checkedJSON(showText(bytes)), read: text => checkedJSON(text) && fromText(text) },
  Hex: { show: toHex, read: fromHex },
}

function showText(bytes) {
  const text = toText(bytes)
  if (text === null) throw new Error('the value has bytes that a text field would change: use Hex')
  return text
}

function checkedJSON(text) {
  try {
    return indentJSON(text)
  } catch (error) {
    throw new Error(`this is not JSON (${error.message})`)
  }
}

let editor = null

function newEditor(fields) {
  return {
    row: null, // the row as it was last read or saved; null for a new key
    name: '', // the name of a new key
    // The field text shows the field value in the chosen format. value stays as it is until the user
    // edits text, so that merely viewing indented JSON changes no byte.
    value: '', format: 'Text', text: '', edited: false,
    partial: false, // text has only the first lines, and cannot be edited
    unsaved: false, ttl: '', newestRevision: 0, busy: false, error: null, result: '', ...fields,
  }
}

export function timeLeft(row) {
  if (row.deadline) return 'at ' + row.deadline
  return row.expires ? 'in ' + duration((row.expires - performance.now()) / 1000) : 'never'
}

const valueOf = e => e.edited ? formats[e.format].read(e.text) : e.value

function showAs(e, format, maxLines = shownLines) {
  const value = valueOf(e)
  const all = formats[format].show(value)
  const text = maxLines === Infinity ? all : all.split('\n', maxLines).join('\n')
  Object.assign(e, { text, value, format, edited: false, partial: text !== all })
}

// attempt runs one action at a time, and shows the text that it returns, or its error.
async function attempt(e, action) {
  if (e.busy) return
  Object.assign(e, { busy: true, error: null, result: '' })
  try {
    e.result = await action()
  } catch (error) {
    e.error = error
  }
  e.busy = false
  redraw()
}

const mayDiscard = () => !editor?.unsaved || confirm('Discard your changes to the value?')

export const openedKey = () => editor?.key

// openKey shows a key in the editor. Without a key, it closes the editor.
export function openKey(key) {
  if (!mayDiscard()) return
  if (key) load(key)
  else editor = null
}

async function load(key) {
  const e = editor = newEditor({ key })
  await attempt(e, async () => {
    e.row = await get(key)
    if (!e.row) throw new Error('this key does not exist')
    e.value = e.row.value
    showAs(e, toText(e.value) === null ? 'Hex' : 'Text')
  })
  focus('.editor')
}

export function openNewKey(prefix) {
  if (!mayDiscard()) return
  editor = newEditor({ name: prefix })
  focus('.editor input')
}

// noteChange records the revision of a watch event, so that the editor can warn if its key has changed.
export function noteChange({ key, revision }) {
  if (editor?.key === key) editor.newestRevision = Math.max(editor.newestRevision, revision)
}

async function writeIfUnchanged(e, key, operation) {
  try {
    return await write(key, { ...operation, ...e.row ? { if_revision: e.row.revision } : { if_absent: true } })
  } catch (error) {
    if (error.code !== 'precondition-failed' && error.code !== 'not-found') throw error
    if (!e.row) throw new Error('Nothing was changed: this key exists already')
    e.newestRevision = Infinity
    throw new Error('Nothing was changed: the key is not as you have read it')
  }
}

// expiryOf returns the fields of a put that say when the key expires.
async function expiryOf({ ttl, row }) {
  const text = ttl.trim()
  if (text === 'never' || text === 'none') return {}
  if (/^\d{4}-/.test(text)) return { expires_at: text }
  if (text !== '') return { ttl_ms: parseDuration(text) }
  if (!row?.expires) return { expires_at: row?.deadline }
  // The remaining time is read from the node again, because the page's clock stands still while the computer sleeps.
  const expires = (await get(row.key))?.expires ?? row.expires
  return { ttl_ms: Math.max(1, Math.ceil(expires - performance.now())) }
}

async function save(e) {
  const key = e.key ?? fromText(e.name)
  const value = valueOf(e)
  const expiry = await expiryOf(e)
  const revision = await writeIfUnchanged(e, key, { op: 'put', value_base64: btoa(value), ...expiry })
  const expires = expiry.ttl_ms && performance.now() + expiry.ttl_ms
  Object.assign(e, {
    key, ttl: '', unsaved: false, row: { key, value, revision, expires, deadline: expiry.expires_at },
  })
  return `Saved as revision ${revision}.`
}

const deleteKey = (e, onWritten) => ({
  title: `Delete ${printable(e.key)}`,
  confirm: 'Delete this key',
  dangerous: true,
  plan: async () => h('p', `The key is deleted if it is still at revision ${e.row.revision}. This cannot be undone.`),
  async run() {
    await writeIfUnchanged(e, e.key, { op: 'delete' })
    if (editor === e) editor = null
    onWritten()
    return 'The key is deleted.'
  },
})

// editorView calls onChange after a write, and when the editor closes.
export function editorView(onChange) {
  const e = editor
  if (!e) return null
  if (e.key && !mayRead(e.key)) return errorBox(new Error(`you may not read the key ${printable(e.key)}`))
  const writable = !e.key || mayWrite(e.key)
  return h('form.card.editor', { tabindex: -1, onsubmit: () => attempt(e, () => save(e)).then(onChange) },
    h('div.heading', h('h2', e.key ? h('code', printable(e.key)) : 'New key'), button('Close', () => {
      openKey()
      onChange()
    })),
    (e.row || !e.key) && h('div', valueView(e, writable), writable && h('div.row',
      field('Expires in or at', e, 'ttl', {
        readonly: e.busy,
        placeholder: e.row?.expires || e.row?.deadline
          ? 'as before; 30s, 7d, never'
          : 'never; 7d, 2030-01-31T18:00:00Z',
      }),
      h('button.primary', e.busy ? 'Saving…' : 'Save'),
      e.row && button('Delete…', () => propose(deleteKey(e, onChange))))),
    errorBox(e.error),
    !e.busy && e.newestRevision > e.row?.revision
      ? h('div.box.warning', h('p', 'This key was changed or deleted after you opened it.'),
        button('Discard this and load it again', () => load(e.key)))
      : e.result && h('p.box.good', { role: 'status' }, e.result))
}

function valueView(e, writable) {
  return [
    e.row
      ? h('p.muted', `Revision (ETag) ${e.row.revision} · ${size(e.row.value.length)} · expires ${timeLeft(e.row)}`)
      : field('Key', e, 'name', { required: true }),
    choice('Format', Object.keys(formats), e.format, format => attempt(e, () => showAs(e, format))),
    h('textarea', {
      'aria-label': 'Value', rows: 10, spellcheck: 'false', autocapitalize: 'off',
      readonly: !writable || e.busy || e.partial, value: e.text,
      oninput: event => Object.assign(e, { text: event.target.value, edited: true, unsaved: true, result: '' }),
    }),
    e.partial && h('p.muted', `These are the first ${number(shownLines)} lines. `,
      button(writable ? 'Show all to edit (slow)' : 'Show all (slow)',
        () => attempt(e, () => showAs(e, e.format, Infinity)))),
  ]
}
