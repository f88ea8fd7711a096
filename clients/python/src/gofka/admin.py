"""Topics and groups: looked at, made and removed."""

from __future__ import annotations

import asyncio
import copy
from concurrent.futures import wait
from typing import Any, Callable, Dict, List, Mapping, Optional, TypeVar, Union

from confluent_kafka import (
    ConsumerGroupTopicPartitions,
    KafkaError,
    KafkaException,
    TopicPartition,
)
from confluent_kafka import admin

from .connection import Connection, Place, Settings, invalid
from .errors import GofkaError, MetadataError, explain, reason
from .groups import Group, GroupType, described, listed, not_described, type_of, without_lag
from .member import check_group
from .retry import RetryPolicy

# For one attempt; after it, the request is made again.
_LIMIT_MS = 10_000
_STEP = 0.2  # Seconds after which a call that was cancelled ends.

# The library's type stubs leave out some of what it exports.
_kafka: Any = admin

T = TypeVar("T")

_Request = Callable[[admin.AdminClient], Dict[Any, Any]]


class AdminClient:
    """Looks at topics and groups, and changes them. Safe to use from many threads.

        with AdminClient("localhost:9092") as admin:
            admin.create_topic("orders", partitions=3)

    `async with` gives an `AsyncAdminClient`.
    """

    def __init__(
        self,
        bootstrap: Optional[str] = None,
        settings: Optional[Settings] = None,
        *,
        retry: RetryPolicy = RetryPolicy(),
    ) -> None:
        self._arguments = (bootstrap, settings, retry)
        self._connection = Connection(bootstrap, settings, retry)
        self._asynchronous: Optional[AsyncAdminClient] = None
        self._client: Optional[admin.AdminClient] = None

    def open(self) -> AdminClient:
        """What `with` does at its begin: finds the brokers."""
        try:
            client = admin.AdminClient(self._connection.config({"socket.timeout.ms": _LIMIT_MS}))
        except (KafkaException, TypeError, ValueError) as cause:
            raise invalid(cause) from None
        self._connection.find_brokers(client)
        self._client = client
        return self

    def create_topic(
        self,
        topic: str,
        partitions: int = -1,
        replicas: int = -1,
        settings: Optional[Mapping[str, str]] = None,
    ) -> None:
        """Makes a topic; the broker's `num.partitions` and replication factor where not given."""
        new = _kafka.NewTopic(topic, partitions, replicas, config=dict(settings or {}))
        self._ask(f"topic {topic}", lambda client: client.create_topics([new]))

    def delete_topic(self, topic: str) -> None:
        """Deletes a topic with all its records."""
        missing = KafkaError.UNKNOWN_TOPIC_OR_PART
        self._ask(f"topic {topic}", lambda client: client.delete_topics([topic]), final=missing)

    def topics(self) -> Dict[str, int]:
        """The names of all topics, each with its number of partitions."""
        return self._connection.find_brokers(self._open_client())

    def groups(self) -> List[str]:
        """The names of all consumer groups, of both protocols. `group_types` has the others."""
        (answer,) = self._ask("groups", lambda client: {"": client.list_consumer_groups()})
        return sorted(group.group_id for group in answer.valid)

    def group_types(self) -> Dict[str, GroupType]:
        """The names of the groups of all types, each with its type as far as librdkafka tells."""
        types = self._list(None)
        # Asked last: a consumer group that comes meanwhile is not taken for something else.
        (answer,) = self._ask("groups", lambda client: {"": client.list_consumer_groups()})
        types.update((group.group_id, type_of(group)) for group in answer.valid)
        return dict(sorted(types.items()))

    def describe_group(self, group: str) -> Group:
        """The state and the members of a consumer group, of either protocol.

        Raises a `MetadataError` for a share group and a streams group: librdkafka cannot ask.
        """
        check_group(group)
        found = self._describe(group)
        if found is None:
            raise not_described(group, exists=group in self._list(group))
        return found

    def group_settings(self, group: str) -> Dict[str, Optional[str]]:
        """All settings of a group of any type, with the defaults. It need not be there yet."""
        check_group(group)
        wanted = _kafka.ConfigResource(_kafka.ResourceType.GROUP, group)
        (answer,) = self._ask(f"group {group}", lambda client: client.describe_configs([wanted]))
        return {name: entry.value for name, entry in answer.items()}

    def set_group_settings(self, group: str, settings: Mapping[str, Union[str, int, None]]) -> None:
        """Changes these settings of a group, also before it is there. None brings back a default.

        For example `{"share.auto.offset.reset": "earliest"}`.
        """
        check_group(group)
        if not settings:
            return
        kinds = _kafka.AlterConfigOpType
        changes = [
            _kafka.ConfigEntry(name, None, incremental_operation=kinds.DELETE)
            if value is None
            else _kafka.ConfigEntry(name, str(value), incremental_operation=kinds.SET)
            for name, value in settings.items()
        ]
        to = _kafka.ConfigResource(_kafka.ResourceType.GROUP, group, incremental_configs=changes)
        self._ask(f"group {group}", lambda client: client.incremental_alter_configs([to]))

    def delete_group(self, group: str) -> None:
        """Forgets a group that has no members, with its offsets."""
        self._ask(f"group {group}", lambda client: client.delete_consumer_groups([group]))

    def lag(self, group: str) -> Dict[Place, int]:
        """How many records the group has not committed yet, of each partition of its topics.

        Raises a `MetadataError` for a share group: librdkafka cannot ask for its lag.
        """
        wanted = ConsumerGroupTopicPartitions(group)
        what = f"group {group}"
        (answer,) = self._ask(what, lambda client: client.list_consumer_group_offsets([wanted]))
        begins = {(at.topic, at.partition): at.offset for at in answer.topic_partitions}
        begins = {place: offset for place, offset in begins.items() if offset >= 0}
        if not begins and self._describe(group) is None and group in self._list(group):
            raise without_lag(group)
        sizes = self.topics() if begins else {}
        topics = sorted({topic for topic, _ in begins} & sizes.keys())
        read = [(topic, number) for topic in topics for number in range(sizes[topic])]
        ends = self._offsets(what, read, _kafka.OffsetSpec.latest())
        # Where nothing is committed, a consumer begins with the earliest record.
        new = [place for place in read if place not in begins]
        begins.update(self._offsets(what, new, _kafka.OffsetSpec.earliest()))
        return {place: end - begins[place] for place, end in ends.items()}

    def close(self) -> None:
        """What `with` does at its end."""
        self._client = None

    def __enter__(self) -> AdminClient:
        return self.open()

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> AsyncAdminClient:
        bootstrap, settings, retry = self._arguments
        self._asynchronous = AsyncAdminClient(bootstrap, settings, retry=retry)
        return await self._asynchronous.open()

    async def __aexit__(self, *_: object) -> None:
        assert self._asynchronous is not None
        await self._asynchronous.close()

    def _describe(self, group: str) -> Optional[Group]:
        what = f"group {group}"
        (answer,) = self._ask(what, lambda client: client.describe_consumer_groups([group]))
        return described(answer)

    def _list(self, group: Optional[str]) -> Dict[str, GroupType]:
        client = self._open_client()

        def attempt() -> Dict[str, GroupType]:
            self._go_on()
            try:
                return self._connection.ask(lambda limit: listed(client, group, limit))
            except KafkaException as cause:
                error = explain(MetadataError, "groups", reason(cause))
                # Some brokers have not answered in time.
                error.retriable = error.retriable or error.code == KafkaError._PARTIAL
                raise error from None

        return self._connection.retry.run(attempt)

    def _offsets(self, what: str, wanted: List[Place], spec: Any) -> Dict[Place, int]:
        if not wanted:
            return {}
        request = {TopicPartition(*place): spec for place in wanted}
        answers = self._ask(what, lambda client: client.list_offsets(request))
        return {place: answer.offset for place, answer in zip(wanted, answers)}

    def _ask(self, what: str, request: _Request, final: Optional[int] = None) -> List[Any]:
        """The answers to a request, in the order of what it asks for; no other attempt fixes the
        error `final`."""
        client = self._open_client()

        def attempt() -> List[Any]:
            self._go_on()
            try:
                answers = request(client).values()
                while wait(answers, _STEP).not_done:
                    self._go_on()
                return [answer.result() for answer in answers]
            except KafkaException as cause:
                error = explain(MetadataError, what, reason(cause))
                error.retriable = error.retriable and error.code != final
                raise error from None

        return self._connection.retry.run(attempt)

    def _go_on(self) -> None:
        if self._connection.given_up:
            raise GofkaError("the call was cancelled")

    def _open_client(self) -> admin.AdminClient:
        if self._client is None:
            raise GofkaError("open the client first: `with AdminClient(...) as admin`")
        return self._client


