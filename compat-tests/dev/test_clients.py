"""Each fault with a real client: what the application sees, and what the log holds."""

import json

import pytest
from conftest import eventually, rebalance_reasons, values

SENT = ["a", "b", "c", "d", "e"]
SEND = "send orders " + " ".join(SENT)
MESSAGE_TOO_LARGE, REBALANCE_IN_PROGRESS, TOPIC_AUTHORIZATION_FAILED = 10, 27, 29
# INVALID_PRODUCER_EPOCH, PRODUCER_FENCED, and librdkafka's own code for both.
FENCED = {47, 90, -144}
# UNKNOWN_MEMBER_ID, ILLEGAL_GENERATION, and Java's CommitFailedException.
EXPELLED = {25, 22, -1}


@pytest.fixture
def broker(gofka_broker):
    gofka_broker.create_topic("orders")
    return gofka_broker


def committed(broker):
    return [commit.offset for commit in broker.faults.activity().commits]


def test_an_idempotent_producer_writes_each_record_once_and_in_order(app, broker):
    rules = [
        {"error": "NOT_ENOUGH_REPLICAS"},
        {"error": "NOT_LEADER_OR_FOLLOWER"},
        {"error": "KAFKA_STORAGE_ERROR"},
        {"error": "NOT_ENOUGH_REPLICAS_AFTER_APPEND"},
        {"error": "REQUEST_TIMED_OUT"},
        {"disconnect": True},
        {"lose_response": True},
        {"delay": 0.1},
    ]
    app.do(f"producer {broker.bootstrap_servers} idempotent")
    for number, spec in enumerate(rules):
        # In a new topic, the rule hits the producer's first batch while others are in flight.
        topic = f"orders-{number}"
        broker.create_topic(topic)
        rule = broker.faults.add(api="Produce", topic=topic, **spec)
        app.do(SEND.replace("orders", topic), "flush")
        assert (rule.hits, values(broker, topic)) == (1, SENT), spec


def test_an_error_after_a_lost_acknowledgement_duplicates_nothing(app, broker):
    app.do(f"producer {broker.bootstrap_servers} idempotent")
    for error in ["REQUEST_TIMED_OUT", "NOT_ENOUGH_REPLICAS"]:
        broker.faults.add(api="Produce", error=error)
    app.do(SEND, "flush")
    assert values(broker) == SENT


def test_an_error_says_whether_the_record_was_written(app, broker):
    app.do(f"producer {broker.bootstrap_servers} idempotent")
    for error, value, written in [
        ("NOT_ENOUGH_REPLICAS", "a", []),
        ("NOT_ENOUGH_REPLICAS_AFTER_APPEND", "b", ["a", "b"]),
    ]:
        rule = broker.faults.add(api="Produce", error=error, always=True)
        app.do(f"send orders {value}")
        rule.wait(2)
        assert values(broker) == written
        rule.remove()
        app.do("flush")
    assert values(broker) == ["a", "b"]


def test_a_lost_response_duplicates_a_record_without_idempotence(app, broker):
    app.do(f"producer {broker.bootstrap_servers} plain", "send orders a", "flush")
    broker.faults.add(api="Produce", lose_response=True)
    app.do("send orders b", "flush")
    assert [(it.offset, it.value) for it in broker.records("orders")][1:] == [(1, b"b"), (2, b"b")]


def test_an_error_that_is_not_retried_reaches_the_application(app, broker):
    app.do(f"producer {broker.bootstrap_servers} plain")
    for error in [MESSAGE_TOO_LARGE, TOPIC_AUTHORIZATION_FAILED]:
        broker.faults.add(api="Produce", error=str(error))
        app.do("send orders a")
        assert app.error_of("flush") == error
    assert values(broker) == []


def test_the_client_notices_throttling(app, broker):
    app.do(f"producer {broker.bootstrap_servers} plain", "send orders a", "flush")
    assert app.do("throttled") == ["false"]
    broker.faults.add(api="Produce", throttle=0.1)
    app.do("send orders b", "flush")
    eventually(lambda: app.do("throttled") == ["true"])
    assert values(broker) == ["a", "b"]


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_consumer_retries_and_gets_each_record_once(app, broker, protocol):
    broker.produce("orders", SENT)
    joining = ["JoinGroup", "SyncGroup"] if protocol == "classic" else ["ConsumerGroupHeartbeat"]
    specs = [
        {"api": "FindCoordinator", "error": "COORDINATOR_NOT_AVAILABLE"},
        *({"api": api, "error": "NOT_COORDINATOR"} for api in joining),
        {"api": "OffsetFetch", "error": "COORDINATOR_LOAD_IN_PROGRESS"},
        {"api": "ListOffsets", "error": "NOT_LEADER_OR_FOLLOWER"},
        {"api": "Fetch", "error": "NOT_LEADER_OR_FOLLOWER", "topic": "orders"},
        {"api": "Fetch", "lose_response": True},
    ]
    rules = [broker.faults.add(**spec) for spec in specs]
    assert app.do(f"consumer {broker.bootstrap_servers} orders {protocol}", "poll 5") == SENT
    assert [rule.hits for rule in rules] == [1] * len(rules)

    rule = broker.faults.add(api="OffsetCommit", error="COORDINATOR_LOAD_IN_PROGRESS")
    # librdkafka leaves this retry to the application.
    eventually(lambda: app.attempt("commit") == ["ok"])
    assert (rule.hits, committed(broker)) == (1, [5])
    broker.wait_for_no_lag("billing")


