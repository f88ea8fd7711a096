"""Writes an order in Avro, then prints the orders that its group has not read yet.

    python orders.py [BROKER] [REGISTRY]

It needs `pip install 'confluent-kafka[avro]'`.
"""

import sys

from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

SCHEMA = """{"type": "record", "name": "Order", "namespace": "shop", "fields": [
    {"name": "item", "type": "string"},
    {"name": "quantity", "type": "int"}]}"""

broker = sys.argv[1] if len(sys.argv) > 1 else "localhost:9092"
url = sys.argv[2] if len(sys.argv) > 2 else "http://localhost:8080/registry"

registry = SchemaRegistryClient({"url": url})
context = SerializationContext("orders", MessageField.VALUE)

# The first call registers the schema under the subject orders-value.
serialize = AvroSerializer(registry, SCHEMA)
value = serialize({"item": "tea", "quantity": 2}, context)

written = []
producer = Producer({"bootstrap.servers": broker})
producer.produce("orders", value, on_delivery=lambda _, message: written.append(message))
producer.flush()
if written[0].error():
    raise KafkaException(written[0].error())

consumer = Consumer(
    {"bootstrap.servers": broker, "group.id": "python-orders", "auto.offset.reset": "earliest"}
)
consumer.subscribe(["orders"])
# The deserializer fetches the schema that each record names.
deserialize = AvroDeserializer(registry)
while True:
    message = consumer.poll(1.0)
    if message is None:
        continue
    if message.error():
        raise KafkaException(message.error())
    order = deserialize(message.value(), context)
    assert isinstance(order, dict)
    print(order["quantity"], order["item"])
    # The example ends at the order that it wrote.
    if (message.partition(), message.offset()) == (written[0].partition(), written[0].offset()):
        break
consumer.close()
