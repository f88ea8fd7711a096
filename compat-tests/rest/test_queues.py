"""Leases and receipts. Each queue has the name of its topic."""

import asyncio
import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from gofka import Worker
from pytest_gofka import Broker, GofkaDevError
from rest_client import LIMIT, LINES, Api, api_of, until, v2, values


@pytest.fixture
def queue(cluster: Broker, topic: str) -> str:
    cluster.run("queue", "create", topic, topic, "-p3", "--backoff=100ms", "--deliveries=3")
    return topic


def test_an_abandoned_long_poll_takes_no_job(nodes: list[Api], queue: str) -> None:
    for api in nodes:
        api.wait_for_waiting(0)
        poll = api.send("POST", f"/queues/{queue}/lease?topic={queue}&wait=60", "{}")
        api.wait_for_waiting(1)
        poll.close()
        api.wait_for_waiting(0)
    poll = nodes[0].send("POST", f"/queues/{queue}/lease?topic={queue}&wait=60")
    nodes[0].wait_for_waiting(1)
    records = [{"partition": number % 3, "value": number} for number in range(6)]
    nodes[1].post(f"/topics/{queue}", {"records": records}, v2("json"))
    jobs = json.load(poll.getresponse())["jobs"]
    for _ in range(5):
        jobs += nodes[2].lease(queue)
    assert sorted(values(jobs)) == list(range(6))
    assert {job["delivery_count"] for job in jobs} == {1}
    assert nodes[1].settle(queue, "accept", jobs) == {"count": 6}
    assert nodes[0].lease(queue, "wait=10ms") == []


def test_an_old_receipt_finishes_nothing(cluster: Broker, nodes: list[Api], queue: str) -> None:
    nodes[0].post(f"/topics/{queue}", "1\n2", LINES)
    old, other = nodes[0].lease(queue, "limit=2&wait=60")
    nodes[1].post(f"/queues/{queue}/release?receipt={old['receipt']}")
    [new] = nodes[2].lease(queue)
    assert (new["value"], new["delivery_count"]) == (1, 2)
    assert nodes[0].settle(queue, "accept", [old, other], 409)["lost"] == [old["receipt"]]
    nodes[0].settle("another-group", "accept", [new], 409)
    assert nodes[1].settle(queue, "renew", [new])["expires_at"] >= new["expires_at"]
    nodes[2].settle(queue, "reject", [new])
    assert [record.value for record in cluster.wait_for_records(f"dlq.{queue}")] == [b"1"]
    for job in (old, other, new):
        nodes[0].settle(queue, "renew", [job], 409)


def test_delays_expiry_and_resets(cluster: Broker, nodes: list[Api], queue: str) -> None:
    settings = ["share.delivery.time.header=due", "share.record.lock.duration.ms=1000"]
    cluster.run("config", "set", "--group", queue, *settings)
    for api in nodes:
        api.catch_up()
    for delay in ("1h", "300ms"):
        api.having(due=delay).post(f"/topics/{queue}?header=due&key=k", delay)
    jobs = api.lease(queue) + api.lease(queue)
    assert [(job["value"], job["delivery_count"]) for job in jobs] == [("300ms", 1), ("300ms", 2)]
    api.settle(queue, "accept", jobs[:1], 409)

    def resets() -> bool:
        try:
            cluster.run("group", "reset", queue, "--to=beginning")
        except GofkaDevError:
            return False
        return True

    until(resets)
    assert [job["delivery_count"] for job in api.lease(queue)] == [1]


def test_http_and_kafka_workers_share_a_queue(
    cluster: Broker, nodes: list[Api], queue: str
) -> None:
    records = [{"partition": number % 3, "value": number} for number in range(60)]
    nodes[0].post(f"/topics/{queue}", {"records": records}, v2("json"))
    with ThreadPoolExecutor(9) as pool:
        jobs = [job for [job] in pool.map(lambda api: api.lease(queue), nodes * 3)]
    with pytest.raises(GofkaDevError, match="member"):
        cluster.run("group", "reset", queue, "--to=end")
    done = values(jobs)

    async def work() -> None:
        async with Worker(cluster.bootstrap_servers, queue, [queue]) as worker:
            async for job in worker:
                done.append(int(job.value or b""))
                await worker.acknowledge(job)
                if len(done) == len(records):
                    return

    # It gets all partitions, although three brokers are members too.
    asyncio.run(asyncio.wait_for(work(), LIMIT))
    nodes[0].settle(queue, "accept", jobs)
    assert sorted(done) == list(range(60))
    cluster.wait_for_no_lag(queue)


def test_faults_and_new_leaders_end_locks(cluster: Broker, api: Api, queue: str) -> None:
    api.post(f"/topics/{queue}", "job")
    jobs = api.lease(queue)
    cluster.faults.add(api="ShareAcknowledge", group=queue, error="GROUP_AUTHORIZATION_FAILED")
    api.settle(queue, "accept", jobs, 403)
    cluster.faults.move_leader(queue)
    assert values(api.lease(queue)) == ["job"]
    api.settle(queue, "accept", jobs, 409)


def test_compacted_offsets_and_new_partitions(cluster: Broker, api: Api, queue: str) -> None:
    cluster.run("topic", "alter", queue, "-c", "cleanup.policy=compact")
    api.post(f"/topics/{queue}?key=k", "1\n2\n3", LINES)
    cluster.faults.compact(queue)
    jobs = api.lease(queue)
    cluster.run("topic", "alter", queue, "--partitions=4")
    api.post(f"/topics/{queue}/partitions/3?key=k", "4")
    jobs += api.lease(queue)
    assert values(jobs) == [3, 4]
    api.settle(queue, "accept", jobs)
    cluster.wait_for_no_lag(queue)


def test_jobs_that_do_not_fit_lose_no_attempt(cluster: Broker, api: Api, queue: str) -> None:
    cluster.run("topic", "alter", queue, "-c", "compression.type=zstd")
    for _ in range(12):
        api.post(f"/topics/{queue}/partitions/0", "\n" * 400_000)
    jobs = []
    while leased := api.lease(queue, "limit=500&format=base64"):
        assert len(leased) <= 3
        api.settle(queue, "accept", leased)
        jobs += [(job["offset"], job["delivery_count"]) for job in leased]
    assert jobs == [(offset, 1) for offset in range(12)]


def test_unreadable_jobs_are_no_empty_queue(tmp_path: Path) -> None:
    settings = {
        "remote.storage.url": f"file://{tmp_path}/bucket",
        "remote.log.manager.task.interval.ms": 200,
        "log.retention.check.interval.ms": 200,
    }
    with Broker(settings=settings) as broker:
        api = api_of(broker)
        broker.create_topic("t", config={"remote.storage.enable": True, "local.retention.ms": 1000})
        broker.run("queue", "create", "t", "t")
        listed = broker.run("config", "list", "--broker=1", "--all").split()
        api.post("/topics/t", "job")
        segment = Path(listed[listed.index("log.dirs") + 1], "t-0", f"{0:020}.log")
        assert segment.parent.exists()
        until(lambda: not segment.exists())
        broker.faults.stop(1)
        for stored in tmp_path.rglob("*"):
            if stored.is_file():
                stored.unlink()
        broker.faults.start(1)
        api.post("/queues/t/lease?topic=t", status=503)
