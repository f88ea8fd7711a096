"""Writes each line of its input with one producer, and prints the offset or the error."""

import sys

from confluent_kafka import KafkaError, Message, Producer

BOOTSTRAP, TOPIC = sys.argv[1:]


def report(error: KafkaError | None, message: Message) -> None:
    print(error or message.offset(), flush=True)


def main() -> None:
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "message.timeout.ms": "50000"})
    for line in sys.stdin:
        producer.produce(TOPIC, line.encode(), partition=0, on_delivery=report)
        producer.flush()


if __name__ == "__main__":
    main()
