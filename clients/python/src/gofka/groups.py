"""What an `AdminClient` tells about groups, and what librdkafka cannot ask for."""

from __future__ import annotations

import warnings
from typing import Any, Literal, NamedTuple

from confluent_kafka import ConsumerGroupState, ConsumerGroupType, KafkaError

from .connection import Place, places
from .errors import MetadataError

GroupType = Literal["classic", "consumer", "share or streams"]
"""`consumer` is the protocol of KIP-848. librdkafka does not tell the last two apart."""

GroupState = Literal["empty", "rebalancing", "stable"]

_STATES: dict[ConsumerGroupState, GroupState] = {
    ConsumerGroupState.EMPTY: "empty",
    ConsumerGroupState.STABLE: "stable",
}


class GroupMember(NamedTuple):
    """One consumer of a group."""

    id: str
    client_id: str
    host: str
    instance_id: str | None
    """Its `group.instance.id`."""
    assignment: list[Place]
    """The topics and partitions that it reads."""


class Group(NamedTuple):
    """A consumer group, as `AdminClient.describe_group` finds it."""

    name: str
    type: GroupType
    state: GroupState
    members: list[GroupMember]


def type_of(group: Any) -> GroupType:
    """Of what Kafka's client has listed or described. Older brokers name no type."""
    return "consumer" if group.type == ConsumerGroupType.CONSUMER else "classic"


def described(answer: Any) -> Group | None:
    """The client's description as ours; None where there is no such consumer group."""
    if answer.state == ConsumerGroupState.DEAD:
        return None
    members = [
        GroupMember(
            member.member_id,
            member.client_id,
            member.host,
            member.group_instance_id,
            sorted(places(member.assignment.topic_partitions)),
        )
        for member in answer.members
    ]
    state = _STATES.get(answer.state, "rebalancing")
    return Group(answer.group_id, type_of(answer), state, members)


def listed(client: Any, only: str | None, limit: float) -> dict[str, GroupType]:
    """The groups of all types, or `only` one. Those of KIP-848 are not recognized here."""
    # Its successor leaves out every group that is not one of consumers.
    warnings.filterwarnings("ignore", r"list_groups\(\)", DeprecationWarning, __name__)
    found = client.list_groups(only, timeout=limit)
    # It has them described as classic groups, and brokers call all others dead.
    return {group.id: "share or streams" if group.state == "Dead" else "classic" for group in found}


def not_described(group: str, exists: bool) -> MetadataError:
    """For a name that is no consumer group's."""
    if not exists:
        text = f"group {group}: there is none of this name"
        return MetadataError(text, KafkaError.GROUP_ID_NOT_FOUND, "GROUP_ID_NOT_FOUND")
    return MetadataError(
        f"group {group} is a share group or a streams group, which librdkafka cannot describe: "
        "use `gofka group describe`"
    )


def without_lag(group: str) -> MetadataError:
    """For a group of another type that has no committed offsets."""
    return MetadataError(
        f"group {group} is a share group, whose lag librdkafka cannot ask for, or a streams group "
        "that has committed nothing: use `gofka group lag`"
    )
