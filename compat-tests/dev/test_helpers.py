"""What the testing guide promises about `Broker`. helper.test.js checks the same for Node.js."""

from __future__ import annotations

import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer, Producer
from conftest import LIMIT, eventually, rebalance_reasons, values
from pytest_gofka import Broker, GofkaDevError

pytestmark = pytest.mark.filterwarnings("error::UserWarning")

OPTIONS: dict[str, dict[str, Any]] = {
    "nodes": {"nodes": 3},
    "auto_create": {"auto_create": False, "chaos": False},
    "tls": {"tls": True},
    "kafka_version": {"kafka_version": "2.1"},
    "chaos": {"chaos": True},
    "settings": {"settings": {"num.partitions": 2}},
}
SEED = Path(__file__).with_name("helper_seed.toml")


@pytest.fixture(scope="module", params=OPTIONS)
def option(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(scope="module")
def broker(option: str) -> Iterator[Broker]:
    with Broker(seed=SEED, **OPTIONS[option]) as broker:
        assert broker.faults.activity().requests == {}
        assert bool(re.search(r"--chaos \d+", broker.log())) == (option == "chaos")
        yield broker
        if option == "chaos":
            # Only an application meets faults, and `stop` warns if there was none.
            assert broker.faults.chaos_hits() == 0
            with pytest.warns(UserWarning, match="has injected no fault"):
                broker.stop()


def test_no_fault_applies_to_the_helpers(broker: Broker) -> None:
    rule = broker.faults.add(delay=0.001, always=True)
    broker.faults.clear_activity()
    broker.create_topic("unseen")
    broker.produce("unseen", ["a"])
    assert values(broker, "unseen") == ["a"]
    hits = rule.hits
    rule.remove()
    assert (hits, broker.faults.activity().requests) == (0, {})


def test_headers_and_decoded_values(broker: Broker) -> None:
    broker.faults.add(api="SchemaRegistry", error=403, always=True)
    headers = [("a", b"\xff"), ("a", None), ("b", b"")]
    broker.produce("seeded", ['{"id": 9007199254740993}', None], headers=headers)
    assert broker.wait_for_records("seeded", 3, timeout=LIMIT)[2].headers == headers
    assert broker.decoded_values("seeded") == [{"hex": 7}, {"id": 2**53 + 1}, None]


def test_a_missing_topic_has_no_records(broker: Broker) -> None:
    assert broker.records("missing") == []
    with pytest.raises(GofkaDevError, match="topic missing does not exist"):
        broker.wait_for_records("missing", timeout=0)


def test_records_end_at_an_open_transaction(broker: Broker) -> None:
    broker.create_topic("orders", partitions=2)
    # The rules of `chaos` leave this client ID alone.
    settings = {"transactional.id": "payments", "client.id": "gofka-dev"}
    producer = Producer({**broker.client_config, **settings})
    producer.list_topics("orders", LIMIT)
    producer.init_transactions(LIMIT)
    producer.begin_transaction()
    producer.produce("orders", "a", partition=0)
    producer.produce("orders", "c", partition=1)
    producer.commit_transaction(LIMIT)
    producer.begin_transaction()
    producer.produce("orders", "b", partition=0)
    assert producer.flush(LIMIT) == 0
    assert values(broker) == ["a", "c"]
    producer.commit_transaction(LIMIT)
    assert values(broker) == ["a", "b", "c"]


def test_a_topic_that_was_never_read_is_not_without_lag(broker: Broker) -> None:
    broker.reset()
    for topic in ("read", "unread"):
        broker.create_topic(topic)
    broker.produce("read", ["a"])
    broker.run("group", "reset", "billing", "--topic=read", "--to=end")
    broker.wait_for_no_lag("billing", topics=["read", "unread"], timeout=LIMIT)
    broker.produce("unread", ["a"])
    with pytest.raises(GofkaDevError, match="has not committed any offset in unread"):
        broker.wait_for_no_lag("billing", topics=["read", "unread"], timeout=0)
    with pytest.warns(UserWarning, match="group billing has never read unread; "):
        broker.wait_for_no_lag("billing", timeout=LIMIT)


def test_a_reset_revives_the_nodes(broker: Broker) -> None:
    for node, action in zip(broker.nodes, [broker.faults.kill, broker.faults.pause]):
        action(node)
    broker.reset()
    assert broker.decoded_values("seeded")[0] == {"hex": 7}


def test_a_rebalance_hides_no_lag(gofka_broker: Broker) -> None:
    broker = gofka_broker
    for topic in ("read", "unread"):
        broker.produce(topic, ["a"])
    broker.run("consume", "read", "--group=billing", "--count=1")
    rule = broker.faults.add(api="SyncGroup", disconnect=True, always=True)
    with closing(Consumer({**broker.client_config, "group.id": "billing"})) as consumer:
        consumer.subscribe(["read", "unread"])
        rule.wait(timeout=LIMIT)
        with pytest.raises(GofkaDevError, match="have no partitions"):
            broker.wait_for_no_lag("billing", timeout=0)
        rule.remove()
        eventually(lambda: consumer.poll(0.1) is None and consumer.assignment())
        with pytest.raises(GofkaDevError, match="no known position in unread-0"):
            broker.wait_for_no_lag("billing", timeout=0)


def test_a_subscribed_topic_counts_while_it_has_no_owner(gofka_broker: Broker) -> None:
    broker = gofka_broker
    for topic in ("read", "unread"):
        broker.produce(topic, ["a"])
    broker.run("consume", "read", "--group=billing", "--count=1")
    # The group gets only its first assignment.
    broker.run("config", "set", "--group=billing", "consumer.assignment.interval.ms=15000")
    settings = {"group.id": "billing", "group.protocol": "consumer"}
    with closing(Consumer({**broker.client_config, **settings})) as consumer:
        consumer.subscribe(["read"])
        eventually(lambda: consumer.poll(0.1) is None and consumer.assignment())
        consumer.subscribe(["read", "unread"])
        eventually(lambda: "member updated" in rebalance_reasons(broker))
        with pytest.raises(GofkaDevError, match="unread-0"):
            broker.wait_for_no_lag("billing", timeout=0)


def test_a_wait_outlasts_a_node_that_is_down(gofka_broker: Broker) -> None:
    broker = gofka_broker
    broker.produce("orders", ["a"])
    broker.run("group", "reset", "billing", "--topic=orders", "--to=end")
    broker.faults.kill(1)
    with ThreadPoolExecutor() as pool:
        records = pool.submit(broker.wait_for_records, "orders", timeout=LIMIT)
        no_lag = pool.submit(broker.wait_for_no_lag, "billing", timeout=LIMIT)
        with pytest.raises(GofkaDevError, match="after 1 s, cannot read orders"):
            broker.wait_for_records("orders", timeout=1)
        broker.faults.start(1)
    assert (len(records.result()), no_lag.result()) == (1, None)


def test_failures_name_their_cause(gofka_broker: Broker) -> None:
    broker = gofka_broker
    broker.produce("orders", ["tea"], headers={"waiter": "7"})
    assert broker.records("orders")[0].headers == [("waiter", b"7")]
    with pytest.raises(GofkaDevError, match="offset 0 of orders-0 has no schema and is not JSON"):
        broker.decoded_values("orders")
    with pytest.raises(GofkaDevError, match="topic orders has 1 of 2 records$"):
        broker.wait_for_records("orders", 2, timeout=0.01)
    with pytest.raises(GofkaDevError, match="gofka consume has not ended after"):
        broker.run("consume", "orders", timeout=0.1)
    broker.faults.kill(1)
    with pytest.raises(GofkaDevError, match=broker.bootstrap_servers):
        broker.records("orders")


def test_the_shared_broker_survives_its_tests(pytester: pytest.Pytester) -> None:
    pytester.makepyfile("""
        import pytest

        @pytest.mark.parametrize("count, action", enumerate(["kill", "stop", "pause", None], 1))
        def test_damage(gofka_shared_broker, count, action):
            broker = gofka_shared_broker
            broker.produce("orders", ["a"])
            assert len(broker.records("orders")) == count
            getattr(broker.faults, action)(1) if action else broker.stop()

        def test_after_a_stop(gofka_shared_broker):
            assert gofka_shared_broker.records("orders") == []
    """)
    pytester.runpytest_subprocess().assert_outcomes(passed=5)
