"""Pages, cursors and event streams."""

import json
import os
import resource
import shutil
from dataclasses import replace
from pathlib import Path

from confluent_kafka import Producer
from plain_node import running
from pytest_gofka import Broker
from rest_client import EVENTS, LIMIT, LINES, Api, api_of, until, v2, values


def test_no_record_stops_a_reader(cluster: Broker, nodes: list[Api], topic: str) -> None:
    cluster.create_topic(topic, config={"max.message.bytes": 4 << 20, "compression.type": "lz4"})
    texts = ["{not json", "", "x" * (2 << 20), "[" * 9999 + "]" * 9999, "9" * 5000, "a\n\nid: 1\r"]
    texts.append(r'{"half an emoji": "\ud83d"}')
    for body in [*texts, b"\xff", b'\xef\xbb\xbf{\r\n"a": "\\ud83d\\ude00"}']:
        nodes[0].post(f"/topics/{topic}", body)
    expected = [*texts, "/w==", {"a": "\U0001f600"}]
    records = nodes[1].records(topic, "limit=1")
    assert values(records) == expected
    assert [record["value_format"] for record in records] == ["text"] * 7 + ["base64", "json"]
    stream = nodes[2].stream(topic, "from=beginning")
    assert [stream.value() for _ in expected] == expected


def test_cursors_pass_markers_and_aborted_records(cluster: Broker, api: Api, topic: str) -> None:
    cluster.create_topic(topic)
    stream = api.stream(topic)
    producer = Producer({**cluster.client_config, "transactional.id": topic})
    producer.init_transactions(LIMIT)
    for value in ["aborted" * 500, "first", "aborted" * 500, "second"]:
        producer.begin_transaction()
        producer.produce(topic, value)
        producer.flush(LIMIT)
        assert value not in values(api.records(topic))
        (producer.abort_transaction if "aborted" in value else producer.commit_transaction)(LIMIT)
    assert [stream.value(), stream.value()] == ["first", "second"]
    assert values(api.records(topic, "limit=1")) == ["first", "second"]
    assert stream.last_id == api.get(f"/topics/{topic}/records?from=-2")["cursor"]


def test_a_cursor_outlasts_a_clean_election_but_not_lost_records() -> None:
    with Broker(nodes=3) as cluster:
        flags = ["--config=unclean.leader.election.enable=true", "--config=min.insync.replicas=1"]
        cluster.run("topic", "create", "t", "--replication-factor=2", *flags)
        api = api_of(cluster)
        api.post("/topics/t", "kept")
        valid = api.get("/topics/t/records")["cursor"]
        follower = api.get("/topics/t/partitions/0")["leader"]
        cluster.faults.move_leader("t")
        leader = api.get("/topics/t/partitions/0")["leader"]
        api = api_of(cluster, (set(cluster.nodes) - {leader, follower}).pop())
        cluster.faults.stop(follower)
        cluster.produce("t", ["lost"])
        outdated = api.get(f"/topics/t/records?cursor={valid}")["cursor"]
        cluster.faults.kill(leader)
        cluster.faults.start(follower)
        until(lambda: api.get("/topics/t/partitions/0")["leader"] == follower)
        cluster.produce("t", ["new", "newer"])
        assert "from offset 1" in api.get(f"/topics/t/records?cursor={outdated}", 410)["message"]
        cluster.run("topic", "trim", "t", "--before=1", "--yes")
        assert values(api.records("t", cursor=valid)) == ["new", "newer"]


def test_a_cursor_outlasts_a_restart_but_not_an_older_copy_of_the_directory(tmp_path: Path) -> None:
    program, data, copy = os.environ["GOFKA_BIN"], tmp_path / "1", tmp_path / "copy" / "1"
    path = "/topics/t/records"
    with running(program, data) as (_, api):
        api.post("/topics/t", "kept")
        valid = api.get(path)["cursor"]
    shutil.copytree(data, copy)
    with running(program, data) as (_, api):
        api.post("/topics/t", "1\n2", LINES)
        stream = api.stream("t", f"cursor={valid}")
        assert stream.value() == 1
        outdated = [stream.last_id, api.get(path)["cursor"]]
    with running(program, copy) as (_, api):
        api.post("/topics/t", "3\n4\n5", LINES)
        for cursor in outdated:
            assert "has replaced records" in api.get(f"{path}?cursor={cursor}", 410)["message"]
        assert values(api.get(f"{path}?cursor={valid}")["records"]) == [3, 4, 5]


def test_positions_and_cursors_that_are_gone(cluster: Broker, api: Api, topic: str) -> None:
    cluster.create_topic(topic)
    path = f"/topics/{topic}/records"
    days = [{"value": day, "timestamp": 1_767_225_600_000 + day * 86_400_000} for day in range(3)]
    api.post(f"/topics/{topic}", {"records": [*days, {"value": 3}]}, v2("json"))
    starts = {"1": 1, "-2": 2, "-9": 0, "2026-01-02": 1, "1h": 3, "END": 4, "2999-01-01": 4}
    starts |= {"99": 4, "2026-01-02T01:00:00+02:00": 1}
    for start, first in starts.items():
        assert values(api.records(topic, f"from={start}")) == list(range(first, 4)), start
    old = api.get(f"{path}?limit=1")["cursor"]
    api.get(f"{path}?cursor={old[:-2]}", 400)
    cluster.run("topic", "trim", topic, "--before=2", "--yes")
    assert values(api.records(topic, "from=0")) == [2, 3]
    api.get(f"{path}?cursor={old}", 410)
    api.having(accept=EVENTS, last_event_id=old).get(path, 410)
    stream = api.stream(topic)
    cluster.run("topic", "delete", topic, "--yes")
    assert stream.failure() == 410
    api.post(f"/topics/{topic}/partitions/0", "1\n" * 9, LINES)
    api.get(f"{path}?cursor={stream.last_id}", 410)


