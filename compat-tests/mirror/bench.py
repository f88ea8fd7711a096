"""Measures `gofka mirror` beside MirrorMaker 2: `bench.py GOFKA [PART...]`.

docs/design/performance/mirrors.md has the results. It needs the Python environment of the
package's tests, and Java.
"""

import os
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

from confluent_kafka import Consumer, TopicPartition
from sources import Kafka, accepts, eventually, java, producer, rows, send

GIGABYTES, ROUNDS = 0.5, 3
MIRROR_MAKER = """clusters=a,b
a.bootstrap.servers={}
b.bootstrap.servers={}
a->b.enabled=true
a->b.topics=bulk,steady
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
a->b.producer.override.batch.size=1000000
b.producer.batch.size=1000000
emit.heartbeats.enabled=false
replication.factor=1
"""
TOPICS = "offset-syncs.topic checkpoints.topic heartbeats.topic"
STORES = "offset.storage config.storage status.storage"


class WarmKafka(Kafka):
    flags = ["-Xmx1G"]


class Gofka(Kafka):
    """A node with default settings, except that it syncs as little as Kafka does."""

    def prepare(self):
        pass

    def spawn(self, name, *_):
        flags = [f"--addr={self.bootstrap_servers}", f"--log.dir={self.home}/data"]
        flags += ["--http.addr=127.0.0.1:0", "--raft.addr=127.0.0.1:0", "--durability=page-cache"]
        words = [os.environ["GOFKA_BIN"], *flags, "--log.level=warn"]
        self.processes[name] = subprocess.Popen(words)
        eventually(lambda: accepts(self.ports[0][0]))


@contextmanager
def started(kind):
    with tempfile.TemporaryDirectory() as home, kind(Path(home)) as cluster:
        yield cluster


def cpu(processes):
    fields = [Path(f"/proc/{it.pid}/stat").read_text().split()[13:15] for it in processes]
    return sum(int(ticks) for pair in fields for ticks in pair) / os.sysconf("SC_CLK_TCK")


def end(cluster, topic):
    done = cluster.attempt("topic", "describe", topic)
    found = rows(cluster, "topic", "describe", topic) if done.returncode == 0 else []
    return sum(it["high_watermark"] for it in found) if found else -1


def touch_memory():
    """On a virtual machine, the first use of a page costs several times as much as later uses."""
    with tempfile.TemporaryFile() as file:
        for _ in range(int(GIGABYTES * 6000)):
            file.write(bytes(1_000_000))


def cpu_per_gigabyte(source, target, processes):
    """The first round warms the JVMs up, and does not count."""
    figures, value = [], os.urandom(1000)
    for _ in range(ROUNDS + 1):
        touch_memory()
        before, sender = cpu(processes), producer(source, linger_ms=20)
        for _ in range(int(GIGABYTES * 20)):
            for number in range(50_000):
                sender.produce("bulk", value, partition=number % 3)
            sender.flush()
        goal = end(source, "bulk")
        while end(target, "bulk") < goal:
            time.sleep(0.5)
        figures.append((cpu(processes) - before) / GIGABYTES)
        source.run("topic", "trim", "bulk", "--before=end", "--yes")
    return figures[1:]


def lag_p99(source, target):
    """From a record's acknowledgement by the source until a consumer of the target has it."""
    consumer = Consumer({"bootstrap.servers": target.bootstrap_servers, "group.id": "lag"})
    consumer.assign([TopicPartition("steady", 0, max(end(target, "steady"), 0))])
    sender, lags = producer(source, linger_ms=0), []
    for _ in range(1_500):
        send(sender, "steady", ["x" * 1000])
        acknowledged = time.monotonic()
        assert consumer.poll(60).value()
        lags.append((time.monotonic() - acknowledged) * 1000)
        time.sleep(0.002)
    consumer.close()
    return [statistics.quantiles(lags[500:], n=100)[98]]


def show(name, figures):
    middle, least, most = statistics.median(figures), min(figures), max(figures)
    print(f"{name}: median {middle:.3f}, {least:.3f} to {most:.3f}", flush=True)


def copy(source):
    source.run("topic", "create", "bulk", "--partitions=3", "-csegment.bytes=100MB")
    source.run("topic", "create", "steady", "--partitions=1")
    with started(Gofka) as gofka:
        gofka.run("mirror", "create", "old", "--source", source.bootstrap_servers, "--wait")
        show("Gofka, CPU-s per GB", cpu_per_gigabyte(source, gofka, gofka.processes.values()))
        show("Gofka, p99 lag in ms", lag_p99(source, gofka))
    with started(WarmKafka) as target:
        file = target.home / "mirror.properties"
        factors = [f"{it}.replication.factor=1\n" for it in f"{TOPICS} {STORES}".split()]
        addresses = source.bootstrap_servers, target.bootstrap_servers
        file.write_text(MIRROR_MAKER.format(*addresses) + "".join(factors))
        source.run("topic", "delete", "bulk", "steady", "--yes")
        source.run("topic", "create", "bulk", "--partitions=3", "-csegment.bytes=100MB")
        source.run("topic", "create", "steady", "--partitions=1")
        words = ["org.apache.kafka.connect.mirror.MirrorMaker", file, "--clusters", "b"]
        maker = java(*words, jars="apache-kafka-4.3", flags=["-Xmx1G"])
        target.processes["maker"] = subprocess.Popen(maker)
        eventually(lambda: end(target, "steady") == 0)
        figures = cpu_per_gigabyte(source, target, target.processes.values())
        show("MirrorMaker 2 and its target, CPU-s per GB", figures)
        show("MirrorMaker 2, p99 lag in ms", lag_p99(source, target))


def pause(source):
    """From the last write to the source until the first write to Gofka."""
    topics, pauses = [f"moved{number}" for number in range(5)], []
    source.run("topic", "create", *topics, "--partitions=3")
    with started(Gofka) as gofka:
        words = ["old", "--source", source.bootstrap_servers, "--topics=moved*", "--wait"]
        gofka.run("mirror", "create", *words)
        old, new = producer(source), producer(gofka)
        for topic in topics:
            send(old, topic, ["x" * 1000] * 1000)
            stopped = time.monotonic()
            gofka.run("mirror", "stop", "old", f"--topics={topic}", "--yes", "--wait")
            send(new, topic, ["y"])
            pauses.append(time.monotonic() - stopped)
    show("Pause of writes at a cut-over, in s", pauses)


def idle(source):
    for first in range(0, 100, 20):
        source.run(
            "topic", "create", *(f"idle{first + it}" for it in range(20)), "--partitions=100"
        )
    eventually(lambda: end(source, "idle99") == 0)
    with started(Gofka) as gofka:
        words = ["old", "--source", source.bootstrap_servers, "--topics=idle*", "--wait"]
        gofka.run("mirror", "create", *words)
        for name in ["10,000 idle mirrored partitions", "The same partitions after their cut-over"]:
            time.sleep(6)
            before = cpu(gofka.processes.values())
            time.sleep(20)
            show(f"{name}, % of a core", [(cpu(gofka.processes.values()) - before) * 5])
            if "after" not in name:
                gofka.run("mirror", "delete", "old", "--yes")


if __name__ == "__main__":
    os.environ["GOFKA_BIN"], *names = sys.argv[1:]
    with started(WarmKafka) as kafka:
        for part in [copy, pause, idle]:
            if not names or part.__name__ in names:
                part(kafka)
