"""Charges each order. The bug: an order that is delivered again is charged again."""

import os
import select
import sys

from confluent_kafka import Consumer, KafkaException

is_fixed = sys.argv[1] == "fixed"
servers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
group = {"group.id": "app", "auto.offset.reset": "earliest", "enable.auto.commit": False}
consumer = Consumer({**servers, **group, "partition.assignment.strategy": "cooperative-sticky"})
consumer.subscribe(["orders"])
charged = set()
while not select.select([sys.stdin], [], [], 0)[0]:
    order = consumer.poll(0.1)
    if order is None or order.error():
        continue
    if not (is_fixed and order.value() in charged):
        charged.add(order.value())
        print(order.value().decode())
    try:
        consumer.commit(order, asynchronous=False)
    except KafkaException as error:
        print(f"the commit has failed: {error}", file=sys.stderr)
consumer.close()
