// The current moment, the visible part of the time axis, and all ways to change them.

const shortestSpan = 1e6;
const millisecondsToCross = 8000; // the time to play the visible part, so zooming also changes the speed

class Player {
  now = 0;
  position = -1; // the index of the current event; several events can have the same time
  from = 0;
  span = run.end;
  story = null;
  shard = allShards;
  heartbeats = false;
  frame = 0; // the id of the requested animation frame, or 0 if the playback is stopped

  constructor(draw) { this.draw = () => draw(this); }

  get steps() { return this.story?.steps ?? []; }
  get event() { return this.shown.events[this.position]; }

  filter(change) {
    Object.assign(this, change);
    this.shown = select(this.shard, this.heartbeats, this.steps);
    this.moveTo(this.now);
  }

  // open shows a story, which is a failure with the steps that led to it. It zooms to the evidence,
  // and stops at the violation.
  open(story) {
    const first = story.steps.find(step => step.role === 'evidence') ?? story.steps[0];
    const isProved = story.steps.filter(step => step.role === 'evidence').length > 1;
    const answered = isProved ? [] : (story.latest ?? []).filter(o => o.kind !== 'unknown');
    const begin = Math.min(first.at, ...answered.map(o => o.from));
    const length = story.steps.length > 1 ? Math.max(story.at - begin, 1e7) : run.end;
    this.setWindow(story.at - 1.25 * length, 1.5 * length);
    this.filter({story, shard: story.shard ?? allShards, now: story.at});
    this.goTo(story.steps.at(-1));
  }

  setWindow(from, span) {
    this.span = clamp(span, shortestSpan, run.end);
    this.from = clamp(from, 0, run.end - this.span);
  }

  zoom(factor) {
    const span = clamp(this.span * factor, shortestSpan, run.end);
    this.setWindow(this.now - (this.now - this.from) * span / this.span, span);
    this.draw();
  }

  moveTo(time, position) {
    this.now = clamp(time, 0, run.end);
    this.position = position ?? this.shown.events.findLastIndex(event => event.at <= this.now);
    if (this.now < this.from || this.now > this.from + this.span) this.setWindow(this.now - this.span / 4, this.span);
    this.draw();
  }

  stopAt(time, position) {
    cancelAnimationFrame(this.frame);
    this.frame = 0;
    this.moveTo(time, position);
  }

  goTo(event) {
    if (event) this.stopAt(event.at, this.shown.events.indexOf(event));
  }

  step(direction) {
    const afterEvent = direction < 0 && this.event?.at < this.now;
    this.goTo(this.shown.events[this.position + (afterEvent ? 0 : direction)]);
  }

  toggle() {
    if (this.frame) this.stopAt(this.now);
    else this.play(this.now < run.end ? this.now : 0);
  }

  // animate calls next for each frame, with the milliseconds since the previous frame, until the playback stops.
  animate(next) {
    cancelAnimationFrame(this.frame);
    let last = performance.now();
    const tick = () => {
      const passed = performance.now() - last;
      last += passed;
      this.frame = requestAnimationFrame(tick);
      next(passed);
    };
    tick();
  }

  play(start) {
    this.now = start;
    this.animate(passed => {
      const next = this.now + this.span * passed / millisecondsToCross;
      if (this.now < this.story?.at && next >= this.story.at) this.goTo(this.steps.at(-1));
      else if (next >= run.end) this.stopAt(run.end);
      else this.moveTo(next);
    });
  }

  // playSteps shows each step for two seconds, because in the run the steps may be seconds or microseconds apart.
  playSteps() {
    let total = 0;
    this.animate(passed => {
      const i = Math.floor((total += passed) / 2000);
      const step = this.steps[i];
      if (i >= this.steps.length - 1) this.open(this.story);
      else if (step !== this.event || total === passed) this.moveTo(step.at, this.shown.events.indexOf(step));
    });
  }
}
