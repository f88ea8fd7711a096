// A test with its own broker and a rejected write. Install the npm package gofka from its files
// (docs/getting-started/installing.md), and run:
//
//   node --test faults.test.js
'use strict'

const assert = require('node:assert/strict')
const { test } = require('node:test')

const { startBroker } = require('gofka')
const { Kafka, logLevel } = require('kafkajs')

test('a rejected write is retried', async (t) => {
  const broker = await startBroker()
  const producer = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING }).producer()
  t.after(() => producer.disconnect().finally(broker.stop))
  await broker.createTopic('orders')
  const fault = await broker.faults.add({ api: 'Produce', error: 'NOT_ENOUGH_REPLICAS' })

  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ value: 'tea' }] })

  await fault.wait()
  const records = await broker.records('orders')
  assert.deepEqual(records.map((record) => String(record.value)), ['tea'])
})
