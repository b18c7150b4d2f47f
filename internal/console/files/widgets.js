// Elements that several views use.

import { h } from './dom.js'
import { sentence, shellWord } from './format.js'

export function button(text, onclick, kind = 'plain') {
  return h('button.' + kind, { type: 'button', onclick }, text)
}

// field is a text input that keeps its value in state[name].
export function field(label, state, name, attributes = {}) {
  return h('label.field', h('span', label), h('input', {
    name, value: state[name], oninput: event => { state[name] = event.target.value },
    autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...attributes,
  }))
}

// choice is a row of buttons of which one is pressed.
export function choice(label, options, chosen, choose) {
  return h('div.choice', { role: 'group', 'aria-label': label }, options.map(option =>
    h('button', { type: 'button', 'aria-pressed': String(option === chosen), onclick: () => choose(option) }, option)))
}

export function table(headings, rows) {
  return h('div.scroll', h('table',
    h('thead', h('tr', headings.map(heading => h('th', { scope: 'col' }, heading)))),
    h('tbody', rows.map(cells => h('tr', cells.map(cell => h('td', cell)))))))
}

export function errorBox(error) {
  return error && h('p.box.failure', { role: 'alert' }, sentence(error.message))
}

let copied = '' // the command that is in the clipboard

// command shows a call of kvorum for this cluster, with a button that copies it.
export function command(words) {
  const line = ['kvorum', ...words, '--endpoint', location.origin].map(shellWord).join(' ')
  async function copy(event) {
    getSelection().selectAllChildren(event.target.previousSibling)
    // Without HTTPS there is no clipboard. Then the user copies the selection.
    await navigator.clipboard?.writeText(line).then(() => { copied = line }, () => {})
  }
  return h('div.command', h('code', line), button(copied === line ? 'Copied' : 'Copy', copy))
}
