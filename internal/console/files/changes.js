// Changes of the cluster, in the form that dialog.js describes.

import { call, isFinal } from './api.js'
import { h } from './dom.js'
import { counted, number, sentence, size } from './format.js'
import { overview, ownersOf, total } from './overview.js'
import { table } from './widgets.js'

const shardsForANode = 3 // more shards for each node do not make a cluster faster
const planTimeout = 30_000 // ms; long enough for HAProxy to find another node, or for a node to restart
const nodePath = node => '/v1/cluster/nodes/' + encodeURIComponent(node)

const slotCount = n => n.toLocaleString('en', { maximumFractionDigits: 3 })

export const split = shard => ({
  title: `Split shard ${shard}`,
  command: ['cluster', 'split', String(shard)],
  confirm: 'Start the split',
  async plan() {
    const { slots, buckets: leaving } = await call('GET', '/console/api/split-plan/' + shard)
    this.slots = slots
    const owned = leaving.map((_, slot) =>
      ownersOf(slot).reduce((sum, owner) => sum + (owner.shard === shard ? owner.buckets : 0), 0))
    const staying = owned.map((buckets, slot) => buckets - leaving[slot])
    function row(name, buckets) {
      const share = part => part.shard === shard && owned[part.slot] && buckets[part.slot] / owned[part.slot]
      return [
        name, slotCount(buckets.reduce((a, b) => a + b) / 256),
        number(total('keys', share)),
        size(Math.round(total('bytes', share))),
        number(total('load', share)),
      ]
    }
    return [
      table(['Afterwards', 'Slots', 'Keys', 'Data', 'Operations/s'],
        [row(`Shard ${shard}`, staying), row('New shard', leaving)]),
      h('p', 'Writes to the new shard wait for a moment. Shards cannot be merged again.'),
      overview.shards.length >= shardsForANode * overview.nodes.length &&
        h('p.box.warning', `More than ${shardsForANode} shards for each node make the cluster slower.`),
    ]
  },
  async run() {
    const reply = await call('POST', `/v1/cluster/shards/${shard}/split?slots=${this.slots}`)
    return `The split has begun. Shard ${reply.new_shard} gets ` +
      `${slotCount(reply.slots)} slot${reply.slots === 1 ? '' : 's'}.`
  },
})

function stepList(steps) {
  if (steps.length === 0) return h('p', 'Nothing will move.')
  const bytes = steps.reduce((sum, step) => sum + step.bytes, 0)
  return [h('ol.steps', steps.map(step => h('li', sentence(step.step)))), h('p', `${size(bytes)} will be copied.`)]
}

export const rebalance = () => ({
  title: 'Rebalance',
  command: ['cluster', 'rebalance'],
  async plan() {
    const { steps, blocked = [] } = await call('GET', '/v1/cluster/plan')
    return [
      h('p', 'Replicas and leaders spread over the nodes automatically. You need not start this.'),
      stepList(steps),
      blocked.map(reason => h('p.box.warning', sentence(reason))),
    ]
  },
})

export const drain = node => ({
  title: `Drain node ${node}`,
  command: ['cluster', 'drain', node],
  confirm: 'Start the drain',
  plan: async () => stepList(await call('GET', '/console/api/drain-plan/' + encodeURIComponent(node))),
  async run() {
    await call('POST', nodePath(node) + '/drain')
    return `The replicas of node ${node} are moving to other nodes.`
  },
})

export const cancelDrain = node => ({
  title: `Use node ${node} again`,
  command: ['cluster', 'drain', node, '--cancel'],
  confirm: 'End the drain',
  plan: async () =>
    h('p', `Replicas and leaders will move to node ${node} until all nodes have about the same number.`),
  async run() {
    await call('POST', nodePath(node) + '/drain', { cancel: true })
    return `Node ${node} gets replicas again.`
  },
})

export const remove = node => ({
  title: `Remove node ${node}`,
  command: ['cluster', 'remove', node],
  confirm: 'Remove the node',
  dangerous: true,
  plan: async () => [
    await drain(node).plan(),
    h('p', `Then node ${node} leaves the cluster. It can join again only with an empty data directory.`),
  ],
  async run(showProgress) {
    await drain(node).run()
    try {
      await untilEmpty(node, showProgress)
      await call('DELETE', nodePath(node))
    } catch (error) {
      throw new Error(`The drain of node ${node} was started, but the last step has failed. ${sentence(error.message)}`)
    }
    return `Node ${node} is removed. Stop it if it runs.`
  },
})

// untilEmpty waits until a node has no replicas. It polls the plan instead of reading the overview,
// because a hidden tab receives no overview.
async function untilEmpty(node, showProgress) {
  for (let wasDraining = false; ;) {
    const plan = await askForPlan()
    const { replicas = 0, draining } = plan.nodes.find(n => n.name === node) ?? {}
    if (replicas === 0) return
    if (wasDraining && !draining) throw new Error('Somebody has ended the drain')
    wasDraining = draining
    const obstacles = (plan.steps.length === 0 && plan.blocked) || []
    showProgress([
      `${counted(replicas, 'replica')} must still move.`,
      ...obstacles.map(sentence),
      'If you close this tab, the node is drained but not removed.',
    ].join(' '))
    await pause()
  }
}

const pause = () => new Promise(resolve => setTimeout(resolve, 500))

async function askForPlan() {
  for (const end = Date.now() + planTimeout; ; await pause()) {
    try {
      return await call('GET', '/v1/cluster/plan')
    } catch (error) {
      if (isFinal(error) || error.code === 'token-needed' || Date.now() > end) throw error
    }
  }
}

export function backup() {
  const file = `kvorum-${new Date().toISOString().slice(0, 19).replaceAll(':', '')}.json`
  return {
    title: 'Back up all keys',
    command: ['backup', file],
    confirm: 'Download the backup',
    plan: async () => h('p',
      `The file gets ${counted(total('keys'), 'key')} (about ${size(total('bytes'))}), as they are at one moment. ` +
      'Clients continue reading and writing.'),
    async run() {
      Object.assign(document.createElement('a'), { href: '/v1/backup', download: file }).click()
      return [
        'Your browser downloads the file. Afterwards check that it is complete: ',
        h('code', `kvorum backup verify ${file}`),
      ]
    },
  }
}

// changeOf returns the change that does the same as running kvorum with the given arguments, or
// undefined if there is no such change.
export function changeOf(command) {
  return [remove(command[2]), cancelDrain(command[2])].find(change => String(change.command) === String(command))
}
