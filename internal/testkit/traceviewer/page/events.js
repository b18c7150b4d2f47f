// The list of the events before and after the current event.

const eventsAround = 15;

function eventRow(player, event, position) {
  const remarks = [
    showsManyShards(player) && event.from && event.shard >= 0 && `shard ${event.shard}`,
    event.remark,
  ].filter(Boolean);
  const attributes = {
    class: `${event.kind} ${position > player.position ? 'future' : ''} ${event.number ? 'marked' : ''}`,
    'aria-current': position === player.position,
    tabindex: -1, // the arrow keys move through this list
    onclick: () => player.goTo(event),
  };
  return row(attributes, html('time', {}, seconds(event.at)), event.number && `${event.number}. `, event.text,
    remarks.length && ` (${remarks.join(', ')})`);
}

function drawEvents(player) {
  const first = Math.max(0, player.position - eventsAround);
  const events = player.shown.events.slice(first, player.position + eventsAround + 1);
  replace('events', events.map((event, i) => eventRow(player, event, first + i)));
  const list = byId('events');
  const current = list.querySelector('[aria-current=true]');
  list.scrollTop = current ? current.offsetTop - (list.clientHeight - current.offsetHeight) / 2 : 0;
}
