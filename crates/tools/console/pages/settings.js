// The settings of a topic or a node, and the dialog that changes one.

import { post } from './api.js'
import {
  actionsColumn, checkbox, confirmation, rowButton, selectField, textField,
} from './dialog.js'
import { h, notice } from './dom.js'
import { filterField, table } from './table.js'
import { topicFrame } from './topics.js'

const UNITS = {
  ms: { d: 86_400_000, h: 3_600_000, min: 60_000, s: 1000 },
  bytes: { GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10 },
}
const INHERITED_BY_TOPICS = ['broker', 'all brokers', 'file or flag', 'default']
/** Settings whose change can delete messages or make their loss possible. */
const CAN_LOSE_DATA =
  /retention|cleanup\.policy|compaction\.lag|flush\.|unclean|min\.insync|durability/

/** ` 7 d` for `retention.ms` of 604800000; nothing if no unit fits. */
function inWords(setting, value) {
  const units = Object.entries(UNITS[setting.split('.').at(-1)] ?? {})
  const unit = units.find(([, size]) => value >= size && value % size === 0)
  return unit && Number.isSafeInteger(+value) ? ` ${value / unit[1]} ${unit[0]}` : ''
}

/** The settings, with those first whose source is not one of `inherited`. */
function settingsTable(page, rows, inherited, dialog) {
  const needs = page.path[0] === 'topics' ? 'topic-configure' : 'cluster-configure'
  const isOwn = ({ source }) => !inherited.includes(source)
  return table(page, 'setting', {
    setting: (row) => h(isOwn(row) ? 'strong' : 'span', { title: row.description }, row.setting),
    value: ({ setting, value }) => [value ?? '-', h('small', {}, inWords(setting, value))],
    source: null,
    ...actionsColumn((row) =>
      row.scope !== 'read-only' && rowButton('Edit', needs, row.setting, () => dialog(row))),
  }, rows.toSorted((a, b) => isOwn(b) - isOwn(a)))
}

/** `owners` has triples of a label, the API's `owner`, and the source of that owner's values. */
function editDialog({ setting: name, value, source, description }, owners) {
  const current = owners.findIndex(([, , itsSource]) => itsSource === source)
  const choices = owners.map(([label], index) => [String(index), label])
  const example = { ms: '7d', bytes: '1GiB' }[name.split('.').at(-1)]
  return {
    title: `Edit ${name}`,
    body: [
      description && h('p', {}, description.split('`').map((text, index) =>
        index % 2 === 0 ? text : h('code', {}, text))),
      textField('Value', 'value',
        { value, hint: example && `A number, or a value with a unit, such as ${example}.` }),
      owners.length > 1 && selectField('Apply to', 'owner', choices, String(current)),
      current >= 0 && checkbox('Remove this value, and use the default', 'reset'),
    ],
    submit: 'Save',
    run(values) {
      const [label, owner] = owners[values.owner ?? 0]
      const value = values.reset ? null : values.value.trim()
      const save = async () => {
        await post('setting', { owner, name, value })
        return `${name} was ${value === null ? 'reset' : 'changed'} for ${label}.`
      }
      if (!CAN_LOSE_DATA.test(name)) return save()
      return confirmation(`Change ${name} to ${value ?? 'its default'}?`,
        `This setting decides whether ${label} keeps messages. Lost messages cannot be restored.`,
        'Change', save)
    },
  }
}

export function topicSettings(page) {
  const [, topic] = page.path
  const dialog = (row) => editDialog(row, [[`topic ${topic}`, { topic }, 'topic']])
  return {
    ...topicFrame(page, h('div', { class: 'toolbar' }, filterField(page))),
    ask: `topic?${new URLSearchParams({ name: topic })}`,
    draw: ({ settings, no_settings: why }) => [why
      ? notice('bad', why)
      : settingsTable(page, settings, INHERITED_BY_TOPICS, dialog)],
  }
}

export function nodeSettings(page) {
  const [, id] = page.path
  const owners = [
    [`node ${id}`, { broker: Number(id) }, 'broker'],
    ['the whole cluster', 'brokers', 'all brokers'],
  ]
  const dialog = (row) => editDialog(row, row.scope === 'cluster' ? owners : owners.slice(0, 1))
  return {
    title: `Node ${id}`,
    parent: 'Cluster',
    actions: [filterField(page)],
    ask: `node?${new URLSearchParams({ id })}`,
    draw: (rows) => [settingsTable(page, rows, ['default'], dialog)],
  }
}
