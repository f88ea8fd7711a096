"""The consumer for asyncio: a group's member on a thread of its own."""

from __future__ import annotations

import asyncio
import functools
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, AsyncIterator, Callable, List, Optional, Sequence, TypeVar

from .connection import Connection, Place, Settings
from .errors import GofkaError
from .membership import Closed, Membership
from .message import Message
from .retry import RetryPolicy

T = TypeVar("T")

_STEP = 0.2  # Seconds that another task's commit may have to wait.


class AsyncConsumer:
    """Reads topics as a member of a group, without ever blocking the event loop.

        async with AsyncConsumer("localhost:9092", "my-group", ["orders"]) as c:
            async for msg in c:
                print(msg.value)
                await c.commit()

    `async with Consumer(...) as c` gives one, too. What `Consumer` says of commits, restarts and
    settings holds here.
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
        self._connect = functools.partial(Connection, bootstrap, settings, retry)
        self._group = group
        self._topics = topics
        self._membership: Optional[Membership] = None
        self._entered = False
        self._unwanted = False

    async def open(self) -> AsyncConsumer:
        """What `async with` does at its begin: finds the brokers, and joins the group."""
        if self._membership is not None:
            if not self._membership.ended:
                return self
            await self._leave(self._membership)
        self._unwanted = False
        self._thread = ThreadPoolExecutor(max_workers=1, thread_name_prefix="gofka-consumer")
        connection = self._connect()
        try:
            self._membership = await self._call(Membership, connection, self._group, self._topics)
        except BaseException:
            connection.given_up = True
            self._thread.shutdown(wait=False)
            raise
        self._membership.ended = self._unwanted  # It may have been closed meanwhile.
        return self

    async def poll(self, timeout: float) -> Optional[Message]:
        """The next record, or None when there is none within `timeout` seconds."""
        member = self._member()
        end = time.monotonic() + timeout
        while (message := member.take()) is None:
            left = end - time.monotonic()
            await self._call(member.fill, min(max(left, 0), _STEP))
            if left <= 0:
                return member.take()
        return message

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

    async def close(self) -> None:
        """Ends a loop after the record that it is at, and leaves the group.

        Other tasks may call it. Inside of an `async with`, the group is left at the end of that, so
        that the last record can be committed.
        """
        self._unwanted = True
        if self._membership is not None:
            self._membership.ended = True
            if not self._entered:
                await self._leave(self._membership)

    def __aiter__(self) -> AsyncIterator[Message]:
        return self

    async def __anext__(self) -> Message:
        member = self._member()
        while (message := member.take()) is None:
            try:
                await self._call(member.fill, _STEP)
            except Closed:
                raise StopAsyncIteration from None
        return message

    async def __aenter__(self) -> AsyncConsumer:
        await self.open()
        self._entered = True
        return self

    async def __aexit__(self, *_: object) -> None:
        self._entered = False
        await self.close()

    async def _leave(self, member: Membership) -> None:
        try:
            await self._call(member.leave)
        except Closed:
            pass  # It was closed before.
        finally:
            self._thread.shutdown(wait=False)

    async def _call(self, work: Callable[..., T], *arguments: Any) -> T:
        loop = asyncio.get_running_loop()
        try:
            working = loop.run_in_executor(self._thread, work, *arguments)
        except RuntimeError:  # The thread has ended.
            raise Closed() from None
        return await working

    def _member(self) -> Membership:
        if self._membership is None:
            raise GofkaError("open the consumer first: `async with Consumer(...) as c`")
        return self._membership
