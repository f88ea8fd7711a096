"""Moves a loaded cluster of three Kafka brokers to three Gofka nodes, while leaders are killed."""

import itertools
import subprocess
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from confluent_kafka import Consumer, KafkaException
from pytest_gofka import Broker
from sources import LIMIT, Kafka, eventually, java, mirror, producer, read, rows, values

COUNTER = Path(__file__).parents[1] / "clients/streams/Counter.java"
WORDS = ["tea", "milk", "rice"]


class Applications:
    """They run on one cluster after the other. Each notes what was acknowledged or committed."""

    def __init__(self, home):
        self.home, self.numbers = home, itertools.count()
        self.acknowledged = {topic: [] for topic in ["orders", "payments", "stock", "lines"]}
        self.consumed = {"classic": [], "consumer": []}

    def start(self, cluster):
        self.stopping, self.pool = threading.Event(), ThreadPoolExecutor(4)
        self.tasks = [self.pool.submit(it, cluster) for it in [self.produce, self.transact]]
        self.tasks += [self.pool.submit(self.consume, cluster, it) for it in self.consumed]
        state = self.home / f"streams-{next(self.numbers)}"
        self.streams = subprocess.Popen(java(COUNTER, cluster.bootstrap_servers, state))

    def stop(self):
        self.stopping.set()
        self.streams.kill()
        self.streams.wait()
        for task in self.tasks:
            task.result(LIMIT)

    def produce(self, cluster):
        sender = producer(cluster, enable_idempotence=True)

        def note(error, message):
            assert error is None
            self.acknowledged[message.topic()].append((message.key(), message.value().decode()))

        while not self.stopping.wait(0.01):
            number = next(self.numbers)
            sender.produce("orders", str(number), on_delivery=note)
            sender.produce("stock", str(number), str(number % 50), on_delivery=note)
            sender.produce("lines", WORDS[number % 3], on_delivery=note)
            sender.poll(0)
        assert sender.flush(LIMIT) == 0

    def transact(self, cluster):
        sender = producer(cluster, transactional_id="payments")
        sender.init_transactions(LIMIT)
        while not self.stopping.wait(0.05):
            sender.begin_transaction()
            batch = [str(next(self.numbers)) for _ in range(3)]
            for partition, value in enumerate(batch):
                sender.produce("payments", value, partition=partition)
            sender.flush(LIMIT)
            try:
                if int(batch[0]) % 4:
                    sender.commit_transaction(LIMIT)
                    self.acknowledged["payments"] += [(None, it) for it in batch]
                    continue
            except KafkaException as error:
                assert error.args[0].txn_requires_abort()
            sender.abort_transaction(LIMIT)

    def consume(self, cluster, protocol):
        """Counts a record when its offset is committed."""
        settings = {"group.id": protocol, "group.protocol": protocol, "enable.auto.commit": False}
        settings |= {
            "auto.offset.reset": "earliest",
            "bootstrap.servers": cluster.bootstrap_servers,
        }
        consumer, pending = Consumer(settings), {}
        consumer.subscribe(["orders"], on_assign=lambda *_: pending.clear())
        while pending or not self.stopping.is_set():
            messages = consumer.consume(50, 0.3) if not pending else consumer.consume(1, 0.3)
            pending |= {it.value().decode(): None for it in messages if not it.error()}
            try:
                if pending:
                    consumer.commit(asynchronous=False)
            except KafkaException:
                continue
            self.consumed[protocol] += pending
            pending.clear()
        consumer.close()

    def progress(self):
        """Waits until each application has done more."""
        lists = [*self.acknowledged.values(), *self.consumed.values()]
        goals = [len(it) + 100 for it in lists]
        eventually(lambda: all(len(it) >= goal for it, goal in zip(lists, goals)))


def test_nothing_is_lost_skipped_or_read_again(tmp_path):
    apps = Applications(tmp_path)
    with Kafka(tmp_path, nodes=3) as kafka, Broker(nodes=3, auto_create=False) as gofka:
        for topic in ["orders", "payments", "lines", "counts"]:
            kafka.run("topic", "create", topic, "--partitions=3")
        eager = ["-ccleanup.policy=compact", "-csegment.ms=1000", "-cmin.cleanable.dirty.ratio=0"]
        kafka.run("topic", "create", "stock", "--partitions=3", *eager)
        apps.start(kafka)
        try:
            apps.progress()
            eventually(lambda: rows(kafka, "consume", "counts", "-n1"))
            mirror(gofka, kafka, "*")
            for node in range(2):
                kafka.kill(node)
                gofka.faults.kill(node + 1)
                apps.progress()
                kafka.start(node)
                gofka.faults.start(node + 1)
                eventually(lambda: kafka.attempt("cluster", "wait", "--timeout=1s").returncode == 0)
        finally:
            apps.stop()
        gofka.run("mirror", "stop", "old", "--yes")
        kafka.kill(2)
        for node in [0, 2]:
            time.sleep(0.5)
            gofka.faults.kill(node + 1)
            gofka.faults.start(node + 1)
        gofka.run("mirror", "stop", "old", "--yes", "--wait")
        gofka.run("mirror", "verify", "old")
        topics = {it["topic"] for it in rows(gofka, "mirror", "describe", "old")}
        assert len([it for it in topics if it.startswith("counter-")]) == 2
        kafka.__exit__()
        apps.start(gofka)
        try:
            apps.progress()
            apps.stopping.set()
            apps.tasks[0].result(LIMIT)
            expected = Counter(value for _, value in apps.acknowledged["lines"])
            eventually(lambda: {it[2]: int(it[3]) for it in read(gofka, "counts")} == expected)
        finally:
            apps.stop()
        for topic in ["orders", "payments"]:
            assert sorted(values(gofka, topic)) == sorted(it for _, it in apps.acknowledged[topic])
        latest = {key.decode(): value for key, value in apps.acknowledged["stock"]}
        assert {it[2]: it[3] for it in read(gofka, "stock")} == latest
        for group, consumed in apps.consumed.items():
            ends = {it["partition"]: it["committed"] for it in rows(gofka, "group", "lag", group)}
            rest = [it[3] for it in read(gofka, "orders") if it[1] >= ends[it[0]]]
            assert sorted(consumed + rest) == sorted(values(gofka, "orders")), group