def test_a_new_partition_starts_at_0(cluster: Broker, api: Api, topic: str) -> None:
    cluster.create_topic(topic)
    api.post(f"/topics/{topic}", "old")
    stream = api.stream(topic)
    cursor = stream.next("cursor")
    cluster.run("topic", "alter", topic, "--partitions=3")
    api.post(f"/topics/{topic}/partitions/2", "new")
    assert values(api.records(topic, cursor=cursor)) == [stream.value()] == ["new"]


def test_a_stream_resumes_on_any_node(cluster: Broker, nodes: list[Api], topic: str) -> None:
    cluster.create_topic(topic, partitions=3)
    last_id = nodes[0].stream(topic, "from=end").next("cursor")
    records = [{"partition": number % 3, "value": number} for number in range(12)]
    nodes[0].post(f"/topics/{topic}", {"records": records}, v2("json"))
    seen = []
    for api in nodes * 2:
        stream = api.having(last_event_id=last_id).stream(topic, "from=end")
        seen += [stream.value(), stream.value()]
        last_id = stream.last_id
    assert sorted(seen) == list(range(12))
    polls = [api.send("GET", f"/topics/{topic}/records?cursor={last_id}&wait=60") for api in nodes]
    cluster.faults.move_leader(topic)
    nodes[0].post(f"/topics/{topic}", "last")
    assert stream.value() == "last"
    for poll in polls:
        assert values(json.load(poll.getresponse())["records"])[0] == "last"


def test_a_shutdown_ends_streams_and_long_polls_first(gofka_broker: Broker) -> None:
    api = api_of(gofka_broker)
    gofka_broker.create_topic("t")
    stream = api.stream("t")
    assert stream.response.headers["x-accel-buffering"] == "no"
    poll = api.send("POST", "/queues/t/lease?topic=t&wait=60")
    api.wait_for_waiting(2)
    gofka_broker.faults.stop(1)
    assert stream.failure() == poll.getresponse().status == 503


def test_waiting_requests_have_their_own_limit() -> None:
    count = 1100  # More than the port's connections.
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (2 * count, most))
    with Broker(settings={"rest.max.waiting.requests": count}) as broker:
        api = api_of(broker)
        broker.create_topic("t")
        registry = replace(api, prefix="").send("GET", "/registry/subjects")
        assert registry.getresponse().read() == b"[]"
        streams = [api.stream("t") for _ in range(count)]
        assert api.stream("t").failure() == 503
        assert "rest.max.waiting" in api.get("/topics/t/records?wait=60", 503)["message"]
        registry.request("GET", "/health/ready")
        assert registry.getresponse().status == 200
        api.post("/topics/t", "1")
        for stream in streams:
            assert stream.value() == 1
            stream.response.close()
        api.wait_for_waiting(0)


def test_nothing_is_fetched_for_a_stream_that_is_not_read(gofka_broker: Broker) -> None:
    api = api_of(gofka_broker)
    gofka_broker.create_topic("t")
    slow = api.stream("t", "format=base64")
    for _ in range(40):
        api.post("/topics/t", bytes(500_000))
    gofka_broker.run("topic", "trim", "t", "--before=40", "--yes")
    # It gets what the sockets hold. If the broker had kept the rest, there would be no failure.
    until(lambda: slow.response.readline() == b"event: failure\n")
    assert b'"error_code":410' in slow.response.readline()


def test_a_cursor_of_1000_partitions_is_short(gofka_broker: Broker) -> None:
    api = api_of(gofka_broker)
    gofka_broker.create_topic("t", partitions=1000)
    stream = api.stream("t")
    api.post("/topics/t/partitions/999", "1")
    assert stream.value() == 1 and len(stream.last_id) < 3000


def test_a_stream_outlasts_a_leader_that_hangs(gofka_cluster: Broker) -> None:
    gofka_cluster.create_topic("t")
    [partition] = api_of(gofka_cluster).get("/topics/t/partitions")
    api = api_of(gofka_cluster, partition["leader"] % 3 + 1)
    stream = api.stream("t")
    gofka_cluster.faults.pause(partition["leader"])
    until(lambda: api.open("POST", "/topics/t", "1").status == 200)
    assert stream.value() == 1


def test_a_stream_may_begin_before_its_topic(api: Api, topic: str) -> None:
    early = api.stream(topic)
    assert early.failure() == 40401
    api.post(f"/topics/{topic}", "1\n2", "application/jsonlines")
    assert api.having(last_event_id=early.last_id).stream(topic).value() == 1
