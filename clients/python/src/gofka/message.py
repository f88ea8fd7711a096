"""A record, as it is read and as it is sent."""

from __future__ import annotations

from typing import Mapping, NamedTuple, Optional, Sequence, Tuple, Union

import confluent_kafka

Data = Union[str, bytes, None]
"""What may be sent; text becomes UTF-8."""
Headers = Sequence[Tuple[str, Optional[bytes]]]
"""Names and values, in their order; a name may occur more than once."""
AnyHeaders = Union[Sequence[Tuple[str, Data]], Mapping[str, Data]]
"""Headers as they may be given to `send`."""


class Message(NamedTuple):
    """One record of a topic.

    What was read or acknowledged has every field. To send one with `send_batch`, give `value` and,
    where they matter, `key`, `headers` and `timestamp_ms`.
    """

    value: Optional[bytes]
    """None deletes the key from a compacted topic."""
    key: Optional[bytes] = None
    headers: Headers = ()
    timestamp_ms: Optional[int] = None
    """Milliseconds since 1970, UTC: of the producer, or of the broker where the topic says so."""
    topic: str = ""
    partition: int = -1
    offset: int = -1


class Job(Message):
    """A record that a `Worker` has taken from its queue."""

    deliveries: int = 1
    """How often the group has given it out, with this time."""


def read(record: confluent_kafka.Message) -> Message:
    """The client's record as ours."""
    kind, timestamp_ms = record.timestamp()
    return Message(
        record.value(),
        record.key(),
        record.headers() or (),  # type: ignore[arg-type]
        None if kind == confluent_kafka.TIMESTAMP_NOT_AVAILABLE else timestamp_ms,
        record.topic() or "",
        -1 if (partition := record.partition()) is None else partition,
        -1 if (offset := record.offset()) is None else offset,
    )
