// Connects the buttons, the keyboard and the pointer to the player.

function connectButtons(player) {
  const actions = {
    back: () => player.step(-1),
    forward: () => player.step(1),
    play: () => player.toggle(),
    replay: () => player.playSteps(),
    closer: () => player.zoom(1 / 3),
    wider: () => player.zoom(3),
    whole: () => player.zoom(Infinity),
    failure: () => player.story && player.open(player.story),
    heartbeats: event => player.filter({heartbeats: event.target.checked}),
  };
  for (const [id, action] of Object.entries(actions)) byId(id).addEventListener('click', action);
  replace('shard', html('option', {value: allShards}, 'All shards'),
    run.shards.map(value => html('option', {value}, `Shard ${value}`)));
  byId('shard').hidden = run.shards.length < 2;
  byId('shard').onchange = event => player.filter({shard: Number(event.target.value)});
}

function connectKeys(player) {
  const buttons = {
    ' ': 'play', ArrowLeft: 'back', ArrowRight: 'forward',
    '+': 'closer', '=': 'closer', '-': 'wider', v: 'failure', V: 'failure',
  };
  document.addEventListener('keydown', event => {
    const {key, target} = event;
    const ofBrowser = event.ctrlKey || event.metaKey || event.altKey;
    if (ofBrowser || target.matches(key === ' ' ? 'select, input, summary, button' : 'select')) return;
    if (buttons[key]) byId(buttons[key]).click();
    else if (key === 'Home' || key === 'End') player.stopAt(key === 'Home' ? 0 : run.end);
    else if (/^[1-9]$/.test(key)) player.goTo(player.steps[key - 1]);
    else return;
    event.preventDefault();
  });
  // After a click with the mouse, Space must play, and not press that button again.
  document.addEventListener('click', event => event.detail && event.target.closest('button')?.blur());
}

function connectPointer(player, id, scaleNow) {
  const picture = byId(id);
  const seek = event => player.stopAt(scaleNow().time(event.clientX - picture.getBoundingClientRect().left));
  picture.onpointerdown = event => {
    if (event.target.closest('.mark')) return;
    picture.setPointerCapture(event.pointerId);
    if (event.pointerType === 'mouse') seek(event); // a touch may be the start of scrolling
  };
  picture.onpointermove = picture.onpointerup = event => {
    if (picture.hasPointerCapture(event.pointerId)) seek(event);
  };
}

function drawControls({frame, now, shard}) {
  byId('play').firstChild.data = frame ? 'Stop' : 'Play';
  byId('shard').value = shard;
  replace('clock', seconds(now));
}
