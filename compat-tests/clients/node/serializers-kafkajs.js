// The requests of serializers.js with @kafkajs/confluent-schema-registry, with its default options.
'use strict'

const { SchemaRegistry } = require('@kafkajs/confluent-schema-registry')

const typed = ({ schemaType, ...schema }) => ({ type: schemaType, ...schema })

class Registry {
  constructor(url, { username, password }, agent) {
    this.client = new SchemaRegistry({ host: url, auth: { username, password }, agent })
  }

  register({ subject, schema }) {
    return this.client.register(typed(schema), { subject })
  }

  async schemaId(subject, { schema, mode }) {
    if (mode === 'latest') return this.client.getLatestSchemaId(subject)
    if (mode === 'register') return (await this.register({ subject, schema })).id
    return this.client.getRegistryIdBySchema(subject, typed(schema)).catch((error) => {
      // The client turns a 404 into this error, which has no status.
      if (error.name === 'ConfluentSchemaRegistryError') error.status = 404
      throw error
    })
  }

  async serialize(request) {
    return this.client.encode(await this.schemaId(`${request.topic}-value`, request), request.value)
  }

  deserialize(_topic, _format, message) {
    return this.client.decode(message.value)
  }
}

module.exports = { Registry }
