"""A Gofka broker of a test's own: started on free ports, killed, and started again where it was."""

from __future__ import annotations

import os
import random
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import Future
from pathlib import Path
from typing import Callable, List, Optional, Tuple

# Only catches a hang.
LIMIT = 60.0
# A time limit of the package that a test lets run out, and that a working call has to fit into.
RUNS_OUT = 10.0
# Ends by Ctrl-C also where the tests, in the background of a script, ignore it.
PYTHON = ["env", "--default-signal=INT", sys.executable]
# Each is given once: one that was given may not be bound yet.
_PORTS = random.sample(range(23_000, 30_000), 7_000)


def eventually(done: Callable[[], bool], what: str, limit: float = LIMIT) -> None:
    """Waits for a condition; fails with `what` when it does not come."""
    end = time.monotonic() + limit
    while not done():
        assert time.monotonic() < end, f"not within {limit} s: {what}"
        time.sleep(0.01)


def ends(work: Callable[[], None]) -> None:
    """Runs `work`, and fails where it hangs."""
    outcome: Future[None] = Future()

    def run() -> None:
        try:
            work()
        except BaseException as error:
            outcome.set_exception(error)
        else:
            outcome.set_result(None)

    threading.Thread(target=run, daemon=True).start()
    outcome.result(LIMIT)


def client_threads() -> List[str]:
    """The package's threads, without the spare one that a process keeps on Python 3.12."""
    names = [thread.name for thread in threading.enumerate()]
    return [name for name in names if name.startswith("gofka") and name != "gofka-spare"]


def free_port() -> int:
    """Below the range of outgoing connections, so that a restart finds it free."""
    while True:
        port = _PORTS.pop()
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
                return port
            except OSError:
                continue


def answers(address: Tuple[str, int]) -> bool:
    try:
        socket.create_connection(address, timeout=1).close()
        return True
    except OSError:
        return False


class Broker:
    """`GOFKA_BIN` at work in `directory`."""

    def __init__(self, directory: Path, *flags: str, port: Optional[int] = None) -> None:
        self.port = port or free_port()
        self.bootstrap = f"127.0.0.1:{self.port}"
        self._output = directory / "output.log"
        binary = os.environ.get("GOFKA_BIN")
        assert binary, "set GOFKA_BIN to the path of the gofka program"
        self._command: List[str] = [
            binary,
            f"--addr={self.bootstrap}",
            *([] if any("--http.addr" in flag for flag in flags) else ["--http.addr=none"]),
            f"--raft.addr=127.0.0.1:{free_port()}",
            f"--log.dir={directory / 'data'}",
            *flags,
        ]
        self._process: Optional[subprocess.Popen[bytes]] = None
        self.start()

    def start(self) -> None:
        environment = {k: v for k, v in os.environ.items() if not k.startswith("GOFKA_")}
        with self._output.open("ab") as output:
            self._process = subprocess.Popen(
                self._command, stdout=output, stderr=output, env=environment
            )
        eventually(
            lambda: self._ended() or answers(("127.0.0.1", self.port)), "the broker answers"
        )
        assert not self._ended(), self._output.read_text()

    def move(self, port: int) -> None:
        """Has the next `start` listen on another port."""
        self.port = port
        self.bootstrap = f"127.0.0.1:{port}"
        self._command[1] = f"--addr={self.bootstrap}"

    def kill(self) -> None:
        """As `kill -9`."""
        assert self._process is not None
        self._process.kill()
        self._process.wait()

    def _ended(self) -> bool:
        return self._process is not None and self._process.poll() is not None
