// The group list, a group's page, the groups of a topic, and the dialogs that change groups.

import { post } from './api.js'
import {
  actionsColumn, changeButton, confirmation, fieldRow, optionalNumber, rowButton, selectField,
  textField,
} from './dialog.js'
import { address, badge, empty, emptyWithCommand, h, link, notice, stats, warning } from './dom.js'
import { count, number, some, time, withZone, zone } from './format.js'
import { filterField, table } from './table.js'
import { topicFrame } from './topics.js'

/** An empty group with lag has nobody to read what is left. */
function stateBadge(state, lag) {
  if (state === 'Empty') return badge(state, lag > 0 ? 'busy' : 'plain')
  return badge(state, state === 'Stable' ? 'good' : 'busy')
}

const groupTable = (page, rows) => table(page, 'group', {
  group: ({ group }) => link(group, ['groups', group]),
  state: ({ state, lag }) => stateBadge(state, lag),
  type: null,
  lag: ({ lag }) => number(lag),
}, rows)

const incomplete = (why) => notice('plain', `The list may be incomplete: ${why}.`)

export const groups = (page) => ({
  title: 'Groups',
  actions: [filterField(page)],
  ask: 'group-list',
  draw: ({ groups: rows, warning: why }) => [
    why !== null && incomplete(why),
    rows.length === 0
      ? why === null && emptyWithCommand('No groups yet', 'gofka consume greetings -g readers')
      : groupTable(page, rows),
  ],
})

export const groupsOfTopic = (page) => ({
  ...topicFrame(page),
  ask: `topic/groups?${new URLSearchParams({ name: page.path[1] })}`,
  draw: ({ groups: rows, unchecked, warning: why }) => [
    why !== null && incomplete(why),
    unchecked > 0 && incomplete(`${count(unchecked, 'group')} were not checked`),
    rows.length === 0
      ? why === null && empty('No group reads this topic.')
      : groupTable(page, rows),
  ],
})

/** Those of the columns in which any row has a value. */
const filled = (rows, cells) => Object.fromEntries(Object.entries(cells).filter(([name]) =>
  rows.some((row) => [row[name] ?? []].flat().length > 0)))

/** The states of a share group's records. */
const COUNTS = {
  locked: ({ locked }) => number(locked),
  waiting: ({ waiting }) => number(waiting),
  archiving: ({ archiving }) => number(archiving),
  given_up: ({ given_up: givenUp }) => givenUp > 0 && warning(number(givenUp)),
}

/** The tasks of a streams group's members. */
const TASKS = Object.fromEntries(['active_tasks', 'standby_tasks', 'warmup_tasks'].map((name) =>
  [name, (row) => some(row[name])]))

const lagTable = (page, rows) => table(page, 'partition', {
  partition: null,
  // The next message may be the one at which a consumer is stuck.
  committed: ({ topic, index, committed }) => committed !== null &&
    link(committed, ['topics', topic], { partition: index, from: committed }),
  end: null,
  lag: ({ lag }) => number(lag),
  ...filled(rows, COUNTS),
  client: null,
  ...actionsColumn((row) => row.lag > 0 && row.committed !== null
    ? rowButton('Skip', 'group-read', row.partition, () => skipDialog(page.path[1], row)) : ' '),
}, rows.map((row) =>
  ({ ...row, partition: `${row.topic}-${row.partition}`, index: row.partition })))

const memberTable = (page, rows) => table(page, 'member', {
  member: null,
  client: null,
  host: null,
  partitions: ({ partitions }) => some(partitions),
  ...filled(rows, TASKS),
}, rows)

const rebalanceTable = (page, rows) => table(page, 'rebalance', {
  time: (row) => time(row.time_ms),
  generation: null,
  reason: ({ reason }) => reason.replaceAll('_', ' '),
  detail: null,
  ...rows.some(({ moves }) => moves) && {
    moved: ({ moves = [] }) => some(moves.map(({ topic, partition }) => `${topic}-${partition}`)),
  },
}, rows.map((row) => ({ ...row, time: new Date(row.time_ms).toISOString(), moved: '' })))

/** The topics and the number of members of the group that was drawn last, for its dialogs. */
let shown = {}

