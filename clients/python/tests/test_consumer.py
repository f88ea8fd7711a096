"""What a group has done, and no more, is committed; reading never holds the program up."""

from __future__ import annotations

import asyncio
import itertools
import signal
import subprocess
import sys
import threading
import time
from typing import Any, Callable, List, Optional

import confluent_kafka
import pytest

from gofka import (
    AdminClient,
    AsyncConsumer,
    Consumer,
    GofkaError,
    OffsetError,
    Producer,
    RetryPolicy,
)

from broker import LIMIT, PYTHON, RUNS_OUT, Broker, client_threads, ends, eventually


def send(bootstrap: str, topic: str, count: int) -> None:
    with Producer(bootstrap) as p:
        p.send_batch(topic, [b"%d" % number for number in range(count)])


def test_a_group_goes_on_after_what_it_committed(bootstrap: str, topic: str) -> None:
    send(bootstrap, topic, 100)
    with Consumer(bootstrap, topic, [topic]) as c:
        assert [m.value for m in itertools.islice(c, 3)] == [b"0", b"1", b"2"]
        c.commit()
        next(c)
    with Consumer(bootstrap, topic, [topic]) as c:
        assert next(c).value == b"3"


def test_nothing_is_committed_unasked(bootstrap: str, topic: str) -> None:
    send(bootstrap, topic, 10)
    for _ in range(2):
        with Consumer(bootstrap, topic, [topic]) as c:
            assert next(c).value == b"0"
            next(c)


def test_auto_commit_leaves_out_the_record_at_work(bootstrap: str, topic: str) -> None:
    send(bootstrap, topic, 100)
    automatic = {"enable.auto.commit": True}

    async def read(until: bytes) -> bytes:
        async with Consumer(bootstrap, topic, [topic], automatic) as c:
            first = None
            async for message in c:
                first = first or message.value
                if message.value == until:
                    break
            assert first is not None
            return first

    assert asyncio.run(read(until=b"2")) == b"0"
    assert asyncio.run(read(until=b"4")) == b"2"


def in_a_transaction(bootstrap: str, topic: str, *, commit: bool) -> None:
    """Writes a record, and the marker that ends its transaction."""
    producer = confluent_kafka.Producer({"bootstrap.servers": bootstrap, "transactional.id": topic})
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce(topic, b"in a transaction")
    producer.flush()
    producer.commit_transaction() if commit else producer.abort_transaction()


@pytest.mark.parametrize("automatic", [False, True])
def test_a_group_that_has_read_all_is_not_behind(
    bootstrap: str, topic: str, automatic: bool
) -> None:
    """Markers take offsets, and so do records that were aborted: nobody has anything to read."""
    settings = {"enable.auto.commit": automatic, "auto.commit.interval.ms": 100}
    with AdminClient(bootstrap) as admin:
        for end in (2, 4):
            in_a_transaction(bootstrap, topic, commit=True)
            with Consumer(bootstrap, topic, [topic], settings) as c:
                assert next(c).offset == end - 2
                if not automatic:
                    c.commit()
                eventually(
                    lambda: c.poll(0.1) is None and admin.lag(topic) == {(topic, 0): 0},
                    "the group has done all",
                )
                if end == 4:
                    in_a_transaction(bootstrap, topic, commit=False)
                    eventually(
                        lambda: c.poll(0.1) is None and admin.lag(topic) == {(topic, 0): 0},
                        "the group passes what was aborted",
                    )


@pytest.mark.parametrize("spelling", [1, "t", "TRUE"])
def test_auto_commit_is_set_in_each_spelling(bootstrap: str, topic: str, spelling: Any) -> None:
    send(bootstrap, topic, 3)
    for number in (b"0", b"1"):
        with Consumer(bootstrap, topic, [topic], {"enable.auto.commit": spelling}) as c:
            assert next(c).value == number
            c.poll(0)


