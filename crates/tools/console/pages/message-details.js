// A message's key, value and headers: in one line, and in full. A click on a field uses it.

import { changeButton, copyButton, openDialog } from './dialog.js'
import { address, button, fill, h, link } from './dom.js'
import { count, size } from './format.js'
import { asJson, constant, member, pieces, unescaped } from './json-view.js'
import { asBytes, editDialog } from './produce.js'

/** A line has this many characters of a value: more than fit, and few enough to draw quickly. */
const PREVIEW_MAX = 300
/** The number of characters before a match that a line shows. */
const CONTEXT = 16
/** Further fields of a value cannot be clicked, so that a large one is drawn quickly. */
const FIELDS_MAX = 2000

/** The decoded `key` or `value` if there is one, and otherwise its data. */
export const readable = ({ decoded, ...record }, name) =>
  decoded?.[name]?.json ?? decoded?.[name]?.text ?? record[name]

/** The start of a key or value, or the part around the first match of `filter`. */
export function preview(data, filter) {
  if (data === null) return [h('i', {}, 'null')]
  if (data === '') return [h('i', {}, 'empty')]
  if (typeof data !== 'string') {
    return [h('i', {}, count(data.hex.length / 2, 'byte')), ` ${data.hex.slice(0, PREVIEW_MAX)}`]
  }

  const text = data.includes('\\u') && asJson(data) ? unescaped(data) : data
  const found = filter && pattern(filter).exec(text)
  if (!found) return [text.slice(0, PREVIEW_MAX)]
  const [start, end] = [Math.max(0, found.index - CONTEXT), found.index + found[0].length]
  const before = `${start > 0 ? '…' : ''}${text.slice(start, found.index)}`
  return [before, h('mark', {}, found[0]), text.slice(end, end + PREVIEW_MAX)]
}

/** Like the search, it accepts other spaces around JSON's punctuation. */
function pattern({ text, match_case: matchCase }) {
  const words = text.trim().split(/\s*([{}[\],:])\s*/).filter(Boolean)
  const literals = words.map((word) => word.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')
    .replace(/\s+/g, '\\s{1,80}'))
  return new RegExp(literals.join('\\s{0,80}'), matchCase ? 'u' : 'iu')
}

/** The JSON of the field at `path` in a message, or undefined. */
export function fieldOf(record, path) {
  const header = record.headers.findLast(([name]) => member('headers', name) === path)
  if (header) return JSON.stringify(header[1])

  const [root] = path.match(/^(key|value)\b/) ?? []
  const data = root && readable(record, root)
  const json = typeof data === 'string' && asJson(data)
  for (const piece of json ? pieces(json, root) : []) {
    if (piece.path === path) return piece.json
  }
  return undefined
}

/** All of a message. */
export function whole(record) {
  const { topic, headers, omitted_headers: omitted } = record
  const title = omitted ? `The first ${headers.length} of ${headers.length + omitted} headers`
    : 'Headers'
  // An expression sees only the last header of each name.
  const lasts = new Map(headers.map(([name], index) => [name, index]))
  const named = headers.flatMap(([name, data], index) => {
    const root = lasts.get(name) === index ? member('headers', name) : null
    return [h('dt', {}, name), h('dd', {}, full(data, { topic, root }))]
  })

  return h('div', { class: 'whole' },
    h('div', {}, part('Key', 'key', record), headers.length > 0 &&
      h('section', { class: 'data' }, h('h3', {}, title), h('dl', {}, named))),
    part('Value', 'value', record),
    !omitted && h('p', { class: 'tools' },
      changeButton('Edit and send again', 'topic-write', () => editDialog(record))))
}

/** The `key` or the `value`, with a button that shows the bytes if it is decoded. */
function part(title, name, record) {
  const data = record[name]
  const decoded = record.decoded?.[name]
  const isDecoded = decoded !== undefined && !decoded.error
  const bytes = data?.hex ? data.hex.length / 2 : new Blob([data]).size
  const section = h('section', { class: 'data' })

  const show = (isRaw) => {
    const shown = isRaw ? asBytes(data) : readable(record, name)
    const back = decoded?.schema ? 'Show JSON' : 'Show decoded'
    fill(section, [
      h('h3', {}, h('span', {}, data === null ? title : `${title}, ${size(bytes)}`),
        isDecoded && button(isRaw ? back : 'Show bytes', () => show(!isRaw), { class: 'quiet' }),
        data !== null && copyButton(name, shown.hex ?? shown)),
      (decoded?.error || decoded?.schema) && h('p', { class: 'origin' }, origin(decoded)),
      full(shown, { topic: record.topic, root: name, isJson: Boolean(decoded?.schema) }),
    ])
  }
  show(false)
  return section
}

