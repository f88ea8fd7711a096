"""pykafka 2.8.0, with its default of Kafka 0.9. `tests/clients/old_clients.rs` has the commands."""

import itertools
import sys

from pykafka import KafkaClient
from pykafka.common import CompressionType

command, bootstrap, name, *rest = sys.argv[1:]
client = KafkaClient(hosts=bootstrap)
topic = client.topics[name]

if command == "produce":
    codec = getattr(CompressionType, rest[0].upper())
    with topic.get_producer(compression=codec, linger_ms=50, delivery_reports=True) as producer:
        for value in rest[1:]:
            producer.produce(value.encode())
        for _ in rest[1:]:
            _, error = producer.get_delivery_report()
            assert error is None, error
else:
    # Without this flag, pykafka stops at any gap in the offsets, such as a marker.
    passes_gaps = command == "consume"
    consumer = topic.get_simple_consumer(consumer_group=name.encode(), compacted_topic=passes_gaps)
    for message in itertools.islice(consumer, int(rest[0])):
        print(message.offset, message.value.decode())
    consumer.commit_offsets()
    consumer.stop()
