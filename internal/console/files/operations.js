// The view "Operations": all changes of the cluster in one place.

import { backup, cancelDrain, drain, rebalance, remove } from './changes.js'
import { shardsView, stateBadge } from './cluster.js'
import { propose } from './dialog.js'
import { h } from './dom.js'
import { jobsView } from './findings.js'
import { overview, placementOf, withOverview } from './overview.js'
import { button, table } from './widgets.js'

export const operationsView = () => withOverview(() => [
  h('h1', 'Operations'),
  h('p.muted', 'Each button shows its plan first. Clients can read and write all the time.'),
  h('div.row', button('Back up…', () => propose(backup())), button('Rebalance…', () => propose(rebalance()))),
  h('div.columns',
    shardsView(),
    h('section.card', h('h2', 'Nodes'),
      table(['Node', 'State', 'Replicas', ''], overview.nodes.map(nodeRow)),
      h('p.muted', 'A drain moves all replicas of a node to other nodes. ' +
        'To add a node, start kvorum with the same configuration on another machine.'))),
  jobsView(),
])

function nodeRow(node) {
  const offer = (text, change) =>
    h('button', { type: 'button', 'aria-label': change.title, onclick: () => propose(change) }, text)
  return [node.name, stateBadge(node), node.replicas, [
    placementOf(node.name).draining ? offer('Use again…', cancelDrain(node.name)) : offer('Drain…', drain(node.name)),
    ' ', offer('Remove…', remove(node.name)),
  ]]
}
