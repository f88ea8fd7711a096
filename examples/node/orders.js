// Writes an order in Avro, then prints the orders that its group has not read yet:
//
//     node orders.js [BROKER] [REGISTRY]
'use strict'

const { SchemaRegistry, SchemaType } = require('@kafkajs/confluent-schema-registry')
const { Kafka, Partitioners, logLevel } = require('kafkajs')

const schema = `{"type": "record", "name": "Order", "namespace": "shop", "fields": [
    {"name": "item", "type": "string"},
    {"name": "quantity", "type": "int"}]}`

const [broker = '127.0.0.1:9092', url = 'http://localhost:8080/registry'] = process.argv.slice(2)
const kafka = new Kafka({ brokers: [broker], logLevel: logLevel.WARN })
const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
const consumer = kafka.consumer({ groupId: 'node-orders', maxWaitTimeInMs: 500 })

async function main() {
  const registry = new SchemaRegistry({ host: url })
  // Without the option, this client names the subject after the record type.
  const { id } = await registry.register(
    { type: SchemaType.AVRO, schema },
    { subject: 'orders-value' },
  )
  const value = await registry.encode(id, { item: 'cocoa', quantity: 3 })

  await producer.connect()
  const [written] = await producer.send({ topic: 'orders', messages: [{ value }] })
  await producer.disconnect()

  await consumer.connect()
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ partition, message }) => {
      // The client fetches the schema that each record names.
      const order = await registry.decode(message.value)
      console.log(`${order.quantity} ${order.item}`)
      // The example ends at the order that it wrote.
      if (partition === written.partition && message.offset === written.baseOffset) {
        consumer.disconnect()
      }
    },
  })
}

main()
