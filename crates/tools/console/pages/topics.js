// The topic list, the frame of a topic's pages, its partitions, and the dialogs that change topics.

import { post } from './api.js'
import { areaField, changeButton, fieldRow, optionalNumber, pairs, textField } from './dialog.js'
import { address, badge, emptyWithCommand, h, link, notice, stats, tabs, warning } from './dom.js'
import { count, number, size, total } from './format.js'
import { produceDialog } from './produce.js'
import { filterField, table } from './table.js'

/** A rate is the average over at most this time. */
const RATE_WINDOW_MS = 60_000
/** Two samples must be at least this far apart to give a rate. */
const RATE_SPAN_MS_MIN = 1000

/** The topics with the cluster's own state. */
const INTERNAL = ['__consumer_offsets', '__share_group_state', '__transaction_state', '_schemas']

/** The recent sums of each topic's end offsets, oldest first. */
const samples = new Map()

/** Adds to a topic's row the `rate` in messages per second, or null until there are two samples. */
function withRate(row) {
  const { topic, end_offsets: offsets, time_ms: timeMs } = row
  if (offsets === null) return { ...row, rate: null }
  // An earlier sample has higher offsets if the topic was deleted and created again.
  const known = (samples.get(topic) ?? []).filter((it) =>
    it.timeMs < timeMs && timeMs - it.timeMs <= RATE_WINDOW_MS && it.offsets <= offsets)
  samples.set(topic, [...known, { timeMs, offsets }])
  const spanMs = timeMs - (known[0]?.timeMs ?? timeMs)
  const rate = spanMs < RATE_SPAN_MS_MIN ? null : 1000 * (offsets - known[0].offsets) / spanMs
  return { ...row, rate }
}

/** Refreshes a view once sooner than usual, so that its rates appear quickly. */
function soonAtFirst() {
  let isFirst = true
  return () => {
    const pause = isFirst ? RATE_SPAN_MS_MIN : undefined
    isFirst = false
    return pause
  }
}

const perSecond = (rate) =>
  rate === null ? undefined : `${number(Number(rate.toFixed(rate < 10 ? 1 : 0)))}/s`

const COPY_TONES = { current: 'good', broken: 'bad', failed: 'bad' }

function state({ offline, lacking_copies: lacking, mirror_copy: copy }) {
  if (offline > 0) return badge(`${number(offline)} offline`, 'bad')
  if (copy && (copy.state !== 'current' || lacking === 0)) {
    return badge(`mirror ${copy.state}`, COPY_TONES[copy.state] ?? 'busy')
  }
  if (lacking > 0) return badge(`${number(lacking)} under-replicated`, 'busy')
  return badge('in sync', 'good')
}

/** While this notice is on the page, the style sheet hides what offers to produce. */
const copyNotice = ({ mirror, source, problem, lag }) => notice(problem ? 'bad' : 'plain',
  h('span', { class: 'mirror-copy' },
    'This topic is a read-only copy of mirror ', link(mirror, ['cluster', 'mirrors']),
    `. Until its cut-over, write to ${source}.`,
    lag > 0 && ` It is ${count(lag, 'message')} behind.`,
    problem && ` Problem: ${problem}.`))

/** The column of the size in the object store, if any of the rows is tiered. */
const storedColumn = (rows) => rows.some((row) => Number.isInteger(row.stored_bytes)) &&
  { stored_bytes: (row) => size(row.stored_bytes) }

export const topics = (page) => ({
  title: 'Topics',
  actions: [
    filterField(page),
    changeButton('Create topic', 'topic-create', createDialog, { class: 'primary' }),
  ],
  ask: 'topics',
  refreshMs: soonAtFirst(),
  draw(found) {
    const rows = found.map(withRate).map((row) => ({ ...row, state: state(row).textContent }))
    const own = rows.filter(({ internal }) => !internal)
    return [
      own.length === 0 ? emptyWithCommand('No topics yet', 'echo hello | gofka produce greetings')
        : stats({
          Topics: number(own.length),
          Partitions: number(total(own, 'partitions')),
          Size: size(total(own, 'bytes')),
          Rate: perSecond(total(own, 'rate')),
        }),
      rows.length > 0 && table(page, 'topic', {
        topic: ({ topic, internal }) =>
          [link(topic, ['topics', topic]), internal && ' ', internal && badge('internal')],
        partitions: null,
        copies: null,
        messages: ({ messages }) => number(messages),
        bytes: ({ bytes }) => size(bytes),
        ...storedColumn(rows),
        rate: ({ rate }) => perSecond(rate),
        state,
      }, rows, ({ internal }) => internal),
    ]
  },
})

const figures = (row) => stats({
  Messages: number(row?.messages),
  Size: size(row?.bytes ?? null),
  ...Number.isInteger(row?.stored_bytes) && { 'Stored size': size(row.stored_bytes) },
  Rate: perSecond(row?.rate ?? null),
  Partitions: number(row?.partitions),
  Replicas: number(row?.copies),
  State: row && state(row),
})

