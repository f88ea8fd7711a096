// The dialog that produces one message.

import { post } from './api.js'
import {
  areaField, confirmation, fieldRow, optionalNumber, pairs, selectField, textField,
} from './dialog.js'

const FORMATS = [['text', 'Text'], ['json', 'JSON'], ['hex', 'Hexadecimal']]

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

export const produceDialog = (topic) => ({
  title: `Produce a message to ${topic}`,
  body: [
    fieldRow(
      textField('Key', 'key', { placeholder: 'none' }),
      selectField('Key format', 'keyFormat', FORMATS)),
    areaField('Value', 'value',
      { rows: 7, hint: 'If the topic has a schema, enter JSON. Hexadecimal is never encoded.' }),
    fieldRow(
      selectField('Value format', 'valueFormat', [...FORMATS, ['null', 'Null (tombstone)']]),
      textField('Partition', 'partition',
        { type: 'number', min: 0, max: 2 ** 31 - 1, placeholder: 'by key' })),
    areaField('Headers', 'headers', { rows: 2, hint: 'One NAME=VALUE on each line.' }),
  ],
  submit: 'Produce',
  run({ key, keyFormat, value, valueFormat, partition, headers }) {
    const record = {
      topic,
      partition: optionalNumber(partition),
      key: key === '' ? null : encoded('Key', key, keyFormat),
      value: valueFormat === 'null' ? null : encoded('Value', value, valueFormat),
      headers: pairs('Headers', headers),
    }
    if (record.value !== null) return send(record)
    if (value !== '') throw new Error('A tombstone has no value. Clear it, or change its format.')
    return confirmation('Produce a tombstone?',
      'In a compacted topic, a tombstone deletes all earlier messages with its key.',
      'Produce', () => send(record))
  },
})
