"""Three nodes behind nginx with round robin. Each node, and all workers, are killed under load.

The guide's page and a cursor read `orders`. The guide's worker and `gofka queue work --url` share
the queue of `mails`, in which every tenth job fails.
"""

from __future__ import annotations

import itertools
import json
import os
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from subprocess import DEVNULL
from typing import Any

import guide
from node import Node, request
from programs import accepts, eventually, free_port, lines, peer, peer_environment, running
from service import Request, Response, Service, serving

NGINX = """daemon off; master_process off; pid nginx.pid;
events {}
http {
  log_format short '$upstream_addr $status';
  access_log access.log short;
  client_body_temp_path temp; proxy_temp_path temp;
  fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
  upstream gofka { %s }
  server {
    listen 127.0.0.1:%d;
    location /rest/ { proxy_pass http://gofka; proxy_set_header Host $http_host; }
  }
}
"""
# How much each client must get done between two faults.
STEP = 30


def rows(node: Node, *arguments: str) -> list[Any]:
    return [json.loads(line) for line in node.run(*arguments, "--output=json").splitlines()]


def stored(node: Node, topic: str) -> dict[tuple[int, int], Any]:
    """The values by partition and offset, as a Kafka consumer reads them."""
    records = rows(node, "consume", topic, "--to=end")
    return {(row["partition"], row["offset"]): json.loads(row["value"]) for row in records}


def has_three_voters(node: Node) -> bool:
    [status] = rows(node, "cluster", "status")
    return sorted(row["quorum_role"] for row in status["nodes"]) == ["follower"] * 2 + ["leader"]


def start_cluster(stack: ExitStack, home: Path, page_port: int) -> list[Node]:
    flags = ["--log.level=warn"]
    flags += ["--rest.access=all", f"--rest.cors.origins=http://127.0.0.1:{page_port}"]
    nodes: list[Node] = []
    for name in "123":
        join = [f"--join={nodes[0].raft_address}"] if nodes else []
        nodes.append(stack.enter_context(Node(os.environ["GOFKA_BIN"], home / name, *flags, *join)))
    eventually(lambda: has_three_voters(nodes[0]))
    nodes[0].run("topic", "create", "orders", "-p6")
    nodes[0].run("queue", "create", "mailers", "mails", "-p6", "--backoff=10ms")
    nodes[0].run("config", "set", "--group=mailers", "share.record.lock.duration.ms=15000")
    return nodes


def start_nginx(stack: ExitStack, home: Path, nodes: list[Node]) -> int:
    port = free_port()
    # By default, nginx would shun a node for 10 s, and the test kills all three faster than that.
    servers = " ".join(f"server 127.0.0.1:{node.http_port} max_fails=0;" for node in nodes)
    (home / "nginx.conf").write_text(NGINX % (servers, port))
    words = [peer("debian/usr/sbin/nginx"), "-p", home, "-c", "nginx.conf", "-e", "error.log"]
    stack.enter_context(running(*words, env=peer_environment()))
    eventually(lambda: accepts(port))
    return port


@contextmanager
def repeating(*steps: Callable[[], None]) -> Iterator[None]:
    """Repeats each step in a thread of its own."""
    stop = threading.Event()

    def repeat(step: Callable[[], None]) -> None:
        while not stop.wait(0.02):
            step()

    with ThreadPoolExecutor(len(steps)) as pool:
        threads = [pool.submit(repeat, step) for step in steps]
        try:
            yield
        finally:
            stop.set()
            for thread in threads:
                thread.result()


