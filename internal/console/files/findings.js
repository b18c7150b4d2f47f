// What is wrong with the cluster, and which jobs are under way.

import { changeOf } from './changes.js'
import { memoryUse } from './data.js'
import { propose } from './dialog.js'
import { h } from './dom.js'
import { counted, duration, number, sentence, size } from './format.js'
import { mostSteps, overview } from './overview.js'
import { button, command } from './widgets.js'

export function findingsView() {
  const findings = (overview.findings ?? []).filter(finding => finding.severity !== 'progress')
  if (findings.length === 0) {
    return h('section', h('p.box.good', 'The cluster is healthy. All nodes are ready, and each shard has a leader.'))
  }
  return h('section', { 'aria-label': 'What is wrong' }, findings.map(finding => h('div.box.' + finding.severity,
    h('p', h('strong', finding.severity === 'failure' ? 'Failure' : 'Warning'),
      ` for at least ${duration(finding.seconds)}`),
    h('p', sentence(finding.text)),
    finding.remedies?.map(remedyView))))
}

function remedyView(remedy) {
  const change = remedy.command[0] === 'delete' ? memoryUse('') : changeOf(remedy.command)
  return h('div.remedy',
    h('span', sentence(remedy.purpose).slice(0, -1) + ':'),
    change && button(change.title + '…', () => propose(change)),
    command(remedy.command))
}

export function jobsView() {
  const { steps, bytes, copies = [] } = overview.plan
  const jobs = (overview.table.splits ?? []).map(split => split.state === 'planned'
    ? job(`Shard ${split.shard} splits`, 1, 3, `The nodes prepare shard ${split.new_shard}.`)
    : job(`Shard ${split.shard} splits`, 2, 3,
      `Shard ${split.new_shard} has its slots. Each of its replicas must still write a snapshot.`))
  if (steps.length > 0) {
    jobs.push(job('Replicas and leaders move', mostSteps - steps.length, mostSteps,
      `${counted(steps.length, 'step')} and ${size(bytes)} left. Next: ${steps[0].step}.`))
  }
  jobs.push(...copies.map(copyJob))
  return jobs.length > 0 && h('section.card', h('h2', 'Jobs'), jobs)
}

// copyJob shows a progress bar only for the snapshot. The log has no fixed size: it grows while it is sent.
function copyJob({ shard, node, snapshot_sent_bytes: sent = 0, snapshot_bytes: all, entries_behind: behind }) {
  const title = `Shard ${shard} is being copied to node ${node}`
  if (all) return job(title, sent, all, `${size(sent)} of ${size(all)} of the snapshot sent.`)
  const text = behind === undefined
    ? 'The new replica does not answer.'
    : `${number(behind)} log ${behind === 1 ? 'entry' : 'entries'} behind.`
  return h('div.job', h('strong', title), h('p.muted', text))
}

function job(title, done, all, text) {
  return h('div.job', h('strong', title),
    h('progress', { max: all, value: done, 'aria-label': title }),
    h('p.muted', text))
}
