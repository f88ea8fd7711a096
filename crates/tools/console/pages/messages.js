// A topic's Messages tab: the form that selects messages, and one page of them.

import { checkbox, field, optionalNumber, textField } from './dialog.js'
import { empty, h, link, notice, select } from './dom.js'
import { count, zone } from './format.js'
import { MessageList, partitionNotices } from './message-list.js'
import { follow, search } from './message-reader.js'
import { topicFrame } from './topics.js'

const FIELDS = [['', 'Everything'], ['key', 'Key'], ['value', 'Value'], ['header', 'Headers']]
const DECODERS = [['', 'Automatic'], ['text', 'Text'], ['json', 'JSON'], ['hex', 'Hexadecimal'],
  ['int', 'Integer'], ['double', 'Double'], ['uuid', 'UUID']]
const COUNT_DEFAULT = 50
/** The params that select a page. A new selection drops them. */
const PAGES = ['before', 'after']
/** The params that go into the query of a page as they are. */
const PASSED = ['partition', 'key_as', 'value_as', 'column', ...PAGES]

export function messages(page) {
  const [, topic] = page.path
  const params = Object.fromEntries(page.params)
  const frame = topicFrame(page, selectionForm(params))
  const partition = optionalNumber(params.partition ?? '')
  const filter = params.text
    ? { text: params.text, field: params.in ?? 'any', match_case: 'case' in params }
    : null
  const where = params.where?.trim() ? params.where : null
  const decoders = Object.entries(params).filter(([name]) => ['key_as', 'value_as'].includes(name))
  const query = { topic, partition, filter, where, ...Object.fromEntries(decoders) }
  // Identifies the view, so that a search or a live view restarts only if the selection changes.
  const ask = JSON.stringify([topic, String(page.params)])

  if (params.live) return { ...frame, ask, run: follow(page, query) }
  if (filter === null && where === null) return { ...frame, ...onePage(page, params) }
  const most = Number(params.count ?? COUNT_DEFAULT)
  return { ...frame, ask, run: search(page, { ...query, from: params.from }, most) }
}

function selectionForm(params) {
  const input = (label, name, attributes) =>
    textField(label, name, { value: params[name], ...attributes })
  const submit = (text, live, attributes) =>
    h('button', { name: 'live', value: live, ...attributes }, text)
  const decoder = (label, name) => field(label, select({ name }, DECODERS, params[name]))
  const start = params.text || params.where ? 'beginning' : 'newest'
  return h('form', { class: 'card selection', role: 'search', 'aria-label': 'Messages' },
    PAGES.map((name) => h('input', { type: 'hidden', name, value: '' })),
    input('Search for', 'text', { type: 'search', placeholder: 'text', maxlength: 1000 }),
    field('In', select({ name: 'in' }, FIELDS, params.in)),
    input('From', 'from', { placeholder: start, 'aria-describedby': 'positions' }),
    input('Partition', 'partition', { type: 'number', min: 0, placeholder: 'all' }),
    input('Count', 'count', { type: 'number', min: 1, max: 1000, placeholder: COUNT_DEFAULT }),
    h('div', { class: 'actions' },
      submit('Show', '', { class: 'primary' }), submit('Follow live', 1)),
    h('div', { class: 'where' },
      input('Where', 'where', {
        type: 'search',
        placeholder: 'value.status == "failed" && value.total > 100, or click a field of a message',
      }),
      decoder('Key as', 'key_as'), decoder('Value as', 'value_as')),
    h('div', { class: 'notes' }, checkbox('Match case', 'case', 'case' in params),
      h('small', { id: 'positions' }, 'From: beginning, an offset, ',
        '-N for the last N of each partition, ',
        `an age (10m) or a time in ${zone} (2026-01-31 12:00)`)))
}

function onePage(page, params) {
  const [, topic] = page.path
  const { from: position, count: given } = params
  const most = given ?? position?.match(/^-(\d+)$/)?.[1] ?? COUNT_DEFAULT
  const from = position ?? `-${most}`
  const query = new URLSearchParams({ topic, from, count: most })
  // The node ignores the columns. They are here because the query also identifies the view.
  for (const [name, value] of page.params) {
    if (value && PASSED.includes(name)) query.append(name, value)
  }
  const isNewest = from.startsWith('-')
  const selection = [...page.params].filter(([name]) => !PAGES.includes(name))
  const pageLink = (text, place) => link(text, ['topics', topic], [...selection, place])
  return {
    ask: `records?${query}`,
    once: true,
    draw({ records, cut, older, newer, ...state }) {
      const notes = partitionNotices(state)
      if (cut) notes.push(notice('plain', 'Some of the requested messages do not fit on the page.'))
      const pages = (older || newer) && h('nav', { class: 'actions', 'aria-label': 'Pages' },
        older && pageLink('Older messages', ['before', older]),
        newer && pageLink('Newer messages', ['after', newer]))
      if (records.length === 0) {
        return [...notes.length > 0 ? notes : [nothing(topic, isNewest && !pages)], pages]
      }
      const list = new MessageList({ page, isNewestFirst: isNewest })
      list.add(records)
      list.caption = `${count(records.length, 'message')}, ${isNewest ? 'newest' : 'oldest'} first`
      return [...notes, list.element, pages]
    },
  }
}

function nothing(topic, isNewest) {
  if (isNewest) {
    const command = h('code', {}, `echo hello | gofka produce ${topic}`)
    return empty('No messages yet', h('span', { 'data-needs': 'topic-write' }, ': ', command))
  }
  return empty('No messages found. ', link('Show the newest', ['topics', topic]))
}
