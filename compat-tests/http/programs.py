"""Starts the programs of these tests on free loopback ports, and ends them."""

from __future__ import annotations

import os
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
# Catches a hang.
LIMIT = 120

_reserved: list[socket.socket] = []


def free_port() -> int:
    """The port stays bound, so the kernel gives it to nobody else while its server is down."""
    holder = socket.socket()
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    _reserved.append(holder)
    return holder.getsockname()[1]


def accepts(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def eventually(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + LIMIT
    while not condition():
        assert time.monotonic() < deadline, f"still false after {LIMIT} s"
        time.sleep(0.05)


@contextmanager
def running(*words: object, **options: Any) -> Iterator[subprocess.Popen[str]]:
    """Runs a program beside the test, and then stops it."""
    with subprocess.Popen([str(word) for word in words], text=True, **options) as process:
        try:
            yield process
        finally:
            process.send_signal(signal.SIGINT)
            with suppress(subprocess.TimeoutExpired):
                process.wait(3)
            process.kill()


def output(*words: object, timeout: float = LIMIT, **options: Any) -> str:
    """Runs a program that must succeed."""
    command = [str(word) for word in words]
    done = subprocess.run(command, capture_output=True, text=True, timeout=timeout, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def lines(file: Path) -> list[str]:
    """The complete lines of a file that a program is still writing."""
    return file.read_text().split("\n")[:-1]


def peer(path: str) -> Path:
    """A file that src/setup/http_peers.rs has installed."""
    return Path(os.environ["COMPAT_TOOLS"], "http-peers", path)


def peer_environment() -> dict[str, str]:
    """Lets unpacked programs find their libraries, and Node its packages. It names no proxy."""
    libraries = {str(file.parent) for file in peer("debian").rglob("*.so*")}
    modules = Path(os.environ["COMPAT_TOOLS"], "node/node_modules")
    return {
        **{name: text for name, text in os.environ.items() if not name.lower().endswith("_proxy")},
        "LD_LIBRARY_PATH": ":".join(sorted(libraries)),
        "NODE_PATH": f"{modules}:{peer('node/node_modules')}",
    }