def test_a_commit_that_comes_too_late_is_told(
    own_broker: Callable[..., Broker], topic: str
) -> None:
    broker = own_broker("--group.min.session.timeout.ms=100")
    send(broker.bootstrap, topic, 10)
    short = dict.fromkeys(["max.poll.interval.ms", "session.timeout.ms"], int(RUNS_OUT * 1000))
    with Consumer(broker.bootstrap, topic, [topic], {**short, "heartbeat.interval.ms": 100}) as c:
        assert next(c).value == b"0"
        with AdminClient(broker.bootstrap) as admin:
            eventually(lambda: not admin.describe_group(topic).members, "the member leaves")
        with pytest.raises(OffsetError, match="raise `max.poll.interval.ms`") as told:
            c.commit()
        assert told.value.name == "_MAX_POLL_EXCEEDED" and not told.value.retriable
        assert next(c).value == b"0"
        c.commit()


def test_a_commit_without_a_broker_ends_in_time(
    own_broker: Callable[..., Broker], topic: str
) -> None:
    broker = own_broker()
    send(broker.bootstrap, topic, 1)
    soon = RetryPolicy(limit=RUNS_OUT)
    # librdkafka waits for a coordinator until the session ends, so only `soon` can end the commit.
    patient = {"session.timeout.ms": 1_800_000, "max.poll.interval.ms": 1_800_000}

    def commit_and_close() -> None:
        with Consumer(broker.bootstrap, topic, [topic], patient, retry=soon) as c:
            next(c)
            broker.kill()
            with pytest.raises(OffsetError) as told:
                c.commit()
            assert told.value.retriable

    ends(commit_and_close)


def test_a_topic_may_be_read_before_it_is_written(bootstrap: str, topic: str) -> None:
    with Consumer(bootstrap, topic, [topic]) as c:
        assert c.poll(0.5) is None
        send(bootstrap, topic, 2)
        assert next(c).value == b"0"


def test_a_poll_without_time_finds_what_is_there(bootstrap: str, topic: str) -> None:
    send(bootstrap, topic, 1)

    async def read() -> None:
        async with Consumer(bootstrap, topic, [topic]) as c:
            while (message := await c.poll(0)) is None:
                pass
            assert message.value == b"0"

    with Consumer(bootstrap, topic, [topic]) as c:
        eventually(lambda: c.poll(0) is not None, "the record is read")
    asyncio.run(asyncio.wait_for(read(), LIMIT))


def test_the_loop_goes_on_while_a_consumer_waits(bootstrap: str, topic: str) -> None:
    async def wait() -> int:
        turns = 0
        async with Consumer(bootstrap, topic, [topic]) as c:
            waiting = asyncio.ensure_future(c.poll(1))
            while not waiting.done():
                turns += 1
                await asyncio.sleep(0.001)
            assert waiting.result() is None
        return turns

    assert asyncio.run(wait()) > 50


def test_a_cancelled_read_loses_nothing(bootstrap: str, topic: str) -> None:
    async def read() -> List[bytes]:
        values: List[bytes] = []
        async with Consumer(bootstrap, topic, [topic]) as c:
            while len(values) < 200:
                try:
                    message = await asyncio.wait_for(c.__anext__(), 0.01)
                except asyncio.TimeoutError:
                    continue
                assert message.value is not None
                values.append(message.value)
        return values

    send(bootstrap, topic, 200)
    assert asyncio.run(read()) == [b"%d" % number for number in range(200)]


def test_no_thread_is_left(bootstrap: str, topic: str) -> None:
    async def read() -> None:
        async with Consumer(bootstrap, topic, [topic]) as c:
            await c.poll(0)

    asyncio.run(read())
    eventually(lambda: not client_threads(), "the consumer's thread ends")


