"""Sends the rows of an outbox. The bug: a row is deleted although its delivery has failed."""

import os
import sys
from functools import partial

from confluent_kafka import Producer

is_fixed = sys.argv[1] == "fixed"
servers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer({**servers, "enable.idempotence": True})
outbox = list(range(1, 41))


def delete(row, error, _message):
    if error is None or not is_fixed:
        outbox.remove(row)


while outbox:
    for row in outbox[:5]:
        producer.produce("results", str(row), on_delivery=partial(delete, row))
    producer.flush()
