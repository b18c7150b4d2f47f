// Connects the parts, and opens the trace viewer at the first failure, or else at the first fault.

const lastInputs = new Map();

// drawIfChanged skips a slow part of the page if its inputs have not changed.
function drawIfChanged(draw, player, ...inputs) {
  if (lastInputs.get(draw)?.every((input, i) => input === inputs[i])) return;
  lastInputs.set(draw, inputs);
  draw(player);
}

const player = new Player(player => {
  if (player.story) drawIfChanged(drawStory, player, player.story);
  drawIfChanged(drawAxis, player, player.shown, player.from, player.span, document.body.clientWidth);
  drawIfChanged(drawEvents, player, player.shown, player.position, document.body.clientWidth);
  markCurrent('steps', player.steps.indexOf(player.event));
  drawCluster(player);
  drawPlayhead(player);
  drawControls(player);
});

drawRun(player);
connectButtons(player);
connectKeys(player);
connectPointer(player, 'axis', () => scale('axis', player.from, player.span));
connectPointer(player, 'overview', () => scale('overview', 0, run.end));
if (run.stories.length) player.open(run.stories[0]);
else player.filter({now: run.periods.find(period => period.state === 'fault')?.from ?? 0});
new ResizeObserver(() => requestAnimationFrame(player.draw)).observe(document.body);
