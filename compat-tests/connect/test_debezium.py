"""Debezium copies a PostgreSQL table to a topic as Avro, and a sink connector reads that topic.

The broker is killed while a write has no response. Later, a new worker replaces the first one, and
has to find its connectors and their offsets in the broker.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from pathlib import Path

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext
from orders import Event, Orders
from pytest_gofka import Broker
from servers import HOST, Database, Worker, run_database, run_worker

TOPIC = "shop.public.orders"


def worker_settings(broker: Broker, exactly_once: bool) -> dict[str, object]:
    settings: dict[str, object] = {
        "bootstrap.servers": broker.bootstrap_servers,
        "group.id": "workers",
        "exactly.once.source.support": "enabled" if exactly_once else "disabled",
        "consumer.isolation.level": "read_committed",
        "offset.flush.interval.ms": 1000,
    }
    for store in ("config", "offset", "status"):
        settings[f"{store}.storage.topic"] = f"connect-{store}"
        settings[f"{store}.storage.replication.factor"] = -1
    for part in ("key", "value"):
        settings[f"{part}.converter"] = "gofka.compat.AvroConverter"
        settings[f"{part}.converter.schema.registry.url"] = broker.registry_url
    return settings


def source_settings(database: Database) -> dict[str, object]:
    return {
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "plugin.name": "pgoutput",
        "database.hostname": HOST,
        "database.port": database.port,
        "database.user": "postgres",
        "database.dbname": "postgres",
        "time.precision.mode": "connect",  # Dates get Avro's logical type.
        "topic.prefix": "shop",
        "topic.creation.default.partitions": 3,
        "topic.creation.default.replication.factor": -1,
    }


def read_events(broker: Broker) -> list[Event]:
    """Decodes the topic with Confluent's deserializer, which starts without cached schemas."""
    events = []
    with SchemaRegistryClient({"url": broker.registry_url}) as registry:
        decode = AvroDeserializer(registry)
        for record in broker.records(TOPIC):
            key = decode(record.key, SerializationContext(TOPIC, MessageField.KEY))["id"]
            value = decode(record.value, SerializationContext(TOPIC, MessageField.VALUE))
            if value is None:
                events.append(Event(key, None))
            else:
                events.append(Event(key, value["op"], value["before"], value["after"]))
    return events


def without_duplicates(events: Iterable[Event]) -> list[Event]:
    return list({repr(event): event for event in events}.values())


def wait_for_source(worker: Worker, broker: Broker, orders: Orders) -> None:
    def has_all() -> bool:
        worker.check_tasks()
        return len(without_duplicates(read_events(broker))) >= len(orders.events)

    worker.wait_until(has_all, f"the topic has {len(orders.events)} events")


def wait_for_sink(worker: Worker, file: Path, orders: Orders) -> None:
    expected = {(str(event.key), event.operation) for event in orders.events if event.operation}

    def has_all() -> bool:
        worker.check_tasks()
        text = file.read_text(errors="replace")  # The last line may be incomplete.
        return set(re.findall(r"\{id=(\d+),.*,op=(\w)", text)) == expected

    worker.wait_until(has_all, f"the sink has {len(expected)} events")


@pytest.mark.parametrize("exactly_once", [False, True], ids=["at_least_once", "exactly_once"])
def test_every_change_arrives(gofka_broker: Broker, tmp_path: Path, exactly_once: bool) -> None:
    broker = gofka_broker
    settings = worker_settings(broker, exactly_once)
    file = tmp_path / "sink.txt"
    file.touch()
    with run_database(tmp_path / "database") as database:
        orders = Orders(database)
        with run_worker(tmp_path, settings) as worker:
            worker.request("PUT", "/connectors/source/config", source_settings(database))
            wait_for_source(worker, broker, orders)
            sink = {"connector.class": "FileStreamSink", "topics": TOPIC, "file": str(file)}
            worker.request("PUT", "/connectors/sink/config", sink)
            orders.change()
            wait_for_sink(worker, file, orders)

            lost = broker.faults.add(api="Produce", topic=TOPIC, lose_response=True, always=True)
            orders.change()
            worker.wait_until(lambda: lost.hits > 0, "a write has no response")
            broker.faults.kill(1)
            orders.change()
            lost.remove()
            broker.faults.start(1)
            wait_for_source(worker, broker, orders)

            orders.add_column()
            orders.change()
            wait_for_sink(worker, file, orders)

        orders.change()
        with run_worker(tmp_path, settings) as worker:
            wait_for_sink(worker, file, orders)
            wait_for_source(worker, broker, orders)

    events = read_events(broker)
    print(f"{len(events)} records for {len(orders.events)} events")
    arrived = events if exactly_once else without_duplicates(events)
    # The sort is stable, so the events of each row have to be in order.
    assert sorted(arrived, key=lambda event: event.key) == orders.events
    with SchemaRegistryClient({"url": broker.registry_url}) as registry:
        assert registry.get_versions(f"{TOPIC}-key") == [1]
        assert registry.get_versions(f"{TOPIC}-value") == [1, 2]
    printed = broker.decoded_values(TOPIC)  # By `gofka consume --decode`.
    assert [value and value["op"] for value in printed] == [event.operation for event in events]
