// One subject of the schema registry: one of its versions, or the differences between two.

import { post } from './api.js'
import { changeButton, confirmation, copyButton, selectField, textField } from './dialog.js'
import { address, empty, h, link, notice, stats } from './dom.js'
import { count, number } from './format.js'
import { fixedTable } from './table.js'

/** A subject with more versions than this has number fields instead of lists to choose from. */
const CHOICES_MAX = 500
const SIGNS = { added: '+', removed: '-', same: ' ' }
const LEVELS = ['BACKWARD', 'BACKWARD_TRANSITIVE', 'FORWARD', 'FORWARD_TRANSITIVE', 'FULL',
  'FULL_TRANSITIVE', 'NONE']

export function subject(page) {
  const [, name] = page.path
  const chosen = [...page.params].filter(([key]) => ['version', 'compare'].includes(key))
  return {
    title: name,
    parent: 'Schemas',
    ask: `schema?${new URLSearchParams([['subject', name], ...chosen])}`,
    once: true,
    draw: (found) => [
      stats({
        Version: String(found.version),
        ID: String(found.id),
        Format: found.format,
        Versions: number(found.versions?.length),
        // A level such as BACKWARD_TRANSITIVE may need two lines.
        Compatibility: found.compatibility?.split(/(?<=_)/).flatMap((word) => [word, h('wbr', {})]),
      }),
      found.versions && versionForm(found),
      found.deleted_versions.includes(found.version) && notice('plain',
        'This version is soft-deleted. Messages that were written with it can still be decoded.'),
      found.diff ? differences(found) : contents(found),
      found.versions && h('p', { class: 'actions' },
        changeButton('Change compatibility', null, () => levelDialog(found)),
        changeButton(`Delete version ${found.version}`, null, () => deleteDialog(found),
          { class: 'risky' })),
    ],
  }
}

const levelDialog = ({ subject, compatibility }) => ({
  title: `Compatibility of ${subject}`,
  body: [selectField('Level', 'level', LEVELS.map((level) => [level, level]), compatibility),
    h('p', {}, 'The level applies to new versions. With NONE, a version may break consumers.')],
  submit: 'Change',
  async run({ level }) {
    await post('schema/compatibility', { subject, level })
    return `The compatibility level of ${subject} is now ${level}.`
  },
})

/** A current version is soft-deleted, and a soft-deleted one is deleted permanently. */
function deleteDialog({ subject, version, versions, deleted_versions: deleted }) {
  const permanent = deleted.includes(version)
  const effect = permanent
    ? 'Messages that were written with it can no longer be decoded, unless another version has ' +
      'the same schema. This cannot be undone.'
    : 'Producers no longer find it. Messages that were written with it can still be decoded.'
  const action = permanent ? 'Permanently delete' : 'Soft-delete'

  return confirmation(`${action} version ${version} of ${subject}?`, effect, action, async () => {
    await post('schema/delete', { subject, version, permanent })
    const isLast = versions.length + deleted.length === 1
    if (!permanent) location.hash = address(['schemas', subject], { version })
    else location.hash = address(isLast ? ['schemas'] : ['schemas', subject])
    return `Version ${version} of ${subject} was ${permanent ? 'deleted' : 'soft-deleted'}.`
  })
}

function versionForm({ subject, version, compare, versions, deleted_versions: deletedVersions }) {
  const deleted = new Set(deletedVersions)
  const all = [...versions, ...deleted].sort((a, b) => b - a)
  const choices = all.map((it) => [it, deleted.has(it) ? `${it} (deleted)` : String(it)])
  const chooser = (label, name, value, more) => all.length > CHOICES_MAX
    ? textField(label, name, { type: 'number', min: all.at(-1), max: all[0], value })
    : selectField(label, name, [...more, ...choices], value)
  const previous = all.find((it) => it < version)
  const path = ['schemas', subject]
  return h('form', { class: 'card versions', 'aria-label': 'Versions' },
    chooser('Version', 'version', version, []),
    chooser('Compare with', 'compare', compare, [['', 'none']]),
    h('button', { class: 'primary' }, 'Show'),
    compare !== null ? link(`Show all of version ${version}`, path, { version })
      : previous !== undefined &&
        link(`Changes since version ${previous}`, path, { version, compare: previous }))
}

const card = (title, extra, content) =>
  h('section', { class: 'card data source' }, h('h3', {}, title, extra), content)

function contents({ text, guid, references, metadata, rules }) {
  const textCard = (title, text) => text !== null &&
    card(title, copyButton(title.toLowerCase(), text), h('pre', {}, text))
  return [
    textCard('Schema', text),
    references.length > 0 && fixedTable(count(references.length, 'reference'), {
      name: null,
      subject: ({ subject, version }) => link(subject, ['schemas', subject], { version }),
      version: null,
    }, references),
    textCard('Metadata', metadata),
    textCard('Rules', rules),
    guid && h('small', {}, `GUID ${guid}`),
  ]
}

function differences({ version, compare, diff }) {
  if (diff.length === 0) return empty(`Versions ${compare} and ${version} do not differ.`)
  return diff.map(({ part, added, removed, lines, cut }) =>
    card(`${part}: changes from version ${compare} to version ${version}`,
      h('span', {}, `${count(added, 'line')} added, ${number(removed)} removed`), [
        h('div', { class: 'diff' }, lines.map(diffLine)),
        cut && notice('plain', 'The rest does not fit on the page. ',
          h('code', {}, 'gofka schema diff'), ' shows all changes.'),
      ]))
}

function diffLine({ kind, text, skipped }) {
  if (skipped) return h('i', {}, count(skipped, 'unchanged line'))
  return h({ added: 'ins', removed: 'del' }[kind] ?? 'span', {}, `${SIGNS[kind]} ${text}`)
}
