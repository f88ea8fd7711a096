"""Run with `pytest`, after `pip install pytest ./clients/python` and with `gofka` in PATH."""

import threading

import billing
import pytest


def total_charged(broker, handle):
    broker.produce("orders", ["250"], key="order-1")
    ledger, stop = billing.open_ledger(), threading.Event()
    config = {**broker.client_config, "heartbeat.interval.ms": 100}
    consumer = threading.Thread(target=billing.run, args=(config, ledger, handle, stop))
    consumer.start()
    try:
        broker.wait_for_no_lag("billing", topics=["orders"])
    finally:
        stop.set()
        consumer.join()
    return ledger.execute("SELECT sum(cents) FROM charges").fetchone()[0]


def test_the_bug_hides_on_a_healthy_broker(gofka_broker):
    assert total_charged(gofka_broker, billing.charge) == 250


@pytest.mark.xfail(strict=True, raises=AssertionError, reason="the customer pays 500")
def test_a_failed_commit_shows_the_bug(gofka_broker):
    gofka_broker.faults.add(api="OffsetCommit", error="REBALANCE_IN_PROGRESS")
    assert total_charged(gofka_broker, billing.charge) == 250


def test_the_fix_survives_a_failed_commit(gofka_broker):
    fault = gofka_broker.faults.add(api="OffsetCommit", error="REBALANCE_IN_PROGRESS")
    assert total_charged(gofka_broker, billing.charge_once) == 250
    assert fault.hits == 1
