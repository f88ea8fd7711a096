"""Starts and stops `gofka dev`."""

from __future__ import annotations

import json
import os
import shutil
import socket
import subprocess
import sys
import sysconfig
import tempfile
import warnings
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from .commands import Commands, setting_text
from .errors import HANG_LIMIT, GofkaDevError
from .faults import Faults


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


def _listens(address: str) -> bool:
    host, _, port = address.rpartition(":")
    with suppress(OSError), socket.create_connection((host, int(port)), HANG_LIMIT):
        return True
    return False


class Broker(Commands):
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
    #: What the test calls this broker, for the rules that chaos lists.
    _fixture_name = "gofka_broker"

    def __init__(
        self,
        *,
        nodes: int = 1,
        seed: str | Path | None = None,
        auto_create: bool = True,
        tls: bool = False,
        kafka_version: str | None = None,
        chaos: bool | int | None = None,
        chaos_kinds: Sequence[str] = (),
        chaos_topics: Sequence[str] = (),
        chaos_groups: Sequence[str] = (),
        settings: Mapping[str, object] | None = None,
    ) -> None:
        values = {"nodes": nodes, "seed": seed, "kafka-version": kafka_version}
        flags = [f"--{name}={value}" for name, value in values.items() if value is not None]
        self._has_chaos = chaos is not None and chaos is not False
        if self._has_chaos:
            flags.append("--chaos" if chaos is True else f"--chaos={chaos}")
        limits = {"kinds": chaos_kinds, "topics": chaos_topics, "groups": chaos_groups}
        for name, limit in limits.items():
            words = [limit] if isinstance(limit, str) else limit
            flags += [f"--chaos-{name}={word}" for word in words]
        flags += ["--tls"] * tls + ["--no-auto-create"] * (not auto_create)
        flags += [f"--set={name}={setting_text(it)}" for name, it in (settings or {}).items()]
        super().__init__(_find_program())
        self._flags = flags
        self._has_met_fault = False
        self._start()

    def _start(self) -> None:
        self._log = tempfile.TemporaryFile()
        # In its own session, it survives a kill of this process group long enough to clean up.
        self._process = subprocess.Popen(
            [self._program, "dev", "--stop-on-eof", *self._flags],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._log,
            env={**os.environ, "GOFKA_TEST_HELPER": "python"},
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
        self.faults.clear_activity()  # It may have requests that created the seed's users.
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
        is_untouched = self._has_chaos and self._has_met_no_fault()
        # A forked child process may hold the pipe open.
        self._process.terminate()
        try:
            self._process.communicate(timeout=HANG_LIMIT)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.communicate()
        self._final_log = self.log().replace("  gofka_broker.", f"  {self._fixture_name}.")
        sys.stderr.write(self._final_log)
        self._log.close()
        if is_untouched:
            advice = "check that the clients use this broker, and the limits of chaos"
            warnings.warn(f"chaos has injected no fault; {advice}", stacklevel=2)

    def _has_met_no_fault(self) -> bool:
        """False if the broker has not started, or has ended."""
        if hasattr(self, "faults") and not self._has_met_fault:
            with suppress(GofkaDevError):
                return self.faults.chaos_hits() == 0
        return False

    def log(self) -> str:
        """The warnings and errors of the nodes so far, and the faults of `chaos`."""
        if self._log.closed:
            return self._final_log
        # A seek would also move the position at which the nodes write.
        file = self._log.fileno()
        return os.pread(file, os.fstat(file).st_size, 0).decode(errors="replace")

    def reset(self) -> None:
        """Starts the nodes that are down or paused, and clears the rules and the activity.

        Chaos starts again with its seed. After `stop`, this starts a new broker, with other
        addresses and without the old data.
        """
        if self._process.poll() is not None:
            self.stop()
            self._start()
        self.faults.clear()
        if self._has_chaos:
            self._has_met_fault |= self.faults.chaos_hits() > 0
            self.faults.reset_chaos()
        for node in self.nodes:
            with suppress(GofkaDevError):  # It is not paused.
                self.faults.resume(node)
        for node, address in self.nodes.items():
            try:
                self.faults.start(node)
            except GofkaDevError:
                if not _listens(address):
                    raise
        self.faults.clear_activity()
        self._produced_topics.clear()
