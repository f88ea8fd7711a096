"""Clients find a coordinator that has moved, and give up on one that does not respond."""

from __future__ import annotations

import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import pytest
import pytest_gofka
from broker import LIMIT, Broker, ends, eventually, free_port
from gofka import (
    AdminClient,
    AvroTopic,
    Consumer,
    OffsetError,
    Producer,
    Registry,
    RetryPolicy,
    SchemaError,
    TransactionError,
)
from test_transactions import QUICK, committed, fill

TRANSACTIONAL = {"transactional.id": "copier"}
IMPATIENT = {"socket.timeout.ms": 2000}


def copy_one(p: Producer, c: Consumer) -> None:
    with p.transaction(c):
        p.send("out", next(c).value)


def has_pending_calls() -> bool:
    return any(thread.name == "gofka-call" for thread in threading.enumerate())


def test_a_coordinator_leaves_the_cluster(gofka_cluster: pytest_gofka.Broker) -> None:
    bootstrap = gofka_cluster.bootstrap_servers
    fill(bootstrap, "in")
    gofka_cluster.create_topic("out")
    # Only the group moves with node 2. Any new connection would end librdkafka's wait by chance.
    gofka_cluster.faults.move_leader("out", to=1)
    gofka_cluster.faults.move_coordinator(transactional_id="copier", to=1)
    gofka_cluster.faults.move_coordinator(group="g", to=2)
    with Producer(bootstrap, TRANSACTIONAL) as p, Consumer(bootstrap, "g", ["in"], QUICK) as c:
        copy_one(p, c)
        gofka_cluster.faults.stop(2)
        client = p._open_outbox()._client
        eventually(lambda: 2 not in client.list_topics(timeout=LIMIT).brokers, "node 2 is gone")
        ends(partial(copy_one, p, c))
    assert committed(bootstrap, "out") == [b"a", b"b"]


def test_a_broker_returns_at_another_address(tmp_path: Path) -> None:
    broker = Broker(tmp_path)
    port = free_port()
    both = f"{broker.bootstrap},127.0.0.1:{port}"
    try:
        fill(both, "in")
        p = Producer(both, TRANSACTIONAL)
        with p, Consumer(both, "g", ["in"], QUICK) as c, AdminClient(both, IMPATIENT) as admin:
            copy_one(p, c)
            admin.lag("g")
            broker.kill()
            broker.move(port)
            broker.start()
            assert "in" in admin.topics()
            ends(partial(copy_one, p, c))
            assert committed(both, "out") == [b"a", b"b"]
            eventually(lambda: admin.lag("g") == {("in", 0): 1}, "two records are committed")
    finally:
        broker.kill()


def test_calls_end_without_a_response(
    gofka_broker: pytest_gofka.Broker, caplog: pytest.LogCaptureFixture
) -> None:
    """By itself, librdkafka would wait for longer than `ends` allows."""
    bootstrap = gofka_broker.bootstrap_servers
    fill(bootstrap, "in")
    for api in ("OffsetCommit", "TxnOffsetCommit"):
        gofka_broker.faults.add(api=api, delay=5 * LIMIT, always=True)
    brief = RetryPolicy(limit=5)
    late = Consumer(bootstrap, "commit", ["in"], QUICK, retry=brief)

    def commit() -> None:
        next(late)
        with pytest.raises(OffsetError, match="no response within") as told:
            late.commit()
        assert told.value.retriable
        assert late.poll(0) is None

    def close() -> None:
        settings = {**QUICK, "enable.auto.commit": True}
        with Consumer(bootstrap, "close", ["in"], settings, retry=brief) as c:
            assert [next(c).value, next(c).value] == [b"a", b"b"]
        assert "has not left its group cleanly" in caplog.text

    def transaction() -> None:
        p = Producer(bootstrap, {**TRANSACTIONAL, "connections.max.idle.ms": 0}, retry=brief)
        with p, Consumer(bootstrap, "copy", ["in"], QUICK) as c:
            with pytest.raises(TransactionError, match="cannot be committed, so close") as told:
                copy_one(p, c)
        assert not told.value.retriable

    def schema() -> None:
        with socket.create_server(("127.0.0.1", 0)) as silent:
            url = f"http://127.0.0.1:{silent.getsockname()[1]}"
            with Registry(url, {"max.retries": 0}) as registry:
                with pytest.raises(SchemaError, match="does not respond"):
                    AvroTopic("in", registry=registry).encode({})

    with late, ThreadPoolExecutor(4) as pool:
        list(pool.map(ends, [commit, close, transaction, schema]))
        gofka_broker.faults.clear()
        gofka_broker.faults.kill(1)
        gofka_broker.faults.start(1)
        eventually(lambda: not has_pending_calls(), "the overdue calls end")
        late.commit()
        assert late.poll(LIMIT) is not None
