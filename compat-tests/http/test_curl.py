"""curl as a writer, a reader and a worker."""

import gzip
import json
from pathlib import Path
from subprocess import PIPE
from typing import Any

from programs import LIMIT, output, running
from pytest_gofka import Broker

CURL = ["curl", "--silent", "--show-error", "--noproxy", "*", "--max-time", LIMIT]


def curl(*arguments: str, status: int = 200) -> Any:
    printed = output(*CURL, "--write-out", "%{http_code}", *arguments)
    assert int(printed[-3:]) == status, printed
    return json.loads(printed[:-3])


def test_bodies_are_stored_byte_for_byte(gofka: Broker, rest: str, tmp_path: Path) -> None:
    url = f"{rest}/topics/orders"
    file = tmp_path / "body"
    curl(url, "-d", '{"id": 1.10, "q": "a+b%20&c"}')
    file.write_bytes(bytes(range(256)))
    curl(url, "--data-binary", f"@{file}", "-HTransfer-Encoding: chunked")
    # Above 1 MiB, curl waits for "100 Continue", and the records need several batches.
    many = [b'{"id": %d, "pad": "%s"}' % (number, b"x" * 5000) for number in range(300)]
    as_lines = ["--data-binary", f"@{file}", "-HContent-Type: application/x-ndjson"]
    file.write_bytes(b"\n".join(many))
    curl(url, *as_lines)
    file.write_bytes(gzip.compress(b"1\r\n\r\n2\r\n"))
    curl(url, *as_lines, "-HContent-Encoding: gzip")
    stored = [record.value for record in gofka.records("orders")]
    assert stored == [b'{"id": 1.10, "q": "a+b%20&c"}', bytes(range(256)), *many, b"1", b"2"]


def test_a_stream_continues_at_the_cursor_of_a_page(gofka: Broker, rest: str) -> None:
    gofka.produce("orders", ["a", "b"])
    url = f"{rest}/topics/orders/records"
    page = curl(f"{url}?limit=1")
    assert [record["value"] for record in page["records"]] == ["a"]
    flags = ["--no-buffer", "-HAccept: text/event-stream"]
    with running(*CURL, *flags, f"{url}?cursor={page['cursor']}", stdout=PIPE) as stream:
        events = (json.loads(line[6:]) for line in stream.stdout if line.startswith("data: {"))
        assert next(events)["value"] == "b"
        curl(f"{rest}/topics/orders", "-d", "c")
        assert next(events)["value"] == "c"


def test_a_job_is_renewed_released_and_rejected(gofka: Broker, rest: str) -> None:
    gofka.run("queue", "create", "mailers", "mails", "--backoff=1ms")
    curl(f"{rest}/topics/mails?key=ann", "-d", "hello")
    queue = f"{rest}/queues/mailers"
    [first] = curl("-XPOST", f"{queue}/lease?topic=mails&wait=60")["jobs"]
    curl("-XPOST", f"{queue}/renew?receipt={first['receipt']}")
    curl(f"{queue}/release", "-d", json.dumps({"receipts": [first["receipt"]]}))
    [second] = curl("-XPOST", f"{queue}/lease?topic=mails&wait=60")["jobs"]
    assert (first["delivery_count"], second["delivery_count"]) == (1, 2)
    curl("-XPOST", f"{queue}/accept?receipt={first['receipt']}", status=409)
    curl("-XPOST", f"{queue}/reject?receipt={second['receipt']}")
    [dead] = gofka.wait_for_records("dlq.mailers")
    assert (dead.key, dead.value) == (b"ann", b"hello")
