// The state of the cluster, as the node sends it: see internal/manager/overview.go.

import { subscribe } from './api.js'
import { h } from './dom.js'
import { sentence } from './format.js'
import { noteHistory } from './history.js'

const maxSilence = 10_000 // ms; the node sends an overview each second

export let overview = null
export let mostSteps = 0 // the most steps that the plan has had since it was last empty
let receivedAt = null
let broken = false

// followOverview keeps overview up to date. It returns a function that stops the updates.
export function followOverview() {
  function receive(now) {
    overview = now
    receivedAt = new Date()
    broken = false
    noteHistory(now.history)
    const steps = now.plan.steps?.length
    mostSteps = steps ? Math.max(mostSteps, steps) : 0
  }
  return subscribe('/console/api/overview', { overview: receive }, () => { broken = true }, maxSilence)
}

export const isOld = () => broken || Date.now() - receivedAt > maxSilence

// withOverview shows a view as soon as there is an overview, and warns if the overview is out of date.
export function withOverview(view) {
  const old = overview && isOld()
  return [
    (broken || old) && h('p.box.warning', { role: 'alert' },
      broken ? 'This node does not answer. The console keeps trying; other nodes have a console, too.' : 'Connecting.',
      old && ` You see the state of ${receivedAt.toLocaleTimeString()}.`),
    h(old ? 'div.old' : 'div',
      !overview ? h('p', 'Loading…') : overview.waiting ? h('p.box.warning', sentence(overview.waiting)) : view()),
  ]
}

// ownersOf lists the shards that have a slot, each with its number of buckets.
export function ownersOf(slot) {
  const { slots, divisions = [] } = overview.table
  const parts = divisions.find(division => division.slots.includes(slot))?.parts ??
    [{ first_bucket: 0, shard: slots[slot] }]
  return parts.map((part, i) => ({
    shard: part.shard,
    buckets: (parts[i + 1]?.first_bucket ?? 256) - part.first_bucket,
  }))
}

// total adds up a measure (keys, bytes or load) over all parts. A part is what one shard has of one
// slot. The function share returns the fraction of a part that is counted.
export const total = (measure, share = () => 1) =>
  (overview.slots ?? []).reduce((sum, part) => sum + part[measure] * share(part), 0)

export const placementOf = node => overview.plan.nodes.find(n => n.name === node) ?? {}
