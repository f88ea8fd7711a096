// Uses Confluent's kafka-rest package, which speaks v1. Usage: node kafka-rest-client.js URL
'use strict'

const assert = require('node:assert/strict')
const { promisify } = require('node:util')
const KafkaRest = require('kafka-rest')

const call = (object, method, ...values) => promisify(object[method]).apply(object, values)

async function main(url) {
  assert.ok(url)
  const kafka = new KafkaRest({ url })
  const orders = kafka.topic('orders')
  assert.deepEqual((await call(kafka.brokers, 'list')).map((broker) => broker.id), [1])
  assert.ok((await call(kafka.topics, 'list')).some((topic) => topic.name === 'orders'))
  assert.equal((await call(orders, 'get')).raw.partitions.length, 2)
  assert.equal((await call(orders.partitions, 'list')).length, 2)
  await assert.rejects(call(kafka.topic('missing'), 'get'), { status: 404 })

  await call(orders, 'produce', { key: 'ann', value: 'a', partition: 0 })
  const { offsets } = await call(orders.partition(1), 'produce', ['b', 'c'])
  assert.deepEqual(offsets.map(({ partition, offset }) => [partition, offset]), [[1, 0], [1, 1]])

  // The first request has the schema, and the later ones only its ID.
  const fields = [{ name: 'id', type: 'int' }]
  const schema = new KafkaRest.AvroSchema({ name: 'User', type: 'record', fields })
  const users = kafka.topic('users')
  await call(users, 'produce', schema, { id: 1 })
  assert.ok(schema.toSchemaID())
  await call(users, 'produce', schema, { id: 2 })
  await assert.rejects(call(users, 'produce', schema, [{ id: 3 }, { id: 'x' }]), { status: 422 })

  await assert.rejects(call(kafka.consumer('billing'), 'join', { format: 'binary' }), /records/)
}

main(process.argv[2])
