"""The synchronous producer, and the delivery result of each record."""

from __future__ import annotations

import functools
import threading
from contextlib import contextmanager, suppress
from types import TracebackType
from typing import Any, Callable, Iterable, Iterator, List, Optional, Type, TypeVar, Union, overload

import confluent_kafka
from confluent_kafka import KafkaError

from .async_producer import AsyncProducer
from .batch import Value, acknowledged, attempt, encoded, outgoing
from .connection import Addresses, Connection, Settings, log
from .consumer import Consumer
from .errors import GofkaError, ProduceError, explain
from .message import AnyHeaders, Data, Message, read
from .outbox import Full, Outbox
from .retry import RetryPolicy
from .topics import Topic

T = TypeVar("T")

_STEP = 0.2  # Seconds after which a full buffer is looked at again.


class _Untold:
    """Records that were not acknowledged since the last `flush`, and that nobody has asked for."""

    count = 0
    last: Optional[KafkaError] = None


class Delivery:
    """The pending result of sending one record."""

    __slots__ = ("_error", "_producer", "_record", "_untold")

    def __init__(self, producer: Producer) -> None:
        self._producer = producer
        self._record: Optional[confluent_kafka.Message] = None
        self._error: Optional[KafkaError] = None
        self._untold: Optional[_Untold] = None

    def done(self) -> bool:
        """Whether the record has been acknowledged or has failed."""
        return self._record is not None

    def result(self, timeout: Optional[float] = None) -> Message:
        """Waits for the acknowledgement, and returns the record with its partition and offset.

        Raises a `ProduceError` if the record failed or if `timeout` seconds have passed. After a
        timeout the record is still in flight, so sending it again would create a duplicate.
        """
        if not self.done() and not self._producer._wait(self.done, timeout):
            raise ProduceError(f"the record is still not acknowledged after {timeout} s")
        if not self.done():
            raise ProduceError("the producer was closed before the record was acknowledged")
        assert self._record is not None
        if self._error is None:
            return read(self._record)
        with self._producer._progress:
            if self._untold is not None:
                self._untold.count -= 1
                self._untold = None
        raise explain(ProduceError, f"cannot send to {self._record.topic()}", self._error)

    def _report(self, error: Optional[KafkaError], record: confluent_kafka.Message) -> None:
        if error is not None:
            error = self._producer._open_outbox().cause(error)
            with self._producer._progress:
                self._error = error
                self._untold = self._producer._untold
                self._untold.count += 1
                self._untold.last = error
        self._record = record


