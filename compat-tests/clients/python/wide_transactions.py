"""Tries transactions in all partitions, then commits narrow ones. Prints each refusal."""

import sys

from confluent_kafka import KafkaError, KafkaException, Producer

TIMEOUT_S = 50
BOOTSTRAP, TOPIC, PARTITIONS, PRODUCERS = sys.argv[1:]


def commit(producer: Producer, value: bytes, partitions: int) -> None:
    producer.begin_transaction()
    try:
        for partition in range(partitions):
            producer.produce(TOPIC, value, partition=partition)
    except KafkaException as error:
        # A refusal can arrive before the last record is queued. The commit then raises it.
        if error.args[0].code() != KafkaError._STATE:
            raise

    producer.commit_transaction(TIMEOUT_S)


def commit_after_abort(producer: Producer, value: bytes, partitions: int) -> None:
    """librdkafka skips the sequence numbers of a request that a refusal purged before it was sent.

    The broker must refuse the next batch. The abort then gives the producer a new epoch.
    """
    try:
        commit(producer, value, partitions)
    except KafkaException as error:
        if error.args[0].code() != KafkaError.OUT_OF_ORDER_SEQUENCE_NUMBER:
            raise
        producer.abort_transaction(TIMEOUT_S)
        commit(producer, value, partitions)


def main() -> None:
    settings = {"bootstrap.servers": BOOTSTRAP, "log_level": "0"}
    names = [f"writer-{number}" for number in range(int(PRODUCERS))]
    producers = [Producer({**settings, "transactional.id": name}) for name in names]
    for producer in producers:
        producer.init_transactions(TIMEOUT_S)
        producer.list_topics(TOPIC, TIMEOUT_S)
        commit(producer, b"first", 1)

    refused = []
    for producer in producers:
        try:
            commit(producer, b"wide", int(PARTITIONS))
        except KafkaException as refusal:
            print(refusal)
            refused.append(producer)
            producer.abort_transaction(TIMEOUT_S)

    for producer in producers:
        if producer in refused:
            commit_after_abort(producer, b"narrow", 3)
        else:
            commit(producer, b"narrow", 3)


if __name__ == "__main__":
    main()
