"""A consumer that charges a customer for each order. docs/guides/testing.md explains its bug."""

from __future__ import annotations

import sqlite3
import threading
from typing import Any, Callable

from confluent_kafka import Consumer, KafkaException, Message

Charge = Callable[[sqlite3.Connection, Message], None]


def open_ledger() -> sqlite3.Connection:
    ledger = sqlite3.connect(":memory:", check_same_thread=False)
    ledger.execute("CREATE TABLE charges (order_id TEXT, cents INTEGER)")
    return ledger


def charge(ledger: sqlite3.Connection, order: Message) -> None:
    """The bug: an order that is delivered again is charged again."""
    ledger.execute("INSERT INTO charges VALUES (?, ?)", (order.key(), int(order.value() or 0)))


def charge_once(ledger: sqlite3.Connection, order: Message) -> None:
    """The fix: the ledger itself knows which orders have been charged."""
    if not ledger.execute("SELECT 1 FROM charges WHERE order_id = ?", (order.key(),)).fetchone():
        charge(ledger, order)


def run(
    config: dict[str, Any], ledger: sqlite3.Connection, handle: Charge, stop: threading.Event
) -> None:
    group = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
    consumer = Consumer({**config, **group})
    consumer.subscribe(["orders"])
    while not stop.is_set():
        order = consumer.poll(0.1)
        if order is None or order.error():
            continue
        with ledger:
            handle(ledger, order)
        try:
            consumer.commit(order, asynchronous=False)
        except KafkaException as error:
            print(f"the commit failed, and the next one will include this offset: {error}")
    consumer.close()
