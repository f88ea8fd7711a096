"""A Gofka node with its own HTTP port, which it keeps when it is killed and started again."""

from __future__ import annotations

import http.client
import subprocess
from contextlib import closing, suppress
from pathlib import Path

from programs import LIMIT, eventually, free_port, output


def request(port: int, method: str, path: str, body: str | None = None) -> tuple[int, bytes]:
    """The status is 0 if there was no complete response."""
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=LIMIT)) as connection:
        with suppress(OSError, http.client.HTTPException):
            connection.request(method, path, body)
            response = connection.getresponse()
            return response.status, response.read()
    return 0, b""


class Node:
    def __init__(self, program: str, directory: Path, *flags: str) -> None:
        self.program = program
        self.address = f"127.0.0.1:{free_port()}"
        self.raft_address = f"127.0.0.1:{free_port()}"
        self.http_port = free_port()
        self.flags = [
            f"--addr={self.address}",
            f"--raft.addr={self.raft_address}",
            f"--http.addr=127.0.0.1:{self.http_port}",
            f"--log.dir={directory}",
            *flags,
        ]

    def __enter__(self) -> Node:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def start(self) -> None:
        self.process = subprocess.Popen([self.program, *self.flags], stdout=subprocess.DEVNULL)
        try:
            eventually(self.is_ready)
        except BaseException:
            self.kill()
            raise

    def is_ready(self) -> bool:
        assert self.process.poll() is None, f"the node has exited: {self.flags}"
        return request(self.http_port, "GET", "/health/ready")[0] == 200

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def run(self, *arguments: str) -> str:
        return output(self.program, *arguments, "-b", self.address)
