"""Transactional producers that commit before a fault, and again when standard input ends."""

import sys

from confluent_kafka import Producer

TIMEOUT_S = 50
BOOTSTRAP, TOPIC = sys.argv[1:]


def commit_in_each(producers: list[Producer]) -> None:
    for producer in producers:
        producer.begin_transaction()
        producer.produce(TOPIC, b"in a transaction")
    for producer in producers:
        producer.commit_transaction(TIMEOUT_S)
    print("committed", flush=True)


def main() -> None:
    # Consecutive IDs have their coordinators on different nodes.
    producers = [
        Producer({"bootstrap.servers": BOOTSTRAP, "transactional.id": f"writer-{number}"})
        for number in range(6)
    ]
    for producer in producers:
        producer.init_transactions(TIMEOUT_S)
    commit_in_each(producers)
    sys.stdin.read()
    commit_in_each(producers)


if __name__ == "__main__":
    main()
