"""A small client of the REST API, with a new connection for each request."""

from __future__ import annotations

import json
import re
import ssl
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from http.client import HTTPConnection, HTTPResponse, HTTPSConnection
from typing import Any

from pytest_gofka import Broker

# Catches a hang.
LIMIT = 120
LINES = "application/x-ndjson"
EVENTS = "text/event-stream"


def v2(embedding: str) -> str:
    return f"application/vnd.kafka.{embedding}.v2+json"


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + LIMIT
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def values(records: list[Any]) -> list[Any]:
    return [record["value"] for record in records]


def api_of(broker: Broker, node: int = 1) -> Api:
    settings = broker.run("config", "list", "--broker", str(node), "--all")
    return Api(re.findall(r"http\.addr\s(\S+)", settings)[0])


class Stream:
    def __init__(self, response: HTTPResponse) -> None:
        assert (response.status, response.headers["content-type"]) == (200, EVENTS)
        self.response = response
        self.last_id = ""

    def next(self, name: str = "message") -> str:
        """The data of the next event with this name. Only cursors may come before it."""
        event: dict[str, str] = {}
        while line := self.response.readline().decode():
            if line != "\n":
                key, _, event[key] = line[:-1].partition(": ")
                continue
            self.last_id = event.get("id", self.last_id)
            if "data" in event and event.get("event", "message") == name:
                return event["data"]
            assert "data" not in event or event.get("event") == "cursor", event
            event = {}
        raise AssertionError("the stream has ended")

    def value(self) -> Any:
        return json.loads(self.next())["value"]

    def failure(self) -> int:
        code: int = json.loads(self.next("failure"))["error_code"]
        assert self.response.read() == b""
        return code


@dataclass(frozen=True)
class Api:
    address: str
    headers: dict[str, str] = field(default_factory=dict)
    tls: ssl.SSLContext | None = None
    prefix: str = "/rest"

    def having(self, **headers: str) -> Api:
        named = {name.replace("_", "-"): value for name, value in headers.items()}
        return replace(self, headers={**self.headers, **named})

    def send(self, method: str, path: str, body: Any = None) -> HTTPConnection:
        connection = HTTPConnection(self.address, timeout=LIMIT)
        if self.tls:
            connection = HTTPSConnection(self.address, timeout=LIMIT, context=self.tls)
        body = json.dumps(body) if isinstance(body, dict) else body
        connection.request(method, self.prefix + path, body, self.headers)
        return connection

    def open(self, method: str, path: str, body: Any = None) -> HTTPResponse:
        return self.send(method, path, body).getresponse()

    def call(self, method: str, path: str, body: Any, status: int) -> Any:
        with self.open(method, path, body) as response:
            text = response.read()
            assert response.status == status, (response.status, text[:500])
            return json.loads(text)

    def get(self, path: str, status: int = 200) -> Any:
        return self.call("GET", path, None, status)

    def post(self, path: str, body: Any = None, kind: str = "", status: int = 200) -> Any:
        return (self.having(content_type=kind) if kind else self).call("POST", path, body, status)

    def records(self, topic: str, query: str = "", cursor: str = "") -> list[Any]:
        """All records up to the end."""
        records = []
        while (page := self.get(f"/topics/{topic}/records?cursor={cursor}&{query}"))["records"]:
            records += page["records"]
            cursor = page["cursor"]
        return records

    def stream(self, topic: str, query: str = "") -> Stream:
        return Stream(self.having(accept=EVENTS).open("GET", f"/topics/{topic}/records?{query}"))

    def lease(self, queue: str, query: str = "wait=60") -> Any:
        return self.post(f"/queues/{queue}/lease?topic={queue}&{query}")["jobs"]

    def settle(self, queue: str, verdict: str, jobs: list[Any], status: int = 200) -> Any:
        receipts = {"receipts": [job["receipt"] for job in jobs]}
        return self.post(f"/queues/{queue}/{verdict}", receipts, status=status)

    def catch_up(self) -> None:
        """A broker fetches the latest metadata before it calls a topic missing."""
        self.get("/topics/missing", 404)

    def metric(self, name: str) -> float:
        text = replace(self, prefix="").open("GET", "/metrics").read().decode()
        return float(re.findall(rf"^{re.escape(name)} (\S+)$", text, re.MULTILINE)[0])

    def wait_for_waiting(self, count: int) -> None:
        until(lambda: self.metric("gofka_rest_waiting_requests") == count)
