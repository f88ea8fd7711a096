"""A share group of librdkafka's members, and the topic of the same name that it reads."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from typing import Optional, TypeVar

from confluent_kafka import KafkaException, Producer, ShareConsumer
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewTopic,
    ResourceType,
)

T = TypeVar("T")
Settings = Optional[Mapping[str, object]]

POLL = 0.2
LIMIT = 90.0


def until(what: str, look: Callable[[], T]) -> T:
    """The first result of `look` that is true."""
    end = time.monotonic() + LIMIT
    while not (found := look()):
        if time.monotonic() > end:
            raise TimeoutError(f"not within {LIMIT} s: {what}")
        time.sleep(0.01)
    return found


def outcome(call: Callable[[], object]) -> str:
    """The name of the error that it ends with."""
    try:
        call()
    except KafkaException as error:
        return error.args[0].name()
    return "NONE"


class ShareGroup:
    def __init__(self, broker: str, name: str) -> None:
        self.name = name
        quiet_and_quick = {"log_level": 0, "reconnect.backoff.max.ms": 200}
        self.settings = {"bootstrap.servers": broker, **quiet_and_quick}
        self._admin = AdminClient(self.settings)

    def create(self, settings: Mapping[str, str] | None = None, partitions: int = 1) -> None:
        self._admin.create_topics([NewTopic(self.name, partitions)])[self.name].result()
        self.set({"share.auto.offset.reset": "earliest", **(settings or {})})

    def set(self, settings: Mapping[str, str]) -> None:
        changes = [
            ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET)
            for name, value in settings.items()
        ]
        group = ConfigResource(ResourceType.GROUP, self.name, incremental_configs=changes)
        self._admin.incremental_alter_configs([group])[group].result()

        def are_set() -> bool:
            found = self._admin.describe_configs([group])[group].result()
            return all(found[name].value == value for name, value in settings.items())

        until("the group has its settings", are_set)

    def delete(self) -> None:
        self._admin.delete_consumer_groups([self.name])[self.name].result()

    def producer(self, settings: Settings = None) -> Producer:
        return Producer({**self.settings, "enable.idempotence": True, **(settings or {})})

    def produce(self, count: int, settings: Settings = None) -> None:
        """One batch, whose keys count from 0."""
        producer = self.producer({"linger.ms": 10_000, **(settings or {})})
        # Records that wait for their topic may be sent one by one.
        producer.list_topics(self.name, LIMIT)
        for number in range(count):
            producer.produce(self.name, b"value " * 20, b"%d" % number, headers={"name": "header"})
        if producer.flush(LIMIT):
            raise TimeoutError("records are not written")

    def member(self, settings: Settings = None) -> ShareConsumer:
        ours = {"group.id": self.name, "share.acknowledgement.mode": "explicit"}
        member = ShareConsumer({**self.settings, **ours, **(settings or {})})
        member.subscribe([self.name])
        return member
