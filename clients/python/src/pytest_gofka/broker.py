"""Starts `gofka dev`, and runs `gofka` commands against it."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .errors import GofkaDevError
from .faults import Faults

# No fault applies to this client ID, and its requests are not part of the activity.
_OWN_CLIENT = "-Xclient.id=gofka-dev"


@dataclass(frozen=True)
class Record:
    """A record in a topic."""

    partition: int
    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: list[tuple[str, bytes | None]]


def _find_program() -> str:
    """`GOFKA_BIN`, the program of the gofka-server wheel in this environment, or that in PATH."""
    given = os.environ.get("GOFKA_BIN")
    path = os.pathsep.join([sysconfig.get_path("scripts"), os.environ.get("PATH", "")])
    found = shutil.which(given or "gofka", path=path)
    if found is None:
        missing = f"GOFKA_BIN is {given}, which is not a program" if given else "gofka is missing"
        raise GofkaDevError(
            f"{missing}. Install the gofka-server wheel, put gofka in PATH, or set GOFKA_BIN to it"
        )
    return found


def _text(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def _to_json(data: bytes | str | None) -> object:
    return {"hex": data.hex()} if isinstance(data, bytes) else data


def _from_json(data: Any) -> bytes | None:
    if data is None:
        return None
    return data.encode() if isinstance(data, str) else bytes.fromhex(data["hex"])


class Broker:
    """A running `gofka dev`: one broker, or a cluster. Its data is deleted when it stops.

    The arguments are the flags of `gofka dev`. The broker also stops if this process is killed.
    """

    bootstrap_servers: str
    registry_url: str
    console_url: str
    #: Everything that a client needs to connect, by librdkafka's names.
    client_config: dict[str, str]
    #: The address of each node, by its ID.
    nodes: dict[int, str]
    #: The password of each user.
    passwords: dict[str, str]
    faults: Faults

    def __init__(
        self,
        *,
        nodes: int = 1,
        seed: str | Path | None = None,
        auto_create: bool = True,
        tls: bool = False,
        kafka_version: str | None = None,
        chaos: int | None = None,
        settings: Mapping[str, object] | None = None,
    ) -> None:
        values = {"nodes": nodes, "seed": seed, "kafka-version": kafka_version, "chaos": chaos}
        flags = [f"--{name}={value}" for name, value in values.items() if value is not None]
        flags += ["--tls"] * tls + ["--no-auto-create"] * (not auto_create)
        flags += [f"--set={name}={_text(value)}" for name, value in (settings or {}).items()]
        self._program = _find_program()
        self._log = tempfile.TemporaryFile()
        # In its own session, it survives a kill of this process group long enough to clean up.
        self._process = subprocess.Popen(
            [self._program, "dev", "--stop-on-eof", *flags],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._log,
            start_new_session=True,
        )
        try:
            self._read_addresses()
        except BaseException:
            self.stop()
            raise

    def _read_addresses(self) -> None:
        assert self._process.stdout is not None
        line = self._process.stdout.readline()
        if not line:
            self._process.wait()
            raise GofkaDevError(f"gofka dev did not start: {self.log().strip()}")
        ready = json.loads(line)
        self.bootstrap_servers = ready["bootstrap_servers"]
        self.registry_url, self.console_url = ready["registry"], ready["http"]
        self.client_config = ready["client_config"]
        self.nodes = {node["id"]: node["address"] for node in ready["nodes"]}
        self.passwords = {name: user["password"] for name, user in ready["users"].items()}
        self.faults = Faults(ready["faults"])
        self._connection = ["-b", self.bootstrap_servers]
        if "sasl.username" in self.client_config:
            user = ready["users"][self.client_config["sasl.username"]]
            self._connection += ["--command-config", user["settings"]]

    def __enter__(self) -> Broker:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> None:
        """Stops all nodes, deletes their data, and prints their warnings for pytest to capture."""
        if self._log.closed:
            return
        # A forked child process may hold the pipe open.
        self._process.terminate()
        self._process.communicate()
        sys.stderr.write(self.log())
        self._log.close()

    def log(self) -> str:
        """The warnings and errors of the nodes so far, and the faults of `chaos`."""
        # A seek would also move the position at which the nodes write.
        file = self._log.fileno()
        return os.pread(file, os.fstat(file).st_size, 0).decode(errors="replace")

    def run(self, *arguments: str, input: str = "") -> str:
        """Runs a `gofka` command against this broker, and returns its output."""
        end = arguments.index("--") if "--" in arguments else len(arguments)
        done = subprocess.run(
            [self._program, *arguments[:end], *self._connection, *arguments[end:]],
            input=input,
            capture_output=True,
            encoding="utf-8",
            env={name: it for name, it in os.environ.items() if not name.startswith("GOFKA_")},
        )
        if done.returncode != 0:
            raise GofkaDevError(done.stderr.strip())
        return done.stdout

    def create_topic(
        self, name: str, *, partitions: int = 1, config: Mapping[str, object] | None = None
    ) -> None:
        flags = [f"--config={key}={_text(value)}" for key, value in (config or {}).items()]
        self.run("topic", "create", f"--partitions={partitions}", *flags, "--", name)

    def produce(
        self,
        topic: str,
        values: Sequence[bytes | str | None],
        *,
        key: bytes | str | None = None,
        partition: int | None = None,
    ) -> None:
        """Writes a record for each value. No fault applies."""
        if isinstance(values, (str, bytes)):
            raise TypeError("values must be a list, with one element for each record")
        lines = [json.dumps({"key": _to_json(key), "value": _to_json(it)}) for it in values]
        flags = [] if partition is None else [f"--partition={partition}"]
        self.run(
            "produce", "--input=json", _OWN_CLIENT, *flags, "--", topic, input="\n".join(lines)
        )

    def records(self, topic: str) -> list[Record]:
        """The committed records, ordered by partition and offset. No fault applies."""
        output = self.run("consume", "--to=end", "--output=json", _OWN_CLIENT, "--", topic)
        found = [json.loads(line) for line in output.split("\n") if line]
        return [
            Record(
                it["partition"],
                it["offset"],
                it["timestamp"],
                _from_json(it["key"]),
                _from_json(it["value"]),
                [(name, _from_json(value)) for name, value in it["headers"]],
            )
            for it in sorted(found, key=lambda it: (it["partition"], it["offset"]))
        ]

    def wait_for_no_lag(self, group: str, *, timeout: float = 30) -> None:
        """Waits until the group has committed all records of its topics."""
        self.run("group", "lag", f"--wait={round(timeout * 1000)}ms", "--", group)
