"""A node that runs without `gofka dev`, on a directory that the test owns."""

import re
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from rest_client import Api, until


@contextmanager
def running(program: str, data: Path, *flags: str) -> Iterator[tuple[str, Api]]:
    """Yields the node's Kafka address and its API."""
    log = data.with_suffix(".log")
    ports = ["--addr=127.0.0.1:0", "--http.addr=127.0.0.1:0"]
    command = [program, f"--node.id={data.name}", f"--log.dir={data}", *ports, *flags]
    with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output) as node:
        try:
            until(lambda: "try: echo" in log.read_text() or node.poll() is not None)
            ready = re.search(r"listening on ([\d.:]+);.* http://([\d.:]+)", log.read_text())
            assert ready, log.read_text()
            yield ready[1], Api(ready[2])
        finally:
            node.terminate()
