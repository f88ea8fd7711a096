"""The methods of `Broker` that prepare and check topics and groups, by running `gofka` commands.

`config/npm/testing.js` does the same for Node.js.
"""

from __future__ import annotations

import json
import os
import subprocess
import time
import warnings
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Union

from .errors import HANG_LIMIT, GofkaDevError

Data = Union[bytes, str, None]

# No fault applies to this client ID, and its requests are not part of the activity.
_OWN_CLIENT = "-Xclient.id=gofka-dev"


@dataclass(frozen=True)
class Record:
    """A record in a topic."""

    partition: int
    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: list[tuple[str, bytes | None]]


def setting_text(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def _to_json(data: Data) -> object:
    return {"hex": data.hex()} if isinstance(data, bytes) else data


def _from_json(data: Any) -> bytes | None:
    if data is None:
        return None
    return data.encode() if isinstance(data, str) else bytes.fromhex(data["hex"])


def _decoded(row: Any) -> Any:
    if "value_schema_id" in row or row["value"] is None:
        return row["value"]
    try:
        return json.loads(row["value"])
    except (TypeError, ValueError):
        where = f"offset {row['offset']} of {row['topic']}-{row['partition']}"
        raise GofkaDevError(
            f"the value at {where} has no schema and is not JSON; records() returns its bytes"
        ) from None


def _attempts(timeout: float) -> Iterator[float]:
    """The seconds that are left before each attempt. The last attempt has none."""
    end = time.monotonic() + timeout
    while (left := end - time.monotonic()) > 0:
        yield left
        time.sleep(0.1)
    yield 0


class Commands:
    """The base class of `Broker`, which sets `_connection` to the flags that reach it."""

    def __init__(self, program: str) -> None:
        self._program = program
        self._connection: list[str] = []
        self._produced_topics: set[str] = set()

    def run(self, *arguments: str, input: str = "", timeout: float = HANG_LIMIT) -> str:
        """Runs a `gofka` command against this broker, and returns its output."""
        end = arguments.index("--") if "--" in arguments else len(arguments)
        inherited = {name: it for name, it in os.environ.items() if not name.startswith("GOFKA_")}
        try:
            done = subprocess.run(
                [self._program, *arguments[:end], *self._connection, *arguments[end:]],
                input=input,
                capture_output=True,
                encoding="utf-8",
                env={**inherited, "GOFKA_TEST_HELPER": "python"},
                timeout=timeout,
            )
        except subprocess.TimeoutExpired as late:
            said = (late.stderr or b"").decode(errors="replace")
            text = f"gofka {arguments[0]} has not ended after {timeout:g} s. {said}"
            raise GofkaDevError(text.strip()) from None
        if done.returncode != 0:
            raise GofkaDevError(done.stderr.strip())
        return done.stdout

    def _rows(self, *arguments: str, input: str = "", timeout: float = HANG_LIMIT) -> list[Any]:
        """Runs a command of the helper itself, which prints lines of JSON or nothing."""
        output = self.run(*arguments, input=input, timeout=timeout)
        return [json.loads(line) for line in output.split("\n") if line]

    def create_topic(
        self, name: str, *, partitions: int = 1, config: Mapping[str, object] | None = None
    ) -> None:
        flags = [f"--config={key}={setting_text(value)}" for key, value in (config or {}).items()]
        self._rows("topic", "create", f"--partitions={partitions}", *flags, "--", name)

    def produce(
        self,
        topic: str,
        values: Sequence[Data],
        *,
        key: Data = None,
        partition: int | None = None,
        headers: Mapping[str, Data] | Sequence[tuple[str, Data]] = (),
    ) -> None:
        """Writes a record for each value, each with this key and these headers."""
        if isinstance(values, (str, bytes, Mapping)):
            raise TypeError("values must be a list, with one element for each record")
        pairs = headers.items() if isinstance(headers, Mapping) else headers
        shared = {"key": _to_json(key), "headers": [[name, _to_json(it)] for name, it in pairs]}
        lines = [json.dumps({**shared, "value": _to_json(value)}) for value in values]
        flags = [] if partition is None else [f"--partition={partition}"]
        self._rows(
            "produce", "--input=json", _OWN_CLIENT, *flags, "--", topic, input="\n".join(lines)
        )
        self._produced_topics.add(topic)

    def records(self, topic: str) -> list[Record]:
        """What a `read_committed` consumer can read now, ordered by partition and offset.

        A partition ends at its first open transaction. A topic that does not exist has no records.
        """
        return [
            Record(
                row["partition"],
                row["offset"],
                row["timestamp"],
                _from_json(row["key"]),
                _from_json(row["value"]),
                [(name, _from_json(value)) for name, value in row["headers"]],
            )
            for row in self._read(topic)
        ]

    def decoded_values(self, topic: str) -> list[Any]:
        """The values of `records`, decoded with their schemas in the registry, or else as JSON."""
        return [_decoded(row) for row in self._read(topic, "--decode")]

    def wait_for_records(self, topic: str, count: int = 1, *, timeout: float = 30) -> list[Record]:
        """Waits until `records` has at least `count` records, and returns all of them."""
        for left in _attempts(timeout):
            try:
                found = self.records(topic)
            except GofkaDevError as error:
                if left > 0:  # A node may be restarting.
                    continue
                raise GofkaDevError(f"after {timeout:g} s, cannot read {topic}: {error}") from None
            if len(found) >= count:
                return found
        why = f"has {len(found)} of {count} records"
        if not self._exists(topic):
            why = "does not exist"
        elif self._open_transactions(topic):
            why += ", and an open transaction hides later ones"
        raise GofkaDevError(f"after {timeout:g} s, topic {topic} {why}")

    def wait_for_no_lag(
        self, group: str, *, topics: Sequence[str] | None = None, timeout: float = 30
    ) -> None:
        """Waits until the group has committed all records of its topics.

        These are `topics`, those in which it has offsets, and those that its members subscribe to.
        Without `topics`, it warns if `produce` has written to any other topic.
        """
        if isinstance(topics, str):
            raise TypeError("topics must be a list of names")
        end = time.monotonic() + timeout
        for left in _attempts(timeout):
            flags = [f"--wait={round(left * 1000)}ms", "--output=json"]
            try:
                rows = self._rows("group", "lag", *flags, "--", group, timeout=left + HANG_LIMIT)
            except GofkaDevError:
                if time.monotonic() < end:  # The command does not wait for its first connection.
                    continue
                raise
            known = {row["topic"] for row in rows}
            why = self._unread(group, set(topics or ()) - known)
            if why is None:
                break
        else:
            raise GofkaDevError(f"after {timeout:g} s, {why}")
        if topics is None and (others := ", ".join(sorted(self._produced_topics - known))):
            advice = "pass the topics that it must read to wait_for_no_lag as topics=[...]"
            warnings.warn(f"group {group} has never read {others}; {advice}", stacklevel=2)

    def _unread(self, group: str, topics: set[str]) -> str | None:
        for topic in sorted(topics):
            if not self._exists(topic):
                return f"topic {topic} does not exist"
            if self._read(topic, "--count=1"):
                return f"group {group} has not committed any offset in {topic}"
        return None

    def _read(self, topic: str, *flags: str) -> list[Any]:
        def consume(*limits: str) -> list[Any]:
            return self._rows("consume", "--output=json", _OWN_CLIENT, *flags, *limits, "--", topic)

        try:
            rows = consume("--to=end", "--wait=0s")
        except GofkaDevError:
            # A missing topic or a transaction may be the cause. Any other error occurs again.
            rows = []
            for partition, end in self._readable_ends(topic).items():
                rows += consume(f"--partition={partition}", f"--to={end}") if end != 0 else []
        return sorted(rows, key=lambda row: (row["partition"], row["offset"]))

    def _readable_ends(self, topic: str) -> dict[int, int]:
        if not self._exists(topic):
            return {}
        # The ends come first: a transaction that begins later lies behind them.
        rows = self._rows("topic", "describe", "--output=json", "--", topic)
        ends = {row["partition"]: row["high_watermark"] for row in rows}
        if None in ends.values():
            raise GofkaDevError(f"a partition of {topic} has no leader; start its node")
        for row in self._open_transactions(topic):
            ends[row["partition"]] = min(ends[row["partition"]], row["start_offset"])
        return ends

    def _open_transactions(self, topic: str) -> list[Any]:
        """Leaves out those that have ended and only lack their markers, which follow soon."""
        listed = self._rows("transaction", "list", "--output=json")
        ongoing = {row["producer_id"] for row in listed if row["state"] == "Ongoing"}
        rows = self._rows("transaction", "describe-producers", "--output=json", "--", topic)
        begun = [row for row in rows if row["start_offset"] is not None]
        return [row for row in begun if row["producer_id"] in ongoing]

    def _exists(self, topic: str) -> bool:
        rows = self._rows("topic", "list", "--internal", "--output=json")
        return any(row["topic"] == topic for row in rows)
