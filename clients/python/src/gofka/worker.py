"""The consumers of queues (share groups), for ordinary code and for asyncio."""

from __future__ import annotations

from collections.abc import Sequence

from .async_reader import AsyncReader
from .connection import Connection
from .message import Job
from .reader import Reader
from .share_membership import ShareMembership


class AsyncWorker(AsyncReader[Job, ShareMembership]):
    """Takes jobs from a queue, without ever blocking the event loop.

        async with AsyncWorker("localhost:9092", "mailers", ["mails"]) as w:
            async for job in w:
                await send(job.value)
                await w.acknowledge(job)

    `async with Worker(...) as w` gives one, too. What `Worker` says holds here.
    """

    _NAME = "Worker"

    async def poll_batch(self, timeout: float) -> list[Job]:
        """All jobs of one fetch, for tasks that run side by side; none after `timeout` seconds."""
        first = await self.poll(timeout)
        return [] if first is None else [first, *self._member().take_rest()]

    async def acknowledge(self, *jobs: Job) -> bool:
        """These are done. False where one may be delivered again all the same."""
        return await self._call(self._member().settle, jobs, "ACCEPT")

    async def release(self, *jobs: Job) -> bool:
        """These are to be delivered again, up to the group's `share.delivery.count.limit`."""
        return await self._call(self._member().settle, jobs, "RELEASE")

    async def reject(self, *jobs: Job) -> bool:
        """These are given up. False where one may be delivered again all the same."""
        return await self._call(self._member().settle, jobs, "REJECT")

    def _join(self, connection: Connection, group: str, topics: Sequence[str]) -> ShareMembership:
        return ShareMembership(connection, group, topics)


class Worker(Reader[Job, ShareMembership, AsyncWorker]):
    """Takes jobs from a queue: reads topics as one of any number of members of a share group.

        with Worker("localhost:9092", "mailers", ["mails"]) as w:
            for job in w:
                send(job.value)
                w.acknowledge(job)

    No job counts as done but by `acknowledge`. One of which nothing was said is released when the
    next is asked for, or the worker is closed. A new group begins with the records that come after
    it, unless its `share.auto.offset.reset` says otherwise (`AdminClient.set_group_settings`). The
    loop goes on through restarts of brokers. `async with` gives an `AsyncWorker`. For one loop at a
    time; needs confluent-kafka 2.15.
    """

    _NAME = "Worker"

    def poll_batch(self, timeout: float) -> list[Job]:
        """All jobs of one fetch, about `max.poll.records`; none after `timeout` seconds."""
        first = self.poll(timeout)
        return [] if first is None else [first, *self._member().take_rest()]

    def acknowledge(self, *jobs: Job) -> bool:
        """These are done. Waits until the brokers know it, and may be called by any thread.

        False, with a warning in the log, where one may be delivered again all the same: its lock
        has run out (`share.record.lock.duration.ms`), or its broker was lost.
        """
        return self._member().settle(jobs, "ACCEPT")

    def release(self, *jobs: Job) -> bool:
        """These are to be delivered again, up to the group's `share.delivery.count.limit`."""
        return self._member().settle(jobs, "RELEASE")

    def reject(self, *jobs: Job) -> bool:
        """These are given up. False where one may be delivered again all the same."""
        return self._member().settle(jobs, "REJECT")

    def _join(self, connection: Connection, group: str, topics: Sequence[str]) -> ShareMembership:
        return ShareMembership(connection, group, topics)

    def _for_asyncio(self) -> AsyncWorker:
        return self._again_as(AsyncWorker)