export function group(page) {
  const [, name] = page.path
  return {
    title: name,
    parent: 'Groups',
    actions: [
      filterField(page),
      changeButton('Delete group', 'group-delete', () => deleteDialog(name), { class: 'risky' }),
      changeButton('Reset offsets', 'group-read',
        () => resetDialog(name, shown.name === name ? shown : {})),
    ],
    ask: `group?${new URLSearchParams({ name })}`,
    draw({ members: rows, lag, rebalances }) {
      // A partition without a committed offset has no known lag.
      const known = lag.filter(({ lag }) => lag !== null)
      const all = known.reduce((sum, row) => sum + row.lag, 0)
      const members = rows.filter(({ member }) => member !== null)
      const topics = [...new Set(lag.map(({ topic }) => topic))]
      shown = { name, topics, members: members.length }
      return [
        stats({
          State: stateBadge(rows[0].state, all),
          Lag: known.length > 0 ? number(all) : null,
          Members: number(members.length),
          Topics: number(topics.length),
        }),
        lag.some(({ locked }) => Number.isInteger(locked)) &&
          h('p', {}, link('Jobs and dead letters', ['groups', name, 'jobs'])),
        lag.length > 0 && lagTable(page, lag),
        members.length > 0 && memberTable(page, members),
        rebalances.length > 0 && rebalanceTable(page, rebalances),
      ]
    },
  }
}

/** A position and a shift. Typing in one clears the other. */
function goalFields(distance) {
  const position = textField('New position', 'to', {
    hint: 'beginning, end, an offset, -N for N messages before the end, an age (10m), ' +
      `or a time in ${zone} (2026-01-31 12:00)`,
  })
  const shift = textField('Or shift by', 'shift', {
    type: 'number',
    value: distance,
    hint: '1 skips the next message. A negative number goes back by that many offsets.',
  })

  position.oninput = () => Object.assign(shift.control, { value: '' })
  shift.oninput = () => Object.assign(position.control, { value: '' })
  return [position, shift]
}

/** `initial` may have the values of the fields `topic`, `partition` and `shift`. */
const resetDialog = (group, { topics = [], members = 0 }, initial = {}) => ({
  title: `Reset the offsets of ${group}`,
  body: [
    members > 0 && notice('bad', `The group has ${count(members, 'active member')}. ` +
      'Its offsets can be reset only after all members have stopped.'),
    fieldRow(
      selectField('Topic', 'topic',
        [['', 'All topics of the group'], ...topics.map((it) => [it, it])], initial.topic),
      textField('Partition', 'partition',
        { type: 'number', min: 0, max: 2 ** 31 - 1, placeholder: 'all', value: initial.partition })),
    ...goalFields(initial.shift),
  ],
  submit: 'Preview',
  async run({ topic, partition, to, shift }) {
    const reset = {
      group,
      topic: topic || null,
      partition: optionalNumber(partition),
      to: withZone(to),
      shift_by: optionalNumber(shift),
    }
    return previewStep(reset, await post('group/reset', { ...reset, dry_run: true }))
  },
})

const skipDialog = (group, { topic, index }) =>
  resetDialog(group, shown, { topic, partition: index, shift: 1 })

function previewStep(reset, rows) {
  const cells = (tag, texts) => h('tr', {}, texts.map((text, index) =>
    h(tag, { class: index > 0 && 'number' }, String(text ?? '-'))))
  return {
    title: `Reset the offsets of ${reset.group}?`,
    body: [
      h('p', {}, 'The group will skip messages or read them again.'),
      h('div', { class: 'card scroll' }, h('table', {},
        h('thead', {}, cells('th', ['partition', 'committed', 'new offset'])),
        h('tbody', {}, rows.map(({ topic, partition, from, to }) =>
          cells('td', [`${topic}-${partition}`, from, to]))))),
    ],
    submit: 'Reset',
    destructive: true,
    async run() {
      const offsets = rows.map(({ topic, partition, to }) => [topic, partition, to])
      const changed = await post('group/reset', { ...reset, offsets })
      return `The offsets of ${count(changed.length, 'partition')} were reset.`
    },
  }
}

const deleteDialog = (name) => confirmation(`Delete group ${name}?`,
  'Its committed offsets are deleted permanently. The group must have no active members.',
  'Delete', async () => {
    await post('group/delete', { name })
    location.hash = address(['groups'])
    return `Group ${name} was deleted.`
  })
