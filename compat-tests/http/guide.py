"""Runs the programs of docs/guides/http.md. Each appends what it shows to a file."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from subprocess import DEVNULL, Popen

from programs import HERE, ROOT, peer_environment, running
from service import Response, serving

EXAMPLES = ROOT / "examples/http"
REFUSED = "The stream was refused."


@contextmanager
def browser(broker_url: str, page_port: int, shown: Path) -> Iterator[None]:
    before, after = (EXAMPLES / "orders.html").read_text().split("http://localhost:8080")
    page = Response(200, f"{before}{broker_url}{after}".encode(), {"Content-Type": "text/html"})
    with serving(lambda _: page, page_port) as site, shown.open("a") as file:
        with running("node", HERE / "browser.js", site.url, stdout=file, env=peer_environment()):
            yield


@contextmanager
def worker(broker_url: str, shown: Path) -> Iterator[Popen[str]]:
    words = ["node", EXAMPLES / "worker.mjs", broker_url]
    with shown.open("a") as file, running(*words, stdout=file, stderr=DEVNULL) as process:
        yield process
