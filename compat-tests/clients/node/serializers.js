// Runs requests with one of the two schema registry clients for Node, one JSON object per line.
//
//     node serializers.js confluent|kafkajs BROKER REGISTRY
//
// kafkajs carries the records of both. compat-tests/tests/clients/schemas/client.rs describes the
// requests.
'use strict'

const https = require('https')
const readline = require('readline')
const { Kafka, Partitioners, logLevel } = require('kafkajs')
const { login } = require('./login')

const [library, broker, url] = process.argv.slice(2)
const { Registry } = require(`./serializers-${library}`)
const { ssl, sasl } = login()
const agent = new https.Agent({ ca: ssl.ca, keepAlive: true })
const kafka = new Kafka({ brokers: [broker], ssl, sasl, logLevel: logLevel.NOTHING })
const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })

async function write(registry, request) {
  const headers = {}
  const value = await registry.serialize(request, headers)
  const topic = request.destination ?? request.topic
  await producer.send({ topic, messages: [{ value, headers }] })
  return { value: value.toString('hex'), header: headers.__value_schema_id?.toString('hex') ?? '' }
}

async function read(registry, { group, topics }) {
  const names = Object.keys(topics)
  const messages = new Map()
  const consumer = kafka.consumer({ groupId: group, maxWaitTimeInMs: 100 })
  await consumer.connect()
  await consumer.subscribe({ topics: names, fromBeginning: true })
  await new Promise((resolve, reject) => {
    consumer.on(consumer.events.CRASH, ({ payload }) => reject(payload.error))
    const eachMessage = async ({ topic, message }) => {
      if (messages.set(topic, message).size === names.length) resolve()
    }
    consumer.run({ eachMessage }).catch(reject)
  })
  await consumer.disconnect()
  const values = {}
  for (const [topic, message] of messages) {
    values[topic] = await registry.deserialize(topic, topics[topic], message)
  }
  return values
}

const actions = {
  register: (registry, request) => registry.register(request).then(() => ({})),
  latest: (registry, request) => registry.latest(request),
  write,
  read,
}

async function respond(request) {
  const registry = new Registry(url, sasl, agent)
  try {
    return await actions[request.action](registry, request)
  } catch (error) {
    console.error(error.stack)
    return { error: error.message, code: error.status ?? (error.cause ?? error).code }
  }
}

async function main() {
  await producer.connect()
  for await (const line of readline.createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await respond(JSON.parse(line))))
  }
  await producer.disconnect()
}

main()