def test_who_is_not_waited_for_does_not_look_for_brokers() -> None:
    async def read() -> None:
        consumer = AsyncConsumer("127.0.0.1:1", "group", ["a"], retry=RetryPolicy(limit=3600))
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(consumer.open(), 0.2)

    asyncio.run(read())
    eventually(lambda: not client_threads(), "the consumer's thread ends")


@pytest.mark.parametrize("strategy", ["range", "cooperative-sticky", "KIP-848"])
def test_two_members_share_and_hand_over(bootstrap: str, topic: str, strategy: str) -> None:
    """A second member joins while the first one reads, and leaves: no record is read twice."""
    settings = {"partition.assignment.strategy": strategy, "heartbeat.interval.ms": 100}
    if strategy == "KIP-848":
        settings = {"group.protocol": "consumer"}
    sent: List[bytes] = []
    done: List[Optional[bytes]] = []

    async def work(member: AsyncConsumer, records: int) -> None:
        for _ in range(records):
            message = await member.__anext__()
            await member.commit()
            done.append(message.value)

    async def join_and_leave() -> None:
        async with Consumer(bootstrap, topic, [topic], settings) as second:
            await work(second, 50)

    async def share() -> None:
        async with Producer(bootstrap) as p, Consumer(bootstrap, topic, [topic], settings) as first:
            working = asyncio.ensure_future(work(first, sys.maxsize))
            visit = asyncio.ensure_future(join_and_leave())
            while not visit.done():
                sent.append(b"%d" % len(sent))
                await p.send(topic, sent[-1], key=sent[-1])
            await visit
            while len(done) < len(sent):
                await asyncio.sleep(0.001)
            working.cancel()

    with AdminClient(bootstrap) as admin:
        admin.create_topic(topic, partitions=4)
        asyncio.run(asyncio.wait_for(share(), LIMIT))
        assert sorted(filter(None, done)) == sorted(sent)
        assert set(admin.lag(topic).values()) == {0}


def test_a_partition_that_comes_back_is_read_from_what_is_committed(
    bootstrap: str, topic: str
) -> None:
    """It goes while its consumer still asks where it begins, and the answer comes late."""
    quick = {"heartbeat.interval.ms": 100}
    # A broker answers in order, so that questions wait for a fetch that finds too little.
    slow = {**quick, "client.id": "2", "fetch.min.bytes": 1000, "fetch.wait.max.ms": 1500}
    enough = bytes(1000)

    def visit(c: Consumer, values: List[bytes]) -> None:
        """Takes the only partition, as the first of both by name, and leaves."""
        with Consumer(bootstrap, topic, [topic], {**quick, "client.id": "1"}) as other:
            eventually(
                lambda: c.poll(0) is other.poll(0.01) is None and other.assignment() != [],
                "the partition goes",
            )
            p.send_batch(topic, values)
            assert [next(other).value for _ in values] == values
            other.commit()
        eventually(lambda: c.poll(0.01) is None and c.assignment() != [], "it comes back")

    with Producer(bootstrap) as p, Consumer(bootstrap, topic, [topic], slow) as c:
        wait_for_records(c)
        visit(c, [])
        visit(c, [b"done"])
        end = time.monotonic() + 1  # The client asks again half a second after a late answer.
        while time.monotonic() < end:
            p.send(topic, enough).result()
            assert next(c).value == enough


def test_ctrl_c_ends_a_waiting_loop(bootstrap: str, topic: str) -> None:
    program = f"""
from gofka import Consumer
with Consumer({bootstrap!r}, {topic!r}, [{topic!r}]) as c:
    print("waiting", flush=True)
    for message in c:
        pass
"""
    command = [*PYTHON, "-c", program]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert process.stdout is not None and process.stderr is not None
        assert process.stdout.readline() == b"waiting\n"
        process.send_signal(2)
        assert process.wait(20) != 0
        assert b"KeyboardInterrupt" in process.stderr.read()


def wait_for_records(c: Consumer) -> None:
    """Until it reads a topic that has none."""
    eventually(lambda: c.poll(0.1) is None and c.assignment() != [], "a member of the group")


