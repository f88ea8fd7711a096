// The requests of serializers.js with @confluentinc/schemaregistry.
'use strict'

const { createFileRegistry, fromBinary, fromJson, toJson } = require('@bufbuild/protobuf')
const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt')
const sr = require('@confluentinc/schemaregistry')

const SERIALIZERS = { AVRO: sr.AvroSerializer, JSON: sr.JsonSerializer }
const DESERIALIZERS = {
  AVRO: sr.AvroDeserializer,
  JSON: sr.JsonDeserializer,
  PROTOBUF: sr.ProtobufDeserializer,
}

// The descriptor that protoc-gen-es would generate for shop.Order.
function orderDescriptor(descriptors) {
  const files = fromBinary(FileDescriptorSetSchema, Buffer.from(descriptors, 'base64'))
  return createFileRegistry(files).getMessage('shop.Order')
}

class Registry {
  constructor(url, { username, password }, agent) {
    this.client = new sr.SchemaRegistryClient({
      baseURLs: [url],
      basicAuthCredentials: { credentialsSource: 'USER_INFO', userInfo: `${username}:${password}` },
      createAxiosDefaults: { httpsAgent: agent },
    })
  }

  register({ subject, schema }) {
    return this.client.register(subject, schema)
  }

  latest({ subject }) {
    return this.client.getLatestSchemaMetadata(subject)
  }

  async serialize({ topic, schema, descriptors, value, mode, normalize, header }, headers) {
    const conf = {
      autoRegisterSchemas: mode === 'register' || mode === 'derive',
      useLatestVersion: mode === 'latest',
      normalizeSchemas: normalize,
      schemaIdSerializer: header ? sr.HeaderSchemaIdSerializer : undefined,
      validate: true,
    }
    if (schema.schemaType === 'PROTOBUF') {
      const order = orderDescriptor(descriptors)
      const serializer = new sr.ProtobufSerializer(this.client, sr.SerdeType.VALUE, conf)
      serializer.registry.add(order)
      return serializer.serialize(topic, fromJson(order, value), headers)
    }
    // The Avro and JSON serializers take no schema: they derive one from the value. A program
    // that has a schema registers it or looks it up, and gives the serializer the id.
    if (mode === 'register' || mode === 'lookup') {
      const method = mode === 'register' ? 'register' : 'getId'
      conf.useSchemaId = await this.client[method](`${topic}-value`, schema, normalize)
      conf.autoRegisterSchemas = false
    }
    const serializer = new SERIALIZERS[schema.schemaType](this.client, sr.SerdeType.VALUE, conf)
    return serializer.serialize(topic, value, headers)
  }

  async deserialize(topic, { schemaType, descriptors }, { value, headers }) {
    const conf = { validate: true }
    const deserializer = new DESERIALIZERS[schemaType](this.client, sr.SerdeType.VALUE, conf)
    const order = await deserializer.deserialize(topic, value, headers)
    return schemaType === 'PROTOBUF' ? toJson(orderDescriptor(descriptors), order) : order
  }
}

module.exports = { Registry }
