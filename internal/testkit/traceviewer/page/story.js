// The text of the page: what failed, the steps that led to it, and the other failures.

function drawRun(player) {
  const failed = run.stories.length > 0;
  document.title = `${run.verdict}: ${run.title}`;
  replace('verdict', run.verdict);
  byId('verdict').classList.toggle('failed', failed);
  replace('title', run.title);
  replace('warning', run.warning);
  replace('notes', run.notes.join(' '));
  replace('headline', 'No violation was found');
  byId('story').hidden = byId('failure').hidden = !failed;
  byId('kinds').hidden = byId('routine').hidden = run.messages.length === 0;

  const chapter = (at, text, onclick) => row({onclick}, html('time', {}, seconds(at, 3)), text);
  const faults = run.periods.filter(period => period.state === 'fault');
  byId('others').hidden = run.stories.length === 1;
  replace('others-title', failed ? 'Failures: the first of each kind' : `Faults of this run: ${faults.length}`);
  replace('chapters', failed
    ? run.stories.map(story => chapter(story.at, story.headline, () => player.open(story)))
    : faults.map(fault => chapter(fault.from, fault.begins, () => player.stopAt(fault.from))));
}

function drawStory(player) {
  const {story} = player;
  const where = story.shard === null ? '' : ` in shard ${story.shard}`;
  replace('headline', story.headline);
  replace('rule', html('b', {}, `Found at ${seconds(story.at)}${where}.`), story.rule && ` The rule: ${story.rule}.`);
  replace('detail', `${story.check}: ${story.detail}`);
  byId('said').hidden = !story.detail;
  byId('guess').hidden = !story.steps.some(step => step.role === 'circumstance');
  replace('steps', story.steps.map(step => row({class: step.role, onclick: () => player.goTo(step)},
    html('b', {class: 'number'}, `${step.number}`),
    html('span', {}, html('time', {}, `${seconds(step.at)} · ${step.role}`), `${step.text}.`,
      step.note && html('em', {}, step.note)))));
  markCurrent('chapters', run.stories.indexOf(story));
}
