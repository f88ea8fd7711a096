"""The consumer for ordinary code."""

from __future__ import annotations

import time
from typing import Iterator, List, Optional, Sequence

from .async_consumer import AsyncConsumer
from .connection import Connection, Place, Settings
from .errors import GofkaError
from .membership import Closed, Membership
from .message import Message
from .retry import RetryPolicy

_STEP = 0.2  # Seconds between two chances for Ctrl-C.


class Consumer:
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

    def __init__(
        self,
        bootstrap: Optional[str] = None,
        group: str = "",
        topics: Sequence[str] = (),
        settings: Optional[Settings] = None,
        *,
        retry: RetryPolicy = RetryPolicy(),
    ) -> None:
        self._arguments = (bootstrap, group, topics, settings, retry)
        self._membership: Optional[Membership] = None
        self._entered = False
        self._unwanted = False
        self._asynchronous: Optional[AsyncConsumer] = None

    def open(self) -> Consumer:
        """What `with` does at its begin: finds the brokers, and joins the group."""
        if self._membership is not None:
            if not self._membership.ended:
                return self
            self._membership.leave()
        self._unwanted = False
        bootstrap, group, topics, settings, retry = self._arguments
        self._membership = Membership(Connection(bootstrap, settings, retry), group, topics)
        self._membership.ended = self._unwanted  # It may have been closed meanwhile.
        return self

    def poll(self, timeout: float) -> Optional[Message]:
        """The next record, or None when there is none within `timeout` seconds."""
        member = self._member()
        end = time.monotonic() + timeout
        while (message := member.take()) is None:
            left = end - time.monotonic()
            member.fill(min(max(left, 0), _STEP))
            if left <= 0:
                return member.take()
        return message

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

    def close(self) -> None:
        """Ends a loop after the record that it is at, and leaves the group.

        Other threads and signal handlers may call it. Inside of a `with`, the group is left at the
        end of that, so that the last record can be committed.
        """
        self._unwanted = True
        if self._membership is not None:
            self._membership.ended = True
            if not self._entered:
                self._membership.leave()

    def __iter__(self) -> Iterator[Message]:
        return self

    def __next__(self) -> Message:
        member = self._member()
        while (message := member.take()) is None:
            try:
                member.fill(_STEP)
            except Closed:
                raise StopIteration from None
        return message

    def __enter__(self) -> Consumer:
        self.open()
        self._entered = True
        return self

    def __exit__(self, *_: object) -> None:
        self._entered = False
        self.close()

    async def __aenter__(self) -> AsyncConsumer:
        bootstrap, group, topics, settings, retry = self._arguments
        self._asynchronous = AsyncConsumer(bootstrap, group, topics, settings, retry=retry)
        return await self._asynchronous.__aenter__()

    async def __aexit__(self, *_: object) -> None:
        assert self._asynchronous is not None
        await self._asynchronous.__aexit__()

    def _member(self) -> Membership:
        if self._membership is not None:
            return self._membership
        if self._asynchronous is not None:
            raise GofkaError("write `async with Consumer(...) as c`, and use that `c`")
        raise GofkaError("open the consumer first: `with Consumer(...) as c`")
