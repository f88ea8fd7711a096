"""Reads the committed records of partition 0. Prints their keys, the position and the log end.

Usage: end_position.py BOOTSTRAP TOPIC
"""

import sys

from confluent_kafka import Consumer, KafkaError, TopicPartition

bootstrap, topic = sys.argv[1:]
consumer = Consumer(
    {
        "bootstrap.servers": bootstrap,
        "group.id": "restore",
        "enable.auto.commit": False,
        "enable.partition.eof": True,
        "isolation.level": "read_committed",
        "fetch.wait.max.ms": 10,
    }
)
partition = TopicPartition(topic, 0, 0)
consumer.assign([partition])

keys = []
while not (message := consumer.poll()).error():
    keys.append(message.key().decode())
assert message.error().code() == KafkaError._PARTITION_EOF, message.error()

position = consumer.position([partition])[0].offset
print(*keys, f"at {position} of {message.offset()}")
consumer.close()
