// The time axis with one lane for each node, and the overview of the whole run below it.

const labelWidth = 62;
// Each outcome has its own rows in the lane of the clients, so that no outcome hides another.
const clientRows = {applied: [0, 1, 2, 3], 'not-applied': [4, 5], unknown: [6, 7]};
const mostLines = 1500; // with more messages than this, the lines cannot be told apart

// scale converts between times and pixels of a picture.
function scale(id, from, span) {
  const right = byId(id).clientWidth - 12;
  const width = right - labelWidth;
  const exact = time => labelWidth + (time - from) / span * width;
  return {
    from, span, right, exact,
    x: time => clamp(exact(time), labelWidth, right),
    time: x => from + clamp((x - labelWidth) / width, 0, 1) * span,
    shows: (begin, end) => begin <= from + span && end >= from,
  };
}

function layOut(player) {
  const shards = showsManyShards(player) ? run.shards : [];
  const barHeight = Math.min(14, 70 / shards.length);
  const bars = barHeight * Math.max(1, shards.length);
  const laneHeight = bars + 24;
  const y = {};
  run.nodes.forEach((name, i) => y[name] = 44 + (i + 0.5) * laneHeight);
  y.clients = 44 + run.nodes.length * laneHeight + 20;
  return {...scale('axis', player.from, player.span), y, shards, barHeight, bars, faultsTop: y.clients + 24};
}

function ticks(axis, height) {
  const least = Math.max(1, axis.span * 80 / (axis.right - labelWidth));
  const power = 10 ** Math.floor(Math.log10(least));
  const distance = [1, 2, 5, 10].map(n => n * power).find(d => d >= least);
  const digits = Math.max(0, 9 - Math.floor(Math.log10(distance)));
  const list = [];
  for (let time = Math.ceil(axis.from / distance) * distance; axis.exact(time) < axis.right - 16; time += distance) {
    list.push(svg('path', {class: 'grid', opacity: 0.5, d: `M${axis.x(time)} 15V${height}`}),
      svg('text', {class: 'soft middle', x: axis.x(time), y: 10}, seconds(time, digits)));
  }
  return list;
}

function bar(axis, period, y, height, ...labels) {
  const x = axis.x(period.from);
  const width = Math.max(1.5, axis.x(period.to) - x);
  const label = height >= 12 && labels.find(text => 6.2 * text.length + 6 < width);
  return [
    svg('rect', {class: `box ${period.state}`, x, y, width, height, rx: 2},
      svg('title', {}, `${seconds(period.from)}: ${period.begins}`)),
    label && svg('text', {x: x + 6, y: y + height / 2 + 4}, label),
  ];
}

function nodeBars(axis, periods) {
  const of = state => periods.filter(period => period.state === state);
  const top = node => axis.y[node] - axis.bars / 2;
  const leader = p => {
    const name = axis.shards.length ? `shard ${p.shard}` : 'leader';
    const y = top(p.node) + Math.max(0, axis.shards.indexOf(p.shard)) * axis.barHeight;
    return bar(axis, p, y, axis.barHeight, p.term ? `${name}, term ${p.term}` : name, name);
  };
  const cut = p => [p.node, p.peer].filter(node => node !== 'clients').map(node =>
    svg('path', {class: 'stroke cut', d: `M${axis.x(p.from)} ${top(node) + axis.bars + 4}H${axis.x(p.to)}`},
      svg('title', {}, p.begins)));
  return [of('leader').map(leader), of('cut').map(cut),
    [...of('paused'), ...of('down')].map(p => bar(axis, p, top(p.node), axis.bars, p.state))];
}

// faultBars puts each fault into the first row that has space.
function faultBars(axis, periods) {
  const ends = [-1];
  const bars = periods.filter(period => period.state === 'fault' || period.state === 'event').map(fault => {
    const free = ends.findIndex(end => end < fault.from);
    const i = free < 0 ? ends.length : free;
    ends[i] = fault.to;
    return bar(axis, fault, axis.faultsTop + 16 * i, 14, faultLabel(fault), fault.text);
  });
  return {bars, bottom: axis.faultsTop + 16 * ends.length};
}

// keyBars draws the last operations on the key of a violation, each in a row with its text.
function keyBars(axis, operations, top) {
  const bars = operations.filter(o => axis.shows(o.from, o.to)).map((o, i) => {
    const y = top + 6 + 16 * i;
    const x = axis.x(o.from);
    const end = Math.max(x + 2, axis.x(o.to));
    const needed = 6.2 * o.text.length + 8;
    let label = x + 4;
    if (end - x < needed) label = end + needed < axis.right ? end + 4 : Math.max(labelWidth, x - needed);
    return [
      i === 0 && svg('text', {class: 'name', y: y + 11}, 'the key'),
      svg('rect', {class: `box ${o.kind}`, x, y, width: end - x, height: 14, rx: 2}),
      svg('text', {x: label, y: y + 11}, o.text),
    ];
  });
  return {bars, bottom: bars.length ? top + 6 + 16 * bars.length : top};
}

