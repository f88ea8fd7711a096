"""What all clients share: settings, the first connection to a broker, and connection errors.

Used by producers, group members and admin clients.
"""

from __future__ import annotations

import logging
import os
import threading
from typing import (
    Any,
    Callable,
    Dict,
    List,
    Mapping,
    Optional,
    Protocol,
    Sequence,
    Tuple,
    TypeVar,
    Union,
)

import confluent_kafka
from confluent_kafka import KafkaError, KafkaException

from .errors import ConnectionError, GofkaError, explain, reason
from .retry import RetryPolicy
from .settings_file import read_settings

Settings = Union[Mapping[str, Any], str, "os.PathLike[str]"]
"""librdkafka settings by their librdkafka names, or the path of a settings directory or file
written by `gofka user add NAME --settings DIR`.
"""

Addresses = Union[str, Sequence[str]]
"""The bootstrap servers: one `host:port`, or several as a list or separated by commas."""

HERE = "localhost:9092"
"""The address of a broker that was started with the default settings."""

T = TypeVar("T")

log = logging.getLogger("gofka")

# Seconds that a broker has for its first answers, and at most where these were too few.
_ANSWER_LIMIT = 1.0
_ANSWER_LIMIT_MAX = 10.0
_BOOTSTRAP = ("bootstrap.servers", "metadata.broker.list")
# That every broker is down says less than why the last one was.
_WITHOUT_REASON = (KafkaError._ALL_BROKERS_DOWN, KafkaError._TIMED_OUT)
_REFUSALS = {KafkaError._AUTHENTICATION: "authentication failed", KafkaError._SSL: "TLS failed"}


class Client(Protocol):
    """What the client's producer, consumer and administrator have in common."""

    def list_topics(self, topic: Optional[str] = ..., timeout: float = ...) -> Any: ...

    def poll(self, timeout: float = ...) -> Any: ...


class Connection:
    """The settings of one client, and what it says of its brokers."""

    def __init__(
        self, bootstrap: Optional[Addresses], settings: Optional[Settings], retry: RetryPolicy
    ) -> None:
        self.retry = retry
        self.call_limit = min(max(retry.limit, _ANSWER_LIMIT_MAX), threading.TIMEOUT_MAX)
        """Seconds for a call that cannot be cancelled, even if the policy allows no retries."""
        self.given_up = False
        """Set where nobody waits for the client any more: it is not opened then."""
        if isinstance(settings, (str, os.PathLike)):
            settings = read_settings(settings) if settings else None
        settings = dict(settings or {})
        # What Kafka's client has for topics apart means the same among the others.
        self._settings = {**settings.pop("default.topic.config", {}), **settings}
        named = [self._settings.pop(name, None) for name in _BOOTSTRAP]
        if bootstrap is None:
            bootstrap = next(filter(None, named), HERE)
        self.bootstrap = bootstrap if isinstance(bootstrap, str) else ",".join(bootstrap)
        self._answer_limit = min(_ANSWER_LIMIT, retry.limit)
        self.fatal: Optional[KafkaError] = None
        """The error after which a producer cannot send anything, once it has reported one."""
        self.brokers: List[Any] = []
        """The `host` and `port` of each broker, after `find_brokers`."""
        self._trouble: Optional[KafkaError] = None
        self._own_error_cb = self._settings.pop("error_cb", None)

    def config(self, defaults: Mapping[str, Any], needed: Mapping[str, Any] = {}) -> Dict[str, Any]:
        """Our defaults, what the user has set, and what we need."""
        return {
            # Connections that fail are told by `_hear`, once and not at each attempt.
            "log_level": 2,
            "logger": log,
            **defaults,
            **self._settings,
            **needed,
            "bootstrap.servers": self.bootstrap,
            "error_cb": self._hear,
        }

    def has_error_cb(self) -> bool:
        """Whether the user's settings have an `error_cb`."""
        return self._own_error_cb is not None

    def ask(self, question: Callable[[float], T]) -> T:
        """The answer to a question that says how many seconds it waits.

        Raises the client's `KafkaException`. Where the answer came too late, the next question
        waits for longer: a broker may be far away, or busy.
        """
        try:
            return question(self._answer_limit)
        except KafkaException as cause:
            if reason(cause).code() in (KafkaError._TIMED_OUT, KafkaError._TRANSPORT):
                longest = min(_ANSWER_LIMIT_MAX, self.retry.limit)
                self._answer_limit = min(2 * self._answer_limit, longest)
            raise

    def find_brokers(
        self, client: Client, keep: Callable[[Any], None] = lambda _: None
    ) -> Dict[str, int]:
        """Waits until a broker answers: with all topics and their numbers of partitions.

        A `ConnectionError` says why none does. `keep` gets what the client's `poll` gives.
        """

        def attempt() -> Dict[str, int]:
            error = None
            try:
                found = self.ask(lambda limit: client.list_topics(timeout=limit))
            except KafkaException as cause:
                error = reason(cause)
            keep(self.serve(client.poll, 0))  # This is when the client tells what it has met.
            if self.given_up:
                raise GofkaError("opening the client was cancelled")
            if error is not None:
                raise self._unreachable(error)
            self._trouble = None
            self.brokers = list(found.brokers.values())
            return {name: len(topic.partitions) for name, topic in found.topics.items()}

        return self.retry.run(attempt)

    def serve(self, poll: Callable[[float], T], timeout: float) -> Optional[T]:
        """Calls the client's `poll` or `flush`, which run its callbacks.

        The client raises a fatal error there, and only once. It is kept in `fatal`, and the result
        is None.
        """
        try:
            return poll(timeout)
        except KafkaException as cause:
            if not reason(cause).fatal():
                raise
            self.fatal = reason(cause)
            return None

    def _unreachable(self, error: KafkaError) -> ConnectionError:
        trouble = self._trouble or error
        what = f"{_REFUSALS.get(trouble.code(), 'no broker responds')} at {self.bootstrap}"
        found = explain(ConnectionError, what, trouble)
        if trouble.code() in (KafkaError._TRANSPORT, KafkaError._TIMED_OUT):
            found.args = (f"{found}; start a broker there, or correct the address",)
        return found

    def _hear(self, error: KafkaError) -> None:
        if error.code() == KafkaError._ALL_BROKERS_DOWN:
            why = (self._trouble or error).str()
            log.warning("no broker responds at %s, still trying: %s", self.bootstrap, why)
        # A certificate that is not trusted comes as an error of TLS and of the transport, by turns.
        is_refused = self._trouble is not None and self._trouble.code() in _REFUSALS
        if error.code() in _REFUSALS or not (is_refused or error.code() in _WITHOUT_REASON):
            self._trouble = error
        if self._own_error_cb is not None:
            try:
                self._own_error_cb(error)
            except Exception:  # Kafka's client would lose it.
                log.exception("the `error_cb` callback raised an exception")


def invalid(cause: Exception) -> GofkaError:
    """For a client that could not be made from its settings."""
    if isinstance(cause, KafkaException):
        return explain(GofkaError, "a setting is invalid", reason(cause))
    return GofkaError(f"a setting is invalid: {cause}")


Place = Tuple[str, int]
"""A topic name and a partition number."""


def places(partitions: List[confluent_kafka.TopicPartition]) -> List[Place]:
    """The client's partitions as plain values."""
    return [(partition.topic, partition.partition) for partition in partitions]
