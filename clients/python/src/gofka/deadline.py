"""Deadlines for the calls of librdkafka that take no timeout, or that do not keep it.

Such a call runs on a thread of its own. It cannot be cancelled, so after its deadline it continues
in the background, and the client's next call has to wait for it.
"""

from __future__ import annotations

import functools
import os
import sys
import threading
import time
from concurrent.futures import Future, wait
from queue import SimpleQueue
from typing import Any, Callable, TypeVar

from confluent_kafka import KafkaError, KafkaException

T = TypeVar("T")

_STEP = 1.0  # Seconds between two calls of `meanwhile`.


class Overdue(KafkaException):
    """A call has not returned in time. It may still take effect."""

    def __init__(self, limit: float) -> None:
        text = f"no response within {limit:g} s; check that the brokers are running"
        super().__init__(KafkaError(KafkaError._TIMED_OUT, text))


class BlockingCalls:
    """Runs the blocking calls of one client, one after the other."""

    def __init__(self) -> None:
        self._last: Future[Any] | None = None
        if sys.version_info[:2] == (3, 12):  # It starts no threads in exit handlers.
            _spare_thread(os.getpid())

    def wait(self, limit: float) -> bool:
        """Waits until no call is running. Returns False if one still is after `limit` seconds."""
        return self._last is None or bool(wait([self._last], limit).done)

    def run(
        self, call: Callable[[], T], limit: float, meanwhile: Callable[[], None] = lambda: None
    ) -> T:
        """Returns the result of `call`, or raises `Overdue` after `limit` seconds."""
        earlier = [] if self._last is None else [self._last]
        outcome: Future[T] = Future()

        def work() -> None:
            wait(earlier)
            earlier.clear()
            try:
                outcome.set_result(call())
            except BaseException as error:
                outcome.set_exception(error)

        if not _start(work):
            return call()
        self._last = outcome
        end = time.monotonic() + limit
        while wait([outcome], _STEP).not_done:
            if time.monotonic() >= end:
                raise Overdue(limit)
            meanwhile()
        if self._last is outcome:
            self._last = None  # An exception in it would keep the client alive.
        return outcome.result()


def _start(work: Callable[[], None]) -> bool:
    """Returns False if no other thread can run it, because the program is exiting."""
    if sys.is_finalizing():
        return False
    try:
        # The threads of an executor would keep the program from exiting.
        threading.Thread(target=work, name="gofka-call", daemon=True).start()
    except RuntimeError:
        try:
            _spare_thread(os.getpid()).put(work)
        except RuntimeError:
            return False
    return True


@functools.cache
def _spare_thread(_process: int) -> SimpleQueue[Callable[[], None]]:
    """The queue of a thread that is started once in each process."""
    calls: SimpleQueue[Callable[[], None]] = SimpleQueue()

    def serve() -> None:
        while True:
            calls.get()()

    threading.Thread(target=serve, name="gofka-spare", daemon=True).start()
    return calls
