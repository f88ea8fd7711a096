"""Runs requests with confluent-kafka's serializers, one JSON object per line.

    python serializers.py BROKER REGISTRY

compat-tests/tests/clients/schemas/client.rs describes the requests.
"""

import base64
import json
import sys

from adapters.login import for_librdkafka
from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.schema_registry import (
    Schema,
    SchemaRegistryClient,
    SchemaRegistryError,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

BROKER, REGISTRY = sys.argv[1:]
KAFKA = {**for_librdkafka(), "bootstrap.servers": BROKER}
MODES = {
    "register": {},
    "lookup": {"auto.register.schemas": False},
    "latest": {"auto.register.schemas": False, "use.latest.version": True},
}

producer = Producer({**KAFKA, "linger.ms": 0})


def order_class(descriptors):
    """Builds the class that protoc would generate for shop.Order."""
    pool = descriptor_pool.DescriptorPool()
    for file in descriptor_pb2.FileDescriptorSet.FromString(base64.b64decode(descriptors)).file:
        # The descriptors in generated Python code have no default JSON names.
        for message in file.message_type:
            for field in message.field:
                field.ClearField("json_name")
        pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


def register(registry, request):
    registry.register_schema(request["subject"], Schema.from_dict(request["schema"]))
    return {}


def latest(registry, request):
    found = registry.get_latest_version(request["subject"])
    # The client turns a missing list of rules into an empty one.
    rules = {kind: rules for kind, rules in found.schema.rule_set.to_dict().items() if rules}
    return {"metadata": found.schema.metadata.to_dict(), "ruleSet": rules}


def serialize(registry, request, context):
    conf = dict(MODES[request["mode"]])
    if request.get("normalize"):
        conf["normalize.schemas"] = True
    if request.get("header"):
        conf["schema.id.serializer"] = header_schema_id_serializer
    schema, value = Schema.from_dict(request["schema"]), request["value"]
    if schema.schema_type == "AVRO":
        return AvroSerializer(registry, schema, conf=conf)(value, context)
    if schema.schema_type == "JSON":
        return JSONSerializer(schema, registry, conf=conf)(value, context)
    order = order_class(request["descriptors"])
    return ProtobufSerializer(order, registry, conf)(json_format.ParseDict(value, order()), context)


def write(registry, request):
    headers, errors = {}, []
    context = SerializationContext(request["topic"], MessageField.VALUE, headers)
    value = serialize(registry, request, context)
    producer.produce(
        request.get("destination", request["topic"]),
        value,
        headers=headers,
        on_delivery=lambda error, _: errors.append(error),
    )
    producer.flush()
    if errors[0] is not None:
        raise KafkaException(errors[0])
    return {"value": value.hex(), "header": headers.get("__value_schema_id", b"").hex()}


def deserialize(registry, topic, message):
    context = SerializationContext(message.topic(), MessageField.VALUE, message.headers())
    if topic["schemaType"] == "AVRO":
        return AvroDeserializer(registry)(message.value(), context)
    if topic["schemaType"] == "JSON":
        return JSONDeserializer(None, schema_registry_client=registry)(message.value(), context)
    order = order_class(topic["descriptors"])
    deserializer = ProtobufDeserializer(order, schema_registry_client=registry)
    return json_format.MessageToDict(deserializer(message.value(), context))


def read(registry, request):
    topics, values = request["topics"], {}
    consumer = Consumer({**KAFKA, "group.id": request["group"], "auto.offset.reset": "earliest"})
    try:
        consumer.subscribe(list(topics))
        while len(values) < len(topics):
            message = consumer.poll()
            if message.error():
                raise KafkaException(message.error())
            values[message.topic()] = deserialize(registry, topics[message.topic()], message)
    finally:
        consumer.close()
    return values


def respond(request):
    action = {"register": register, "latest": latest, "write": write, "read": read}
    settings = {
        "url": REGISTRY,
        "basic.auth.user.info": f"{KAFKA['sasl.username']}:{KAFKA['sasl.password']}",
        "ssl.ca.location": KAFKA["ssl.ca.location"],
    }
    try:
        with SchemaRegistryClient(settings) as registry:
            return action[request["action"]](registry, request)
    except SchemaRegistryError as error:
        return {"error": error.error_message, "code": error.http_status_code}
    except KafkaException as error:
        return {"error": error.args[0].str(), "code": error.args[0].code()}


for line in sys.stdin:
    print(json.dumps(respond(json.loads(line))), flush=True)