/** The schema with which a key or value was decoded, or the reason why it was not. */
function origin({ schema, error }) {
  if (error) return `Not decoded: ${error}`
  const { id, guid, subject, version } = schema
  const name = `Schema ${id ?? guid}`
  if (subject === null) return name
  return [`${name}: `, link(`${subject}, version ${version}`, ['schemas', subject], { version })]
}

/** `root` is the data's path in an expression, which sees the fields of a key or value. */
function full(data, { topic, root, isJson }) {
  if (data === null || data === '') return h('pre', {}, preview(data))
  if (typeof data !== 'string') return h('pre', { class: 'dump' }, dump(data.hex))
  if (root === null) return h('pre', {}, data)

  const mayHaveFields = !root.startsWith('headers') && (isJson || /^\s*[{[]/.test(data))
  const json = mayHaveFields && asJson(data)
  if (!json) {
    const piece = { json: JSON.stringify(data), path: root }
    return h('pre', {}, data.length > PREVIEW_MAX ? data : fieldButton(topic, piece, data))
  }

  const nodes = ['']
  for (const piece of pieces(json, root)) {
    const isShort = piece.path && Math.max(piece.path.length, piece.json.length) <= PREVIEW_MAX
    if (isShort && nodes.length < 2 * FIELDS_MAX) {
      nodes.push(fieldButton(topic, piece, piece.json), '')
    } else {
      nodes[nodes.length - 1] += piece.json ?? piece
    }
  }
  return h('pre', {}, nodes)
}

/** It is no `button` element, whose text cannot be selected together with the text around it. */
function fieldButton(topic, piece, text) {
  return h('span', {
    class: 'json-field',
    role: 'button',
    tabindex: 0,
    title: `Filter by ${piece.path}, or show it as a column`,
    onclick: () => getSelection().isCollapsed && openDialog(fieldDialog(topic, piece)),
  }, text)
}

addEventListener('keydown', (event) => {
  if (!['Enter', ' '].includes(event.key) || !event.target.matches('.json-field')) return
  event.preventDefault()
  getSelection().removeAllRanges()
  event.target.click()
})

function fieldDialog(topic, { path, json }) {
  const current = new URLSearchParams(location.hash.split(/\?(.*)/)[1])
  const choice = (text, change) => {
    const params = new URLSearchParams(current)
    change(params)
    return h('a', { class: 'choice', href: address(['topics', topic], params) }, text)
  }
  const filter = (operator) => {
    const test = `${path} ${operator} ${constant(json)}`
    return choice(['Filter by ', h('code', {}, test)], (params) => {
      const earlier = params.get('where')
      // A search covers the whole topic, unless an earlier one had a start.
      if (!earlier && !params.has('text')) params.delete('from')
      for (const name of ['before', 'after']) params.delete(name)
      const first = /\|\||\?/.test(earlier) ? `(${earlier})` : earlier
      params.set('where', earlier ? `${first} && ${test}` : test)
    })
  }

  const mayBeColumn = !['key', 'value', ...current.getAll('column')].includes(path)
  return {
    title: path,
    body: [filter('=='), filter('!='),
      mayBeColumn && choice('Show as a column', (params) => params.append('column', path))],
  }
}

/** Sixteen bytes a line, in hexadecimal and in ASCII. */
function dump(hex) {
  const lines = hex.match(/.{1,32}/g).map((digits, index) => {
    const bytes = digits.match(/../g)
    const text = bytes.map((byte) => String.fromCharCode(parseInt(byte, 16))).join('')
    const place = (index * 16).toString(16).padStart(6, '0')
    return `${place}  ${bytes.join(' ').padEnd(47)}  ${text.replace(/[^ -~]/g, '.')}`
  })
  return lines.join('\n')
}
