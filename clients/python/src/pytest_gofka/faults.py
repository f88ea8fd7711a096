"""A client for the fault API of `gofka dev`. Durations are in seconds."""

from __future__ import annotations

import http.client
import json
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

from .errors import HANG_LIMIT, GofkaDevError


@dataclass(frozen=True)
class Commit:
    """An offset that a coordinator has accepted."""

    client_id: str
    group: str
    topic: str
    partition: int
    offset: int
    #: Set if the offset only counts when this producer commits its transaction.
    transactional_id: str | None


@dataclass(frozen=True)
class ReturnedError:
    """An error code in a response."""

    client_id: str
    api: str
    node: int
    error: str
    #: The ID of the rule that has injected it, if one has.
    rule: int | None


@dataclass(frozen=True)
class Activity:
    """What clients have done. The lists have the oldest entry first."""

    #: The number of requests, by client ID and API.
    requests: dict[tuple[str, str], int]
    commits: list[Commit]
    errors: list[ReturnedError]
    #: How many entries are missing because a list was full.
    dropped: int


def _millis(seconds: float | None) -> int | None:
    return None if seconds is None else round(seconds * 1000)


def _call(url: str, method: str, path: str, body: object = None, wait: float = 0) -> Any:
    # Unlike urllib, this ignores the proxy variables.
    connection = http.client.HTTPConnection(urlsplit(url).netloc, timeout=wait + HANG_LIMIT)
    try:
        connection.request(method, path, None if body is None else json.dumps(body))
        response = connection.getresponse()
        result = json.load(response)
    except OSError as error:
        raise GofkaDevError(f"cannot reach the fault API at {url}: {error}") from None
    finally:
        connection.close()
    if response.status >= 400:
        raise GofkaDevError(result["error"])
    return result


@dataclass(frozen=True)
class Rule:
    """A fault rule that has been added."""

    id: int
    _url: str

    @property
    def hits(self) -> int:
        """How often the rule has fired so far."""
        return int(_call(self._url, "GET", f"/rules/{self.id}")["hits"])

    def wait(self, hits: int = 1, *, timeout: float = 30) -> None:
        """Waits until the rule has fired this often. Clients retry most faults silently."""
        path = f"/rules/{self.id}?hits={hits}&timeout_ms={_millis(timeout)}"
        _call(self._url, "GET", path, wait=timeout)

    def remove(self) -> None:
        _call(self._url, "DELETE", f"/rules/{self.id}")


class Faults:
    """The commands of `gofka fault`. An action returns what it has changed, a sentence each."""

    def __init__(self, url: str) -> None:
        self.url = url

    def add(
        self,
        *,
        api: str | None = None,
        topic: str | None = None,
        partition: int | None = None,
        group: str | None = None,
        transactional_id: str | None = None,
        subject: str | None = None,
        client_id: str | None = None,
        node: int | None = None,
        error: str | int | None = None,
        delay: float | None = None,
        disconnect: bool = False,
        lose_response: bool = False,
        throttle: float | None = None,
        rebalance: bool = False,
        times: int | None = None,
        always: bool = False,
        rate: float | None = None,
        seed: int | None = None,
        skip: int | None = None,
    ) -> Rule:
        """Adds a rule with exactly one effect. It fires once, unless told otherwise."""
        rule = {
            "api": api,
            "topic": topic,
            "partition": partition,
            "group": group,
            "transactional_id": transactional_id,
            "subject": subject,
            "client_id": client_id,
            "node": node,
            "error": error,
            "delay_ms": _millis(delay),
            "disconnect": disconnect,
            "lose_response": lose_response,
            "throttle_ms": _millis(throttle),
            "rebalance": rebalance or None,
            "times": times,
            "always": always,
            "rate": rate,
            "seed": seed,
            "skip": skip,
        }
        # An older gofka refuses the fields that it does not know.
        given = {name: value for name, value in rule.items() if value is not None}
        return Rule(_call(self.url, "POST", "/rules", given)["id"], self.url)

    def clear(self) -> None:
        """Removes all rules."""
        _call(self.url, "DELETE", "/rules")

    def activity(self) -> Activity:
        found = _call(self.url, "GET", "/activity")
        return Activity(
            {(it["client_id"], it["api"]): it["count"] for it in found["requests"]},
            [Commit(**it) for it in found["commits"]],
            [ReturnedError(**it) for it in found["errors"]],
            found["dropped"],
        )

    def clear_activity(self) -> None:
        _call(self.url, "DELETE", "/activity")

    def chaos_hits(self) -> int:
        """How many faults `chaos` has injected since its start or its last reset."""
        report = _call(self.url, "GET", "/chaos")
        return len(report["faults"]) + int(report["dropped"])

    def pause_chaos(self) -> None:
        """Stops the faults of `chaos`, and waits until a node that it has stopped is back."""
        _call(self.url, "POST", "/chaos/pause")

    def resume_chaos(self) -> None:
        _call(self.url, "POST", "/chaos/resume")

    def reset_chaos(self) -> None:
        """Starts `chaos` again with its seed, as if no client had sent a request."""
        _call(self.url, "POST", "/chaos/reset")

    def _act(self, action: str, **fields: object) -> list[str]:
        return list(_call(self.url, "POST", "/actions", {"action": action, **fields})["changes"])

    def rebalance(self, group: str | None = None) -> list[str]:
        """Starts a rebalance of one group, or of all groups."""
        return self._act("rebalance", group=group)

    def expel(self, group: str, member: str | None = None) -> list[str]:
        """Removes the members with this member ID or client ID, or all members."""
        return self._act("expel", group=group, member=member)

    def fence(self, transactional_id: str) -> list[str]:
        """Fences a transactional producer, and aborts its transaction."""
        return self._act("fence", transactional_id=transactional_id)

    def move_leader(
        self, topic: str | None = None, partition: int | None = None, *, to: int | None = None
    ) -> list[str]:
        return self._act("move-leader", topic=topic, partition=partition, to=to)

    def move_coordinator(
        self,
        *,
        group: str | None = None,
        transactional_id: str | None = None,
        to: int | None = None,
    ) -> list[str]:
        return self._act("move-coordinator", group=group, transactional_id=transactional_id, to=to)

    def kill(self, node: int) -> list[str]:
        return self._act("kill", node=node)

    def stop(self, node: int) -> list[str]:
        """Shuts a node down cleanly."""
        return self._act("stop", node=node)

    def start(self, node: int) -> list[str]:
        return self._act("start", node=node)

    def restart(self, node: int) -> list[str]:
        return self._act("restart", node=node)

    def pause(self, node: int) -> list[str]:
        """Freezes a node: its connections stay open, but nothing responds."""
        return self._act("pause", node=node)

    def resume(self, node: int) -> list[str]:
        return self._act("resume", node=node)

    def run_retention(self, topic: str) -> list[str]:
        return self._act("retention", topic=topic)

    def compact(self, topic: str) -> list[str]:
        return self._act("compact", topic=topic)
