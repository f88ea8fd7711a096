"""Kafka's producer, and the one thread that takes the brokers' answers from it.

Owned by a `Producer` or an `AsyncProducer`, which ends it.
"""

from __future__ import annotations

import atexit
import os
import threading
from typing import Any, Callable, Mapping, Optional

import confluent_kafka
from confluent_kafka import KafkaError, KafkaException

from .connection import Connection, invalid, log
from .errors import GofkaError, ProduceError, explain, reason
from .message import AnyHeaders, Data
from .transactions import TRANSACTIONAL_DEFAULTS, Transactions

Report = Callable[[Optional[KafkaError], confluent_kafka.Message], None]
"""Called on the thread, once for each record, with what became of it."""

# As Kafka's own client for Java: a key is where Java puts it, and no record comes twice or out of
# order.
_DEFAULTS = {"partitioner": "murmur2_random"}
_IN_ORDER = {**_DEFAULTS, "enable.idempotence": True}
# Else who waits for an acknowledgement would not hear of it.
_NEEDED = {"delivery.report.only.error": False}
_POLL = 0.1
_IDLE = 0.5
# After a fatal error, the client gives these codes to all records, in place of that error.
_AFTER_FATAL = (
    KafkaError._FATAL,
    KafkaError._PURGE_QUEUE,
    KafkaError._PURGE_INFLIGHT,
    KafkaError._STATE,
)
_LAST = 5.0  # Seconds that the end of a program waits for a producer that was not closed.


class Full(Exception):
    """There is no room for another record before brokers have answered some."""


class Outbox:
    """Records on their way. `answered` is called on the thread whenever there were answers."""

    def __init__(self, connection: Connection, answered: Callable[[], None]) -> None:
        is_transactional = connection.config({}).get("transactional.id")
        self._client = _client(connection, TRANSACTIONAL_DEFAULTS if is_transactional else {})
        connection.find_brokers(self._client)
        self._transactions = Transactions(connection, self._client) if is_transactional else None
        self._connection = connection
        self._failed = threading.Event()
        self._answered = answered
        self._closed = False
        self._process = os.getpid()
        self._hurried = False
        self._sent = threading.Event()
        self._thread = threading.Thread(target=self._run, name="gofka-producer", daemon=True)
        self._thread.start()
        atexit.register(self._send_last)

    def __len__(self) -> int:
        """How many records have no answer yet."""
        return len(self._client)

    def is_open(self) -> bool:
        """Whether records can be sent, by this process."""
        return not self._closed and self._process == os.getpid()

    def check_process(self) -> None:
        """Raises after a fork: the thread, and those of Kafka's client, stay with the parent."""
        if self._process != os.getpid():
            raise GofkaError("the producer belongs to another process: open one after the fork")

    def check_may_wait(self) -> None:
        """Raises in a callback, which would block the thread that takes the answers."""
        if threading.current_thread() is self._thread:
            why = "a callback of a producer cannot wait for that producer's records"
            raise ProduceError(f"{why}: make this call on another thread")

    def transactions(self) -> Transactions:
        """Raises unless the producer is open and has a `transactional.id`."""
        if self._closed:
            raise ProduceError("the producer is closed")
        if self._transactions is None:
            raise GofkaError('transactions need the setting `{"transactional.id": "NAME"}`')
        return self._transactions

    def put(
        self,
        report: Report,
        topic: str,
        value: Data,
        key: Data,
        headers: AnyHeaders,
        partition: Optional[int],
        timestamp_ms: Optional[int],
    ) -> None:
        """Takes a record, to be sent soon, or raises `Full`."""
        if self._closed:
            raise ProduceError(f"{topic}: the producer is closed")
        options: Any = {}
        if headers:
            options["headers"] = dict(headers) if isinstance(headers, Mapping) else list(headers)
        if partition is not None:
            options["partition"] = partition
        if timestamp_ms is not None:
            options["timestamp"] = timestamp_ms
        is_alone = len(self._client) == 0
        try:
            self._client.produce(topic, value, key, on_delivery=report, **options)
        except BufferError:
            if is_alone:
                text = f"{topic}: the record is larger than `queue.buffering.max.kbytes`"
                raise ProduceError(text) from None
            raise Full from None
        except KafkaException as cause:
            error = reason(cause)
            if error.code() == KafkaError._STATE and self._connection.fatal is None:
                why = "no transaction is open, or the open one has failed"
                advice = "with a `transactional.id`, send inside `with p.transaction()`"
                text = f"cannot send to {topic}: {why}; {advice}"
                raise ProduceError(text, error.code(), error.name()) from None
            if error.code() == KafkaError._FATAL:
                # The thread may not have read the fatal error yet.
                self._sent.set()
                self._failed.wait(_IDLE)
            raise explain(ProduceError, f"cannot send to {topic}", self.cause(error)) from None
        if not self._sent.is_set():
            self._sent.set()

    def cause(self, error: KafkaError) -> KafkaError:
        """Why a record failed: the producer's fatal error, if `error` only follows from that."""
        fatal = self._connection.fatal
        return fatal if fatal is not None and error.code() in _AFTER_FATAL else error

    def hurry(self) -> None:
        """Has what still waits for company (`linger.ms`) sent now."""
        self._hurried = True

    def close(self) -> None:
        """Ends the thread. What has no answer by now is given up."""
        atexit.unregister(self._send_last)
        self._closed = True
        self._sent.set()
        if threading.current_thread() is not self._thread:
            self._thread.join()

    def _send_last(self) -> None:
        if self.is_open() and (left := self._connection.serve(self._client.flush, _LAST)):
            log.error("%d records were not sent: close the producer before the program exits", left)

    def _run(self) -> None:
        while not self._closed:
            if len(self._client) == 0:
                self._sent.wait(_IDLE)
                self._sent.clear()
            try:
                has_answers = self._poll()
            except Exception:  # A callback in the user's settings raised it. Records still wait.
                log.exception("a callback of the producer failed")
                has_answers = True
            if self._connection.fatal is not None:
                self._failed.set()
            if has_answers:
                self._answered()

    def _poll(self) -> bool:
        """Runs the reports of the records that have an answer. Returns whether there may be any."""
        serve = self._connection.serve
        if self._hurried:
            self._hurried = serve(self._client.flush, _POLL) != 0
            return True
        return serve(self._client.poll, _POLL if len(self._client) else 0) != 0


def _client(connection: Connection, defaults: Mapping[str, Any]) -> confluent_kafka.Producer:
    """Kafka's producer. Settings that promise less, such as `acks` of 1, are obeyed."""
    try:
        return confluent_kafka.Producer(connection.config({**_IN_ORDER, **defaults}, _NEEDED))
    except (KafkaException, TypeError, ValueError):
        pass
    try:
        producer = confluent_kafka.Producer(connection.config({**_DEFAULTS, **defaults}, _NEEDED))
    except (KafkaException, TypeError, ValueError) as cause:
        raise invalid(cause) from None
    log.info("records may be duplicated or reordered: the settings rule out `enable.idempotence`")
    return producer
