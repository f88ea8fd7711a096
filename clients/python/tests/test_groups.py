"""Consumer groups of both protocols, as their members and an administrator see them."""

from __future__ import annotations

import asyncio
import re
import subprocess
import sys

import pytest
from broker import LIMIT, eventually
from gofka import AdminClient, Consumer, GofkaError, Group, MetadataError, Producer

RESET = "share.auto.offset.reset"


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_group_is_described(bootstrap: str, topic: str, protocol: str) -> None:
    async def ask() -> Group:
        async with AdminClient(bootstrap) as admin:
            assert (await admin.group_types())[topic] == protocol
            return await admin.describe_group(topic)

    settings = {"group.protocol": protocol, "client.id": "till"}
    with AdminClient(bootstrap) as admin:
        with pytest.raises(MetadataError, match="does not exist") as told:
            admin.describe_group(topic)
        assert told.value.name == "GROUP_ID_NOT_FOUND" and admin.lag(topic) == {}
        with Producer(bootstrap) as p:
            p.send_batch(topic, ["0", "1", "2"])
        with Consumer(bootstrap, topic, [topic], settings) as c:
            assert next(c).value == b"0" and admin.lag(topic) == {}
            c.commit()
            group = asyncio.run(ask())
        assert group[:3] == (topic, protocol, "stable")
        [member] = group.members
        assert (member.client_id, member.instance_id) == ("till", None)
        assert member.assignment == [(topic, 0)] and "127.0.0.1" in member.host
        assert admin.describe_group(topic) == (topic, protocol, "empty", [])
        assert admin.lag(topic) == {(topic, 0): 2} and topic in admin.groups()
    with Consumer(bootstrap, topic, [topic], settings) as c:
        assert next(c).value == b"1"


def test_the_settings_of_a_group(bootstrap: str, topic: str) -> None:
    async def forget() -> None:
        async with AdminClient(bootstrap) as admin:
            await admin.set_group_settings(topic, {RESET: None})
            while (await admin.group_settings(topic))[RESET] != "latest":
                pass  # Apache Kafka takes a moment.

    with AdminClient(bootstrap) as admin:
        admin.set_group_settings(topic, {RESET: "earliest", "share.delivery.count.limit": 7})
        eventually(lambda: admin.group_settings(topic)[RESET] == "earliest", "it is set")
        asyncio.run(asyncio.wait_for(forget(), LIMIT))
        assert admin.group_settings(topic)["share.delivery.count.limit"] == "7"
        admin.set_group_settings(topic, {})
        with pytest.raises(GofkaError, match="the group name"):
            admin.group_settings("")
        for name in (RESET, "no.such.setting"):
            with pytest.raises(MetadataError, match=name):
                admin.set_group_settings(topic, {name: "soon"})


FORGOTTEN = """
import gc, sys
from gofka import AdminClient, Consumer

_, bootstrap, topic, name, value = sys.argv
with AdminClient(bootstrap) as admin:
    admin.create_topic(topic)
    groups = [f"{topic}-collected", f"{topic}-to-the-end"]
    consumers = [Consumer(bootstrap, group, [topic], {name: value}).open() for group in groups]
    for group in groups:
        while group not in admin.groups() or not any(
            member.assignment for member in admin.describe_group(group).members
        ):
            pass
    del consumers[0]
    gc.collect()
"""


INCREMENTAL = ["group.protocol=consumer", "partition.assignment.strategy=cooperative-sticky"]


@pytest.mark.parametrize("setting", INCREMENTAL)
def test_a_consumer_that_is_never_read_nor_closed_leaves(
    bootstrap: str, topic: str, setting: str
) -> None:
    command = [sys.executable, "-c", FORGOTTEN, bootstrap, topic, *setting.split("=")]
    subprocess.run(command, check=True, timeout=LIMIT)
    with AdminClient(bootstrap) as admin:
        for group in (f"{topic}-collected", f"{topic}-to-the-end"):
            assert admin.describe_group(group).members == []


@pytest.mark.parametrize("setting", [*INCREMENTAL, "partition.assignment.strategy=range"])
def test_no_assignment_is_queued_when_the_client_closes(
    bootstrap: str, topic: str, setting: str, capfd: pytest.CaptureFixture[str]
) -> None:
    """librdkafka can hang in `close` with one. The hang is rare, so this reads the debug log."""
    name, value = setting.split("=")
    # Without a logger, librdkafka writes to stderr, also while nobody polls.
    settings = {name: value, "debug": "cgrp", "log_level": 7, "logger": None}
    with AdminClient(bootstrap) as admin:
        admin.create_topic(topic)
    with Consumer(bootstrap, topic, [topic], settings) as consumer:
        eventually(lambda: "-> wait-assign-call" in capfd.readouterr().err, "an assignment")
        assert consumer.assignment() == []
    (state,) = re.findall(r"op TERMINATE .*join-state ([a-z-]+)", capfd.readouterr().err)
    assert state != "wait-assign-call"