// paths draws all things of one kind as a single SVG element, so that drawing thousands of things stays fast.
function paths(things, style, pathOf) {
  return [...Map.groupBy(things, thing => thing.kind)].map(([kind, list]) =>
    svg('path', {class: `stroke ${style} ${kind}`, d: [...new Set(list.map(pathOf))].join('')}));
}

function messagePath(axis, m, withHead) {
  const start = {x: axis.exact(m.at), y: axis.y[m.from]};
  const end = {x: axis.exact(m.until), y: axis.y[m.to]};
  if (m.lost) {
    const stop = {x: start.x + 4, y: start.y + Math.sign(end.y - start.y) * (axis.bars / 2 + 10)};
    return `M${start.x} ${start.y}L${stop.x} ${stop.y}${cross(stop, 2.5)}`;
  }
  return withHead ? arrow(start, end) : `M${start.x} ${start.y}L${end.x} ${end.y}`;
}

function operationPath(axis, o) {
  const rows = clientRows[o.kind];
  const x = Math.round(axis.x(o.at));
  const y = axis.y.clients - 14 + 4 * rows[o.client % rows.length];
  return `M${x} ${y}H${Math.max(x + 3, Math.round(axis.x(o.until)))}`;
}

// marks draws the numbers of the steps side by side, each with a line to the step's time and lane.
// The number of a step outside the visible time range stays at the edge of the axis.
function marks(axis, player) {
  const {steps} = player;
  let x = 0;
  return steps.map((step, i) => {
    const at = axis.x(step.at);
    const y = axis.y[step.from] ?? axis.faultsTop;
    const message = step.to && run.messages.find(m => m.at === step.at && m.text === step.text);
    x = Math.min(Math.max(step.at < axis.from ? 0 : at, x + 21), axis.right - 21 * (steps.length - 1 - i));
    const place = axis.shows(step.at, step.at) && [
      svg('path', {class: 'stroke', 'stroke-dasharray': '2 2', d: `M${x} 35L${at} 46V${y}`}),
      message && svg('path', {class: 'stroke wide', 'clip-path': 'url(#lanes)', d: messagePath(axis, message, true)}),
      svg('circle', {cx: at, cy: y, r: 3.5}),
    ];
    return svg('g', {class: `mark ${step.role}`, opacity: place ? 1 : 0.5, onclick: () => player.goTo(step)},
      svg('title', {}, step.text), place,
      svg('circle', {cx: x, cy: 27, r: 9}), svg('text', {x, y: 31}, `${step.number}`));
  });
}

function drawAxis(player) {
  const axis = layOut(player);
  const {shown} = player;
  const visible = x => axis.shows(x.at, x.until);
  const periods = shown.periods.filter(period => axis.shows(period.from, period.to));
  const all = shown.messages.filter(visible);
  const few = all.length < 100;
  const messages = all.length > mostLines ? all.filter(m => m.kind === 'election') : all;
  const faults = faultBars(axis, periods);
  const key = keyBars(axis, player.story?.latest ?? [], faults.bottom);
  byId('axis').setAttribute('height', key.bottom);
  replace('axis', ticks(axis, key.bottom),
    svg('clipPath', {id: 'lanes'}, svg('rect', {x: labelWidth, width: axis.right - labelWidth, height: key.bottom})),
    Object.entries({...axis.y, faults: axis.faultsTop + 7})
      .map(([name, y]) => svg('text', {class: 'name', y: y + 4}, name)),
    run.nodes.map(name => svg('rect', {
      class: 'lane', x: labelWidth, width: axis.right - labelWidth, y: axis.y[name] - axis.bars / 2, height: axis.bars,
    })),
    svg('g', {'clip-path': 'url(#lanes)'}, paths(messages, few ? '' : 'faint', m => messagePath(axis, m, few))),
    nodeBars(axis, periods), faults.bars, key.bars,
    paths(shown.operations.filter(visible), 'wide', o => operationPath(axis, o)),
    svg('path', {id: 'playhead', class: 'playhead', d: `M0 14V${key.bottom}`}), marks(axis, player));
  replace('range', messages !== all && 'Zoom in to see all messages. ',
    `${seconds(axis.from, 3)} to ${seconds(axis.from + axis.span, 3)} of ${seconds(run.end, 1)}`);
  drawOverview(player);
}

function drawOverview({from, span}) {
  const axis = scale('overview', 0, run.end);
  const block = (style, begin, end, y, height) =>
    svg('rect', {class: style, x: axis.x(begin), width: Math.max(3, axis.x(end) - axis.x(begin)), y, height});
  replace('overview', svg('text', {class: 'soft', y: 15}, 'whole run'), block('grid', 0, run.end, 3, 16),
    run.periods.filter(p => p.state === 'fault').map(p => block('box fault', p.from, p.to, 9, 4)),
    run.stories.map(story => block('solid violation', story.at, story.at, 3, 16)),
    block('window', from, from + span, 1, 20));
}

function drawPlayhead({from, span, now}) {
  byId('playhead').setAttribute('transform', `translate(${scale('axis', from, span).x(now)})`);
}