def test_a_signal_handler_may_commit(bootstrap: str, topic: str) -> None:
    send(bootstrap, topic, 1)
    with Consumer(bootstrap, topic, [topic]) as c:
        def stop(*_: object) -> None:
            c.commit()
            c.close()

        old = signal.signal(signal.SIGALRM, stop)
        try:
            assert next(c).value == b"0"
            signal.setitimer(signal.ITIMER_REAL, 0.3)
            assert list(c) == []
        finally:
            signal.signal(signal.SIGALRM, old)
    with AdminClient(bootstrap) as admin:
        assert admin.lag(topic) == {(topic, 0): 0}


@pytest.mark.parametrize("records", [0, 1])
def test_another_thread_ends_a_loop(bootstrap: str, topic: str, records: int) -> None:
    """Whether it waits or is at a record, which can still be committed."""
    send(bootstrap, topic, records)
    with Consumer(bootstrap, topic, [topic]) as c:
        closing = threading.Timer(0.3, c.close)
        if not records:
            wait_for_records(c)
            closing.start()
        for _ in c:
            closing.start()
            closing.join()
            c.commit()
        with pytest.raises(GofkaError, match="closed"):
            c.poll(0)
    with AdminClient(bootstrap) as admin:
        assert admin.lag(topic) == ({(topic, 0): 0} if records else {})
        admin.delete_group(topic)  # It has no members.


def test_who_is_closed_while_reading_leaves_the_group(bootstrap: str, topic: str) -> None:
    c = Consumer(bootstrap, topic, [topic]).open()
    wait_for_records(c)
    old = signal.signal(signal.SIGALRM, lambda *_: c.close())
    try:
        signal.setitimer(signal.ITIMER_REAL, 0.3)
        assert list(c) == []
    finally:
        signal.signal(signal.SIGALRM, old)
    with pytest.raises(GofkaError, match="closed"):
        c.commit()
    with AdminClient(bootstrap) as admin:
        admin.delete_group(topic)


@pytest.mark.parametrize("records", [0, 1])
def test_another_task_ends_a_loop(bootstrap: str, topic: str, records: int) -> None:
    async def close(c: AsyncConsumer) -> None:
        await asyncio.sleep(0.3)
        await c.close()

    async def read(c: AsyncConsumer, records: int) -> None:
        closing = None if records else asyncio.ensure_future(close(c))
        async for _ in c:
            await close(c)
            await c.commit()
        if closing:
            await closing

    async def both() -> None:
        async with AsyncConsumer(bootstrap, topic, [topic]) as c:
            await read(c, records)
        alone = await AsyncConsumer(bootstrap, f"{topic}-2", [f"{topic}-2"]).open()
        await read(alone, 0)
        with pytest.raises(GofkaError, match="closed"):
            await alone.commit()
        await alone.close()

    send(bootstrap, topic, records)
    asyncio.run(asyncio.wait_for(both(), LIMIT))
    with AdminClient(bootstrap) as admin:
        assert admin.lag(topic) == ({(topic, 0): 0} if records else {})


def test_what_is_open_is_not_opened_again(bootstrap: str, topic: str) -> None:
    async def read() -> None:
        async with await AsyncConsumer(bootstrap, topic, [topic]).open() as c:
            assert (await c.__anext__()).value == b"0"

    send(bootstrap, topic, 1)
    with Consumer(bootstrap, topic, [topic]).open() as c:
        assert next(c).value == b"0"
    asyncio.run(asyncio.wait_for(read(), LIMIT))
    with c:
        assert next(c).value == b"0"


def test_use_before_opening_says_what_to_write(bootstrap: str, topic: str) -> None:
    with pytest.raises(GofkaError, match=r"with Consumer\(...\) as c"):
        next(iter(Consumer(bootstrap, topic, [topic])))