class Producer:
    """Sends records. It is thread-safe, and one producer is enough for a whole program.

        with Producer("localhost:9092") as p:
            p.send("orders", b"one coffee")

    Leaving the `with` block waits until all records are acknowledged. It raises a `ProduceError`
    for records that failed, unless `result` has already raised the error. `async with` returns an
    `AsyncProducer`. `settings` are librdkafka settings, such as `{"compression.type": "zstd"}`.
    """

    def __init__(
        self,
        bootstrap: Optional[Addresses] = None,
        settings: Optional[Settings] = None,
        *,
        retry: RetryPolicy = RetryPolicy(),
    ) -> None:
        self._arguments = (bootstrap, settings, retry)
        self._outbox: Optional[Outbox] = None
        self._asynchronous: Optional[AsyncProducer] = None
        self._entered = False
        self._progress = threading.Condition()
        self._untold = _Untold()

    def open(self) -> Producer:
        """Connects to the brokers, unless already open. `with` calls this for you."""
        with self._progress:
            if self._outbox is None or not self._outbox.is_open():
                self._outbox = Outbox(Connection(*self._arguments), self._answered)
        return self

    @overload
    def send(
        self,
        topic: str,
        value: Data,
        key: Data = None,
        headers: AnyHeaders = (),
        *,
        partition: Optional[int] = None,
        timestamp_ms: Optional[int] = None,
    ) -> Delivery: ...
    @overload
    def send(
        self,
        topic: Topic[T],
        value: Optional[T],
        key: Data = None,
        headers: AnyHeaders = (),
        *,
        partition: Optional[int] = None,
        timestamp_ms: Optional[int] = None,
    ) -> Delivery: ...
    def send(
        self,
        topic: Union[str, Topic[Any]],
        value: Any,
        key: Data = None,
        headers: AnyHeaders = (),
        *,
        partition: Optional[int] = None,
        timestamp_ms: Optional[int] = None,
    ) -> Delivery:
        """Queues a record, which is sent shortly afterwards in a batch with other records.

        The call returns immediately, unless the buffer is full (`queue.buffering.max.messages` or
        `queue.buffering.max.kbytes`); then it waits for free space. Records with the same key go to
        the same partition and stay in order. Strings are encoded as UTF-8. If a record cannot be
        sent, for example because it is too large, this call or `result` raises a `ProduceError`.
        A `Topic` encodes the value first. None is always a tombstone.
        """
        if isinstance(topic, Topic):
            topic, value = topic.name, None if value is None else topic.encode(value)
        delivery = Delivery(self)
        outbox = self._open_outbox()
        while True:
            try:
                outbox.put(delivery._report, topic, value, key, headers, partition, timestamp_ms)
                return delivery
            except Full:
                outbox.check_may_wait()
                with self._progress:
                    self._progress.wait(_STEP)

    @overload
    def send_batch(self, topic: str, values: Iterable[Value]) -> List[Message]: ...
    @overload
    def send_batch(self, topic: Topic[T], values: Iterable[T]) -> List[Message]: ...
    def send_batch(
        self, topic: Union[str, Topic[Any]], values: Iterable[Any]
    ) -> List[Message]:
        """Sends all records, waits for their acknowledgements, and returns them in order.

        For a `Message`, the value, key, headers and timestamp are sent. If some records fail, this
        raises a `BatchError`, whose `results` show which ones.
        """
        if isinstance(topic, Topic):
            values, topic = encoded(topic, values), topic.name
        sent = [
            attempt(functools.partial(self.send, topic, value, key, headers, timestamp_ms=time))
            for value, key, headers, time, *_ in outgoing(values)
        ]
        results = [attempt(one.result) if isinstance(one, Delivery) else one for one in sent]
        return acknowledged(results)

    @contextmanager
    def transaction(self, consumer: Optional[Consumer] = None) -> Iterator[None]:
        """Commits all records that are sent in the block, or none if the block raises.

        The producer needs a `transactional.id`. With a `consumer`, the offsets of the records that
        it has returned are committed in the same transaction, and an abort makes it read them
        again. Raises a `ProduceError`, such as a `TransactionError`, if the commit fails.
        """
        transactions = self._open_outbox().transactions()
        member = None if consumer is None else consumer._member()
        transactions.begin(member)
        try:
            yield
            self.flush()
        except BaseException:
            try:
                with suppress(ProduceError):  # The records are withdrawn anyway.
                    self.flush()
            finally:
                transactions.abort(member)
            raise
        transactions.commit(member)

    def flush(self, timeout: Optional[float] = None) -> None:
        """Waits until no record is in flight. Raises a `ProduceError` for records that failed."""
        outbox = self._open_outbox()
        outbox.hurry()
        if not self._wait(lambda: len(outbox) == 0, timeout):
            late = f"{len(outbox)} records are still not acknowledged after {timeout} s"
            raise ProduceError(late, retriable=True)
        with self._progress:
            untold, self._untold = self._untold, _Untold()
        if untold.count and untold.last is not None:
            what = f"records that were not acknowledged: {untold.count}; last error"
            raise explain(ProduceError, what, untold.last)

    def close(self) -> None:
        """Calls `flush` and closes the producer. `with` calls this for you."""
        if self._outbox is None or not self._outbox.is_open():
            return
        try:
            self.flush()
        finally:
            self._outbox.close()
            self._answered()  # Who still waits for a record hears that it was given up.

    def __enter__(self) -> Producer:
        with self._progress:
            if self._entered:
                raise GofkaError(
                    "the producer is already open in a `with` block: share that block's `p`"
                )
            self.open()
            self._entered = True
        return self

    def __exit__(
        self,
        kind: Optional[Type[BaseException]],
        error: Optional[BaseException],
        trace: Optional[TracebackType],
    ) -> None:
        try:
            self.close()
        except ProduceError as lost:
            if error is None:
                raise
            log.error("%s", lost)
        finally:
            self._entered = False

    async def __aenter__(self) -> AsyncProducer:
        if self._asynchronous is None:
            bootstrap, settings, retry = self._arguments
            self._asynchronous = AsyncProducer(bootstrap, settings, retry=retry)
        return await self._asynchronous.__aenter__()

    async def __aexit__(
        self,
        kind: Optional[Type[BaseException]],
        error: Optional[BaseException],
        trace: Optional[TracebackType],
    ) -> None:
        assert self._asynchronous is not None
        await self._asynchronous.__aexit__(kind, error, trace)

    def _open_outbox(self) -> Outbox:
        if self._outbox is not None:
            self._outbox.check_process()
            return self._outbox
        if self._asynchronous is not None:
            raise GofkaError("write `async with Producer(...) as p`, and use that `p`")
        raise GofkaError("open the producer first: `with Producer(...) as p`")

    def _answered(self) -> None:
        with self._progress:
            self._progress.notify_all()

    def _wait(self, done: Callable[[], bool], timeout: Optional[float]) -> bool:
        outbox = self._open_outbox()  # Raises after a fork, where no answer would ever come.
        if timeout is None and not done() and outbox.is_open():
            outbox.check_may_wait()
        with self._progress:
            return self._progress.wait_for(lambda: done() or not outbox.is_open(), timeout)
