"""What keeps a queue's jobs, and their order. Each queue has the name of its topic."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Producer
from pytest_gofka import Broker, GofkaDevError
from rest_client import LIMIT, LINES, Api, api_of, until, v2, values


def rows(broker: Broker, *command: str) -> list[Any]:
    return [json.loads(line) for line in broker.run(*command, "--output=json").splitlines()]


def listed(broker: Broker, group: str) -> list[Any]:
    return [row for row in rows(broker, "queue", "list") if row["group"] == group]


def create(cluster: Broker, nodes: list[Api], name: str, *flags: str) -> None:
    cluster.run("queue", "create", name, name, "-p1", "--backoff=1ms", *flags)
    for api in nodes:
        api.catch_up()


def begin(cluster: Broker, topic: str) -> Producer:
    producer = Producer({"bootstrap.servers": cluster.bootstrap_servers, "transactional.id": topic})
    producer.init_transactions(LIMIT)
    producer.begin_transaction()
    producer.produce(topic, b"transactional")
    producer.flush(LIMIT)
    return producer


def abort(cluster: Broker, topic: str) -> None:
    begin(cluster, topic).abort_transaction(LIMIT)


def list_warnings(broker: Broker) -> str:
    command = [os.environ["GOFKA_BIN"], "queue", "list", "-b", broker.bootstrap_servers]
    return subprocess.run(command, capture_output=True, text=True, check=True).stderr


def test_a_queue_exists_from_its_creation_to_its_deletion() -> None:
    with Broker() as broker:
        api = api_of(broker)
        broker.run("queue", "create", "q", "t")
        api.post("/topics/t", "1\n" * 30, LINES)
        [row] = listed(broker, "q")
        assert (row["topic"], row["depth"], row["workers"]) == ("t", 30, 0)
        assert row["oldest_seconds"] >= 0
        assert [row["lag"] for row in rows(broker, "group", "lag", "q")] == [30]
        assert rows(broker, "queue", "jobs", "q") == []
        assert api.metric('gofka_consumer_lag{group="q",topic="t",partition="0"}') == 30

        broker.run("queue", "delete", "q", "--yes")
        assert listed(broker, "q") == []
        assert "retention.wait" not in broker.run("config", "list", "--topic=t")
        assert len(broker.records("t")) == 30


def test_the_depth_is_right_before_the_first_fetch() -> None:
    with Broker() as broker:
        api = api_of(broker)
        broker.run("queue", "create", "q", "t", "-p1")
        api.post("/topics/t?delay=1h", "1\n" * 3, LINES)
        abort(broker, "t")

        def counts() -> tuple[int, int, bool]:
            [row] = listed(broker, "q")
            return row["depth"], row["waiting"], row["oldest_seconds"] is not None

        assert counts() == (0, 3, False)
        assert [row["offset"] for row in rows(broker, "queue", "jobs", "q")] == [0, 1, 2]

        api.post("/topics/t", "due")
        until(lambda: counts() == (1, 3, True))


def test_the_depth_leaves_out_compacted_and_uncommitted_records() -> None:
    with Broker() as broker:
        broker.run("topic", "create", "t", "-p1", "--config=cleanup.policy=compact")
        broker.run("queue", "create", "q", "t")
        broker.run("queue", "create", "open", "open", "-p1")

        # One batch, which keeps its offsets.
        producer = Producer({"bootstrap.servers": broker.bootstrap_servers, "linger.ms": 5000})
        for key in "aaab":
            producer.produce("t", b"job", key)
        assert producer.flush(LIMIT) == 0
        assert listed(broker, "q")[0]["depth"] == 4

        broker.run("fault", "compact", "t")
        assert listed(broker, "q")[0]["depth"] == 2

        producer = begin(broker, "open")
        assert listed(broker, "open")[0]["depth"] == 0
        assert "an open transaction holds back 1 record of queue open" in list_warnings(broker)

        producer.commit_transaction(LIMIT)
        until(lambda: listed(broker, "open")[0]["depth"] == 1)
        assert "open transaction" not in list_warnings(broker)


def test_jobs_of_aborted_transactions_do_not_run(
    cluster: Broker, nodes: list[Api], topic: str
) -> None:
    create(cluster, nodes, topic)
    nodes[0].post(f"/topics/{topic}", "before")
    abort(cluster, topic)
    until(lambda: values(nodes[0].get(f"/topics/{topic}/records?from=-1")["records"]) == ["before"])

    nodes[0].post(f"/topics/{topic}", "after")
    assert values(nodes[1].lease(topic) + nodes[2].lease(topic)) == ["before", "after"]


def test_retention_waits_for_unfinished_jobs() -> None:
    with Broker(settings={"log.retention.check.interval.ms": 100}) as broker:
        api = api_of(broker)

        def is_empty(topic: str) -> bool:
            """Retention can overtake a read, which then gets 410."""
            response = api.open("GET", f"/topics/{topic}/records")
            return response.status == 200 and not json.load(response)["records"]

        broker.run("queue", "create", "t", "t")
        broker.create_topic("plain", config={"retention.ms": 1})
        broker.run("config", "set", "--topic=t", "retention.ms=1")
        api.post("/topics/t", "job")
        for _ in range(2):
            api.post("/topics/plain", "record")
            until(lambda: is_empty("plain"))

        jobs = api.lease("t")
        assert values(jobs) == ["job"]
        api.settle("t", "accept", jobs)
        until(lambda: is_empty("t"))


def test_a_lease_chooses_its_lock_and_may_accept_late(
    cluster: Broker, nodes: list[Api], topic: str
) -> None:
    create(cluster, nodes, topic)
    nodes[0].post(f"/topics/{topic}", "1\n2", LINES)
    [long] = nodes[0].lease(topic, "wait=60&lock=2h")
    [short] = nodes[1].lease(topic, "wait=60&lock=1s")
    assert long["expires_at"] - short["expires_at"] > 3_600_000
    nodes[0].post(f"/queues/{topic}/lease?topic={topic}&lock=13h", status=400)

    until(lambda: [job["offset"] for job in rows(cluster, "queue", "jobs", topic)] == [0])
    assert nodes[2].settle(topic, "accept", [long, short]) == {"count": 2}
    cluster.wait_for_no_lag(topic)


def test_a_write_and_a_release_take_a_delay(cluster: Broker, nodes: list[Api], topic: str) -> None:
    create(cluster, nodes, topic)
    nodes[0].post(f"/topics/{topic}?delay=30d", "reminder")
    nodes[1].post(f"/topics/{topic}", "job")
    [job] = nodes[2].lease(topic, "wait=60&limit=2")
    assert job["value"] == "job"

    nodes[0].post(f"/queues/{topic}/release?delay=1h&receipt={job['receipt']}")
    cluster.faults.move_leader(topic)
    assert nodes[1].lease(topic, "wait=200ms") == []
    assert [row["waiting"] for row in listed(cluster, topic)] == [2]


def test_a_delay_that_no_queue_would_keep_is_refused() -> None:
    with Broker() as broker:
        broker.run("queue", "create", "other", "other")
        refused = api_of(broker).post("/topics/t?delay=1m", "1", status=409)
        assert "--keep-jobs" in refused["message"]


def test_a_reason_reaches_the_dead_letter_and_one_job_returns(
    cluster: Broker, nodes: list[Api], topic: str
) -> None:
    create(cluster, nodes, topic)
    nodes[0].post(f"/topics/{topic}", "1\n2", LINES)
    for job in nodes[0].lease(topic, "wait=60&limit=2"):
        nodes[1].post(f"/queues/{topic}/reject?reason=no+user&receipt={job['receipt']}")
    until(lambda: len(cluster.records(f"dlq.{topic}")) == 2)
    for letter in cluster.records(f"dlq.{topic}"):
        assert dict(letter.headers)["__dlq.errors.reason"] == b"no user"

    cluster.run("queue", "redrive", topic, f"--job={topic}-0:1", "--yes")
    assert values(nodes[2].lease(topic, "wait=60&limit=2")) == [2]
    with pytest.raises(GofkaDevError, match="no dead letter"):
        cluster.run("queue", "redrive", topic, f"--job={topic}-0:7", "--yes")


def test_an_ordered_queue_names_the_job_that_blocks_a_key(
    cluster: Broker, nodes: list[Api], topic: str
) -> None:
    create(cluster, nodes, topic, "--ordered")
    cluster.produce(topic, [str(number) for number in range(100_000)], key="busy")
    nodes[0].post(f"/topics/{topic}?key=other", "last")
    first, last = nodes[0].lease(topic, "wait=60&limit=1") + nodes[1].lease(topic)
    assert values([first, last]) == [0, "last"]
    blocker = rows(cluster, "queue", "jobs", topic)[0]
    assert (blocker["offset"], blocker["key"], blocker["holds_back"]) == (0, "busy", 99_999)

    nodes[2].settle(topic, "accept", [first, last])
    cluster.faults.move_leader(topic)
    [second] = nodes[0].lease(topic, "wait=60&limit=10")
    nodes[1].settle(topic, "reject", [second])
    assert values([second, *nodes[2].lease(topic, "wait=60&limit=10")]) == [1, 2]


def test_one_group_leases_from_many_topics(nodes: list[Api], topic: str) -> None:
    for number in range(70):
        nodes[0].post(f"/topics/{topic}-{number}", {"records": [{"value": 1}]}, v2("json"))
        for api in nodes:
            api.post(f"/queues/{topic}/lease?topic={topic}-{number}")


def test_apply_sets_up_the_same_queue(tmp_path: Path) -> None:
    file = tmp_path / "cluster.yaml"
    file.write_text("queues:\n  - {group: q, topic: t, ordered: true}\n")
    with Broker() as broker:
        broker.run("apply", str(file), "--yes")
        assert [(row["depth"], row["ordered"]) for row in listed(broker, "q")] == [(0, True)]
        assert "read_committed" in broker.run("config", "list", "--group=q")
        assert "retention.wait.for.queues" in broker.run("config", "list", "--topic=t")
