// The dialogs that produce one message: a new one, or an edited copy.

import { post } from './api.js'
import {
  areaField, confirmation, fieldRow, optionalNumber, pairs, selectField, textField,
} from './dialog.js'
import { h } from './dom.js'
import { count } from './format.js'

const FORMATS = [['text', 'Text'], ['json', 'JSON'], ['hex', 'Hexadecimal']]

/** The API sends data as text if it is valid UTF-8, which encoded data can be by chance. */
export function asBytes(data) {
  if (typeof data !== 'string' || data === '') return data
  const digits = (byte) => byte.toString(16).padStart(2, '0')
  return { hex: Array.from(new TextEncoder().encode(data), digits).join('') }
}

/** The key or value for the API. The node encodes text and JSON if the topic has a schema. */
function encoded(label, text, format) {
  if (format === 'hex') {
    const hex = text.replace(/\s/g, '')
    if (/[^0-9a-f]/i.test(hex) || hex.length % 2 !== 0) {
      throw new Error(`${label}: expected pairs of hexadecimal digits, such as 00 ff`)
    }
    return { hex }
  }
  if (format === 'json') {
    try {
      JSON.parse(text)
    } catch (error) {
      throw new Error(`${label}: ${error.message}`, { cause: error })
    }
  }
  return text
}

async function send(record) {
  const { partition, offset, schemas = [] } = await post('records/produce', record)
  const how = schemas.length > 0 ? `, encoded with ${schemas.join(' and ')}` : ''
  return `The message was written to partition ${partition} at offset ${offset}${how}.`
}

/** The fields of a message, with the texts of `initial`. */
function fields(initial, hint) {
  const value = areaField('Value', 'value', { rows: 7, hint })
  const headers = areaField('Headers', 'headers', { rows: 2, hint: 'One NAME=VALUE on each line.' })
  value.control.value = initial.value ?? ''
  headers.control.value = initial.headers ?? ''

  return [
    fieldRow(
      textField('Key', 'key', { placeholder: 'none', value: initial.key }),
      selectField('Key format', 'keyFormat', FORMATS, initial.keyFormat)),
    value,
    fieldRow(
      selectField('Value format', 'valueFormat', [...FORMATS, ['null', 'Null (tombstone)']],
        initial.valueFormat),
      textField('Partition', 'partition',
        { type: 'number', min: 0, max: 2 ** 31 - 1, placeholder: 'by key', value: initial.partition })),
    headers,
  ]
}

function recordOf(topic, { key, keyFormat, value, valueFormat, partition, headers }) {
  if (valueFormat === 'null' && value !== '') {
    throw new Error('A tombstone has no value. Clear it, or change its format.')
  }
  return {
    topic,
    partition: optionalNumber(partition),
    key: key === '' ? null : encoded('Key', key, keyFormat),
    value: valueFormat === 'null' ? null : encoded('Value', value, valueFormat),
    headers: pairs('Headers', headers),
  }
}

function sendOrAsk(record) {
  if (record.value !== null) return send(record)
  return confirmation('Produce a tombstone?',
    'In a compacted topic, a tombstone deletes all earlier messages with its key.',
    'Produce', () => send(record))
}

export const produceDialog = (topic) => ({
  title: `Produce a message to ${topic}`,
  body: fields({}, 'If the topic has a schema, enter JSON. Hexadecimal is never encoded.'),
  submit: 'Produce',
  run: (values) => sendOrAsk(recordOf(topic, values)),
})

/** The text and the format in which the `key` or the `value` of a message is edited. */
function editable(record, name) {
  const data = record[name]
  const decoded = record.decoded?.[name]
  if (data === null) return ['', name === 'key' ? 'text' : 'null']
  if (decoded?.schema?.subject) return [decoded.json, 'json']

  // A field would change these characters, or not show them.
  const lost = name === 'key' ? /\p{Cc}/u : /[^\P{Cc}\n\t]/u
  const isText = typeof data === 'string' && !lost.test(data) && !decoded?.schema
  return isText ? [data, 'text'] : [asBytes(data).hex ?? '', 'hex']
}

/** Whether a header stays the same if it is written as a line and read again. */
const fitsLine = ([name, value]) => typeof value === 'string' && name !== '' &&
  !/[=\p{Cc}]|^\s|\s$/u.test(name) && !/\p{Cc}|^\s|\s$/u.test(value)

/** What the visitor leaves unchanged is sent byte for byte. */
export function editDialog(original) {
  const { topic, partition, offset } = original
  const [key, keyFormat] = editable(original, 'key')
  const [value, valueFormat] = editable(original, 'value')
  const headers = original.headers.filter(fitsLine).map((header) => header.join('=')).join('\n')
  const hidden = original.headers.filter((header) => !fitsLine(header))
  const initial = { key, keyFormat, value, valueFormat, partition, headers }

  const body = fields(initial)
  const input = (name) => body.map((row) => row.querySelector(`[name=${name}]`)).find(Boolean)
  // Another key may belong to another partition.
  input('key').oninput = () => {
    input('partition').value = input('key').value === key ? partition : ''
  }

  return {
    title: `Edit offset ${offset} of ${topic}-${partition}`,
    body: [
      h('p', {}, 'This appends a new message, and the old one stays.', hidden.length > 0 &&
        ` ${count(hidden.length, 'header')} cannot be shown as text, and will be copied.`),
      ...body,
    ],
    submit: 'Send',
    run(values) {
      const record = recordOf(topic, values)
      const hasSameHeaders = values.headers === headers
      record.headers = hasSameHeaders ? original.headers : [...record.headers, ...hidden]

      for (const name of ['key', 'value']) {
        const { subject, version } = original.decoded?.[name]?.schema ?? {}
        if ([name, `${name}Format`].every((field) => values[field] === initial[field])) {
          record[name] = original[name] === '' ? { hex: '' } : asBytes(original[name])
        } else if (subject && typeof record[name] === 'string') {
          record[name] = { json: record[name], subject, version, original: original[name] }
        }
      }
      return sendOrAsk(record)
    },
  }
}
