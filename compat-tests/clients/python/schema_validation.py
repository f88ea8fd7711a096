"""Produces records to topics with schema.validation, and checks which ones the broker rejects.

Usage: schema_validation.py BOOTSTRAP GUID. tests/clients/schema_validation.rs creates the topics
and registers the schemas. GUID is that of the value schema.
"""

import sys
import uuid

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

LIMIT = 60
BOOTSTRAP, GUID = sys.argv[1:]


def framed(schema_id):
    # Data that compresses well, because librdkafka sends other batches uncompressed.
    return b"\0" + schema_id.to_bytes(4, "big") + b"a" * 200


KEY, VALUE, OF_OTHER_TOPIC, DELETED, UNKNOWN = map(framed, [1, 2, 3, 4, 99])
KNOWN_HEADER = {"__value_schema_id": b"\1" + uuid.UUID(GUID).bytes}
UNKNOWN_HEADER = {"__value_schema_id": b"\1" + bytes(16)}

# The topic, the key, the value, the headers, and whether the record is accepted.
CASES = [
    ("both", KEY, VALUE, None, True),
    ("both", None, VALUE, None, True),
    ("both", KEY, None, None, True),
    ("both", KEY, b"data", KNOWN_HEADER, True),
    ("both", KEY, VALUE, UNKNOWN_HEADER, False),
    ("both", b"text", VALUE, KNOWN_HEADER, False),
    ("both", VALUE, VALUE, None, False),
    ("both", KEY, KEY, None, False),
    ("both", KEY, b"text", None, False),
    ("both", KEY, b"", None, False),
    ("both", KEY, OF_OTHER_TOPIC, None, False),
    ("both", KEY, DELETED, None, False),
    ("both", KEY, UNKNOWN, None, False),
    ("values", b"text", OF_OTHER_TOPIC, None, True),
    ("values", b"text", VALUE, None, False),
    ("keys", None, b"text", None, True),
    ("keys", KEY, None, None, False),
    ("unchecked", b"text", UNKNOWN, UNKNOWN_HEADER, True),
]


def is_accepted(producer, topic, key, value, headers=None):
    errors = []
    producer.produce(
        topic, value, key, headers=headers, on_delivery=lambda error, _: errors.append(error)
    )
    assert producer.flush(LIMIT) == 0
    [error] = errors
    assert error is None or error.code() == KafkaError.INVALID_RECORD, error
    return error is None


def check_cases():
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"]:
        producer = Producer({"bootstrap.servers": BOOTSTRAP, "compression.type": codec})
        for topic in ["both", "values", "keys", "unchecked"]:
            producer.list_topics(topic, LIMIT)
        for *record, expected in CASES:
            assert is_accepted(producer, *record) == expected, (codec, record)


def begin_transaction():
    settings = {"transactional.id": "validated", "log_level": 0}
    producer = Producer({"bootstrap.servers": BOOTSTRAP, **settings})
    producer.init_transactions(LIMIT)
    producer.list_topics("transactions", LIMIT)
    producer.begin_transaction()
    return producer


def check_transactions():
    producer = begin_transaction()
    assert is_accepted(producer, "transactions", b"aborted", VALUE)
    assert not is_accepted(producer, "transactions", b"rejected", UNKNOWN)
    try:
        producer.commit_transaction(LIMIT)
    except KafkaException as failure:
        assert failure.args[0].txn_requires_abort(), failure
    else:
        raise AssertionError("a transaction with a rejected record was committed")
    producer.abort_transaction(LIMIT)
    # librdkafka skips the rejected sequence number, so its next transaction would fail as well.
    producer = begin_transaction()
    assert is_accepted(producer, "transactions", b"committed", VALUE)
    producer.commit_transaction(LIMIT)
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "unused"})
    consumer.assign([TopicPartition("transactions", 0, 0)])
    assert consumer.poll(LIMIT).key() == b"committed"
    consumer.close()


check_cases()
check_transactions()
print("checked")