class AsyncAdminClient:
    """An `AdminClient` for asyncio: the same calls, to be awaited."""

    def __init__(
        self,
        bootstrap: Optional[str] = None,
        settings: Optional[Settings] = None,
        *,
        retry: RetryPolicy = RetryPolicy(),
    ) -> None:
        self._admin = AdminClient(bootstrap, settings, retry=retry)

    async def open(self) -> AsyncAdminClient:
        self._admin = await self._call(AdminClient.open)
        return self

    async def create_topic(
        self,
        topic: str,
        partitions: int = -1,
        replicas: int = -1,
        settings: Optional[Mapping[str, str]] = None,
    ) -> None:
        await self._call(AdminClient.create_topic, topic, partitions, replicas, settings)

    async def delete_topic(self, topic: str) -> None:
        await self._call(AdminClient.delete_topic, topic)

    async def topics(self) -> Dict[str, int]:
        return await self._call(AdminClient.topics)

    async def groups(self) -> List[str]:
        return await self._call(AdminClient.groups)

    async def group_types(self) -> Dict[str, GroupType]:
        return await self._call(AdminClient.group_types)

    async def describe_group(self, group: str) -> Group:
        return await self._call(AdminClient.describe_group, group)

    async def group_settings(self, group: str) -> Dict[str, Optional[str]]:
        return await self._call(AdminClient.group_settings, group)

    async def set_group_settings(
        self, group: str, settings: Mapping[str, Union[str, int, None]]
    ) -> None:
        await self._call(AdminClient.set_group_settings, group, settings)

    async def delete_group(self, group: str) -> None:
        await self._call(AdminClient.delete_group, group)

    async def lag(self, group: str) -> Dict[Place, int]:
        return await self._call(AdminClient.lag, group)

    async def close(self) -> None:
        self._admin.close()

    async def __aenter__(self) -> AsyncAdminClient:
        return await self.open()

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _call(self, work: Callable[..., T], *arguments: Any) -> T:
        """On a thread, which ends soon where the call is cancelled: that call, and no other."""
        mine = copy.copy(self._admin)
        mine._connection = copy.copy(self._admin._connection)
        try:
            return await asyncio.to_thread(work, mine, *arguments)
        except asyncio.CancelledError:
            mine._connection.given_up = True
            raise
