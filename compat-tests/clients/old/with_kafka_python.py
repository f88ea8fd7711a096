"""kafka-python 2.0.2, set to Kafka 0.10.1. `tests/clients/old_clients.rs` has the commands."""

import importlib
import itertools
import sys

import six

sys.modules["kafka.vendor.six.moves"] = six.moves
kafka = importlib.import_module("kafka")

command, bootstrap, topic, *rest = sys.argv[1:]
settings = {"bootstrap_servers": bootstrap, "api_version": (0, 10, 1)}

if command == "produce":
    codec = None if rest[0] == "none" else rest[0]
    producer = kafka.KafkaProducer(compression_type=codec, linger_ms=50, **settings)
    for sent in [producer.send(topic, value.encode()) for value in rest[1:]]:
        sent.get()
else:
    consumer = kafka.KafkaConsumer(topic, group_id=topic, auto_offset_reset="earliest", **settings)
    for record in itertools.islice(consumer, int(rest[0])):
        print(record.offset, record.value.decode())
    consumer.commit()
    consumer.close()
