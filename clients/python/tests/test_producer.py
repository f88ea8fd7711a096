"""What is sent arrives as it was sent, or the program is told."""

from __future__ import annotations

import asyncio
import itertools
import os
import subprocess
import sys
import threading
from pathlib import Path
from typing import Any, Callable, List, Mapping, Optional

import pytest

from gofka import (
    AdminClient,
    AsyncProducer,
    BatchError,
    Consumer,
    GofkaError,
    Message,
    ProduceError,
    Producer,
)

from broker import Broker, client_threads

TOO_LARGE = bytes(2_000_000)
LARGE = {"message.max.bytes": 5_000_000}
"""Settings that leave the refusal to the broker."""


def read(bootstrap: str, topic: str, count: int) -> List[Message]:
    with Consumer(bootstrap, f"readers-of-{topic}", [topic]) as c:
        return list(itertools.islice(c, count))


def test_a_record_arrives_whole(bootstrap: str, topic: str) -> None:
    with Producer(bootstrap) as p:
        headers = [("trace", b"1"), ("trace", b"2"), ("none", None)]
        sent = p.send(topic, "käse", "key", headers, partition=0, timestamp_ms=1_700_000_000_000)
        told = sent.result()
        p.send(topic, None, b"key")
    first, second = read(bootstrap, topic, 2)
    assert first == Message(
        "käse".encode(), b"key", headers, 1_700_000_000_000, topic, partition=0, offset=0
    )
    texts = [value.decode() for _, value in first.headers if value is not None]
    assert texts == ["1", "2"]
    assert (told.topic, told.partition, told.offset) == (topic, 0, 0)
    assert (second.value, second.key, second.headers) == (None, b"key", ())


@pytest.mark.parametrize("codec", ["gzip", "snappy", "lz4", "zstd"])
def test_batches_are_compressed(
    own_broker: Callable[..., Broker], tmp_path: Path, topic: str, codec: str
) -> None:
    bootstrap = own_broker().bootstrap
    values = [b"the same again and again %d" % number for number in range(1000)]
    with Producer(bootstrap, {"compression.type": codec, "linger.ms": 1000}) as p:
        acknowledged = p.send_batch(topic, values)
    assert [message.offset for message in acknowledged] == list(range(1000))
    assert [message.value for message in read(bootstrap, topic, 1000)] == values

    dump = [os.environ["GOFKA_BIN"], "log", "dump", str(tmp_path / "data" / f"{topic}-0")]
    batches = subprocess.check_output(dump, text=True).splitlines()
    assert {batch.split("\t")[6] for batch in batches} == {codec}


@pytest.mark.parametrize(
    "settings",
    [
        {"acks": 0},
        {"acks": 1},
        {"request.required.acks": "1"},
        {"retries": 0},
        {"max.in.flight": 10},
        {"default.topic.config": {"acks": 1}},
        {"delivery.report.only.error": True},
    ],
)
def test_who_wants_fewer_promises_gets_them(
    bootstrap: str, topic: str, settings: Mapping[str, Any]
) -> None:
    with Producer(bootstrap, settings) as p:
        assert p.send(topic, b"value").result(30).topic == topic
    assert read(bootstrap, topic, 1)[0].value == b"value"


def test_promises_that_exclude_each_other_are_refused(bootstrap: str) -> None:
    with pytest.raises(GofkaError, match="`acks` must be set to `all`"):
        Producer(bootstrap, {"acks": 1, "enable.idempotence": True}).open()
    with pytest.raises(GofkaError, match="`acks` must be set to `all`"):
        Producer(bootstrap, {"acks": 1, "transactional.id": "pays"}).open()


def test_a_callback_that_raises_holds_up_no_record(bootstrap: str, topic: str) -> None:
    armed, raised = threading.Event(), threading.Event()

    def on_statistics(_: str) -> None:
        if armed.is_set() and not raised.is_set():
            raised.set()
            raise ValueError("a bug in the program")

    with Producer(bootstrap, {"statistics.interval.ms": 10, "stats_cb": on_statistics}) as p:
        armed.set()
        assert raised.wait(60)
        assert p.send(topic, b"tea").result(60).offset == 0


