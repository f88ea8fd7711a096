"""A member of a consumer group that can move in its partitions, and take part in transactions."""

from __future__ import annotations

import time
from typing import Any

from confluent_kafka import KafkaError, KafkaException, TopicPartition

from .connection import Place, places
from .errors import OffsetError, TransactionError, explain, reason
from .membership import Membership
from .position import Position, check_position, offsets_at

_STEP = 0.1  # Seconds between two looks at the assignment.


class SeekingMembership(Membership):
    """What `Consumer`, `TopicReader` and their asyncio forms read from."""

    def seek(self, to: Position, topic: str | None, partition: int | None) -> dict[Place, int]:
        """Moves the assigned partitions that match; with their new offsets."""
        check_position(to)
        with self._call():
            self._wait_for_commit()
            self._wait_for_partitions()
            wanted = self._matching(topic, partition)
            if not wanted:
                name = f"{topic or 'any topic'} [{'any' if partition is None else partition}]"
                assigned = places(self._client.assignment())
                raise OffsetError(f"cannot seek in {name}: the assigned partitions are {assigned}")
            offsets = offsets_at(self._connection, self._client, wanted, to)
            self._move(offsets)
            return offsets

    def transaction_offsets(self) -> tuple[list[TopicPartition], Any]:
        """What `commit` would commit, and the proof of membership that goes with it."""
        with self._call():
            self._wait_for_commit()
            if self._has_lost:
                # Their new owner reads them again, and would repeat what was made of them.
                why = "a partition with records of it was assigned to another member"
                raise TransactionError(f"the transaction was aborted: {why}", retriable=True)
            return self._processed(with_given=True), self._client.consumer_group_metadata()

    def rewind(self) -> None:
        """Has all records that were given and not committed read again."""
        with self._call():
            self._wait_for_commit()
            self._has_lost = False
            self._move(self._uncommitted())

    def _wait_for_partitions(self) -> None:
        """A new member has no partitions before it has polled."""
        end = time.monotonic() + self._retry.limit
        while not self._client.assignment() and time.monotonic() < end and not self.ended:
            self._fill(_STEP)

    def _matching(self, topic: str | None, partition: int | None) -> list[Place]:
        assigned = places(self._client.assignment())
        return [it for it in assigned if topic in (None, it[0]) and partition in (None, it[1])]

    def _move(self, offsets: dict[Place, int]) -> None:
        def seek(place: Place) -> None:
            try:
                self._client.seek(TopicPartition(*place, offsets[place]))
            except KafkaException as cause:
                error = explain(OffsetError, f"cannot seek in {place[0]}", reason(cause))
                # A partition that was just assigned is not being fetched yet.
                error.retriable |= error.code == KafkaError._STATE
                raise error from None

        for place, offset in offsets.items():
            self._retry.run(lambda: seek(place))  # noqa: B023 (it is called at once)
            with self._lock:
                self._forget({place})
                self._passed[place] = self._resume[place] = offset
