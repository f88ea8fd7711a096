// Builds elements from plain data. The broker's texts become text nodes and attributes, never HTML.

const isShown = (value) => value !== null && value !== undefined && value !== false

/** An element. Attributes and children that are null, undefined or false are left out. */
export function h(tag, { onclick, ...attributes }, ...children) {
  const element = document.createElement(tag)
  for (const [name, value] of Object.entries(attributes)) {
    if (isShown(value)) element.setAttribute(name, value)
  }
  if (onclick) element.onclick = onclick
  element.append(...children.flat().filter(isShown))
  return element
}

/** Makes `old` equal to `fresh`. Changes only what differs, so that focus and selection stay. */
export function patch(old, fresh) {
  if (old.nodeName !== fresh.nodeName) return old.replaceWith(fresh)
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== fresh.data) old.data = fresh.data
    return
  }
  for (const { name } of [...old.attributes]) {
    if (!fresh.hasAttribute(name)) old.removeAttribute(name)
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value)
  }
  old.onclick = fresh.onclick
  const { value, checked } = fresh
  const children = [...old.childNodes]
  const wanted = [...fresh.childNodes]
  for (const [index, child] of wanted.entries()) {
    if (index < children.length) patch(children[index], child)
    else old.append(child)
  }
  for (const child of children.slice(wanted.length)) child.remove()
  // The field in which somebody is typing keeps its value.
  if (old.matches('input, select') && old !== document.activeElement) {
    Object.assign(old, { value, checked })
  }
}

/** Makes `nodes` the children of `element`, in the way of `patch`. */
export function fill(element, nodes) {
  const fresh = element.cloneNode()
  fresh.append(...nodes.flat().filter(isShown))
  patch(element, fresh)
}

/** An address inside the console, such as `#/topics/orders?from=-50`. */
export function address(path, params = {}) {
  const query = new URLSearchParams(params).toString()
  return `#/${path.map(encodeURIComponent).join('/')}${query && '?'}${query}`
}

export const link = (text, path, params) => h('a', { href: address(path, params) }, String(text))

export const button = (text, onclick, attributes) =>
  h('button', { type: 'button', onclick, ...attributes }, text)

/** A value that needs attention. */
export const warning = (text) => h('strong', { class: 'warning' }, String(text))

/** A state. `tone` is `good`, `bad`, `busy` or `plain`. */
export const badge = (text, tone = 'plain') => h('span', { class: `badge ${tone}` }, text)

/** A message above a page's data. `tone` is `bad` or `plain`. */
export const notice = (tone, ...content) => h('p', { class: `notice ${tone}` }, ...content)

/** Takes the place of a table that has no rows. */
export const empty = (...content) => h('p', { class: 'empty' }, ...content)

export const emptyWithCommand = (text, command) => empty(`${text}: `, h('code', {}, command))

/** A row of key figures, given as values by label. */
export const stats = (figures) => h('dl', { class: 'stats' },
  Object.entries(figures).map(([label, value]) =>
    h('div', {}, h('dt', {}, label), h('dd', {}, value ?? '-'))))

/** A bar with a text beside it. */
export const bar = (value, max, text, tone) => h('span', { class: 'bar' },
  h('progress', { value, max: max || 1, class: tone, 'aria-label': text }), h('span', {}, text))

/** Links to the views of one subject. `paths` has the path of each view by its label. */
export const tabs = (page, label, paths) => h('nav', { class: 'tabs', 'aria-label': label },
  Object.entries(paths).map(([text, path]) => {
    const href = address(path)
    return h('a', { href, 'aria-current': href === address(page.path) && 'page' }, text)
  }))

/** A select element. `options` has pairs of a value and its label. */
export const select = (attributes, options, selected) => h('select', attributes,
  options.map(([value, text]) => h('option', { value, selected: value === selected }, text)))
