"""A producer and a group consumer of librdkafka or kafka-python with default settings.

compat-tests/src/recovery/clients.rs describes the arguments and the output.
"""

from __future__ import annotations

import os
import sys
import threading
import time
from collections.abc import Callable
from functools import partial

INTERVAL_S = 0.05
NAME, BOOTSTRAP, TOPIC, GROUP = sys.argv[1:]

Step = Callable[[], None]


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def next_value() -> bytes:
    time.sleep(INTERVAL_S)
    return f"{NAME}@{now_ms()}".encode()


def report(role: str, value: bytes) -> None:
    # A single write keeps the lines of two threads apart.
    os.write(sys.stdout.fileno(), f"{role} {now_ms()} {value.decode()}\n".encode())


def log(error: object) -> None:
    print(repr(error), file=sys.stderr)


def librdkafka() -> tuple[Step, Step]:
    from confluent_kafka import Consumer, KafkaError, Message, Producer

    producer = Producer({"bootstrap.servers": BOOTSTRAP})
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": GROUP})
    consumer.subscribe([TOPIC])

    def handle(role: str, error: KafkaError | None, record: Message) -> None:
        if error is None:
            report(role, record.value())
        else:
            log(error)

    def produce() -> None:
        producer.produce(TOPIC, next_value(), on_delivery=partial(handle, "producer"))
        producer.poll(0)

    def consume() -> None:
        record = consumer.poll(1)
        if record is not None:
            handle("consumer", record.error(), record)

    return produce, consume


def kafka_python() -> tuple[Step, Step]:
    from kafka import KafkaConsumer, KafkaProducer

    producer = KafkaProducer(bootstrap_servers=BOOTSTRAP.split(","))
    consumer = KafkaConsumer(TOPIC, bootstrap_servers=BOOTSTRAP.split(","), group_id=GROUP)

    def produce() -> None:
        value = next_value()
        result = producer.send(TOPIC, value)
        result.add_callback(lambda _: report("producer", value))
        result.add_errback(log)

    def consume() -> None:
        for record in consumer:
            report("consumer", record.value)

    return produce, consume


def repeat(step: Step) -> None:
    """Like an application, logs an error and continues with the same client."""
    while True:
        try:
            step()
        except Exception as error:
            log(error)
            time.sleep(INTERVAL_S)


def main() -> None:
    produce, consume = {"librdkafka": librdkafka, "kafka-python": kafka_python}[NAME]()
    threading.Thread(target=repeat, args=(produce,), daemon=True).start()
    repeat(consume)


if __name__ == "__main__":
    main()
