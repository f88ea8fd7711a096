"""A member of a share group that is in the middle of its work, for commands and the console to see.

worker.py BOOTSTRAP GROUP TOPIC REJECTED HELD: it rejects the record at the offset REJECTED, accepts
all others before HELD, and keeps those from there on locked. It leaves when its input ends.
"""

import sys

from confluent_kafka import AcknowledgeType, ShareConsumer

POLL_SECONDS = 0.1


def work(consumer: ShareConsumer, rejected: int, held: int) -> None:
    """Returns when it holds records."""
    holds = False
    while not holds:
        for record in consumer.poll(POLL_SECONDS):
            if record.error():
                sys.exit(str(record.error()))
            offset = record.offset() or 0
            if offset >= held:
                holds = True
            elif offset == rejected:
                consumer.acknowledge(record, AcknowledgeType.REJECT)
            else:
                consumer.acknowledge(record, AcknowledgeType.ACCEPT)
        for error in filter(None, consumer.commit_sync().values()):
            sys.exit(str(error))


def main() -> None:
    bootstrap, group, topic, rejected, held = sys.argv[1:]
    settings = {
        "bootstrap.servers": bootstrap,
        "group.id": group,
        "client.id": "worker",
        "log_level": "3",
        "share.acknowledgement.mode": "explicit",
    }
    with ShareConsumer(settings) as consumer:
        consumer.subscribe([topic])
        work(consumer, int(rejected), int(held))
        sys.stdin.read()


if __name__ == "__main__":
    main()