def test_the_address_may_stand_among_the_settings(bootstrap: str, topic: str) -> None:
    with Producer(settings={"bootstrap.servers": bootstrap}) as p:
        p.send(topic, b"value")
    with Producer(bootstrap, {"bootstrap.servers": "nowhere.invalid:9092"}) as p:
        p.send(topic, b"value")


def test_a_full_buffer_holds_the_caller_up(bootstrap: str, topic: str) -> None:
    small = {"queue.buffering.max.messages": 10}
    values = [b"%d" % number for number in range(500)]
    with Producer(bootstrap, small) as p:
        for value in values:
            p.send(topic, value)
    assert [message.value for message in read(bootstrap, topic, 500)] == values


def test_a_full_buffer_does_not_hold_the_loop_up(bootstrap: str, topic: str) -> None:
    values = [b"%d" % number for number in range(500)]

    async def send() -> None:
        # No room for another one for as long as the first waits for company.
        small = {"queue.buffering.max.messages": 1, "linger.ms": 1000}
        async with AsyncProducer(bootstrap, small) as p:
            first = asyncio.ensure_future(p.send(topic, values[0]))
            second = asyncio.ensure_future(p.send(topic, values[1]))
            turns = 0
            while not second.done():
                turns += 1
                await asyncio.sleep(0.001)
            assert first.done() and turns > 10
        async with AsyncProducer(bootstrap, {"queue.buffering.max.messages": 10}) as p:
            await asyncio.gather(*(p.send(topic, value) for value in values[2:250]))
            await p.send_batch(topic, values[250:])

    asyncio.run(send())
    assert [message.value for message in read(bootstrap, topic, 500)] == values


def test_messages_can_be_sent_on(bootstrap: str, topic: str) -> None:
    async def copy() -> None:
        async with Producer(bootstrap) as p:
            original = Message(b"value", b"key", [("name", b"header")], timestamp_ms=1234567)
            (first,) = await p.send_batch(topic, [original])
            (second,) = await p.send_batch(topic, [first])
            assert second == first._replace(offset=1)
            assert await p.send_batch(topic, []) == []

    asyncio.run(copy())


@pytest.mark.parametrize("used", ["with", "async with"])
def test_no_thread_is_left(bootstrap: str, topic: str, used: str) -> None:
    async def send() -> None:
        async with Producer(bootstrap) as p:
            await p.send(topic, b"value")
        assert not client_threads()

    if used == "with":
        with Producer(bootstrap) as p:
            p.send(topic, b"value")
        assert not client_threads()
    else:
        asyncio.run(send())


