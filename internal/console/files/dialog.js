// The dialog that shows the plan of a change before anything is changed.

import { focus, h, mount, redraw, redrawNow } from './dom.js'
import { button, command, errorBox } from './widgets.js'

const element = document.querySelector('dialog')
let open = null

// propose opens the dialog. A change is an object with these fields:
//   title
//   command   the arguments of kvorum that do the same; optional
//   plan      async; returns a description of what will happen, or throws if the change is impossible
//   confirm   the text of the button that starts the change; without it, the dialog has no such button
//   run       async; returns a description of what has happened. Its argument is a function that shows progress
//   dangerous true if the change cannot be undone
export async function propose(change) {
  const dialog = { change, stage: 'planning', content: h('p', 'Planning…'), error: null }
  show(dialog)
  await advance(dialog, () => change.plan(), 'planned')
}

function show(dialog) {
  open = dialog
  redrawNow()
  if (!element.open) element.showModal()
}

export const closeDialog = () => element.close()

async function advance(dialog, action, nextStage) {
  try {
    dialog.content = await action()
    dialog.stage = nextStage
  } catch (error) {
    Object.assign(dialog, { content: null, error, stage: 'ended' })
  }
  redraw()
}

async function run(dialog) {
  if (dialog.stage !== 'planned') return // the second click of a double click
  function showProgress(text) {
    dialog.content = h('p', text)
    redraw()
  }
  dialog.stage = 'running'
  showProgress('Working…')
  focus('dialog .actions button')
  await advance(dialog, async () => h('p.box.good', await dialog.change.run(showProgress)), 'ended')
  if (dialog.error) show(dialog) // the user may have closed the dialog, and would otherwise assume success
}

mount(element, () => {
  if (!open) return []
  const { change, stage, content, error } = open
  const mayStart = stage === 'planned' && change.confirm
  return [
    h('h2', { id: 'dialog-title' }, change.title),
    h('div', { 'aria-live': 'polite' }, content),
    errorBox(error),
    change.command && h('div', h('p.muted', 'The same in a terminal:'), command(change.command)),
    h('div.actions',
      h('button', { type: 'button', autofocus: true, onclick: closeDialog }, mayStart ? 'Cancel' : 'Close'),
      mayStart && button(change.confirm, () => run(open), change.dangerous ? 'danger' : 'primary')),
  ]
})