def test_a_commit_fails_in_a_real_rebalance(app, broker):
    broker.produce("orders", SENT)
    app.do(f"consumer {broker.bootstrap_servers} orders classic", "poll 5")
    broker.faults.add(api="OffsetCommit", group="billing", error="REBALANCE_IN_PROGRESS")
    assert app.error_of("commit") == REBALANCE_IN_PROGRESS
    app.do("await-assignment 2")
    assert committed(broker) == [] and "fault injected" in rebalance_reasons(broker)

    broker.faults.rebalance("billing")
    app.do("await-assignment 3")


@pytest.mark.parametrize("protocol", ["cooperative", "consumer"])
def test_a_rebalance_takes_the_partitions_in_each_protocol(app, broker, protocol):
    broker.produce("orders", SENT)
    app.do(f"consumer {broker.bootstrap_servers} orders {protocol}", "poll 5")
    broker.faults.rebalance("billing")
    assert app.do("poll 5") == SENT

    errors = ["REBALANCE_IN_PROGRESS", "STALE_MEMBER_EPOCH"]
    sent, named = errors if protocol == "cooperative" else reversed(errors)
    rule = broker.faults.add(api="OffsetCommit", error=named)
    app.attempt("commit")
    assert [it.error for it in broker.faults.activity().errors if it.rule == rule.id] == [sent]
    broker.produce("orders", ["later"])
    eventually(lambda: "later" in app.do("poll 1"))


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_an_expelled_member_reads_the_records_again_and_cannot_commit(app, broker, protocol):
    broker.produce("orders", SENT)
    app.do(f"consumer {broker.bootstrap_servers} orders {protocol}", "poll 5")
    assert len(broker.faults.expel("billing", "app")) == 1
    assert app.do("poll 5") == SENT

    broker.faults.add(api="OffsetCommit", error="UNKNOWN_MEMBER_ID")
    assert app.error_of("commit") in EXPELLED
    app.do("await-assignment 3")
    assert committed(broker) == []
    assert rebalance_reasons(broker).count("fault injected") == 2


def test_a_transaction_commits_once_through_faults(app, broker):
    rules = [
        broker.faults.add(api="InitProducerId", error="COORDINATOR_LOAD_IN_PROGRESS"),
        broker.faults.add(api="EndTxn", error="CONCURRENT_TRANSACTIONS"),
        broker.faults.add(api="EndTxn", transactional_id="pay*", lose_response=True),
    ]
    app.do(f"producer {broker.bootstrap_servers} transactional", "begin", SEND, "flush")
    app.do("commit-transaction")
    assert ([rule.hits for rule in rules], values(broker)) == ([1, 1, 1], SENT)


@pytest.mark.parametrize("by_rule", [False, True])
def test_a_fenced_producer_commits_nothing(app, broker, by_rule):
    app.do(f"producer {broker.bootstrap_servers} transactional", "begin", SEND, "flush")
    if by_rule:
        broker.faults.add(api="EndTxn", error="PRODUCER_FENCED")
    else:
        broker.faults.fence("payments")
    assert app.error_of("commit-transaction") in FENCED
    # An open transaction would block this read.
    assert values(broker) == []


def test_clients_follow_leaders_and_survive_nodes(app, gofka_cluster):
    cluster, faults = gofka_cluster, gofka_cluster.faults

    def leader():
        return json.loads(cluster.run("partition", "list", "--topic=orders", "--output=json"))[
            "leader"
        ]

    cluster.create_topic("orders")
    app.do(f"producer {cluster.bootstrap_servers} idempotent")
    app.do(f"consumer {cluster.bootstrap_servers} orders classic", "await-assignment 1")
    steps = {
        "moved": lambda node: faults.move_leader("orders"),
        "coordinated": lambda node: faults.move_coordinator(group="billing"),
        "killed": lambda node: (faults.kill(node), faults.start(node)),
        "restarted": lambda node: faults.restart(node),
        "paused": lambda node: (
            faults.pause(node),
            faults.move_leader("orders"),
            faults.resume(node),
        ),
    }
    for value, step in steps.items():
        before = leader()
        step(before)
        assert (leader() != before) == (value != "coordinated"), value
        app.do(f"send orders {value}", "flush")
        eventually(lambda value=value: value in app.do("poll 1"))
    assert values(cluster) == list(steps)


@pytest.mark.gofka(chaos=1)
def test_a_correct_application_survives_chaos(app, gofka_cluster):
    cluster, sent, received = gofka_cluster, [], set()
    cluster.create_topic("orders")
    app.do(f"producer {cluster.bootstrap_servers} idempotent")
    app.do(f"consumer {cluster.bootstrap_servers} orders classic")
    while "chaos 8:" not in cluster.log():
        batch = [str(len(sent) + number) for number in range(5)]
        sent += batch
        app.do(f"send orders {' '.join(batch)}", "flush")
        while not received.issuperset(batch):
            received.update(app.do("poll 1"))
        app.attempt("commit")
    assert values(cluster) == sent
    assert any(error.rule for error in cluster.faults.activity().errors)


@pytest.mark.gofka(kafka_version="2.8")
def test_clients_work_with_the_versions_of_an_older_kafka(app, broker):
    app.do(f"producer {broker.bootstrap_servers} transactional", "begin", SEND, "flush")
    app.do("commit-transaction", f"consumer {broker.bootstrap_servers} orders classic")
    assert app.do("poll 5") == SENT
    # Kafka 4.0 has made this request unnecessary for clients that support that.
    assert ("app", "AddPartitionsToTxn") in broker.faults.activity().requests
