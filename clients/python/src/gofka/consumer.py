"""The consumer for ordinary code."""

from __future__ import annotations

from typing import List, Sequence

from .async_consumer import AsyncConsumer
from .connection import Connection, Place
from .membership import Membership
from .message import Message
from .reader import Reader


class Consumer(Reader[Message, Membership, AsyncConsumer]):
    """Reads topics as a member of a group, from the earliest record that the group has not done.

        with Consumer("localhost:9092", "my-group", ["orders"]) as c:
            for msg in c:
                print(msg.value)
                c.commit()

    The loop goes on through rebalances and restarts of brokers, and waits for records until it is
    left. Nothing is committed but by `commit`, so that a record whose processing fails is read
    again. With `{"enable.auto.commit": True}` among the `settings`, which are those of Kafka's
    client, records count as processed when the next one is asked for, and are committed every
    `auto.commit.interval.ms` and at the end. A topic that begins with `^` is a regular expression.
    `async with` gives an `AsyncConsumer`. For one thread at a time.
    """

    _NAME = "Consumer"

    def commit(self) -> None:
        """Has the group go on after the last record that was given, from every partition.

        A partition that has gone to another member in the meantime is left out: what was not
        committed of it is read again there. Raises an `OffsetError` where that happens because the
        last record took longer than `max.poll.interval.ms`.
        """
        self._member().commit()

    def assignment(self) -> List[Place]:
        """The topics and partitions that this member reads now."""
        return self._member().assignment()

    def _join(self, connection: Connection, group: str, topics: Sequence[str]) -> Membership:
        return Membership(connection, group, topics)

    def _for_asyncio(self) -> AsyncConsumer:
        return self._again_as(AsyncConsumer)
