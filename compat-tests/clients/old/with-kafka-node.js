// kafka-node 5.0.0. tests/clients/old_clients.rs has the commands.
'use strict'

const kafka = require('kafka-node')

const [command, kafkaHost, topic, ...rest] = process.argv.slice(2)

function finish(error) {
  if (error) throw error
  process.exit(0)
}

function produce(codec, messages) {
  const producer = new kafka.Producer(new kafka.KafkaClient({ kafkaHost }))
  const attributes = ['none', 'gzip'].indexOf(codec)

  producer.on('error', finish)
  producer.on('ready', () => producer.send([{ topic, messages, attributes }], finish))
}

function consume(count) {
  const options = { kafkaHost, groupId: topic, fromOffset: 'earliest' }
  const group = new kafka.ConsumerGroup(options, topic)
  let left = count

  group.on('error', finish)
  group.on('message', (message) => {
    console.log(`${message.offset} ${message.value}`)
    left -= 1
    // The library notes the offsets of a response after its last message.
    if (left === 0) setImmediate(() => group.close(true, finish))
  })
}

if (command === 'produce') produce(rest[0], rest.slice(1))
else consume(Number(rest[0]))
