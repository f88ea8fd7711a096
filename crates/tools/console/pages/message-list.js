// A table of messages: one line for each, which expands to the whole message.

import { address, button, h, link, notice } from './dom.js'
import { some, time } from './format.js'
import { fieldOf, preview, readable, whole } from './message-details.js'

/** A list drops its oldest messages above either of these limits. */
const MESSAGES_MAX = 1000
const CHARACTERS_MAX = 32_000_000
/** The columns before those that the visitor has chosen. The value comes last. */
const COLUMNS = ['time', 'partition', 'offset', 'key']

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
  #table = h('table', { class: 'messages' }, this.#caption)
  /** The element and the size of each message, in the order in which they were added. */
  #shown = []
  #characters = 0
  #options
  element = h('div', { hidden: true }, h('div', { class: 'card' }, this.#table))

  /**
   * `options` has the `page`. It may have the search `filter`, whose matches are marked,
   * `isNewestFirst`, and a `download` element that replaces the button which saves the list.
   */
  constructor(options) {
    this.#options = options
    const save = () => saveFile(this.#shown[0].record.topic,
      this.#shown.map(({ record }) => jsonLine(record)))

    this.#table.append(h('thead', {}, headings(options.page)))
    this.element.append(
      h('p', {}, options.download ?? button('Save to a file', save, { class: 'quiet' })))
  }

  get length() {
    return this.#shown.length
  }

  set caption(text) {
    this.#caption.textContent = text
  }

  /** Adds records that are ordered oldest first. */
  add(records) {
    for (const record of records) {
      const entry = { element: message(record, this.#options), size: characters(record) }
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

/** A message in the format of `gofka produce --input json`. */
export function jsonLine({ topic, partition, offset, timestamp, key, value, headers, ...rest }) {
  // The command refuses a line with this field, so that no header is dropped silently.
  const more = { headers, omitted_headers: rest.omitted_headers }
  return `${JSON.stringify({ topic, partition, offset, timestamp, key, value, ...more })}\n`
}

/** Downloads the `parts` of a file, which are texts or blobs. */
export function saveFile(topic, parts) {
  const href = URL.createObjectURL(new Blob(parts, { type: 'application/x-ndjson' }))
  h('a', { href, download: `${topic}.jsonl` }).click()
  URL.revokeObjectURL(href)
}

const characters = (record) =>
  [record.key, record.value, ...record.headers.flat(),
    ...Object.values(record.decoded ?? {}).map(({ json, text }) => json ?? text)]
    .reduce((sum, data) => sum + ((data?.hex ?? data)?.length ?? 0), 0)

function headings({ path, params }) {
  const fixed = (name) => h('th', { scope: 'col', class: name }, name)
  const chosen = (column) => {
    const others = [...params].filter(([name, value]) => name !== 'column' || value !== column)
    const remove = { href: address(path, others), 'aria-label': `Remove the column ${column}` }
    return h('th', { scope: 'col', class: 'chosen', title: column },
      h('a', remove, '×'), ` ${column.replace(/^value\./, '')}`)
  }
  return h('tr', {}, COLUMNS.map(fixed), params.getAll('column').map(chosen), fixed('value'))
}

function message(record, { filter, page }) {
  const { topic, partition, offset, timestamp } = record
  const filterOf = (field) => ['any', field].includes(filter?.field) ? filter : null
  const chosen = (column) => h('td', { class: 'chosen', 'data-label': column },
    cell(fieldOf(record, column)))
  const view = [...page.params].filter(([name]) => ['key_as', 'value_as', 'column'].includes(name))
  const place = [['partition', partition], ['from', offset], ...view]

  const toggle = h('button', { type: 'button', 'aria-expanded': 'false' },
    preview(readable(record, 'value'), filterOf('value')))
  const line = h('tr', { class: 'line' },
    h('td', { class: 'time' }, time(timestamp)),
    h('td', { class: 'partition' }, String(partition)),
    h('td', { class: 'offset' }, link(offset, ['topics', topic], place)),
    h('td', { class: 'key' }, preview(readable(record, 'key'), filterOf('key'))),
    page.params.getAll('column').map(chosen),
    h('td', { class: 'value' }, toggle))
  const body = h('tbody', {}, line)

  toggle.onclick = () => {
    const details = body.rows[1]
    toggle.ariaExpanded = !details
    if (details) details.remove()
    else body.append(h('tr', {}, h('td', { colspan: line.cells.length }, whole(record))))
  }
  return body
}

/** The cell of a field, given as JSON. A string is shown without its quotes. */
function cell(json) {
  if (json === undefined) return h('i', {}, '-')
  return preview(json === 'null' || json.startsWith('"') ? JSON.parse(json) : json)
}
