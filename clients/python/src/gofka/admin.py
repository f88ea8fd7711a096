"""The admin clients, which list, describe, create and delete topics and groups."""

from __future__ import annotations

import asyncio
import copy
from concurrent.futures import wait
from typing import (
    TYPE_CHECKING,
    Any,
    Callable,
    Dict,
    List,
    Mapping,
    Optional,
    Tuple,
    TypeVar,
    Union,
    get_args,
)

from confluent_kafka import (
    ConsumerGroupTopicPartitions,
    KafkaError,
    KafkaException,
    TopicPartition,
)
from confluent_kafka import admin

from .admin_handle import AdminHandle
from .connection import Connection, Place, Settings, log
from .errors import GofkaError, MetadataError, UnaskableError, explain, reason
from .groups import (
    Group,
    GroupType,
    described,
    listed,
    not_found,
    share_group,
    streams_group,
    type_of,
    without_extra,
)
from .member import check_group
from .retry import RetryPolicy

if TYPE_CHECKING:
    from .coordinator import Coordinator

_STEP = 0.2  # Seconds after which a call that was cancelled ends.

# The library's type stubs leave out some of what it exports.
_kafka: Any = admin

T = TypeVar("T")

_Request = Callable[[admin.AdminClient], Dict[Any, Any]]

# The types of groups that librdkafka cannot ask for.
_OTHERS: Tuple[GroupType, ...] = ("share", "streams")


