// The list of the schema registry's subjects, for the whole cluster and for one topic.

import { post } from './api.js'
import { areaField, changeButton, fieldRow, selectField, textField } from './dialog.js'
import { emptyWithCommand, h, link } from './dom.js'
import { count, number } from './format.js'
import { filterField, fixedTable } from './table.js'
import { topicFrame } from './topics.js'

/** Schemas change less often than the data of other pages. */
const REFRESH_MS = 15_000

export const subjects = (page) => ({
  title: 'Schemas',
  actions: [filterField(page, 'Subject or ID'), registerButton('')],
  ...list({ filter: page.params.get('filter') ?? '' }, 'No schemas yet', 'orders-value'),
})

export function subjectsOfTopic(page) {
  const [, topic] = page.path
  return {
    ...topicFrame(page, h('div', { class: 'toolbar' }, registerButton(`${topic}-value`))),
    ...list({ topic }, 'This topic has no subjects', `${topic}-value`),
  }
}

const FORMATS = [['AVRO', 'Avro'], ['PROTOBUF', 'Protobuf'], ['JSON', 'JSON Schema']]

const registerButton = (value) => changeButton('Register schema', 'topic-write', () => ({
  title: 'Register schema',
  body: [
    fieldRow(
      textField('Subject', 'subject', { value, required: true, placeholder: 'orders-value' }),
      selectField('Format', 'format', FORMATS)),
    areaField('Schema', 'schema',
      { rows: 12, required: true, hint: 'For references, use gofka schema register.' }),
  ],
  submit: 'Register',
  async run({ subject: typed, format, schema }) {
    const subject = typed.trim()
    const { id, version } = await post('schema/register', { subject, format, schema })
    return `The schema is version ${version} of ${subject}, with ID ${id}.`
  },
}))

/** A view of the subjects that the node selects with `query`. There can be too many for a page. */
const list = (query, nothing, example) => ({
  ask: `schemas?${new URLSearchParams(query)}`,
  refreshMs: () => REFRESH_MS,
  draw({ subjects: rows, matching, total }) {
    if (total > 0) return [fixedTable(caption(rows.length, matching, total), COLUMNS, rows)]
    return [emptyWithCommand(`${nothing}. A producer's serializer registers one, or you can run`,
      `gofka schema register ${example} schema.avsc`)]
  },
})

const COLUMNS = {
  subject: ({ subject }) => link(subject, ['schemas', subject]),
  format: null,
  versions: ({ versions }) => number(versions),
  latest_version: null,
  id: null,
  compatibility: null,
}

function caption(shown, matching, total) {
  if (shown < matching) {
    return `The first ${number(shown)} of ${count(matching, 'subject')}. ` +
      'Use the filter of the Schemas page to find the others.'
  }
  return `${matching < total ? `${number(matching)} of ` : ''}${count(total, 'subject')}`
}
