"""Times `gofka dev`: `bench.py GOFKA KAFKA_JARS`. docs/design/performance/gofka-dev.md has results.

It needs the Python environment of the package's tests, and Java.
"""

import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from kafka import KafkaConsumer, KafkaProducer
from pytest_gofka import Broker

ROUNDS = 5
KAFKA_SETTINGS = """process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://127.0.0.1:{0},CONTROLLER://127.0.0.1:{1}
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:{1}
log.dirs={2}/data
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
group.initial.rebalance.delay.ms=0
"""
FRESH_BROKER_TESTS = """
import pytest
from confluent_kafka import Producer

@pytest.mark.parametrize("number", range(200))
def test_one_record(gofka_broker, number):
    producer, errors = Producer(gofka_broker.client_config), []
    producer.produce("orders", "a", on_delivery=lambda error, _: errors.append(error))
    assert (producer.flush(), errors) == (0, [None])
"""


def first_record(servers):
    """Writes a record to a new topic, and reads it in a group."""
    settings = {"bootstrap_servers": servers, "retry_backoff_ms": 10}
    producer = KafkaProducer(**settings)
    producer.send("orders", b"a").get(60)
    consumer = KafkaConsumer("orders", group_id="billing", auto_offset_reset="earliest", **settings)
    assert next(consumer).value == b"a"
    done = time.monotonic()
    consumer.close()
    producer.close()
    return done


def gofka():
    start = time.monotonic()
    with Broker() as broker:
        return first_record(broker.bootstrap_servers) - start


def three_nodes():
    start = time.monotonic()
    with Broker(nodes=3):
        return time.monotonic() - start


def apache_kafka(jars):
    with tempfile.TemporaryDirectory() as home:
        with socket.create_server(("127.0.0.1", 0)) as one:
            with socket.create_server(("127.0.0.1", 0)) as other:
                ports = [it.getsockname()[1] for it in (one, other)]
        file = Path(home, "server.properties")
        file.write_text(KAFKA_SETTINGS.format(*ports, home))
        java = ["java", "-Xmx1G", "-cp", f"{jars}/*"]
        quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        storage = ["kafka.tools.StorageTool", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c", file]
        subprocess.run([*java, *storage], check=True, **quiet)
        start = time.monotonic()
        with subprocess.Popen([*java, "kafka.Kafka", file], **quiet) as broker:
            try:
                while broker.poll() is None and not accepts(ports[0]):
                    time.sleep(0.01)
                return first_record(f"127.0.0.1:{ports[0]}") - start
            finally:
                broker.kill()


def accepts(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def fresh_brokers():
    with tempfile.TemporaryDirectory() as home:
        Path(home, "test_fresh.py").write_text(FRESH_BROKER_TESTS)
        start = time.monotonic()
        words = [sys.executable, "-m", "pytest", "-q", "-n2", home]
        subprocess.run(
            words, check=True, stdout=subprocess.DEVNULL, env=os.environ | {"TMPDIR": home}
        )
        seconds = time.monotonic() - start
        left = subprocess.run(["pgrep", "-f", f"{home}/gofka-dev-"], capture_output=True).stdout
        assert not left and not list(Path(home).glob("gofka-dev-*"))
        return seconds


def show(name, figures):
    print(
        f"{name}: median {statistics.median(figures):.3f}, {min(figures):.3f} to {max(figures):.3f}"
    )


if __name__ == "__main__":
    os.environ["GOFKA_BIN"], kafka_jars = sys.argv[1:]
    pairs = [(gofka(), apache_kafka(kafka_jars)) for _ in range(ROUNDS)]
    show("Gofka, seconds to the first record in a group", [pair[0] for pair in pairs])
    show("Apache Kafka, the same", [pair[1] for pair in pairs])
    show("Kafka's time divided by Gofka's", [theirs / ours for ours, theirs in pairs])
    show("Seconds until three nodes are ready", [three_nodes() for _ in range(ROUNDS)])
    show("Seconds for 200 tests with two workers", [fresh_brokers() for _ in range(2)])
