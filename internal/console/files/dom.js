// Views describe elements with h. redraw changes only what differs from the page, so focus,
// selection and scroll position survive updates.

// h describes an element, such as h('a.button', {href: '#'}, 'text'). Attributes are optional.
// Children that are false, null or undefined keep their position among the children, but show nothing.
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split('.')
  const hasAttributes = children[0]?.constructor === Object && !children[0].tag
  const attributes = { class: classes.join(' ') || null, ...(hasAttributes && children.shift()) }
  return { tag, attributes, children: children.flat(Infinity) }
}

const views = new Map() // maps an element to the view that fills it
const drawnAttributes = new WeakMap()
let scheduled = false

// mount keeps the children of an element equal to what view returns.
export function mount(element, view) {
  views.set(element, view)
  redraw()
}

// redraw updates the page before the next frame.
export function redraw() {
  if (!scheduled) requestAnimationFrame(redrawNow)
  scheduled = true
}

export function redrawNow() {
  scheduled = false
  for (const [element, view] of views) updateChildren(element, [view()].flat(Infinity))
}

function updateChildren(parent, children) {
  children.forEach((child, i) => {
    const old = parent.childNodes[i]
    const node = child?.tag ? updateElement(old, child) : updateText(old, child)
    if (!old) parent.append(node)
    else if (node !== old) old.replaceWith(node)
  })
  while (parent.childNodes.length > children.length) parent.lastChild.remove()
}

function updateText(old, child) {
  const text = child === false ? '' : String(child ?? '')
  if (!(old instanceof Text)) return new Text(text)
  if (old.data !== text) old.data = text
  return old
}

const createElement = tag => ['svg', 'path'].includes(tag)
  ? document.createElementNS('http://www.w3.org/2000/svg', tag)
  : document.createElement(tag)

function updateElement(old, { tag, attributes, children }) {
  const element = old?.localName === tag ? old : createElement(tag)
  const before = drawnAttributes.get(element) ?? {}
  updateChildren(element, children) // first, because the value of a select needs its options
  for (const name in { ...before, ...attributes }) {
    // The user can change these two properties, so compare with the element and not with what was last drawn.
    if (name === 'value' || name === 'checked') {
      if (element[name] !== attributes[name]) element[name] = attributes[name] ?? ''
    } else if (before[name] !== attributes[name]) {
      setAttribute(element, name, attributes[name])
    }
  }
  drawnAttributes.set(element, attributes)
  return element
}

function setAttribute(element, name, value) {
  if (name.startsWith('on')) element[name] = value && (event => handle(event, value))
  else if (value === false || value == null) element.removeAttribute(name)
  else element.setAttribute(name, value === true ? '' : value)
}

// handle redraws when a handler has begun, and again when it has ended.
async function handle(event, handler) {
  if (event.type === 'submit') event.preventDefault()
  redraw()
  await handler(event)
  redraw()
}

// focus moves the keyboard focus to an element that may not have been drawn yet.
export function focus(selector) {
  redrawNow()
  document.querySelector(selector)?.focus()
}
