// Helpers that make elements. Text is never parsed as HTML. All scripts are joined into one module.

const byId = id => document.getElementById(id);
const clamp = (value, least, most) => Math.min(Math.max(value, least), most);
const seconds = (nanoseconds, digits = 4) =>
  run.end < 1e7 ? `${Math.round(nanoseconds)} ns` : `${(nanoseconds / 1e9).toFixed(digits)} s`;

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith('on')) element[name] = value;
    else element.setAttribute(name, value);
  }
  for (const child of children.flat(Infinity)) if (child) element.append(child);
  return element;
}

const html = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);
const svg = (tag, attributes, ...children) =>
  fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);

function replace(id, ...children) {
  byId(id).replaceChildren();
  fill(byId(id), {}, children);
}

const row = (attributes, ...children) => html('li', {}, html('button', attributes, children));

function markCurrent(id, position) {
  byId(id).querySelectorAll('button').forEach((b, i) => b.setAttribute('aria-current', i === position));
}

// arrow returns the SVG path of a line from a to b, with an arrowhead at b.
function arrow(a, b) {
  const angle = Math.atan2(b.y - a.y, b.x - a.x);
  const corner = turn => `${b.x - 8 * Math.cos(angle + turn)} ${b.y - 8 * Math.sin(angle + turn)}`;
  return `M${a.x} ${a.y}L${b.x} ${b.y}M${corner(0.45)}L${b.x} ${b.y}L${corner(-0.45)}`;
}

const cross = ({x, y}, size) =>
  `M${x - size} ${y - size}l${2 * size} ${2 * size}m0 ${-2 * size}l${-2 * size} ${2 * size}`;
