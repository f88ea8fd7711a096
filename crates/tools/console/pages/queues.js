// The unfinished jobs and the dead letters of a share group, and the dialogs that send those back.

import { post } from './api.js'
import { actionsColumn, changeButton, checkbox, confirmation, rowButton } from './dialog.js'
import { address, badge, empty, h, link, notice } from './dom.js'
import { count, some, time, total } from './format.js'
import { preview } from './message-details.js'
import { filterField, table } from './table.js'

const RETRIED_MAX = 1000
const TONES = { stuck: 'bad', locked: 'busy', waiting: 'plain' }

export function jobs(page) {
  const [, group] = page.path
  return {
    title: `Jobs of ${group}`,
    parent: 'Groups',
    actions: [
      filterField(page),
      changeButton('Send dead letters back', 'group-read', () => redriveDialog(group)),
    ],
    ask: `group/jobs?${new URLSearchParams({ name: group })}`,
    draw: ({ jobs: rows, limit, dead_letters: letters }) => [
      rows.length === 0 ? empty('No job is locked, waiting or stuck.') : jobTable(page, rows),
      rows.length >= limit && h('p', {}, `At most ${limit} jobs of each state are shown.`),
      deadLetters(page, letters),
    ],
  }
}

const jobTable = (page, rows) => table(page, 'job', {
  topic: null,
  partition: null,
  offset: ({ topic, partition, offset }) =>
    link(offset, ['topics', topic], { partition, from: offset }),
  state: ({ state }) => badge(state, TONES[state]),
  deliveries: null,
  until: ({ until }) => until && time(Date.parse(until)),
  member: null,
  reason: null,
  ...(rows.some(({ holds_back: later }) => later > 0) && { holds_back: null, key: null }),
}, rows)

/** The node records only how far dead letters were sent in order, so this browser notes others. */
const retried = () => JSON.parse(localStorage.getItem('gofka-retried') ?? '[]')
const identity = (group, { job, timestamp }) => `${group} ${job} ${timestamp}`

function deadLetters(page, found) {
  if (found === null) return empty('The group has no dead letter topic.')
  const { error, topic, letters, complete } = found
  if (error) return notice('bad', `The dead letters cannot be read: ${error}`)

  const all = link(topic, ['topics', topic])
  if (letters.length === 0 && complete) return empty('No dead letter in ', all, ' is waiting.')
  return [
    !complete && notice('plain', 'Only the oldest dead letters are shown. Search ', all,
      ' for the others.'),
    letters.length > 0 && letterTable(page, topic, letters),
  ]
}

function letterTable(page, letterTopic, letters) {
  const [, group] = page.path
  const sent = retried()
  const text = (data) => h('code', { class: 'payload' }, preview(data))
  const rows = letters.map((letter) => ({
    ...letter,
    job: `${letter.topic}-${letter.partition}:${letter.offset}`,
    failed: new Date(letter.timestamp).toISOString(),
    key: letter.job?.key?.hex ?? letter.job?.key ?? null,
    value: letter.job?.value?.hex ?? letter.job?.value ?? null,
    record: letter.job,
  }))

  return table(page, 'dead letter', {
    job: ({ job, topic, partition, offset, timestamp }) => h('span', { class: 'job' },
      link(job, ['topics', topic], { partition, from: offset }),
      sent.includes(identity(group, { job, timestamp })) && [' ', badge('retried', 'good')]),
    failed: ({ timestamp, place: [partition, from] }) =>
      h('a', { href: address(['topics', letterTopic], { partition, from }) }, time(timestamp)),
    deliveries: null,
    reason: null,
    key: ({ record }) => record && text(record.key),
    value: ({ record }) => record ? text(record.value) : h('i', {}, 'deleted or not readable'),
    ...actionsColumn((row) =>
      rowButton('Retry', 'group-read', row.job, () => retryDialog(group, row))),
  }, rows)
}

const retryDialog = (group, { job, timestamp }) => ({
  title: `Retry job ${job}`,
  body: [h('p', {}, 'The job is appended to its partition, and every group that reads it gets it.')],
  submit: 'Retry',
  async run() {
    const send = async () => {
      await post('group/retry', { group, job })
      const known = [...retried(), identity(group, { job, timestamp })].slice(-RETRIED_MAX)
      localStorage.setItem('gofka-retried', JSON.stringify(known))
      return `Job ${job} was sent back.`
    }

    const { warning } = await post('group/retry', { group, job, dry_run: true })
    if (!warning) return send()
    return confirmation(`Retry job ${job} anyway?`, `It may run twice: ${warning}.`, 'Retry', send)
  },
})

const redriveDialog = (group) => ({
  title: `Send the dead letters of ${group} back`,
  body: [
    h('p', {}, 'Each job that was not sent back before is appended to its original partition.'),
    checkbox('Skip jobs whose record or topic is deleted', 'skip'),
  ],
  submit: 'Preview',
  async run({ skip }) {
    const redrive = { group, skip_missing: skip }
    const rows = await post('group/redrive', { ...redrive, dry_run: true })
    if (rows.length === 0) return 'There are no new dead letters.'
    const topics = some([...new Set(rows.map(({ topic }) => topic))])
    return confirmation(`Send ${count(total(rows, 'jobs'), 'job')} to ${topics}?`,
      'Every group that reads these topics gets the jobs again. That includes each job that ' +
      'was retried while older dead letters were waiting.', 'Send', async () => {
        const sent = await post('group/redrive', redrive)
        return `Sent ${count(total(sent, 'jobs'), 'job')}.`
      })
  },
})
