"""A cluster that still has a broker of release 0.4.0, whose binary is in GOFKA_0_4."""

import os
import re
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from rest_client import LIMIT, Api, until, values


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


def test_an_older_leader_is_named_until_it_is_upgraded(tmp_path: Path) -> None:
    old, new = os.environ["GOFKA_0_4"], os.environ["GOFKA_BIN"]
    with socket.create_server(("127.0.0.1", 0)) as unused:
        raft = f"127.0.0.1:{unused.getsockname()[1]}"
    first = (tmp_path / "1", f"--raft.addr={raft}")
    with ExitStack() as controller:
        kafka, _ = controller.enter_context(running(old, *first))
        with running(new, tmp_path / "2", "--raft.addr=127.0.0.1:0", f"--peers={raft}") as (_, api):
            create = [new, "topic", "create", "t", "-p2", "-r1", "-b", kafka]
            subprocess.run(create, check=True, timeout=LIMIT)
            led = {row["leader"]: row["partition"] for row in api.get("/topics/t/partitions")}
            api.post(f"/topics/t/partitions/{led[2]}", "before")
            path = f"/topics/t/partitions/{led[1]}"
            assert "broker 1 runs a release" in api.post(path, "refused", status=503)["message"]
            controller.close()
            controller.enter_context(running(new, *first))
            until(lambda: api.open("POST", path, "after").status == 200)
            assert set(values(api.records("t"))) == {"before", "after"}
