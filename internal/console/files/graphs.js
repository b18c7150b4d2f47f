// Graphs of the last minutes, with one line for each server.

import { h } from './dom.js'
import { latency, size } from './format.js'
import { historyEnd, sampleInterval, servers } from './history.js'

const minute = 60_000 // ms
const maxGap = 2 * sampleInterval // a line has a gap where its server was silent for longer
const colours = 6

const sum = values => values.reduce((a, b) => a + b, 0)
const highest = values => values.reduce((a, b) => Math.max(a, b), 0)
const rate = value => value.toLocaleString('en', { maximumFractionDigits: value < 10 ? 1 : 0 })
const decimalTop = most => [2, 4, 6, 10].map(n => n * 10 ** Math.floor(Math.log10(most))).find(top => top >= most)
const binaryTop = most => 2 ** Math.ceil(Math.log2(Math.max(most, 1024)))

const graphs = [
  { title: 'Operations/s', field: 'rate', format: rate, top: decimalTop, combine: sum, combined: 'all nodes' },
  {
    title: 'Latency, p99', field: 'p99_us', format: latency, top: decimalTop,
    combine: highest, combined: 'slowest node',
  },
  {
    title: 'Memory for data', field: 'bytes', format: size, top: binaryTop,
    combine: highest, combined: 'fullest node', nodesOnly: true,
  },
]

let pointer = null // the position of the pointer in a graph, from 0 (left) to 1 (right); null if outside

export function graphsView() {
  const lines = [...servers].sort(([a], [b]) => a.localeCompare(b, 'en', { numeric: true }))
    .map(([name, samples], i) => ({ name, samples, colour: '.colour' + i % colours }))
  const minutes = Math.ceil(highest([1, ...lines.map(line => (historyEnd - line.samples[0].at) / minute)]))
  const at = historyEnd - (1 - (pointer ?? 1)) * minutes * minute
  return h('section.card',
    h('div.heading',
      h('h2', minutes > 1 ? `Last ${minutes} minutes` : 'Last minute',
        pointer !== null && h('span.muted', ` at ${new Date(at).toLocaleTimeString()}`)),
      h('div.legend', lines.map(line => h('span', h('span.swatch' + line.colour), line.name || 'this router')))),
    h('div.graphs', graphs.map(graph =>
      graphView(graph, lines.filter(line => line.name || !graph.nodesOnly), minutes, at))))
}

function graphView({ title, field, format, ...graph }, lines, minutes, at) {
  const most = highest(lines.flatMap(line => line.samples.map(sample => sample[field] ?? 0)))
  const top = graph.top(most || 1000)
  const values = lines.flatMap(line => sampleAt(line.samples, at)?.[field] ?? [])
  function onpointermove(event) {
    const box = event.currentTarget.getBoundingClientRect()
    pointer = (event.clientX - box.x) / box.width
  }
  return h('figure.graph',
    h('figcaption.heading', title, values.length > 0
      ? h('span', h('span.muted', graph.combined, ' '), h('strong', format(graph.combine(values))))
      : h('span.muted', 'no data')),
    h('div.axis.vertical', [top, top / 2].map(value => h('span', format(value))), h('span', 0)),
    h('svg', {
      viewBox: '0 0 100 100', preserveAspectRatio: 'none', role: 'img',
      'aria-label': `${title}: at most ${format(most)}`,
      onpointermove, onpointerleave: () => { pointer = null },
    },
    h('path.grid', { d: 'M0 0H100M0 50H100M0 100H100' + (pointer === null ? '' : `M${100 * pointer} 0V100`) }),
    lines.map(line => h('path.line' + line.colour, { d: pathOf(line.samples, field, minutes * minute, top) }))),
    h('div.axis', h('span', `${minutes} min ago`), h('span', 'now')))
}

const sampleAt = (samples, at) =>
  samples.findLast(sample => sample.at <= at + sampleInterval / 2 && sample.at > at - maxGap)

// pathOf draws a sample without neighbours as a dot.
function pathOf(samples, field, span, top) {
  return samples.map((sample, i) => {
    if (!(field in sample)) return ''
    const point = [(historyEnd - sample.at) / span, sample[field] / top]
      .map(share => (100 - 100 * share).toFixed(2)).join(' ')
    const before = samples[i - 1]
    return before && field in before && sample.at - before.at <= maxGap ? `L${point}` : `M${point}h0`
  }).join('')
}
