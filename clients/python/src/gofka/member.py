"""What members of consumer groups and of share groups have in common.

Only one call at a time may reach Kafka's client; only `leave` may be called from anywhere.
"""

from __future__ import annotations

import atexit
import functools
import os
import threading
import weakref
from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Callable, Generic, TypeVar

from confluent_kafka import KafkaError, KafkaException

from .connection import Client, Connection
from .errors import GofkaError, MetadataError, explain, reason

R = TypeVar("R", covariant=True)

GROUP_ERRORS = (
    KafkaError.GROUP_AUTHORIZATION_FAILED,
    KafkaError.INVALID_GROUP_ID,
    KafkaError.INCONSISTENT_GROUP_PROTOCOL,
    KafkaError.INVALID_SESSION_TIMEOUT,
    KafkaError.GROUP_MAX_SIZE_REACHED,
    KafkaError.FENCED_INSTANCE_ID,
    KafkaError.GROUP_ID_NOT_FOUND,  # It is of another type.
    KafkaError._FATAL,  # As when another member takes its place.
)


class Closed(GofkaError):
    """The consumer was closed, perhaps by another thread."""

    def __init__(self) -> None:
        super().__init__("the consumer is closed")


class Member(ABC, Generic[R]):
    """Gives records of the type `R`, until `leave`."""

    # The process that leaves if the program forgets to. `__del__` can run without `__init__`.
    _left_by: int | None = None

    def __init__(self) -> None:
        self.ended = False
        """Set where no more records are wanted. What was given may still be committed."""
        self._leaving = False
        # Kafka's client reports a fatal error once, and then returns nothing for ever.
        self._fatal: GofkaError | None = None
        self._at_work = threading.Lock()
        self._worker: int | None = None

    def __del__(self) -> None:
        self._leave_forgotten()

    @abstractmethod
    def take(self) -> R | None:
        """The next record, without waiting. None where `fill` has to be called first."""

    def fill(self, timeout: float) -> None:
        """Fetches records and takes part in the group; waits only where no record is here.

        Raises `Closed` where no more are wanted.
        """
        if self.ended:
            raise Closed()
        with self._call():
            self._fill(timeout)

    def leave(self) -> None:
        """Leaves the group.

        Where another call is at work, that one does it at its end.
        """
        self.ended = self._leaving = True
        # Not waited for: a signal handler would wait for the call that it interrupts.
        if self._at_work.acquire(blocking=False):
            try:
                self._close()
            finally:
                self._at_work.release()

    def _leave_when_forgotten(self) -> None:
        """Has this member leave when it is garbage-collected, or when the program exits.

        The destructor of Kafka's client has no deadline. It waits for pending commits, and for ever
        for somebody to take an incremental assignment (KIP-848, `cooperative-sticky`).
        """
        self._left_by = os.getpid()
        _LEAVE_AT_EXIT.add(self)

    def _leave_forgotten(self) -> None:
        if self._left_by == os.getpid() and not self._leaving:
            self.leave()

    def _is_nested(self) -> bool:
        """Whether the caller is a signal handler or a callback, inside another call."""
        return self._worker == threading.get_ident()

    def _check_open(self) -> None:
        if self._leaving:
            raise Closed()

    @contextmanager
    def _call(self) -> Iterator[None]:
        """Around all that reaches Kafka's client."""
        if self._is_nested():
            yield
            return
        self._check_open()  # A signal handler would wait for the `leave` that it interrupts.
        caller = threading.get_ident()
        try:
            with self._at_work:
                self._check_open()
                if self._fatal is not None:
                    raise self._fatal.with_traceback(None)
                self._worker = caller
                try:
                    yield
                finally:
                    self._worker = None
        finally:
            if self._leaving:
                self.leave()

    @abstractmethod
    def _fill(self, timeout: float) -> None: ...

    @abstractmethod
    def _close(self) -> None:
        """Ends Kafka's client. It may be called again."""


_LEAVE_AT_EXIT: weakref.WeakSet[Member[Any]] = weakref.WeakSet()


@atexit.register
def _leave_at_exit() -> None:
    """Runs after the exit handlers that the program has registered since this import.

    `__del__` would be too late: by then, no other thread runs, and so no call has a deadline.
    """
    for member in list(_LEAVE_AT_EXIT):
        member._leave_forgotten()


def names(topics: Sequence[str]) -> list[str]:
    """Each topic once. A text is a sequence of texts, too: its letters."""
    return [topics] if isinstance(topics, str) else list(dict.fromkeys(topics))


def check_group(group: object) -> None:
    """Kafka's client would end the program for a group without a name."""
    if not isinstance(group, str) or not group:
        raise GofkaError(f"the group name must be a non-empty string, not {group!r}")


def find_topics(
    connection: Connection,
    client: Client,
    topics: Sequence[str],
    keep: Callable[[Any], None] = lambda _: None,
) -> None:
    """Waits for a broker, and has it create missing topics where it does that."""

    def look_up(topic: str) -> None:
        try:
            found = connection.ask(lambda limit: client.list_topics(topic, timeout=limit))
            error = found.topics[topic].error
        except KafkaException as cause:
            error = reason(cause)
        if error is not None:
            raise explain(MetadataError, f"topic {topic}", error)

    there = connection.find_brokers(client, keep)
    for topic in topics:
        if not topic.startswith("^") and topic not in there:
            connection.retry.run(functools.partial(look_up, topic))
