// The recorded run, as data.go writes it, and its events in the order of time.

const run = {
  notes: [], nodes: [], stories: [], periods: [], messages: [], operations: [],
  ...JSON.parse(byId('data').textContent),
};
const allShards = -1;

run.messages = run.messages.map(([at, arrived, shard, ...texts]) => {
  const [from, to, kind, text] = texts.map(i => run.texts[i]);
  const lost = arrived === 0;
  return {at, until: Math.max(at, arrived), lost, shard, from, to, kind, text, remark: lost && 'never arrives'};
});

run.operations = run.operations.map(([at, until, shard, client, ...texts]) => {
  const [node, kind, request, reply] = texts.map(i => run.texts[i]);
  return {at, until, shard, client, node, kind, request, reply};
});

for (const period of run.periods) if (period.state !== 'leader') period.shard = allShards;

run.shards = [...new Set([...run.periods, ...run.messages, ...run.operations].map(x => x.shard))]
  .filter(shard => shard !== allShards).sort((a, b) => a - b);

function eventsOfPeriod({from, to, state: kind, shard, begins, ends}) {
  const events = [{at: from, kind, shard, text: begins}];
  return from < to && to <= run.end ? [...events, {at: to, kind, shard, text: ends}] : events;
}

function eventsOfOperation({at, until, shard, node, kind, request, reply}) {
  const call = {at, kind, shard, text: request, from: 'clients', to: node, remark: !reply && 'outcome unknown'};
  return reply ? [call, {at: until, kind, shard, text: reply, from: node, to: 'clients'}] : [call];
}

// select returns the part of the run that is shown. If an event is also a numbered step of the
// story, the step replaces the event.
function select(shard, heartbeats, steps) {
  const ofShard = x => shard === allShards || x.shard === allShards || x.shard === shard;
  const periods = run.periods.filter(ofShard);
  const operations = run.operations.filter(ofShard);
  const messages = run.messages.filter(m => ofShard(m) && (heartbeats || m.kind !== 'heartbeat'));
  const events = [...periods.flatMap(eventsOfPeriod), ...messages, ...operations.flatMap(eventsOfOperation)]
    .filter(event => !steps.some(step => step.at === event.at && step.text === event.text))
    .concat(steps).sort((a, b) => a.at - b.at);
  return {periods, operations, messages, events};
}

for (const story of run.stories) {
  story.steps.forEach((step, i) => Object.assign(step, {number: i + 1, kind: step.role}));
  run.end = Math.max(run.end, story.at);
}
