"""Prints the offset and the JSON value of each record that kafka-python 2.0.2 delivers.

Arguments: BOOTSTRAP TOPIC COUNT
"""

import importlib
import itertools
import json
import sys

import six

sys.modules["kafka.vendor.six.moves"] = six.moves
kafka = importlib.import_module("kafka")
assert kafka.__version__ == "2.0.2", kafka.__version__

bootstrap, topic, count = sys.argv[1:]
consumer = kafka.KafkaConsumer(
    topic,
    bootstrap_servers=bootstrap,
    auto_offset_reset="earliest",
    value_deserializer=json.loads,
    consumer_timeout_ms=120_000,
)
for record in itertools.islice(consumer, int(count)):
    print(record.offset, record.value)