def test_many_threads_share_a_producer(bootstrap: str, topic: str) -> None:
    offsets: List[int] = []
    with Producer(bootstrap) as p:

        def send() -> None:
            for _ in range(20):
                offsets.append(p.send(topic, b"value").result().offset)

        threads = [threading.Thread(target=send) for _ in range(5)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    assert sorted(offsets) == list(range(100))


def test_a_record_that_is_too_large_is_refused_at_once(bootstrap: str, topic: str) -> None:
    with Producer(bootstrap) as p, pytest.raises(ProduceError, match="message.max.bytes") as told:
        p.send(topic, TOO_LARGE)
    assert told.value.name == "MSG_SIZE_TOO_LARGE" and not told.value.retriable


def test_what_the_broker_refuses_is_told(bootstrap: str, topic: str) -> None:
    with Producer(bootstrap, LARGE) as p:
        with pytest.raises(ProduceError, match="max.message.bytes"):
            p.send(topic, TOO_LARGE).result()

    async def send() -> None:
        async with Producer(bootstrap, LARGE) as p:
            with pytest.raises(ProduceError, match="max.message.bytes"):
                await p.send(topic, TOO_LARGE)
            with pytest.raises(ProduceError, match="max.message.bytes"):
                await p.send_batch(topic, [b"small", TOO_LARGE])

    asyncio.run(send())


def test_the_end_tells_of_errors_that_nobody_has_seen(bootstrap: str, topic: str) -> None:
    with pytest.raises(ProduceError, match="not acknowledged: 2; last error: .*max.message.bytes"):
        with Producer(bootstrap, LARGE) as p:
            p.send(topic, TOO_LARGE)
            p.send(topic, TOO_LARGE)
            with pytest.raises(ProduceError):
                p.send(topic, TOO_LARGE).result()


def test_an_error_is_told_once(bootstrap: str, topic: str) -> None:
    with Producer(bootstrap, LARGE) as p:
        lost = p.send(topic, TOO_LARGE)
        with pytest.raises(ProduceError, match="not acknowledged: 1;"):
            p.flush()
        for _ in range(2):
            with pytest.raises(ProduceError, match=f"^cannot send to {topic}"):
                lost.result()
        p.flush()


def test_the_end_tells_of_records_whose_calls_were_cancelled(bootstrap: str, topic: str) -> None:
    async def send() -> None:
        async with Producer(bootstrap, LARGE) as p:
            with pytest.raises(ProduceError):
                await p.send(topic, TOO_LARGE)
            call = asyncio.ensure_future(p.send(topic, TOO_LARGE))
            await asyncio.sleep(0)
            call.cancel()

    with pytest.raises(ProduceError, match="not acknowledged: 1; .*max.message.bytes"):
        asyncio.run(send())


def test_a_batch_tells_which_record_was_lost(bootstrap: str, topic: str) -> None:
    values = [b"first", TOO_LARGE, b"last"]

    async def send() -> None:
        async with Producer(bootstrap) as p:
            await p.send_batch(topic, values)

    with pytest.raises(BatchError, match="1 of 3 .*message.max.bytes") as told:
        with Producer(bootstrap) as p:
            p.send_batch(topic, values)
    with pytest.raises(BatchError, match="1 of 3 .*message.max.bytes") as told_async:
        asyncio.run(send())
    for error in (told.value, told_async.value):
        first, lost, last = error.results
        assert isinstance(first, Message) and isinstance(last, Message)
        assert isinstance(lost, ProduceError) and last.offset == first.offset + 1


def test_the_end_does_not_hide_an_error_of_the_program(bootstrap: str, topic: str) -> None:
    with pytest.raises(KeyError):
        with Producer(bootstrap, LARGE) as p:
            p.send(topic, TOO_LARGE)
            raise KeyError


@pytest.mark.parametrize("timeout", [0.0, 0.05])
def test_waiting_ends_in_time(bootstrap: str, topic: str, timeout: Optional[float]) -> None:
    with Producer(bootstrap, {"linger.ms": 5000}) as p:
        delivery = p.send(topic, b"value")
        with pytest.raises(ProduceError, match="still not acknowledged") as told:
            delivery.result(timeout)
        assert not told.value.retriable and not delivery.done()


def test_use_before_opening_says_what_to_write(bootstrap: str, topic: str) -> None:
    with pytest.raises(GofkaError, match=r"with Producer\(...\) as p"):
        Producer(bootstrap).send(topic, b"value")

    async def wrong_name() -> None:
        p = Producer(bootstrap)
        async with p:
            with pytest.raises(GofkaError, match=r"async with Producer\(...\) as p"):
                p.send(topic, b"value")

    asyncio.run(wrong_name())


def test_a_producer_is_opened_once(bootstrap: str, topic: str) -> None:
    def open_threads() -> int:
        return sum(thread.name == "gofka-producer" for thread in threading.enumerate())

    with Producer(bootstrap).open() as p:
        with pytest.raises(GofkaError, match="already"), p:
            pass
        assert p.send(topic, b"value").result().offset == 0 and open_threads() == 1

    async def enter_twice() -> None:
        p = Producer(bootstrap)
        async with p as opened:
            with pytest.raises(GofkaError, match="already"):
                async with p:
                    pass
            assert (await opened.send(topic, b"value")).offset == 1 and open_threads() == 1

    asyncio.run(enter_twice())
    assert open_threads() == 0


def test_another_event_loop_is_refused(bootstrap: str, topic: str) -> None:
    p = AsyncProducer(bootstrap)
    loop = asyncio.new_event_loop()
    loop.run_until_complete(p.open())
    for call in (p.send(topic, b"value"), p.close()):
        with pytest.raises(GofkaError, match="another event loop"):
            asyncio.run(call)
    assert loop.run_until_complete(p.send(topic, b"value")).offset == 0
    loop.run_until_complete(p.close())
    loop.close()


def run(program: str, *arguments: str) -> str:
    """What a Python program prints, also as errors."""
    command = [sys.executable, "-c", program, *arguments]
    return subprocess.check_output(command, stderr=subprocess.STDOUT, text=True, timeout=60)


def test_a_forked_process_is_told_to_open_its_own(bootstrap: str, topic: str) -> None:
    program = """if True:
        import os, sys, warnings, gofka
        warnings.simplefilter("ignore")  # Python's own, of forks.
        with gofka.Producer(sys.argv[1]) as p:
            sent = p.send(sys.argv[2], b"value")
            if os.fork():
                os.wait()
            else:
                for call in (lambda: p.send(sys.argv[2], b"lost"), p.flush, sent.result):
                    try:
                        call()
                    except gofka.GofkaError as error:
                        print(error)
    """
    assert run(program, bootstrap, topic).count("after the fork") == 3
    assert len(read(bootstrap, topic, 1)) == 1


SEND = """
p = gofka.Producer(sys.argv[1], {'linger.ms': 5000}).open()
for _ in range(100):
    p.send(sys.argv[2], b'value')"""
SEND_ASYNC = """
async def send():
    p = await gofka.AsyncProducer(sys.argv[1], {'linger.ms': 200}).open()
    calls = [asyncio.ensure_future(p.send(sys.argv[2], b'value')) for _ in range(100)]
    await asyncio.sleep(0)
asyncio.run(send())
time.sleep(0.4)  # The answers come after the end of the event loop."""


@pytest.mark.parametrize("send", [SEND, SEND_ASYNC], ids=["ordinary", "asyncio"])
def test_the_end_of_the_program_sends_what_is_left(bootstrap: str, topic: str, send: str) -> None:
    assert run(f"import asyncio, sys, time, gofka; {send}", bootstrap, topic) == ""
    with Producer(bootstrap) as p:
        assert p.send(topic, b"another").result().offset == 100


def test_the_end_of_the_program_tells_what_it_could_not_send(bootstrap: str, topic: str) -> None:
    """The topic does not exist, so the records wait however fast the broker is."""
    impatient = "import sys, gofka.outbox; gofka.outbox._LAST = 0"
    send = SEND.replace("'linger.ms': 5000", "'allow.auto.create.topics': False")
    told = run(f"{impatient}; {send}", bootstrap, topic)
    assert "100 records were not sent: close the producer" in told


def test_a_key_goes_where_the_java_client_puts_it(bootstrap: str, topic: str) -> None:
    """The hashes are those in the tests of Kafka's `Utils.murmur2`."""
    with AdminClient(bootstrap) as admin, Producer(bootstrap) as p:
        admin.create_topic(topic, partitions=7)
        for key, java_hash in [("21", -973932308), ("foobar", -790332482)]:
            partition = p.send(topic, b"value", key).result().partition
            assert partition == (java_hash & 0x7FFFFFFF) % 7


def test_a_record_that_no_buffer_holds_is_refused(bootstrap: str, topic: str) -> None:
    with Producer(bootstrap, {"queue.buffering.max.kbytes": 100}) as p:
        with pytest.raises(ProduceError, match="queue.buffering.max.kbytes"):
            p.send(topic, b"x" * 200_000)
        p.send(topic, b"small")
