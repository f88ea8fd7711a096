// Sends orders. The bug: the producer retries without idempotence, as KafkaJS does by default.
'use strict'

const { Kafka, logLevel } = require('kafkajs')

async function main(isFixed) {
  const brokers = process.env.KAFKA_BOOTSTRAP_SERVERS.split(',')
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ idempotent: isFixed })
  await producer.connect()
  for (let order = 1; order <= 40; order++) {
    await producer.send({ topic: 'results', messages: [{ value: String(order) }] })
  }
  await producer.disconnect()

  // After a fault, KafkaJS can keep a socket that outlasts its disconnect.
  process.exit()
}

main(process.argv[2] === 'fixed')
