// A topic's Messages tab: the form that selects messages, and one page of them.

import { checkbox, field, optionalNumber, textField } from './dialog.js'
import { empty, h, link, notice, select } from './dom.js'
import { count, zone } from './format.js'
import { MessageList, partitionNotices } from './message-list.js'
import { follow, search } from './message-reader.js'
import { topicFrame } from './topics.js'

const FIELDS = [['', 'Everything'], ['key', 'Key'], ['value', 'Value'], ['header', 'Headers']]
const COUNT_DEFAULT = 50
/** The params that select a page. A new selection drops them. */
const PAGES = ['before', 'after']

export function messages(page) {
  const [, topic] = page.path
  const params = Object.fromEntries(page.params)
  const frame = topicFrame(page, selectionForm(params))
  const partition = optionalNumber(params.partition ?? '')
  const filter = params.text
    ? { text: params.text, field: params.in ?? 'any', match_case: 'case' in params }
    : null
  // Identifies the view, so that a search or a live view restarts only if the selection changes.
  const ask = JSON.stringify([topic, params])
  if (params.live) return { ...frame, ask, run: follow({ topic, partition, filter }) }
  if (filter === null) return { ...frame, ...onePage(topic, params) }
  const query = { topic, partition, filter, from: params.from }
  return { ...frame, ask, run: search(query, Number(params.count ?? COUNT_DEFAULT)) }
}

function selectionForm(params) {
  const input = (label, name, attributes) =>
    textField(label, name, { value: params[name], ...attributes })
  const submit = (text, live, attributes) =>
    h('button', { name: 'live', value: live, ...attributes }, text)
  return h('form', { class: 'card selection', role: 'search', 'aria-label': 'Messages' },
    PAGES.map((name) => h('input', { type: 'hidden', name, value: '' })),
    input('Search for', 'text', { type: 'search', placeholder: 'text', maxlength: 1000 }),
    field('In', select({ name: 'in' }, FIELDS, params.in)),
    input('From', 'from',
      { placeholder: params.text ? 'beginning' : 'newest', 'aria-describedby': 'positions' }),
    input('Partition', 'partition', { type: 'number', min: 0, placeholder: 'all' }),
    input('Count', 'count', { type: 'number', min: 1, max: 1000, placeholder: COUNT_DEFAULT }),
    h('div', { class: 'actions' },
      submit('Show', '', { class: 'primary' }), submit('Follow live', 1)),
    h('div', { class: 'notes' }, checkbox('Match case', 'case', 'case' in params),
      h('small', { id: 'positions' }, 'From: beginning, an offset, -N for the last N, ',
        `an age (10m) or a time in ${zone} (2026-01-31 12:00)`)))
}

function onePage(topic, params) {
  const { partition, from: position, count: given, before, after } = params
  const most = given ?? position?.match(/^-(\d+)$/)?.[1] ?? COUNT_DEFAULT
  const from = position ?? `-${most}`
  const query = new URLSearchParams({ topic, from, count: most })
  for (const [name, value] of Object.entries({ partition, before, after })) {
    if (value) query.set(name, value)
  }
  const isNewest = from.startsWith('-')
  const selection = Object.entries(params).filter(([name]) => !PAGES.includes(name))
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
      const list = new MessageList({ isNewestFirst: isNewest })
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
