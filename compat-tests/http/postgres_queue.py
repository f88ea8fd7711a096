"""A job queue in a PostgreSQL table, for bench.py."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from programs import eventually, free_port, output, running

TABLE = "CREATE TABLE jobs (id bigserial PRIMARY KEY, value text, locked_until timestamptz)"
WRITE = f"INSERT INTO jobs (value) VALUES ('{'x' * 100}');"
NEXT = "ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"
ROW_LOCK = f"""{WRITE}
\\startpipeline
BEGIN;
DELETE FROM jobs WHERE id = (SELECT id FROM jobs {NEXT}) RETURNING value;
\\endpipeline
COMMIT;
"""
LEASE_COLUMN = f"""{WRITE}
\\set id 0
UPDATE jobs SET locked_until = now() + interval '30 s'
WHERE id = (SELECT id FROM jobs WHERE locked_until IS NULL OR locked_until < now() {NEXT})
RETURNING id, value \\aset
DELETE FROM jobs WHERE id = :id;
"""


def jobs_per_second(programs: Path, script: str, workers: int, seconds: int) -> float:
    """Runs `script` on a new server. `programs` is the directory of initdb and pgbench."""
    with tempfile.TemporaryDirectory() as home:
        owner: dict[str, Any] = {"cwd": home}
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root.
            owner["user"] = "nobody"
            shutil.chown(home, "nobody")
        output(programs / "initdb", "--auth=trust", "-Upostgres", "--no-locale", "data", **owner)
        address = ["-h127.0.0.1", f"-p{free_port()}"]
        server = [programs / "postgres", "-Ddata", f"-k{home}", "--log_min_messages=panic"]
        with running(*server, *address, **owner):
            login = [*address, "-Upostgres"]
            eventually(lambda: subprocess.call([programs / "pg_isready", "-q", *login]) == 0)
            sql = [programs / "psql", *login, "-XAtc"]
            output(*sql, TABLE)
            load = [programs / "pgbench", *login, "-n", "-Mprepared", f"-c{workers}", "-j2", "-f-"]
            output(*load, "-T1", "postgres", input=script)
            output(*sql, "TRUNCATE jobs")
            report = output(*load, f"-T{seconds}", "postgres", input=script)
            unfinished = int(output(*sql, "SELECT count(*) FROM jobs"))
    [rate] = re.findall(r"tps = ([\d.]+)", report)
    return float(rate) - unfinished / seconds
