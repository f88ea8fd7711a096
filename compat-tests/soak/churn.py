"""The kinds of churn. A round gets a new name, uses it for all that it creates, and checks records.

Most kinds write to a topic that stays, because deleting a topic would also free what has leaked
in its partitions. What can expire is left to expire.
"""

from __future__ import annotations

import json
import socket
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Any

from cluster import SoakNode
from confluent_kafka import Consumer, Message, Producer, ShareConsumer, TopicPartition
from confluent_kafka.cimpl import NewTopic
from programs import LIMIT, eventually
from rest_client import LINES, values

PARTITIONS = 3


@dataclass(frozen=True)
class Round:
    kind: str  # Also the name of the topic that stays.
    number: int
    node: SoakNode
    source: SoakNode

    @property
    def name(self) -> str:
        return f"{self.kind}-{self.number:06}"

    @property
    def records(self) -> list[str]:
        return [f"{self.name}-{index:02}-{'x' * 100}" for index in range(20)]

    def client(self, settings: dict[str, Any]) -> dict[str, Any]:
        return {**self.node.client, "client.id": self.name, **settings}

    def producer(self, settings: dict[str, Any]) -> Producer:
        return Producer(self.client({"enable.idempotence": True, **settings}))

    def consumer(self, protocol: str = "classic") -> closing[Consumer]:
        settings = {"group.id": self.name, "group.protocol": protocol, "enable.auto.commit": False}
        return closing(Consumer(self.client(settings)))

    def write(self, producer: Producer, topic: str) -> TopicPartition:
        """Returns the position of the first record."""
        reports: list[Message] = []
        partition = self.number // 3 % PARTITIONS  # Each node meets each partition.
        producer.list_topics(topic, LIMIT)
        for record in self.records:
            producer.produce(
                topic, record, partition=partition, on_delivery=lambda _, sent: reports.append(sent)
            )
        producer.flush(LIMIT)
        errors = [report.error() for report in reports]
        assert errors == [None] * len(self.records), errors
        offset = reports[0].offset()
        assert offset is not None
        return TopicPartition(topic, partition, offset)

    def receive(self, poll: Callable[[], Any]) -> list[Message]:
        received: list[Message] = []

        def has_all() -> bool:
            received.extend(poll())
            return len(received) >= len(self.records)

        eventually(has_all)
        found = [message.error() or (message.value() or b"").decode() for message in received]
        assert found == self.records, found
        return received

    def read(self, start: TopicPartition) -> list[Message]:
        with self.consumer() as consumer:
            consumer.assign([start])
            return self.receive(lambda: consumer.consume(100, 0.1))


def create(node: SoakNode, topic: str) -> None:
    node.admin.create_topics([NewTopic(topic, PARTITIONS)])[topic].result(LIMIT)


def delete(node: SoakNode, topic: str) -> None:
    node.admin.delete_topics([topic])[topic].result(LIMIT)


@contextmanager
def queue(turn: Round) -> Iterator[None]:
    turn.node.run("queue", "create", turn.name, turn.name, f"-p{PARTITIONS}")
    turn.write(turn.producer({}), turn.name)
    yield
    delete(turn.node, turn.name)
    delete(turn.node, f"dlq.{turn.name}")
    delete_idle_queues(turn)


def delete_idle_queues(turn: Round) -> None:
    """Share groups never expire, and a node stays a member for a while after a lease."""
    for group in map(json.loads, turn.node.run("group", "list", "--output=json").splitlines()):
        if group["group"].startswith(f"{turn.kind}-") and group["state"].lower() == "empty":
            turn.node.run("queue", "delete", group["group"], "--yes")


def topics(turn: Round) -> None:
    create(turn.node, turn.name)
    turn.read(turn.write(turn.producer({}), turn.name))
    delete(turn.node, turn.name)


def producers(turn: Round) -> None:
    turn.read(turn.write(turn.producer({}), turn.kind))


def groups(protocol: str, turn: Round) -> None:
    start = turn.write(turn.producer({}), turn.kind)
    with turn.consumer(protocol) as consumer:
        consumer.commit(offsets=[start], asynchronous=False)
        consumer.subscribe([turn.kind])
        last = turn.receive(lambda: consumer.consume(100, 0.1))[-1]
        consumer.commit(message=last, asynchronous=False)
        assert consumer.committed([start], LIMIT)[0].offset == start.offset + len(turn.records)


def transactions(turn: Round) -> None:
    producer = turn.producer({"transactional.id": turn.name})
    producer.init_transactions(LIMIT)
    producer.begin_transaction()
    aborted = turn.write(producer, turn.kind)
    producer.abort_transaction(LIMIT)
    producer.begin_transaction()
    committed = turn.write(producer, turn.kind)
    with turn.consumer() as consumer:
        producer.send_offsets_to_transaction([committed], consumer.consumer_group_metadata(), LIMIT)
        producer.commit_transaction(LIMIT)
        assert consumer.committed([aborted], LIMIT)[0].offset == committed.offset
    assert turn.read(aborted)[0].offset() == committed.offset


def queues(turn: Round) -> None:
    with queue(turn), closing(ShareConsumer(turn.client({"group.id": turn.name}))) as worker:
        worker.subscribe([turn.name])
        turn.receive(lambda: worker.poll(0.2))
        assert list(worker.commit_sync(LIMIT).values()) == [None]


def leases(turn: Round) -> None:
    with queue(turn):
        jobs = turn.node.api.lease(turn.name, "limit=100&wait=60")
        while len(jobs) < len(turn.records):
            more = turn.node.api.lease(turn.name, "limit=100&wait=60")
            assert more, jobs
            jobs += more
        assert values(jobs) == turn.records, jobs
        assert turn.node.api.settle(turn.name, "accept", jobs) == {"count": len(jobs)}


def streams(turn: Round) -> None:
    stream = turn.node.api.stream(turn.kind, "from=end")
    with stream.response:
        stream.next("cursor")
        turn.node.api.post(f"/topics/{turn.kind}", "\n".join(map(json.dumps, turn.records)), LINES)
        found = sorted(stream.value().strip('"') for _ in turn.records)
        assert found == turn.records, found


def connections(turn: Round) -> None:
    """Clients leave before the handshake, after it, and within a request. The next is served."""
    tls = turn.node.api.tls
    assert tls
    starts = {turn.node.client["bootstrap.servers"]: b"\0\0\1\0\0", turn.node.api.address: b"GET /"}
    for address, start in starts.items():
        host, port = address.split(":")
        connect = partial(socket.create_connection, (host, int(port)), LIMIT)
        connect().close()
        for sent in [b"", start]:
            with tls.wrap_socket(connect(), server_hostname=host) as connection:
                connection.sendall(sent)
    turn.read(turn.write(turn.producer({"enable.idempotence": False}), turn.kind))


def mirror(turn: Round) -> None:
    create(turn.source, turn.name)
    producer = turn.producer(turn.source.client)
    starts = [turn.write(producer, topic) for topic in [turn.kind, turn.name]]
    admin = turn.node.admin
    eventually(lambda: {turn.kind, turn.name} <= set(admin.list_topics(None, LIMIT).topics))
    for start in starts:
        turn.read(start)
    delete(turn.source, turn.name)
    delete(turn.node, turn.name)


KINDS: dict[str, Callable[[Round], None]] = {
    "topics": topics,
    "producers": producers,
    "classic": partial(groups, "classic"),
    "consumer": partial(groups, "consumer"),
    "transactions": transactions,
    "queues": queues,
    "leases": leases,
    "streams": streams,
    "connections": connections,
    "mirror": mirror,
}
