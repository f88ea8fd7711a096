// Numbers the invoices of orders, and stores the last number in the metadata of its commit. The
// bug: it keeps its counter after a revocation, although the counter may be ahead of the commit.
'use strict'

const { once } = require('node:events')
const { Kafka, logLevel } = require('kafkajs')

async function main(isFixed) {
  const brokers = process.env.KAFKA_BOOTSTRAP_SERVERS.split(',')
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })
  const admin = kafka.admin()
  const consumer = kafka.consumer({ groupId: 'app', maxWaitTimeInMs: 500 })
  const counters = new Map()
  const invoices = new Map()
  if (isFixed) {
    consumer.on(consumer.events.GROUP_JOIN, () => counters.clear())
  }

  async function storedCounter(topic, partition) {
    const [{ partitions }] = await admin.fetchOffsets({ groupId: 'app', topics: [topic] })
    return Number(partitions.find((entry) => entry.partition === partition).metadata)
  }

  async function eachMessage({ topic, partition, message }) {
    const order = String(message.value)
    const number = 1 + (counters.get(partition) ?? (await storedCounter(topic, partition)))
    counters.set(partition, number)
    invoices.set(order, number)
    const offset = String(Number(message.offset) + 1)
    try {
      await consumer.commitOffsets([{ topic, partition, offset, metadata: String(number) }])
    } catch (error) {
      // KafkaJS would stop the consumer for good.
      console.error(`the commit has failed: ${error.message}`)
    }
  }

  await Promise.all([admin.connect(), consumer.connect()])
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({ autoCommit: false, eachMessage })
  await once(process.stdin.resume(), 'end')
  await Promise.all([admin.disconnect(), consumer.disconnect()])

  // After a fault, KafkaJS can keep a socket or a timer that outlasts its disconnect.
  process.stdout.write(`${[...invoices.values()].join('\n')}\n`, () => process.exit())
}

main(process.argv[2] === 'fixed')
