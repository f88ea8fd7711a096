"""Apache Kafka as the source of a mirror, and the client calls that the tests share."""

import json
import os
import re
import shlex
import socket
import struct
import subprocess
import time
import urllib.request
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from crc32c import crc32c

# Catches a hang.
LIMIT = 180
TOOLS = Path(os.environ.get("COMPAT_TOOLS", Path(__file__).parents[2] / "target/compat"))
QUICK = ["-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
NO_COORDINATOR = {
    KafkaError.NOT_COORDINATOR,
    KafkaError.COORDINATOR_NOT_AVAILABLE,
    KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
}


def java(*words, jars="apache-kafka", flags=QUICK):
    assert (TOOLS / jars).is_dir(), f"{TOOLS / jars} is missing; run cargo xtask setup"
    return ["java", *flags, "-cp", f"{TOOLS / jars}/*", *map(str, words)]


def eventually(condition):
    deadline = time.monotonic() + LIMIT
    while not (result := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.1)
    return result


def reserved_port():
    """A socket that keeps other tests from its port, which a server can still bind."""
    reservation = socket.socket()
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind(("127.0.0.1", 0))
    return reservation


def accepts(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Kafka:
    """A cluster in KRaft mode. `run` and `bootstrap_servers` are as in `pytest_gofka.Broker`."""

    jars, flags = "apache-kafka", QUICK

    def __init__(self, home, nodes=1, settings=""):
        self.home, self.processes = home, {}
        self.reservations = [[reserved_port() for _ in range(3)] for _ in range(nodes)]
        self.ports = [[it.getsockname()[1] for it in three] for three in self.reservations]
        self.bootstrap_servers = ",".join(f"127.0.0.1:{ports[0]}" for ports in self.ports)
        for node, ports in enumerate(self.ports):
            text = self.settings(node) + settings.format(*ports)
            (home / f"{node}.properties").write_text(text)

    def __enter__(self):
        try:
            self.prepare()
            self.start(*range(len(self.ports)))
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for node in list(self.processes):
            self.kill(node)

    def settings(self, node):
        (port, controller, _), replicas = self.ports[node], len(self.ports)
        voters = ",".join(f"{id}@127.0.0.1:{it[1]}" for id, it in enumerate(self.ports))
        return f"""process.roles=broker,controller
node.id={node}
listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}
controller.listener.names=CONTROLLER
controller.quorum.voters={voters}
log.dirs={self.home}/data{node}
auto.create.topics.enable=false
default.replication.factor={replicas}
min.insync.replicas={min(replicas, 2)}
group.initial.rebalance.delay.ms=0
log.cleaner.backoff.ms=200
offsets.topic.num.partitions=3
offsets.topic.replication.factor={replicas}
transaction.state.log.num.partitions=3
transaction.state.log.replication.factor={replicas}
transaction.state.log.min.isr=1
share.coordinator.state.topic.num.partitions=1
share.coordinator.state.topic.replication.factor={replicas}
share.coordinator.state.topic.min.isr=1
"""

    def prepare(self, *flags):
        words = ["kafka.tools.StorageTool", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", *flags, "-c"]
        for node in range(len(self.ports)):
            subprocess.run(java(*words, self.home / f"{node}.properties"), check=True)

    def spawn(self, name, *words):
        with open(self.home / f"{name}.log", "a") as log:
            command = java(*words, jars=self.jars, flags=self.flags)
            self.processes[name] = subprocess.Popen(command, stdout=log, stderr=log)

    def start(self, *nodes):
        for node in nodes:
            self.spawn(node, "kafka.Kafka", self.home / f"{node}.properties")
        for node in nodes:
            process, port = self.processes[node], self.ports[node][0]
            eventually(lambda it=process, port=port: it.poll() is not None or accepts(port))
            assert process.poll() is None, (self.home / f"{node}.log").read_text()
        eventually(lambda: self.attempt("topic", "list").returncode == 0)

    def kill(self, node):
        self.processes[node].kill()
        self.processes.pop(node).wait()

    def stop(self, node):
        self.processes[node].terminate()
        self.processes.pop(node).wait()

    def attempt(self, *arguments, input=""):
        words = [os.environ["GOFKA_BIN"], *arguments, "-b", self.bootstrap_servers]
        return subprocess.run(words, input=input, capture_output=True, text=True, timeout=LIMIT)

    def run(self, *arguments, input=""):
        done = self.attempt(*arguments, input=input)
        assert done.returncode == 0, done.stderr
        return done.stdout


class OldKafka(Kafka):
    """Release 2.1 with ZooKeeper."""

    jars = "apache-kafka-2.1"

    def settings(self, node):
        zookeeper = f"127.0.0.1:{self.ports[node][1]}"
        return super().settings(node) + (
            f"listeners=PLAINTEXT://127.0.0.1:{self.ports[node][0]}\nbroker.id={node}\n"
            f"zookeeper.connect={zookeeper}\nzookeeper.connection.timeout.ms=60000\n"
        )

    def prepare(self):
        file = self.home / "zookeeper.properties"
        address = f"clientPort={self.ports[0][1]}\nclientPortAddress=127.0.0.1"
        file.write_text(
            f"{address}\ndataDir={self.home}/zookeeper\ntickTime=500\nadmin.enableServer=false\n"
        )
        self.spawn("zookeeper", "org.apache.zookeeper.server.ZooKeeperServerMain", file)
        eventually(lambda: accepts(self.ports[0][1]))


def rows(cluster, *arguments):
    return [json.loads(line) for line in cluster.run(*arguments, "--output=json").splitlines()]


def attempt(broker, *arguments):
    """A command for a `Broker` that may fail, with its standard error."""
    words = [os.environ["GOFKA_BIN"], *map(str, arguments), "-b", broker.bootstrap_servers]
    return subprocess.run(
        words, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=LIMIT
    )


def mirror(broker, source, topics, *flags):
    """Creates the mirror `old`, and waits for the copy. Returns the notes."""
    words = ["--source", source.bootstrap_servers, "--topics", topics, "--wait", *flags]
    done = attempt(broker, "mirror", "create", "old", *words)
    assert done.returncode == 0, done.stderr
    return done.stderr


def state(broker, topic):
    found = rows(broker, "mirror", "describe", "old", "--topics", topic)
    return found[0] if found else {"state": None}


def cut_over(broker, *flags):
    return rows(broker, "mirror", "stop", "old", "--yes", "--wait", "--quiet-period=200ms", *flags)


def items(broker, *flags):
    """The rows of the readiness check, by item."""
    done = attempt(broker, "mirror", "check", "old", "--output=json", *flags)
    found = {row["item"]: row for row in map(json.loads, done.stdout.splitlines())}
    has_failed = any(row["state"] in ["missing", "unchecked"] for row in found.values())
    assert done.returncode == int(has_failed), done.stderr
    return found


def failures(broker, *flags):
    found = items(broker, *flags).items()
    return {key: row["state"] for key, row in found if row["state"] in ["missing", "unchecked"]}


def get(broker, path):
    return urllib.request.urlopen(broker.console_url.rstrip("/") + path).read().decode()


def assert_all_checks_name(broker, item):
    """Each command fails, and the console and the metrics show the item."""
    assert item in failures(broker)
    for command in [["mirror", "verify", "old"], ["mirror", "stop", "old", "--yes"], ["doctor"]]:
        done = attempt(broker, *command)
        assert done.returncode == 1 and f"{item} (" in done.stdout + done.stderr, done
    assert f"{item} (" in attempt(broker, "mirror", "delete", "old").stderr
    assert item in [row["item"] for row in json.loads(get(broker, "/console/api/mirrors"))["items"]]
    metric = r'readiness_items{mirror="old",state="(missing|unchecked)"} [1-9]'
    assert re.search(metric, get(broker, "/metrics"))
    assert rows(broker, "mirror", "list")[0]["state"] == "MIRRORING"


def follow_advice(broker, message, *flags):
    """Runs the command at the end of a message."""
    broker.run(*shlex.split(message.rsplit(": gofka ", 1)[1]), *flags)


def producer(cluster, **settings):
    settings = {name.replace("_", "."): value for name, value in settings.items()}
    return Producer({"bootstrap.servers": cluster.bootstrap_servers, **settings})


def send(sender, topic, records, **fields):
    """Sends values, or pairs of key and value."""
    errors = []
    for record in records:
        key, value = record if isinstance(record, tuple) else (None, record)
        sender.produce(topic, value, key, on_delivery=lambda it, _: errors.append(it), **fields)
    assert sender.flush(LIMIT) == 0
    assert not any(errors), errors


def read(cluster, topic):
    """The committed records, as partition, offset, key, value and timestamp."""
    found = rows(cluster, "consume", topic, "--to=end")
    fields = ["partition", "offset", "key", "value", "timestamp"]
    return sorted(tuple(it[name] for name in fields) for it in found)


def values(cluster, topic):
    return [it[3] for it in read(cluster, topic)]


def _at_coordinator(cluster, group, call):
    """librdkafka gives up on a coordinator that is still being elected, or is loading."""
    deadline = time.monotonic() + LIMIT
    while True:
        consumer = Consumer({"bootstrap.servers": cluster.bootstrap_servers, "group.id": group})
        try:
            return call(consumer)
        except KafkaException as error:
            if error.args[0].code() not in NO_COORDINATOR or time.monotonic() > deadline:
                raise
        finally:
            consumer.close()


def commit(cluster, group, topic, offset, **fields):
    def call(consumer):
        consumer.list_topics(topic, timeout=LIMIT)
        consumer.commit(offsets=[TopicPartition(topic, 0, offset, **fields)], asynchronous=False)

    _at_coordinator(cluster, group, call)


def committed(cluster, group, topic):
    partitions = [TopicPartition(topic, 0)]
    [found] = _at_coordinator(cluster, group, lambda it: it.committed(partitions, timeout=LIMIT))
    return found


def _call(cluster, key, version, before, topic, partition):
    """A request about partition 0. Returns what follows that number in the response."""
    name = struct.pack(">h", len(topic)) + topic.encode()
    body = struct.pack(">hhih", key, version, 1, 0) + before
    body += struct.pack(">i", 1) + name + struct.pack(">ii", 1, 0) + partition
    host, port = cluster.bootstrap_servers.split(":")
    with socket.create_connection((host, int(port)), LIMIT) as connection:
        connection.sendall(struct.pack(">i", len(body)) + body)
        with connection.makefile("rb") as stream:
            response = stream.read(struct.unpack(">i", stream.read(4))[0])
    return response[response.index(name) + len(name) + 8 :]


def raw_batches(cluster, topic, offset=0):
    """The bytes of partition 0 of a single broker."""
    limits = struct.pack(">iiiib", -1, 0, 0, 1 << 26, 0)
    rest = _call(cluster, 1, 4, limits, topic, struct.pack(">qi", offset, 1 << 26))
    assert rest[:2] == b"\0\0", rest[:2]
    aborted = max(struct.unpack_from(">i", rest, 18)[0], 0)
    return rest[26 + 16 * aborted :]


def raw_produce(cluster, topic, value, producer_id):
    """Sends the first batch of an idempotent producer. Returns the error code and the offset."""
    record = bytes([0, 0, 0, 1, 2 * len(value)]) + value + b"\0"
    now = int(time.time() * 1000)
    checked = struct.pack(">hiqqqhii", 0, 0, now, now, producer_id, 0, 0, 1)
    checked += bytes([2 * len(record)]) + record
    batch = struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, crc32c(checked)) + checked
    before = struct.pack(">hhi", -1, -1, 60_000)
    rest = _call(cluster, 0, 3, before, topic, struct.pack(">i", len(batch)) + batch)
    return struct.unpack_from(">hq", rest)
