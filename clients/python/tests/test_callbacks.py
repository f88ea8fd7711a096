"""Calls also end when callbacks, signal handlers or the garbage collector make them."""

from __future__ import annotations

import logging
import subprocess
import sys
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack
from typing import Callable

import pytest
from broker import LIMIT, ends, eventually
from gofka import AdminClient, Consumer, OffsetError, ProduceError, Producer, RetryPolicy
from pytest_gofka import Broker
from test_transactions import QUICK, fill

# librdkafka's own timeouts are longer than `LIMIT` here.
FORGETFUL = """
import gc, logging, signal, sys
from gofka import Consumer, GofkaError, RetryPolicy

logging.basicConfig(stream=sys.stdout)
_, bootstrap, group, protocol, ending = sys.argv
settings = {"group.protocol": protocol, "enable.auto.commit": True, "socket.timeout.ms": 300_000}
if protocol == "classic":
    settings["session.timeout.ms"] = 300_000
c = Consumer(bootstrap, group, ["in"], settings, retry=RetryPolicy(limit=10)).open()
next(c), next(c)
print("ready", flush=True)
sys.stdin.read()

def commit(*_):
    try:
        c.commit()
    except GofkaError as error:
        print(error)

if ending == "collected":
    del c
    gc.collect()
elif ending == "signal":
    signal.signal(signal.SIGALRM, commit)
    signal.alarm(3)
    c.close()
print("last line")
"""


def forget_consumers(outage: str) -> None:
    cases = [("classic", "collected"), ("classic", "exit"), ("classic", "signal")]
    cases += [("consumer", "collected"), ("consumer", "exit")]
    with Broker() as broker, ExitStack() as stack:
        fill(broker.bootstrap_servers, "in")
        # No automatic commit succeeds, so each consumer has one left to make.
        broker.faults.add(api="OffsetCommit", error="OFFSET_METADATA_TOO_LARGE", always=True)
        programs = []
        for case in cases:
            command = [sys.executable, "-c", FORGETFUL, broker.bootstrap_servers, "-".join(case)]
            pipe = subprocess.PIPE
            program = subprocess.Popen([*command, *case], stdin=pipe, stdout=pipe, text=True)
            stack.enter_context(program)
            stack.callback(program.kill)
            assert program.stdin is not None and program.stdout is not None
            assert "ready\n" in program.stdout
            programs.append((program, program.stdin, program.stdout))
        getattr(broker.faults, outage)(1)
        stack.callback(broker.reset)
        for _, stdin, _ in programs:
            stdin.close()
        for (_, ending), (program, _, stdout) in zip(cases, programs):
            assert program.wait(LIMIT) == 0
            before, after = stdout.read().split("last line")
            assert "has not left its group cleanly" in (after if ending == "exit" else before)
            assert ("the consumer is closed" in before) == (ending == "signal")


def test_closing_ends_while_the_broker_is_dead_or_hung() -> None:
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(forget_consumers, ["kill", "pause"]))


def once(work: Callable[[], object], outcome: Future[object]) -> None:
    if outcome.running() or outcome.done():
        return
    outcome.set_running_or_notify_cancel()
    try:
        outcome.set_result(work())
    except Exception as error:
        outcome.set_exception(error)


@pytest.mark.parametrize("fault", ["none", "slow", "refused", "hung", "dead"])
def test_a_commit_during_a_revocation(
    gofka_broker: Broker, caplog: pytest.LogCaptureFixture, fault: str
) -> None:
    """A log filter is the one way to run a program's code in the rebalance callback."""
    bootstrap = gofka_broker.bootstrap_servers
    faults = gofka_broker.faults
    fill(bootstrap, "in")
    settings = {**QUICK, "session.timeout.ms": 300_000, "socket.timeout.ms": 300_000}
    c = Consumer(bootstrap, "g", ["in"], settings).open()
    c._member()._retry = RetryPolicy(limit=0)  # Opening may need retries on a busy machine.
    outcome: Future[object] = Future()

    def commit() -> None:
        if fault != "dead":
            c._member()._connection._answer_limit = LIMIT
        if fault == "slow":
            faults.add(api="OffsetCommit", delay=0.5)
        elif fault == "refused":
            faults.add(api="OffsetCommit", error="GROUP_AUTHORIZATION_FAILED", always=True)
        elif fault == "hung":
            c._member()._call_limit = 1
            faults.add(api="OffsetCommit", delay=5 * LIMIT)
        elif fault == "dead":
            faults.kill(1)
        c.commit()

    def on_log(record: logging.LogRecord) -> bool:
        if record.getMessage().startswith("revoked"):
            once(commit, outcome)
        return True

    def poll() -> bool:
        c.poll(0.1)
        return outcome.done()

    assert [next(c).value for _ in range(3)] == [b"a", b"b", b"c"]
    caplog.set_level(logging.INFO, "gofka")
    logging.getLogger("gofka").addFilter(on_log)
    try:
        faults.rebalance("g")
        ends(lambda: eventually(poll, "the partition is revoked"))
    finally:
        logging.getLogger("gofka").removeFilter(on_log)
    if fault in ("none", "slow"):
        outcome.result()
        with AdminClient(bootstrap) as admin:
            assert admin.lag("g") == {("in", 0): 0}
    else:
        expected = "has not stored" if fault == "refused" else "cannot commit offsets"
        with pytest.raises(OffsetError, match=expected):
            outcome.result()
    if fault == "hung":
        faults.kill(1)
    gofka_broker.reset()
    c._member()._call_limit = LIMIT
    eventually(lambda: poll() and c.assignment() != [], "the consumer has its partition again")
    c.close()
    assert "has not left its group cleanly" not in caplog.text


@pytest.mark.parametrize("call", ["result", "flush", "send", "close"])
def test_a_callback_cannot_wait_for_its_producer(bootstrap: str, topic: str, call: str) -> None:
    opened: list[Producer] = []
    outcome: Future[object] = Future()

    def wait() -> None:
        delivery = p.send(topic, b"fills the buffer")
        if call == "send":
            p.send(topic, b"has no room")
        else:
            getattr(delivery if call == "result" else p, call)()

    def on_statistics(_: str) -> None:
        if opened:
            once(wait, outcome)

    settings = {"stats_cb": on_statistics, "statistics.interval.ms": 50}
    p = Producer(bootstrap, {**settings, "queue.buffering.max.messages": 1}).open()
    opened.append(p)
    with pytest.raises(ProduceError, match="on another thread"):
        outcome.result(LIMIT)
    p.close()
