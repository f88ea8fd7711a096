"""Three nodes with TLS and backups, which mirror a fourth and forget everything within minutes."""

from __future__ import annotations

import os
import resource
import ssl
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from confluent_kafka.admin import AdminClient
from node import Node
from programs import free_port, output
from rest_client import Api

KEEP_MS = 60_000
CHECK_MS = 5_000
SETTINGS = {
    "auto.create.topics.enable": "false",
    "log.cleaner.delete.retention.ms": CHECK_MS,
    # Otherwise the backup of each compacted partition keeps up to 1 MiB of replaced records.
    "log.cleaner.max.compaction.lag.ms": KEEP_MS,
    "log.cleaner.min.cleanable.ratio": 0.1,
    "log.level": "warn",
    "log.retention.check.interval.ms": CHECK_MS,
    "log.retention.ms": KEEP_MS,
    "log.roll.ms": 20_000,
    "log.segment.delete.delay.ms": CHECK_MS,
    "max.incremental.fetch.session.cache.slots": 100,
    "metadata.log.max.record.bytes.between.snapshots": 65_536,
    "offsets.retention.check.interval.ms": CHECK_MS,
    "offsets.retention.minutes": 1,
    "offsets.topic.num.partitions": 3,
    "producer.id.expiration.check.interval.ms": CHECK_MS,
    "producer.id.expiration.ms": KEEP_MS,
    "share.coordinator.cold.partition.snapshot.interval.ms": CHECK_MS,
    "share.coordinator.state.topic.num.partitions": 3,
    "share.coordinator.state.topic.prune.interval.ms": CHECK_MS,
    "transaction.remove.expired.transaction.cleanup.interval.ms": CHECK_MS,
    "transaction.state.log.num.partitions": 3,
    "transactional.id.expiration.ms": KEEP_MS,
}
BACKUPS = {
    "log.remote.storage.enable": "true",
    "remote.backup.interval.ms": 10_000,
    "remote.backup.retention.ms": 30_000,
    "remote.log.manager.task.interval.ms": CHECK_MS,
    "remote.storage.delete.delay.ms": 15_000,
    "remote.storage.scrub.interval.ms": KEEP_MS,
}
CERTIFICATE = (
    "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=soak"
    " -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE"
    " -keyout node.pem -out node.pem"
)


class SoakNode(Node):
    """Commands and the mirror use its plaintext listener, and all other clients TLS."""

    def __init__(self, home: Path, number: int, settings: dict[str, object]) -> None:
        self.name = f"node-{number}"
        self.directory = home / self.name
        flags = [f"--{key}={value}" for key, value in settings.items()]
        super().__init__(os.environ["GOFKA_BIN"], self.directory, f"--node.id={number}", *flags)
        secured, pem = f"127.0.0.1:{free_port()}", str(home / "node.pem")
        self.flags.remove(f"--addr={self.address}")
        self.flags.append(f"--listeners=PLAINTEXT://{self.address},SSL://{secured}")
        self.flags.append(f"--ssl.keystore.location={pem}")
        self.api = Api(f"127.0.0.1:{self.http_port}", tls=ssl.create_default_context(cafile=pem))
        self.client: dict[str, Any] = {
            "bootstrap.servers": secured,
            "security.protocol": "SSL",
            "ssl.ca.location": pem,
            "log_level": 3,
        }

    def start(self) -> None:
        super().start()
        self.admin = AdminClient(self.client)


class Cluster:
    def __init__(self, home: Path, stack: ExitStack) -> None:
        """The nodes run until `stack` is closed."""
        # The nodes inherit this limit, so their caches of file handles fill during the warm-up.
        resource.setrlimit(resource.RLIMIT_NOFILE, (2048, 2048))
        output(*CERTIFICATE.split(), cwd=home)
        self.bucket = home / "bucket"
        settings = {**SETTINGS, **BACKUPS, "remote.storage.url": self.bucket.as_uri()}
        first = SoakNode(home, 1, settings)
        joining = {**settings, "join": first.raft_address}
        self.nodes = [first, SoakNode(home, 2, joining), SoakNode(home, 3, joining)]
        self.source = SoakNode(home, 4, SETTINGS)
        for node in [*self.nodes, self.source]:
            stack.enter_context(node)
        first.run("cluster", "wait", "--nodes=3")
        first.run("cert", "renew")  # Turns on TLS between the nodes.
        first.run("mirror", "create", "old", f"--source={self.source.address}")

    def backups(self) -> list[str]:
        """The first column of the list of backups, which identifies each."""
        listed = self.nodes[0].run("storage", "backups")
        return [line.split("\t")[0] for line in listed.splitlines()]
