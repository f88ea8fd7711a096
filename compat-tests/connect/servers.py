"""PostgreSQL and a distributed worker of Kafka Connect, on free ports of the loopback address."""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

LIMIT = 300  # Only catches a hang.
HOST = "127.0.0.1"
KAFKA = Path(os.environ["KAFKA_JARS"])
PLUGINS = Path(os.environ["CONNECT_PLUGINS"])
POSTGRESQL = Path(os.environ["POSTGRESQL_BIN"])


@dataclass
class Server:
    process: subprocess.Popen[bytes]
    port: int

    def wait_until(self, is_done: Callable[[], bool], what: str) -> None:
        end = time.monotonic() + LIMIT
        while not is_done():
            assert self.process.poll() is None, f"the server has ended before {what}"
            assert time.monotonic() < end, f"not within {LIMIT} s: {what}"
            time.sleep(0.2)


class Database(Server):
    def is_ready(self) -> bool:
        return subprocess.run(self._client("pg_isready")).returncode == 0

    def execute(self, statements: Sequence[str]) -> None:
        """Each statement is a transaction of its own."""
        command = [*self._client("psql"), "--no-psqlrc", "--set=ON_ERROR_STOP=1"]
        subprocess.run(command, input=";\n".join(statements).encode(), check=True, timeout=LIMIT)

    def _client(self, program: str) -> list[str]:
        where = f"host={HOST} port={self.port} user=postgres dbname=postgres client_encoding=UTF8"
        return [str(POSTGRESQL / program), "--quiet", "--dbname", where]


class Worker(Server):
    def is_ready(self) -> bool:
        try:
            return self._send("GET", "/health")[0] == 200
        except ConnectionRefusedError:
            return False

    def request(self, method: str, path: str, body: object = None) -> Any:
        status, response = self._send(method, path, body)
        assert status < 300, f"{method} {path}: {status} {response!r}"
        return json.loads(response)

    def check_tasks(self) -> None:
        """Fails with the stack trace of a connector or task that has failed."""
        for name, connector in self.request("GET", "/connectors?expand=status").items():
            for part in (connector["status"]["connector"], *connector["status"]["tasks"]):
                assert part["state"] != "FAILED", f"{name}: {part['trace']}"

    def _send(self, method: str, path: str, body: object = None) -> tuple[int, bytes]:
        text = None if body is None else json.dumps(body)
        with closing(HTTPConnection(HOST, self.port, timeout=LIMIT)) as connection:
            connection.request(method, path, text, {"content-type": "application/json"})
            response = connection.getresponse()
            return response.status, response.read()


@contextmanager
def run_database(directory: Path) -> Iterator[Database]:
    # PostgreSQL refuses user ID 0. A real other user may not reach a checkout in root's home.
    user = ["unshare", "--map-user=65534", "--map-group=65534"] if os.geteuid() == 0 else []
    create = [*user, str(POSTGRESQL / "initdb"), "--username=postgres", "--auth=trust"]
    create += ["--encoding=UTF8", "--no-locale", "--no-sync", str(directory)]
    subprocess.run(create, check=True, stdout=subprocess.DEVNULL, timeout=LIMIT)
    port = _free_port()
    command = [*user, str(POSTGRESQL / "postgres"), "-D", str(directory), f"--port={port}"]
    command += [f"--listen_addresses={HOST}", "--unix_socket_directories="]
    command += ["--wal_level=logical", "--fsync=off"]
    with _running(command, signal.SIGQUIT) as process:
        database = Database(process, port)
        database.wait_until(database.is_ready, "PostgreSQL is ready")
        yield database


@contextmanager
def run_worker(directory: Path, settings: Mapping[str, object]) -> Iterator[Worker]:
    """Runs the main class of `connect-distributed.sh`."""
    port = _free_port()
    settings = {**settings, "listeners": f"http://{HOST}:{port}", "plugin.path": PLUGINS}
    file = directory / "worker.properties"
    file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    [logger] = PLUGINS.glob("*/slf4j-simple-*.jar")
    command = ["java", "-Xmx768m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
    command += ["-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", f"{KAFKA}/*:{logger}"]
    command += ["org.apache.kafka.connect.cli.ConnectDistributed", str(file)]
    with _running(command, signal.SIGTERM) as process:
        worker = Worker(process, port)
        worker.wait_until(worker.is_ready, "the worker is ready")
        yield worker


@contextmanager
def _running(command: Sequence[str], stop: signal.Signals) -> Iterator[subprocess.Popen[bytes]]:
    """The process also ends if this one is killed."""
    with subprocess.Popen(["setpriv", "--pdeathsig=KILL", *command]) as process:
        try:
            yield process
        finally:
            process.send_signal(stop)
            try:
                process.wait(LIMIT)
            finally:
                process.kill()


def _free_port() -> int:
    with socket.create_server((HOST, 0)) as probe:
        return int(probe.getsockname()[1])
