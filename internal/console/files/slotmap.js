// The 256 slots as a square, coloured by their data or load.

import { printable } from './bytes.js'
import { h } from './dom.js'
import { counted, number, size } from './format.js'
import { overview, ownersOf } from './overview.js'
import { choice } from './widgets.js'

const columns = 16
const levels = 5 // the number of colour levels, not counting the level for zero
const measures = {
  'By bytes': { field: 'bytes', format: size },
  'By load': { field: 'load', format: load => `${number(load)}/s` },
}
const state = { measure: 'By bytes', selected: null }

const label = owners => owners.length > 1 ? '+' : owners[0].shard

function bySlot(field) {
  const values = overview.table.slots.map(() => 0)
  for (const part of overview.slots ?? []) values[part.slot] += part[field]
  return values
}

export function slotMapView() {
  const { field, format } = measures[state.measure]
  const values = bySlot(field)
  const most = Math.max(...values)
  const selected = state.selected ?? values.indexOf(most)
  const select = slot => () => { state.selected = slot }
  const cell = (value, slot) => h(
    `span.level${value && Math.ceil(levels * value / most)}${slot === selected ? '.selected' : ''}`,
    { onpointermove: select(slot), onclick: select(slot) }, label(ownersOf(slot)))
  return h('section.card',
    h('div.heading', h('h2', 'Slots'),
      choice('Colour', Object.keys(measures), state.measure,
        measure => Object.assign(state, { measure, selected: null }))),
    h('p.muted', 'The last byte of a key is its slot. ' +
      'The number is the shard that has the slot; + means that several have a part.'),
    h('div.slots', {
      tabindex: 0, role: 'application', 'aria-label': 'Slots. The arrow keys select one.', 'aria-describedby': 'slot',
      onkeydown: event => move(event, state.selected ?? selected),
    }, values.map(cell)),
    h('div.scale', '0', Array.from({ length: levels + 1 }, (_, level) => h('span.level' + level)), format(most)),
    h('p', { id: 'slot' }, describe(selected)))
}

function move(event, from) {
  const step = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -columns, ArrowDown: columns }[event.key]
  if (!step) return
  event.preventDefault()
  if (from + step in overview.table.slots) state.selected = from + step
}

function describe(slot) {
  const [keys, bytes, load] = ['keys', 'bytes', 'load'].map(field => bySlot(field)[slot])
  const shards = ownersOf(slot).map(owner => owner.shard)
  const owners = `${shards.length > 1 ? 'shards' : 'shard'} ${shards.join(', ')}`
  return `Slot ${slot} (keys that end with ${printable(String.fromCharCode(slot))}), ${owners}: ` +
    `${counted(keys, 'key')}, ${size(bytes)}, ${number(load)} operations/s`
}
