"""Positions in a partition, and the offsets that they stand for. Used by `seek`."""

from __future__ import annotations

from datetime import datetime, timedelta, timezone
from typing import Literal, Union

import confluent_kafka
from confluent_kafka import KafkaError, KafkaException, TopicPartition

from .connection import Connection, Place
from .errors import GofkaError, OffsetError, explain, reason

Position = Union[int, datetime, Literal["earliest", "latest"]]
"""An offset, a time (the first record at or after it), or either end of a partition."""

_EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)


def check_position(position: object) -> None:
    """Raises for what is not a `Position`."""
    if isinstance(position, datetime):
        if position.utcoffset() is None:
            raise GofkaError(f"the time {position} has no time zone: pass one as `tzinfo`")
    elif position not in ("earliest", "latest") and (type(position) is not int or position < 0):
        wanted = 'an offset of 0 or more, a `datetime`, "earliest" or "latest"'
        raise GofkaError(f"a position must be {wanted}, not {position!r}")


def offsets_at(
    connection: Connection, client: confluent_kafka.Consumer, places: list[Place], to: Position
) -> dict[Place, int]:
    """Asks the leaders. An offset outside a partition raises an `OffsetError`."""

    def look_up(time: int) -> dict[Place, int]:
        wanted = [TopicPartition(*place, time) for place in places]
        try:
            found = connection.ask(lambda limit: client.offsets_for_times(wanted, timeout=limit))
            error = next((it.error for it in found if it.error), None)
        except KafkaException as cause:
            error = reason(cause)
        if error is not None:
            failure = explain(OffsetError, "cannot look up offsets", error)
            # The partitions exist. librdkafka also uses this code if it has lost their leader.
            if error.code() == KafkaError._UNKNOWN_PARTITION:
                text = "cannot look up offsets: no leader is known; check that the brokers run"
                failure = OffsetError(text, error.code(), error.name(), retriable=True)
            raise failure
        return {(it.topic, it.partition): it.offset for it in found}

    def at(time: int) -> dict[Place, int]:
        return connection.retry.run(lambda: look_up(time))

    if to == "earliest":
        return at(confluent_kafka.OFFSET_BEGINNING)
    # First, so that a record which arrives between the two requests is not skipped.
    ends = at(confluent_kafka.OFFSET_END)
    if isinstance(to, datetime):
        found = at(max(-((_EPOCH - to) // timedelta(milliseconds=1)), 0))  # Rounded up.
        return {place: ends[place] if it < 0 else it for place, it in found.items()}
    if not isinstance(to, int):
        return ends
    for place, start in at(confluent_kafka.OFFSET_BEGINNING).items():
        if not start <= to <= ends[place]:
            has = f"starts at {start} and ends at {ends[place]}"
            text = f"cannot seek to offset {to}: {place[0]} [{place[1]}] {has}"
            raise OffsetError(text, KafkaError.OFFSET_OUT_OF_RANGE, "OFFSET_OUT_OF_RANGE")
    return dict.fromkeys(places, to)
