// The picture of the cluster at the current moment of the playback.

const nodeBox = {width: 104, height: 40};

// The clients are in the ring too, so that no line passes behind a node.
function placesInRing(width, height) {
  const names = ['clients', ...run.nodes];
  return Object.fromEntries(names.map((name, i) => {
    const angle = Math.PI / 2 + 2 * Math.PI * i / names.length;
    return [name, {
      x: width / 2 + Math.cos(angle) * (width - nodeBox.width - 4) / 2,
      y: height / 2 + Math.sin(angle) * (height - nodeBox.height - 4) / 2,
    }];
  }));
}

const between = (a, b, part) => ({x: a.x + (b.x - a.x) * part, y: a.y + (b.y - a.y) * part});

// edges returns the ends of a line between the borders of two boxes.
function edges(a, b) {
  const inside = Math.min(
    (nodeBox.width / 2 + 4) / Math.abs(b.x - a.x),
    (nodeBox.height / 2 + 4) / Math.abs(b.y - a.y));
  return [between(a, b, inside), between(b, a, inside)];
}

const showsManyShards = player => player.shard === allShards && run.shards.length > 1;

function stateOf(node, present, player) {
  const own = state => present.filter(period => period.node === node && period.state === state);
  const leads = own('leader');
  if (node === 'clients') return ['up', ''];
  if (own('down').length) return ['down', own('down')[0].from ? 'down' : 'not started'];
  if (own('paused').length) return ['paused', leads.length ? 'paused leader' : 'paused'];
  if (!leads.length) return ['up', 'running'];
  if (!showsManyShards(player)) return ['leader', leads[0].term ? `leader, term ${leads[0].term}` : 'leader'];
  return ['leader', leads.length > 2
    ? `leads ${leads.length} shards`
    : `leads shard ${leads.map(p => p.shard).sort((a, b) => a - b)}`];
}

function nodePicture(name, {x, y}, [kind, text], marked) {
  return svg('g', {},
    svg('rect', {
      class: `box ${kind}`, x: x - nodeBox.width / 2, y: y - nodeBox.height / 2, ...nodeBox, rx: text ? 8 : 20,
      'stroke-width': marked ? 3 : 1,
    }),
    svg('text', {class: 'name', x, y: y + (text ? -3 : 4)}, name), ' ', svg('text', {x, y: y + 12}, text));
}

// links returns each pair of boxes (nodes or clients) once, with the directions in which their link is cut.
function links(names, present) {
  const isCut = (from, to) => present.some(p => p.state === 'cut' && p.node === from && p.peer === to);
  return names.flatMap((a, i) => names.slice(i + 1).map(b => {
    const there = isCut(a, b);
    const back = isCut(b, a);
    return {a, b, cut: there && back ? `${a} ↔ ${b}` : there ? `${a} → ${b}` : back && `${b} → ${a}`};
  }));
}

function linkPicture({a, b, cut}, places) {
  const [start, end] = edges(places[a], places[b]);
  const d = `M${start.x} ${start.y}L${end.x} ${end.y}`;
  if (!cut) return a !== 'clients' && svg('path', {class: 'grid', d});
  return [
    svg('path', {class: 'stroke cut', d}),
    svg('path', {class: 'stroke wide down', d: cross(between(start, end, 0.4), 5)}),
  ];
}

function traffic({shown, now, event, steps}, places) {
  const underWay = x => x.at <= now && now < x.until;
  const line = (from, to, style) => places[from] && places[to] &&
    svg('path', {class: `stroke ${style}`, d: arrow(...edges(places[from], places[to]))});
  const dot = m => {
    const {x, y} = between(...edges(places[m.from], places[m.to]), (now - m.at) / (m.until - m.at));
    return svg('circle', {class: `solid ${m.kind}`, cx: x, cy: y, r: 4}, svg('title', {}, m.text));
  };
  return [
    shown.operations.filter(underWay).map(o => line('clients', o.node, `faint ${o.kind}`)),
    shown.messages.filter(m => underWay(m) && m.from !== m.to).map(dot),
    steps.filter(step => step.at === now).map(step => line(step.from, step.to, `wide ${event.kind}`)),
    event?.at === now && line(event.from, event.to, `wide ${event.kind}`),
  ];
}

function drawCluster(player) {
  const {shown, now, event} = player;
  const height = Math.max(218, 68 * run.nodes.length);
  const places = placesInRing(byId('cluster').clientWidth, height);
  const names = Object.keys(places);
  const present = shown.periods.filter(period => period.from <= now && now < period.to);
  const state = name => stateOf(name, present, player);
  const all = links(names, present);
  fill(byId('cluster'), {height, 'aria-label': run.nodes.map(name => `${name} ${state(name)[1]}`).join('; ')}, []);
  replace('cluster', all.map(link => linkPicture(link, places)), traffic(player, places),
    names.map(name => nodePicture(name, places[name], state(name), event?.at === now && event.from === name)));

  const cuts = all.map(link => link.cut).filter(Boolean).join(', ');
  const faults = present.filter(p => p.state === 'fault').map(faultLabel).join('; ');
  replace('conditions', cuts && `Cut: ${cuts}. `, faults ? `Faults: ${faults}.` : !cuts && 'No fault is active.');
}

const faultLabel = fault => fault.node ? `${fault.text} at ${fault.node}` : fault.text;
