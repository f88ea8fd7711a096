"""Measures what must level off."""

from __future__ import annotations

import os
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from cluster import Cluster, SoakNode

# How much the floor of each measure may rise by chance.
NOISE = {
    "memory_bytes": 512 * 1024,
    "open_files": 8,
    "threads": 4,
    "metadata_bytes": 64 * 1024,
    "snapshot_bytes": 4 * 1024,
    "metric_series": 20,
    "bytes": 128 * 1024,
    "entries": 20,
}


def sizes(directory: Path, suffix: str = "") -> list[int]:
    """The size of each file below the directory, and 0 for each directory."""
    assert directory.is_dir(), directory
    found = []
    for parent, directories, files in os.walk(directory):
        found += [0] * len(directories)
        for name in files:
            # These have a fixed size, which would hide growth.
            if name.endswith(suffix) and not name.startswith((".gofka_journal", "reserve")):
                with suppress(FileNotFoundError):
                    found.append(Path(parent, name).stat().st_size)
    return found


def of_directory(directory: Path) -> dict[str, int]:
    found = sizes(directory)
    return {"bytes": sum(found), "entries": len(found)}


def of_node(node: SoakNode) -> dict[str, int]:
    assert node.process.poll() is None, f"{node.name} has exited"
    process = Path(f"/proc/{node.process.pid}")
    status = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
    with replace(node.api, prefix="").open("GET", "/metrics") as response:
        assert response.status == 200, response.status
        series = sum(not line.startswith(b"#") for line in response.read().splitlines())
    metadata = node.directory / "__cluster_metadata-0"
    return {
        "memory_bytes": sum(int(status[key].split()[0]) for key in ["RssAnon", "VmSwap"]) * 1024,
        "open_files": len(os.listdir(process / "fd")),
        "threads": int(status["Threads"]),
        "metadata_bytes": sum(sizes(metadata)),
        "snapshot_bytes": max(sizes(metadata, ".checkpoint"), default=0),
        "metric_series": series,
        **of_directory(node.directory),
    }


def sample(cluster: Cluster) -> dict[str, int]:
    """The keys have the form `node-1.threads`."""
    owners = {node.name: of_node(node) for node in cluster.nodes}
    owners["bucket"] = of_directory(cluster.bucket)
    return {f"{owner}.{key}": value for owner in owners for key, value in owners[owner].items()}