class AdminClient:
    """Describes and changes topics and groups. It is thread-safe.

        with AdminClient("localhost:9092") as admin:
            admin.create_topic("orders", partitions=3)

    `async with` returns an `AsyncAdminClient`.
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
        self._handle: Optional[AdminHandle] = None

    def open(self) -> AdminClient:
        """Connects to the brokers. `with` calls this for you."""
        handle = AdminHandle(self._connection)
        self._connection.find_brokers(handle.client)
        self._handle = handle
        return self

    def create_topic(
        self,
        topic: str,
        partitions: int = -1,
        replicas: int = -1,
        settings: Optional[Mapping[str, str]] = None,
    ) -> None:
        """Creates a topic.

        `partitions` and `replicas` default to the broker's `num.partitions` and
        `default.replication.factor`.
        """
        new = _kafka.NewTopic(topic, partitions, replicas, config=dict(settings or {}))
        self._ask(f"topic {topic}", lambda client: client.create_topics([new]))

    def delete_topic(self, topic: str) -> None:
        """Deletes a topic and all its records."""
        missing = KafkaError.UNKNOWN_TOPIC_OR_PART
        self._ask(f"topic {topic}", lambda client: client.delete_topics([topic]), final=missing)

    def topics(self) -> Dict[str, int]:
        """Returns the name and the number of partitions of every topic."""
        return self._connection.find_brokers(self._open_handle().client)

    def groups(self, *types: GroupType) -> List[str]:
        """Returns the names of the groups of these `types`; by default, "classic" and "consumer".
        """
        if not types:
            return sorted(self._consumer_groups())
        if not set(types) <= set(get_args(GroupType)):
            raise GofkaError(f"the valid group types are {get_args(GroupType)}, not {types}")
        found = self._types(with_others=any(kind in _OTHERS for kind in types))
        return [name for name, kind in found.items() if kind in types]

    def group_types(self) -> Dict[str, GroupType]:
        """Returns the name and the type of every group.

        If the cluster has share groups or streams groups, this requires `gofka-python[groups]`.
        """
        return self._types(with_others=True)

    def describe_group(self, group: str) -> Group:
        """Returns the state and the members of a group of any type.

        For share groups and streams groups, this requires `gofka-python[groups]`.
        """
        check_group(group)

        def of_other_type(coordinator: Coordinator, kind: GroupType) -> Group:
            answer = coordinator.describe(group, kind)
            return share_group(answer) if kind == "share" else streams_group(answer, self.topics())

        # A consumer group may have come meanwhile.
        found = self._describe(group) or self._other(group, of_other_type) or self._describe(group)
        if found is None:
            raise not_found(group)
        return found

    def group_settings(self, group: str) -> Dict[str, Optional[str]]:
        """Returns all settings of a group, including defaults. The group need not exist yet."""
        check_group(group)
        wanted = _kafka.ConfigResource(_kafka.ResourceType.GROUP, group)
        (answer,) = self._ask(f"group {group}", lambda client: client.describe_configs([wanted]))
        return {name: entry.value for name, entry in answer.items()}

    def set_group_settings(self, group: str, settings: Mapping[str, Union[str, int, None]]) -> None:
        """Changes settings of a group, which need not exist yet.

        For example, pass `{"share.auto.offset.reset": "earliest"}`. A value of None restores the
        default.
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
        """Deletes a group and its offsets. The group must have no members."""
        self._ask(f"group {group}", lambda client: client.delete_consumer_groups([group]))

    def lag(self, group: str) -> Dict[Place, int]:
        """Returns how many records the group has not committed yet, per partition of its topics.

        For a share group, this counts the records that are neither acknowledged nor archived. That
        requires `gofka-python[groups]`: without it, the result is empty and a warning is logged.
        """
        wanted = ConsumerGroupTopicPartitions(group)
        what = f"group {group}"
        (answer,) = self._ask(what, lambda client: client.list_consumer_group_offsets([wanted]))
        begins = {(at.topic, at.partition): at.offset for at in answer.topic_partitions}
        begins = {place: offset for place, offset in begins.items() if offset >= 0}
        if not begins and self._describe(group) is None:
            return self._share_lag(group)
        sizes = self.topics() if begins else {}
        topics = sorted({topic for topic, _ in begins} & sizes.keys())
        read = [(topic, number) for topic in topics for number in range(sizes[topic])]
        ends = self._offsets(what, read, _kafka.OffsetSpec.latest())
        # Where nothing is committed, a consumer begins with the earliest record.
        new = [place for place in read if place not in begins]
        begins.update(self._offsets(what, new, _kafka.OffsetSpec.earliest()))
        return {place: end - begins[place] for place, end in ends.items()}

    def close(self) -> None:
        """Closes the client. `with` calls this for you."""
        self._handle = None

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

    def _consumer_groups(self) -> Dict[str, GroupType]:
        (answer,) = self._ask("groups", lambda client: {"": client.list_consumer_groups()})
        return {group.group_id: type_of(group) for group in answer.valid}

    def _types(self, with_others: bool) -> Dict[str, GroupType]:
        def attempt() -> Dict[str, GroupType]:
            places = self._list(None)
            types: Dict[str, GroupType] = {name: "classic" for name in places if not places[name]}
            # Asked last: a consumer group that comes meanwhile is not taken for something else.
            types.update(self._consumer_groups())
            brokers = {at: name for name, at in places.items() if at and name not in types}
            for address, group in brokers.items() if with_others else ():
                told = self._coordinator(group, address).types()
                types.update((name, it) for name in told for it in _OTHERS if told[name] == it)
            return dict(sorted(types.items()))

        return self._connection.retry.run(attempt)

    def _share_lag(self, group: str) -> Dict[Place, int]:
        """Empty where that is no share group."""

        def ask(coordinator: Coordinator, kind: GroupType) -> List[Tuple[str, Any]]:
            return coordinator.share_offsets(group) if kind == "share" else []

        try:
            told = self._other(group, ask) or []
        except UnaskableError as why:
            # It may be a streams group that has committed nothing.
            log.warning("cannot determine the lag: %s", why)
            return {}
        # A partition has no start before the group's first fetch from it.
        begun = {(topic, it.partition_index): it for topic, it in told if it.start_offset >= 0}
        lag = {place: it.lag for place, it in begun.items()}
        # Apache Kafka 4.1 tells none, nor does a broker that has not heard from the leader.
        untold = [place for place in lag if lag[place] < 0]
        ends = self._offsets(f"group {group}", untold, _kafka.OffsetSpec.latest())
        for place, end in ends.items():
            lag[place] = max(end - begun[place].start_offset, 0)
        return dict(sorted(lag.items()))

    def _other(self, group: str, ask: Callable[[Coordinator, GroupType], T]) -> Optional[T]:
        """What `ask` gives for a share group or a streams group; None where there is neither."""

        def attempt() -> Optional[T]:
            address = self._list(group).get(group)
            if address is None:
                return None
            coordinator = self._coordinator(group, address)
            told = coordinator.types().get(group)
            if told is None:  # It has been deleted, or has another coordinator by now.
                moved = KafkaError(KafkaError.NOT_COORDINATOR)
                raise explain(MetadataError, f"group {group}", moved)
            return next((ask(coordinator, kind) for kind in _OTHERS if kind == told), None)

        return self._connection.retry.run(attempt)

    def _coordinator(self, group: str, address: str) -> Coordinator:
        try:
            from .coordinator import Coordinator
        except ImportError as cause:
            raise without_extra(group) from cause
        return Coordinator(address, self._connection.config({}), self._go_on)

    def _describe(self, group: str) -> Optional[Group]:
        what = f"group {group}"
        (answer,) = self._ask(what, lambda client: client.describe_consumer_groups([group]))
        return described(answer)

    def _list(self, group: Optional[str]) -> Dict[str, Optional[str]]:
        """One attempt."""
        client = self._open_handle().client
        self._go_on()
        try:
            return self._connection.ask(lambda limit: listed(client, group, limit))
        except KafkaException as cause:
            error = explain(MetadataError, "groups", reason(cause))
            # Some brokers have not answered in time.
            error.retriable = error.retriable or error.code == KafkaError._PARTIAL
            raise error from None

    def _offsets(self, what: str, wanted: List[Place], spec: Any) -> Dict[Place, int]:
        if not wanted:
            return {}
        request = {TopicPartition(*place): spec for place in wanted}
        answers = self._ask(what, lambda client: client.list_offsets(request))
        return {place: answer.offset for place, answer in zip(wanted, answers)}

    def _ask(self, what: str, request: _Request, final: Optional[int] = None) -> List[Any]:
        """The answers to a request, in the order of what it asks for; no other attempt fixes the
        error `final`."""
        handle = self._open_handle()

        def attempt() -> List[Any]:
            self._go_on()
            client = handle.client
            try:
                answers = request(client).values()
                while wait(answers, _STEP).not_done:
                    self._go_on()
                return [answer.result() for answer in answers]
            except KafkaException as cause:
                error = explain(MetadataError, what, reason(cause))
                error.retriable = error.retriable and error.code != final
                if error.code == KafkaError._TIMED_OUT and handle.client is client:
                    handle.renew()
                raise error from None

        return self._connection.retry.run(attempt)

    def _go_on(self) -> None:
        if self._connection.given_up:
            raise GofkaError("the call was cancelled")

    def _open_handle(self) -> AdminHandle:
        if self._handle is None:
            raise GofkaError("open the client first: `with AdminClient(...) as admin`")
        return self._handle


class AsyncAdminClient:
    """An `AdminClient` for asyncio. It has the same methods, as coroutines."""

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

    async def groups(self, *types: GroupType) -> List[str]:
        return await self._call(AdminClient.groups, *types)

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
