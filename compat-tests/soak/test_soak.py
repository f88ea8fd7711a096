"""The soak, run by tests/clients/soak.rs. docs/design/testing.md describes its variables."""

from __future__ import annotations

import os
import time
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import ExitStack
from pathlib import Path
from threading import Event

from churn import KINDS, Round, create
from cluster import Cluster
from levels import growth
from programs import LIMIT, ROOT
from samples import NOISE, sample

SECONDS = int(os.environ.get("SOAK_SECONDS", 2 * 60 * 60))
CHOSEN = os.environ.get("SOAK_KINDS", ",".join(KINDS)).split(",")
RESULTS = Path(os.environ.get("SOAK_RESULTS", ROOT / "target/results/soak.tsv"))
# A steady pace keeps the amount of unexpired state steady.
ROUND_SECONDS = float(os.environ.get("SOAK_ROUND_SECONDS", 4))
SAMPLE_SECONDS = 7  # No divisor of the nodes' intervals.


class Soak:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.stop = Event()
        self.rounds = dict.fromkeys(CHOSEN, 0)
        self.backups: set[str] = set()
        self.rows: list[dict[str, int]] = []

    def churn(self, kind: str) -> None:
        nodes, source = self.cluster.nodes, self.cluster.source
        create(source if kind == "mirror" else nodes[0], kind)
        due = time.monotonic()
        while not self.stop.wait(due - time.monotonic()):
            due = time.monotonic() + ROUND_SECONDS
            number = self.rounds[kind]
            KINDS[kind](Round(kind, number, nodes[number % len(nodes)], source))
            self.rounds[kind] += 1

    def progress(self) -> dict[str, int]:
        self.backups.update(self.cluster.backups())
        counts = {**self.rounds, "backups": len(self.backups)}
        return {f"{kind}.rounds": count for kind, count in counts.items()}

    def watch(self, workers: list[Future[None]]) -> None:
        start = time.monotonic()
        RESULTS.parent.mkdir(parents=True, exist_ok=True)
        with RESULTS.open("w") as file:
            while time.monotonic() - start < SECONDS:
                for failed in wait(workers, SAMPLE_SECONDS).done:
                    failed.result()
                seconds = int(time.monotonic() - start)
                row = {"seconds": seconds, **sample(self.cluster), **self.progress()}
                if not self.rows:
                    print(*row, sep="\t", file=file)
                print(*row.values(), sep="\t", file=file, flush=True)
                self.rows.append(row)

    def problem(self, column: str) -> str | None:
        series = [row[column] for row in self.rows]
        measure = column.rpartition(".")[2]
        if not any(series):
            return "it was always 0"
        if measure in NOISE:
            return growth(series, NOISE[measure])
        later = series[LIMIT // SAMPLE_SECONDS :]
        stalls = [before for before, after in zip(series, later) if before == after]
        return f"it stood still at {stalls[0]}" if stalls else None


def test_everything_levels_off(tmp_path: Path) -> None:
    assert set(CHOSEN) <= set(KINDS), f"SOAK_KINDS can name {','.join(KINDS)}"
    with ExitStack() as stack:
        soak = Soak(Cluster(tmp_path, stack))
        pool = stack.enter_context(ThreadPoolExecutor(len(CHOSEN)))
        stack.callback(soak.stop.set)
        workers = [pool.submit(soak.churn, kind) for kind in CHOSEN]
        soak.watch(workers)
    for worker in workers:
        worker.result()
    problems = [f"{column}: {text}" for column in soak.rows[0] if (text := soak.problem(column))]
    assert not problems, "\n".join([f"see {RESULTS}", *problems])
