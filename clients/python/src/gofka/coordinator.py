"""What librdkafka cannot ask a group's coordinator, asked by kafka-python (the extra `groups`).

Used by `AdminClient`, which imports it when it meets a share group or a streams group. Each
question has a connection of its own, on the caller's thread.
"""

from __future__ import annotations

import logging
import types
from collections.abc import Mapping
from contextlib import closing
from contextvars import ContextVar
from typing import Any, Callable

from confluent_kafka import KafkaError
from kafka import errors
from kafka.net import KafkaConnectionManager, NetworkSelector
from kafka.protocol.admin import ListGroupsRequest
from kafka.protocol.api_message import ApiMessage

from . import schemas
from .coordinator_settings import translated
from .errors import MetadataError, explain

_STEP_MS = 200  # After which a call that was cancelled ends.
_LIMIT_MS = 10_000  # For one attempt.

_MESSAGES: dict[str, Any] = {
    api + half: types.new_class(api + half, (ApiMessage,), {"load_json": schemas.__name__})
    for api in ("ShareGroupDescribe", "StreamsGroupDescribe", "DescribeShareGroupOffsets")
    for half in ("Request", "Response")
}
_DESCRIBE = {"share": "ShareGroupDescribeRequest", "streams": "StreamsGroupDescribeRequest"}

_is_asking = ContextVar("is_asking", default=False)


def _has_no_password(record: logging.LogRecord) -> bool:
    """kafka-python's lines for debugging have all that is sent. Its other users keep them."""
    return record.levelno > logging.DEBUG or not _is_asking.get()


for _name in ("kafka.net.connection", "kafka.protocol.parser"):
    logging.getLogger(_name).addFilter(_has_no_password)


class Coordinator:
    """The broker at `address`. `go_on` raises where nobody waits for its answer any more."""

    def __init__(
        self, address: str, settings: Mapping[str, Any], go_on: Callable[[], None]
    ) -> None:
        self._address = address
        self._config = {**translated(settings), "request_timeout_ms": _LIMIT_MS}
        self._go_on = go_on

    def types(self) -> dict[str, str]:
        """Its groups, each with Kafka's word for the type."""
        answer = self._ask("groups", ListGroupsRequest(min_version=5))
        _check("groups", answer)
        return {group.group_id: group.group_type.lower() for group in answer.groups}

    def describe(self, group: str, kind: str) -> Any:
        """What it says of a group of the type `share` or `streams`."""
        what = f"group {group}"
        [found] = self._ask(what, _MESSAGES[_DESCRIBE[kind]](group_ids=[group])).groups
        _check(what, found)
        return found

    def share_offsets(self, group: str) -> list[tuple[str, Any]]:
        """What it says of each partition of a share group, behind the name of the topic."""
        what, request = f"group {group}", _MESSAGES["DescribeShareGroupOffsetsRequest"]
        wanted = request.DescribeShareGroupOffsetsRequestGroup(group_id=group, topics=None)
        [found] = self._ask(what, request(groups=[wanted])).groups
        _check(what, found)
        told = [(topic.topic_name, it) for topic in found.topics for it in topic.partitions]
        for topic, partition in told:
            _check(f"{what}, {topic} [{partition.partition_index}]", partition)
        return told

    def _ask(self, what: str, request: Any) -> Any:
        before = _is_asking.set(True)
        try:
            with closing(NetworkSelector()) as net:
                answer = self._send(net, request)
        finally:
            _is_asking.reset(before)
        if answer.succeeded():
            return answer.value
        if not isinstance(answer.exception, Exception):  # Ctrl-C.
            raise answer.exception
        raise explain(MetadataError, f"{what}, at {self._address}", _reason(answer.exception))

    def _send(self, net: Any, request: Any) -> Any:
        """A future that is done."""
        manager = KafkaConnectionManager(net, bootstrap_servers=[self._address], **self._config)

        async def exchange() -> Any:
            [broker] = manager.cluster.bootstrap_brokers()
            connection = await manager.get_connection(broker.node_id, refresh_metadata_on_err=False)
            return await connection.send_request(request)

        with closing(manager):
            answer = manager.call_soon(manager.wait_for, manager.call_soon(exchange), 2 * _LIMIT_MS)
            while not answer.is_done:
                self._go_on()
                net.poll(_STEP_MS, answer)
        return answer


def _check(what: str, answer: Any) -> None:
    if answer.error_code:
        text = getattr(answer, "error_message", None)
        error = KafkaError(answer.error_code, text) if text else KafkaError(answer.error_code)
        raise explain(MetadataError, what, error)


def _reason(cause: Exception) -> KafkaError:
    """What kafka-python has raised, with the code that librdkafka would give it."""
    if isinstance(cause, errors.BrokerResponseError):
        code = cause.errno
    elif "CERTIFICATE_VERIFY_FAILED" in str(cause):
        code = KafkaError._SSL
    elif isinstance(cause, (OSError, errors.RetriableError, errors.KafkaTimeoutError)):
        code = KafkaError._TRANSPORT
    else:
        code = KafkaError._FAIL
    return KafkaError(code, str(cause))
