"""The consumer for asyncio: a group's member on a thread of its own."""

from __future__ import annotations

from typing import List, Sequence

from .async_reader import AsyncReader
from .connection import Connection, Place
from .membership import Membership
from .message import Message


class AsyncConsumer(AsyncReader[Message, Membership]):
    """Reads topics as a member of a group, without ever blocking the event loop.

        async with AsyncConsumer("localhost:9092", "my-group", ["orders"]) as c:
            async for msg in c:
                print(msg.value)
                await c.commit()

    `async with Consumer(...) as c` gives one, too. What `Consumer` says of commits, restarts and
    settings holds here.
    """

    _NAME = "Consumer"

    async def commit(self) -> None:
        """Has the group go on after the last record that was given, from every partition.

        A partition that has gone to another member in the meantime is left out: what was not
        committed of it is read again there. Raises an `OffsetError` where that happens because the
        last record took longer than `max.poll.interval.ms`.
        """
        await self._call(self._member().commit)

    async def assignment(self) -> List[Place]:
        """The topics and partitions that this member reads now."""
        return await self._call(self._member().assignment)

    def _join(self, connection: Connection, group: str, topics: Sequence[str]) -> Membership:
        return Membership(connection, group, topics)
