"""A cluster that still has a broker of release 0.4.0, whose binary is in GOFKA_0_4."""

import os
import socket
import subprocess
from contextlib import ExitStack
from pathlib import Path

from plain_node import running
from rest_client import LIMIT, until, values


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
