// A table of messages: one line for each, which expands to the whole message.

import { copyButton } from './dialog.js'
import { button, fill, h, link, notice } from './dom.js'
import { count, size, some, time } from './format.js'

/** A line has this many characters of a value: more than fit, and few enough to draw quickly. */
const PREVIEW_MAX = 300
/** The number of characters before a match that a line shows. */
const CONTEXT = 16
/** Deeper levels of JSON are not indented further. */
const LEVELS_MAX = 20
/** A list drops its oldest messages above either of these limits. */
const MESSAGES_MAX = 1000
const CHARACTERS_MAX = 32_000_000
const COLUMNS = ['time', 'partition', 'offset', 'key', 'value']

/** Notices for the partitions that cannot be read, or that have an open transaction. */
export function partitionNotices({ open, unreadable }) {
  const named = (ids) => `${ids.length > 1 ? 'Partitions' : 'Partition'} ${some(ids)}`
  const byReason = Map.groupBy(Object.keys(unreadable), (partition) => unreadable[partition])
  const notices = [...byReason].map(([why, partitions]) =>
    notice('bad', h('strong', {}, `${named(partitions)} cannot be read`), `: ${why}`))
  if (open.length === 0) return notices
  return [...notices, notice('plain', `${named(open)}: a transaction is open. `,
    'Messages written since it began will be shown after it ends.')]
}