class Clients:
    """The test's own requests to nginx, and their results."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.ids = itertools.count()
        self.acknowledged: dict[str, list[Any]] = {"orders": [], "mails": []}
        self.position = "from=beginning"
        self.polled: list[str] = []

    def call(self, method: str, path: str, body: str | None = None) -> Any:
        status, response = request(self.port, method, f"/rest/{path}", body)
        assert status in (0, 200, 502, 503), response
        return json.loads(response) if status == 200 else None

    def write(self) -> None:
        number = next(self.ids)
        value = {"id": number, "to": str(number) if number % 10 else None}
        for topic, acknowledged in self.acknowledged.items():
            if response := self.call("POST", f"topics/{topic}?key={number}", json.dumps(value)):
                [place] = response["offsets"]
                acknowledged.append(((place["partition"], place["offset"]), value))

    def poll(self) -> None:
        if page := self.call("GET", f"topics/orders/records?wait=1&{self.position}"):
            self.position = f"cursor={page['cursor']}"
            for record in page["records"]:
                self.polled.append("{partition}:{offset} order {value[id]}".format(**record))

    def abandon_job(self) -> bool:
        lease = self.call("POST", "queues/mailers/lease?topic=mails&wait=1")
        return bool(lease and lease["jobs"])


def send_mail(job: Request) -> Response:
    return Response(200 if json.loads(job.body)["to"] else 422)


@contextmanager
def workers(nodes: list[Node], url: str, mailed: Path, service: Service) -> Iterator[None]:
    """Runs three workers, and then kills them."""
    push = [nodes[0].program, "queue", "work", "mailers", "mails", "--url", service.url]
    with (
        guide.worker(url, mailed) as first,
        guide.worker(url, mailed) as second,
        running(*push, "-b", ",".join(node.address for node in nodes), stderr=DEVNULL) as third,
    ):
        yield
        for process in (first, second, third):
            assert process.poll() is None, process.args
            process.kill()


def test_nothing_is_lost_skipped_or_repeated(tmp_path: Path) -> None:
    shown = tmp_path / "shown"
    mailed = tmp_path / "mailed"
    page_port = free_port()
    with ExitStack() as stack:
        nodes = start_cluster(stack, tmp_path, page_port)
        clients = Clients(start_nginx(stack, tmp_path, nodes))
        url = f"http://127.0.0.1:{clients.port}"
        service = stack.enter_context(serving(send_mail))
        stack.enter_context(guide.browser(url, page_port, shown))
        stack.enter_context(repeating(clients.poll))
        # This job runs only if its lock expires, or is lost with its leader.
        clients.write()
        eventually(clients.abandon_job)

        def counts() -> list[int]:
            assert guide.REFUSED not in lines(shown), "the browser has given up"
            return list(map(len, [lines(shown), clients.polled, lines(mailed), service.requests]))

        def await_progress() -> None:
            before = counts()
            print("streamed, polled, leased, pushed:", before)
            eventually(lambda: all(now >= then + STEP for now, then in zip(counts(), before)))

        with repeating(*[clients.write] * 4):
            for node in nodes:
                with workers(nodes, url, mailed, service):
                    await_progress()
                    node.run("cluster", "wait")
                    node.kill()
                    await_progress()
                node.start()
        with workers(nodes, url, mailed, service):
            nodes[0].run("group", "lag", "mailers", "--wait=100s")

        logs = {topic: stored(nodes[0], topic) for topic in ["orders", "mails", "dlq.mailers"]}
        eventually(lambda: min(counts()[:2]) >= len(logs["orders"]))

    print({topic: len(log) for topic, log in logs.items()})
    for topic, acknowledged in clients.acknowledged.items():
        assert len(acknowledged) > STEP
        assert [(place, logs[topic].get(place)) for place, _ in acknowledged] == acknowledged

    orders = [
        f"{at[0]}:{at[1]} order {value['id']}" for at, value in sorted(logs["orders"].items())
    ]
    for read in (lines(shown), clients.polled):
        # The sort is stable, so this also checks the order within each partition.
        assert sorted(read, key=lambda line: line.split(":")[0]) == orders

    sent = {line.removeprefix("mail to ") for line in lines(mailed)}
    sent |= {json.loads(job.body)["to"] for job in service.requests if job.body}
    jobs = logs["mails"].values()
    assert sent - {None} == {job["to"] for job in jobs if job["to"]}
    dead = {job["id"] for job in logs["dlq.mailers"].values()}
    assert dead == {job["id"] for job in jobs if not job["to"]}
    served = set(lines(tmp_path / "access.log"))
    assert served >= {f"127.0.0.1:{node.http_port} 200" for node in nodes}