/** What all pages of a topic have in common. `tools` come below the tabs. */
export function topicFrame(page, ...tools) {
  const [, topic] = page.path
  const path = (...tab) => ['topics', topic, ...tab]
  return {
    title: topic,
    parent: 'Topics',
    actions: [
      !INTERNAL.includes(topic) &&
        changeButton('Delete topic', 'topic-delete', () => deleteDialog(topic), { class: 'risky' }),
      !INTERNAL.includes(topic) &&
        changeButton('Empty topic', 'topic-delete', () => emptyDialog(topic), { class: 'risky' }),
      changeButton('Produce message', 'topic-write', () => produceDialog(topic),
        { class: 'primary' }),
    ],
    summary: {
      ask: `topics?${new URLSearchParams({ name: topic })}`,
      refreshMs: soonAtFirst(),
      placeholder: figures,
      draw: ([row]) => [figures(withRate(row)), row.mirror_copy && copyNotice(row.mirror_copy)],
    },
    tools: [tabs(page, 'Topic', {
      Messages: path(),
      Partitions: path('partitions'),
      Groups: path('groups'),
      Schemas: path('schemas'),
      Settings: path('settings'),
    }), ...tools],
  }
}

export function partitions(page) {
  const [, topic] = page.path
  return {
    ...topicFrame(page, h('div', { class: 'toolbar' },
      filterField(page), changeButton('Add partitions', 'topic-alter', () => growDialog(topic)))),
    ask: `topic?${new URLSearchParams({ name: topic })}`,
    draw: ({ partitions: rows }) => [table(page, 'partition', {
      partition: ({ partition }) => link(partition, ['topics', topic], { partition }),
      leader: ({ leader }) => leader < 0 && warning('none'),
      replicas: null,
      in_sync: (row) => row.in_sync.length < row.replicas.length &&
        warning(row.in_sync.join(', ') || 'none'),
      log_start_offset: null,
      high_watermark: (row) => row.high_watermark === null && warning('cannot be read'),
      bytes: ({ bytes }) => size(bytes),
      ...storedColumn(rows),
    }, rows)],
  }
}

const COUNT_FIELD = { type: 'number', min: 1, max: 2 ** 31 - 1 }

const createDialog = () => ({
  title: 'Create topic',
  body: [
    textField('Name', 'name', { required: true }),
    fieldRow(
      textField('Partitions', 'partitions', { ...COUNT_FIELD, placeholder: 'default' }),
      textField('Replication factor', 'replicas',
        { ...COUNT_FIELD, max: 2 ** 15 - 1, placeholder: 'default' })),
    areaField('Settings', 'settings', {
      rows: 3,
      placeholder: 'retention.ms=7d\ncleanup.policy=compact',
      hint: 'One NAME=VALUE on each line. Durations and sizes may have units.',
    }),
  ],
  submit: 'Create',
  async run(values) {
    const name = values.name.trim()
    await post('topic/create', {
      name,
      partitions: optionalNumber(values.partitions),
      replication_factor: optionalNumber(values.replicas),
      settings: Object.fromEntries(pairs('Settings', values.settings)),
    })
    return `Topic ${name} was created.`
  },
})

const growDialog = (name) => ({
  title: `Add partitions to ${name}`,
  body: [
    h('p', {}, 'This cannot be undone, and it changes which partition a key is written to.'),
    textField('New total number of partitions', 'partitions', { ...COUNT_FIELD, required: true }),
  ],
  submit: 'Add partitions',
  destructive: true,
  async run(values) {
    const total = Number(values.partitions)
    await post('topic/add-partitions', { name, partitions: total })
    return `Topic ${name} now has ${count(total, 'partition')}.`
  },
})

const emptyDialog = (name) => ({
  title: `Empty topic ${name}`,
  body: [h('p', {}, 'This deletes all messages. The topic, its settings and its groups stay.')],
  submit: 'Preview',
  async run() {
    const { messages, offsets } = await post('topic/empty', { name, dry_run: true })
    if (messages === 0) return `Topic ${name} has no messages.`

    return {
      title: `Delete ${count(messages, 'message')} from ${name}?`,
      body: [
        h('p', {}, 'They are deleted permanently. Messages that arrive from now on stay. ',
          'The number includes transaction markers and aborted messages.'),
        nameField(),
      ],
      submit: 'Delete messages',
      destructive: true,
      async run(values) {
        checkName(values, name)
        const deleted = await post('topic/empty', { name, offsets })
        return `Deleted ${count(deleted.messages, 'message')} from ${name}.`
      },
    }
  },
})

const nameField = () => textField('Type the topic name to confirm', 'name', { required: true })

function checkName(values, name) {
  if (values.name.trim() !== name) throw new Error(`The name does not match ${name}.`)
}

const deleteDialog = (name) => ({
  title: `Delete topic ${name}?`,
  body: [
    h('p', {}, 'The topic and all its messages are deleted permanently.'),
    nameField(),
  ],
  submit: 'Delete',
  destructive: true,
  async run(values) {
    checkName(values, name)
    const { warning: why } = await post('topic/delete', { name })
    location.hash = address(['topics'])
    if (why) return { title: 'No last backup', body: [h('p', {}, why)] }
    return `Topic ${name} was deleted.`
  },
})
