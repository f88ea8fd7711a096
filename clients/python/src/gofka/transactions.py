"""The transactions of one producer. Owned by its `Outbox`. All calls but `begin` block.

librdkafka (2.16) caches the broker that coordinates a group, and keeps that entry when it discards
the broker: after all brokers were down, or when the broker has left the cluster's metadata.
`send_offsets_to_transaction` then waits for the discarded broker, and ignores its timeout. It looks
for the coordinator again only when any connection opens or closes (`rd_kafka_coord_req_fsm`).
So a transactional producer closes idle connections early, which ends that wait.

`metadata.recovery.strategy=none` would prevent only the first case, and the producer would not find
brokers at new addresses. A new client would fence a producer that has rightly replaced this one.
"""

from __future__ import annotations

import functools
import threading
from contextlib import suppress
from typing import Callable

import confluent_kafka
from confluent_kafka import KafkaError, KafkaException

from .connection import Connection, log
from .deadline import BlockingCalls, Overdue
from .errors import GofkaError, TransactionError, explain, reason
from .seeking import SeekingMembership

_STEP = 1.0  # Seconds between two chances for Ctrl-C. librdkafka resumes a call that timed out.
# Not shorter, because librdkafka also counts the wait for a response as idle time.
_IDLE = 10

TRANSACTIONAL_DEFAULTS = {"connections.max.idle.ms": _IDLE * 1000}


class Transactions:
    """Fences earlier producers with the same `transactional.id`, and ends their transaction."""

    def __init__(self, connection: Connection, client: confluent_kafka.Producer) -> None:
        self._connection = connection
        self._client = client
        self._open = threading.Lock()
        self._calls = BlockingCalls()
        self._finish("cannot prepare transactions", client.init_transactions)

    def begin(self, member: SeekingMembership | None) -> None:
        """Opens a transaction, which `commit` or `abort` must end."""
        if member is not None and member.commits_itself:
            raise GofkaError("a consumer in a transaction must not have `enable.auto.commit`")
        if not self._open.acquire(blocking=False):
            raise GofkaError("a transaction is already open: a producer has one at a time")
        try:
            self._client.begin_transaction()
        except KafkaException as cause:
            self._open.release()
            raise self._failure("cannot begin a transaction", reason(cause)) from None

    def commit(self, member: SeekingMembership | None) -> None:
        """Commits the records, which all have their answers, and the member's offsets."""
        try:
            offsets = [] if member is None else self._send_offsets(member)
        except Overdue as cause:  # librdkafka refuses to abort while that call is running.
            self._open.release()
            what = "the transaction cannot be committed, so close this producer and its consumer"
            raise self._failure(what, reason(cause)) from None
        except BaseException:
            self.abort(member)
            raise
        try:
            self._call(self._client.commit_transaction)
        except KafkaException as cause:
            error = reason(cause)
            if error.txn_requires_abort():
                self.abort(member)
                raise self._failure("the transaction was aborted", error) from None
            self._open.release()
            what = "the transaction may or may not be committed, so close this producer"
            raise self._failure(what, error) from None
        self._open.release()
        if member is not None:
            member.note_committed(offsets)

    def abort(self, member: SeekingMembership | None) -> None:
        """Aborts, and has the member read its records again. Its caller has an error to raise."""
        try:
            try:
                self._calls.wait(self._connection.call_limit)  # After Ctrl-C in `commit`.
                self._finish("cannot abort the transaction", self._client.abort_transaction)
            finally:
                self._open.release()
                if member is not None:
                    member.rewind()
        except GofkaError as error:
            log.warning("%s", error)

    def _send_offsets(self, member: SeekingMembership) -> list[confluent_kafka.TopicPartition]:
        offsets, group = member.transaction_offsets()
        try:
            if offsets:
                limit = self._connection.retry.limit
                send = self._client.send_offsets_to_transaction
                call = functools.partial(send, offsets, group, limit)
                self._calls.run(call, limit + _IDLE + _STEP, self._keep_connected)
        except Overdue:
            raise
        except KafkaException as cause:
            what = "the transaction was aborted, because its offsets were refused"
            raise self._failure(what, reason(cause)) from None
        return offsets

    def _keep_connected(self) -> None:
        """Keeps one connection busy, on which librdkafka can look for the group's coordinator."""
        with suppress(KafkaException):
            self._client.list_topics(timeout=_STEP)

    def _finish(self, what: str, call: Callable[[float], None]) -> None:
        try:
            self._call(call)
        except KafkaException as cause:
            raise self._failure(what, reason(cause)) from None

    def _call(self, call: Callable[[float], None]) -> None:
        """Repeats a call that can be resumed, for as long as the retry policy allows."""
        last: list[KafkaException] = []

        def attempt() -> None:
            try:
                call(_STEP)
            except KafkaException as cause:
                last[:] = [cause]
                raise GofkaError("", retriable=reason(cause).retriable()) from None

        try:
            self._connection.retry.run(attempt)
        except GofkaError:
            raise last[0] from None

    def _failure(self, what: str, error: KafkaError) -> TransactionError:
        if error.code() in (KafkaError._FATAL, KafkaError._STATE):
            error = self._connection.fatal or error
        failure = explain(TransactionError, what, error)
        failure.retriable = error.txn_requires_abort()
        return failure
