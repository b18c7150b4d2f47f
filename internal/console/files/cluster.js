// The view "Cluster": nodes with their replicas, shards, and slots.

import { split } from './changes.js'
import { propose } from './dialog.js'
import { h } from './dom.js'
import { findingsView, jobsView } from './findings.js'
import { counted, number, sentence, size } from './format.js'
import { graphsView } from './graphs.js'
import { isOld, overview, placementOf, total, withOverview } from './overview.js'
import { slotMapView } from './slotmap.js'
import { table } from './widgets.js'

const roles = {
  leader: 'leader', follower: 'follower', 'read-replica': 'read replica', 'not-ready': 'not ready', down: 'no answer',
}

export const clusterView = () => withOverview(() => [
  h('h1', `Cluster ${overview.table.cluster}`),
  h('p.muted', [
    counted(overview.nodes.length, 'node'), counted(overview.shards.length, 'shard'), counted(total('keys'), 'key'),
    size(total('bytes')), `${number(total('load'))} operations/s`,
  ].join(' · ')),
  availabilityView(),
  findingsView(),
  jobsView(),
  graphsView(),
  h('section.card',
    h('div.heading', h('h2', 'Nodes'), h('div.legend', 'Replica of a shard:',
      Object.entries(roles).map(([role, text]) => h('span', h('span.replica.' + role), text)))),
    zonesView()),
  h('div.columns', shardsView(), slotMapView()),
])

function availabilityView() {
  const zone = overview.table.settings?.leader_zone
  const texts = [overview.survival, zone && `leaders shall be in zone ${zone}`].filter(Boolean)
  if (overview.serves_all_keys && !isOld() && overview.nodes.some(node => node.ready !== 'yes')) {
    return h('p.box.good', h('strong', 'All keys are still served.'),
      ' Each shard has a leader and a majority. ', texts.map(sentence).join(' '))
  }
  return texts.length > 0 && h('p', texts.map(sentence).join(' '))
}

// zonesView groups the nodes by zone. It shows no headings if no node has a zone.
function zonesView() {
  const zones = [...new Set(overview.nodes.map(node => node.zone ?? ''))].sort()
  return h('div.zones', zones.map(zone => h('div.zone',
    zones.some(Boolean) && h('p.muted', h('strong', zone ? `Zone ${zone}` : 'Without a zone')),
    h('div.nodes', overview.nodes.filter(node => (node.zone ?? '') === zone).map(nodeView)))))
}

export function stateBadge(node) {
  if (node.ready !== 'yes') return h('span.badge.failure', node.ready === 'no' ? 'not ready' : node.ready)
  return placementOf(node.name).draining ? h('span.badge.warning', 'drained') : h('span.badge.good', 'ready')
}

function nodeView(node) {
  const { version } = placementOf(node.name)
  const shards = overview.shards.filter(shard => Object.hasOwn(shard.replicas, node.name))
  const replicas = shards.map(({ shard, replicas }) => {
    const label = `shard ${shard}: ${roles[replicas[node.name]]}`
    return h('span.replica.' + replicas[node.name], { role: 'img', title: label, 'aria-label': label }, shard)
  })
  return h('article.node',
    h('div.heading', h('h3', node.name), stateBadge(node)),
    h('div.replicas', replicas.length > 0 ? replicas : h('span.muted', 'No replicas')),
    node.answering > 0 && h('label.muted', `Memory: ${size(node.bytes)} of ${size(node.quota)}`,
      h('meter', { high: 0.8, value: Math.min(1, node.bytes / node.quota) })),
    h('p.muted', [node.api, node.non_voting && 'non-voting', version].filter(Boolean).join(' · ')))
}

export function shardsView() {
  const rows = overview.shards.map(({ shard, leader, replicas }) => {
    const own = part => part.shard === shard
    const all = overview.nodes.filter(node => !node.non_voting && Object.hasOwn(replicas, node.name))
      .map(node => replicas[node.name])
    const up = all.filter(role => role !== 'down').length
    return [
      shard, leader || h('span.badge.failure', 'none'),
      h(up < all.length ? 'span.badge.warning' : 'span', `${up} of ${all.length}`),
      number(total('keys', own)), size(total('bytes', own)), number(total('load', own)),
      h('button', { type: 'button', 'aria-label': `Split shard ${shard}`, onclick: () => propose(split(shard)) },
        'Split…'),
    ]
  })
  return h('section.card.shards', h('h2', 'Shards'),
    table(['Shard', 'Leader', 'Up', 'Keys', 'Data', 'Operations/s', ''], rows))
}