export class MessageList {
  #caption = h('caption', {})
  #table = h('table', { class: 'messages' }, this.#caption, h('thead', {},
    h('tr', {}, COLUMNS.map((name) => h('th', { scope: 'col', class: name }, name)))))
  /** The element and the size of each message, in the order in which they were added. */
  #shown = []
  #characters = 0
  #options
  element = h('div', { hidden: true }, h('div', { class: 'card' }, this.#table),
    h('p', {}, button('Save to a file', () => this.#save(), { class: 'quiet' })))

  /** `options` may have the search `filter`, whose matches are marked, and `isNewestFirst`. */
  constructor(options) {
    this.#options = options
  }

  get length() {
    return this.#shown.length
  }

  set caption(text) {
    this.#caption.textContent = text
  }

  /** Downloads the messages, oldest first, in the format of `gofka produce --input json`. */
  #save() {
    const lines = this.#shown.map(({ record }) => {
      const { topic, partition, offset, timestamp, key, value, headers } = record
      // The command refuses a line with this field, so that no header is dropped silently.
      const rest = { headers, omitted_headers: record.omitted_headers }
      return `${JSON.stringify({ topic, partition, offset, timestamp, key, value, ...rest })}\n`
    })
    const href = URL.createObjectURL(new Blob(lines, { type: 'application/x-ndjson' }))
    h('a', { href, download: `${this.#shown[0].record.topic}.jsonl` }).click()
    URL.revokeObjectURL(href)
  }

  /** Adds records that are ordered oldest first. */
  add(records) {
    for (const record of records) {
      const entry = { element: message(record, this.#options.filter), size: characters(record) }
      entry.record = record
      if (this.#options.isNewestFirst) this.#table.tHead.after(entry.element)
      else this.#table.append(entry.element)
      this.#shown.push(entry)
      this.#characters += entry.size
    }
    while (this.length > MESSAGES_MAX || (this.#characters > CHARACTERS_MAX && this.length > 1)) {
      const oldest = this.#shown.shift()
      oldest.element.remove()
      this.#characters -= oldest.size
    }
    this.element.hidden = this.length === 0
  }
}

/** The decoded JSON of the `key` or the `value` if there is any, and otherwise its data. */
const readable = (record, field) => record.decoded?.[field]?.json ?? record[field]

const characters = ({ key, value, headers, decoded }) =>
  [key, value, decoded?.key?.json, decoded?.value?.json, ...headers.flat()]
    .reduce((sum, data) => sum + ((data?.hex ?? data)?.length ?? 0), 0)

function message(record, filter) {
  const { topic, partition, offset, timestamp } = record
  const filterOf = (field) => ['any', field].includes(filter?.field) ? filter : null
  const toggle = h('button', { type: 'button', 'aria-expanded': 'false' },
    preview(readable(record, 'value'), filterOf('value')))
  const body = h('tbody', {}, h('tr', { class: 'line' },
    h('td', { class: 'time' }, time(timestamp)),
    h('td', { class: 'partition' }, String(partition)),
    h('td', { class: 'offset' }, link(offset, ['topics', topic], { partition, from: offset })),
    h('td', { class: 'key' }, preview(readable(record, 'key'), filterOf('key'))),
    h('td', { class: 'value' }, toggle)))
  toggle.onclick = () => {
    const details = body.rows[1]
    toggle.ariaExpanded = !details
    if (details) details.remove()
    else body.append(h('tr', {}, h('td', { colspan: COLUMNS.length }, whole(record))))
  }
  return body
}

/** The start of a key or value, or the part around the first match of `filter`. */
function preview(data, filter) {
  if (data === null) return [h('i', {}, 'null')]
  if (data === '') return [h('i', {}, 'empty')]
  if (typeof data !== 'string') {
    return [h('i', {}, count(data.hex.length / 2, 'byte')), ` ${data.hex.slice(0, PREVIEW_MAX)}`]
  }
  const literal = filter?.text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')
  const found = filter && new RegExp(literal, filter.match_case ? 'u' : 'iu').exec(data)
  if (!found) return [data.slice(0, PREVIEW_MAX)]
  const [start, end] = [Math.max(0, found.index - CONTEXT), found.index + found[0].length]
  const before = `${start > 0 ? '…' : ''}${data.slice(start, found.index)}`
  return [before, h('mark', {}, found[0]), data.slice(end, end + PREVIEW_MAX)]
}

function whole({ key, value, decoded, headers, omitted_headers: omitted }) {
  const title = omitted ? `The first ${headers.length} of ${headers.length + omitted} headers`
    : 'Headers'
  const named = headers.flatMap(([name, data]) => [h('dt', {}, name), h('dd', {}, full(data))])
  return h('div', { class: 'whole' },
    h('div', {}, part('Key', key, decoded?.key), headers.length > 0 &&
      h('section', { class: 'data' }, h('h3', {}, title), h('dl', {}, named))),
    part('Value', value, decoded?.value))
}

/** A key or a value. `decoded` has its `json` and `schema`, or an `error`, if it has a schema ID. */
function part(title, data, decoded) {
  const bytes = data?.hex ? data.hex.length / 2 : new Blob([data]).size
  const section = h('section', { class: 'data' })
  const show = (isRaw) => {
    const shown = decoded?.json === undefined ? data : isRaw ? asBytes(data) : decoded.json
    fill(section, [
      h('h3', {}, h('span', {}, data === null ? title : `${title}, ${size(bytes)}`),
        decoded?.json !== undefined &&
          button(isRaw ? 'Show JSON' : 'Show bytes', () => show(!isRaw), { class: 'quiet' }),
        data !== null && copyButton(title.toLowerCase(), shown.hex ?? shown)),
      decoded && h('p', { class: 'origin' }, origin(decoded)),
      full(shown),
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

/** The API sends data as text if it is valid UTF-8, which encoded data can be by chance. */
function asBytes(data) {
  if (typeof data !== 'string' || data === '') return data
  const digits = (byte) => byte.toString(16).padStart(2, '0')
  return { hex: Array.from(new TextEncoder().encode(data), digits).join('') }
}

function full(data) {
  if (data === null || data === '') return h('pre', {}, preview(data))
  if (typeof data !== 'string') return h('pre', { class: 'dump' }, dump(data.hex))
  return h('pre', {}, indented(data))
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

/**
 * JSON with a line for each part; other text as it is. Numbers stay as they are written, since
 * JavaScript's have too few digits for some.
 */
function indented(text) {
  try {
    JSON.parse(text)
  } catch {
    return text
  }
  let level = 0
  const line = () => `\n${'  '.repeat(Math.min(level, LEVELS_MAX))}`
  const token = /"(?:[^"\\]|\\.)*"|([{[])\s*([}\]])|\s+|[{}[\],:]/g
  return text.replace(token, (found, open, close) => {
    if (open) return open + close
    if (found === ',') return found + line()
    if (found === ':') return ': '
    if ('{['.includes(found)) {
      level += 1
      return found + line()
    }
    if ('}]'.includes(found)) {
      level -= 1
      return line() + found
    }
    return found.trim()
  })
}
