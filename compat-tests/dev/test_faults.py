"""Rules, actions and the activity, with raw requests and the `gofka fault` commands."""

import json
import os
import socket
import struct
import subprocess
import urllib.error
import urllib.request

import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic
from conftest import LIMIT, rebalance_reasons, values
from kafka import KafkaProducer
from pytest_gofka import Broker, GofkaDevError

PRODUCE, FETCH, METADATA, API_VERSIONS, CONSUMER_GROUP_HEARTBEAT = 0, 1, 3, 18, 68
# Version 1 of Metadata, for no topics.
NO_TOPICS = (METADATA, 1, struct.pack(">i", 0))


class Connection:
    def __init__(self, address, client_id="raw"):
        host, port = address.split(":")
        self.socket = socket.create_connection((host, int(port)), LIMIT)
        self.client_id = struct.pack(">h", len(client_id)) + client_id.encode()

    def send(self, key, version, body=b"", correlation_id=0):
        frame = struct.pack(">hhi", key, version, correlation_id) + self.client_id + body
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)
        return self

    def receive(self):
        """The next response with its correlation ID, or None if the broker has closed."""
        size = self.socket.recv(4, socket.MSG_WAITALL)
        return self.socket.recv(*struct.unpack(">i", size), socket.MSG_WAITALL) if size else None


def highest_versions(address):
    body = Connection(address).send(API_VERSIONS, 0).receive()[10:]
    return {key: highest for key, _, highest in struct.iter_unpack(">hhh", body)}


def rows(broker, *words):
    return [json.loads(line) for line in broker.run(*words, "--output=json").splitlines()]


def test_the_commands_add_list_await_and_remove_rules(gofka_broker):
    broker = gofka_broker
    [rule] = rows(broker, "fault", "add", "--api=produce", "--topic=orders", "--lose-response")
    assert rule["rule"] == "--api Produce --topic orders --lose-response"
    with pytest.raises(GofkaDevError, match="has 0 of 1 hits"):
        broker.run("fault", "wait", "1", "--timeout=1ms")
    broker.run("produce", "orders", input="a\n")
    broker.run("fault", "wait", "1")
    assert [(it["hits"], it["remaining"]) for it in rows(broker, "fault", "list")] == [(1, 0)]
    assert {"client_id": "gofka", "api": "Produce", "count": 2} in rows(broker, "fault", "activity")
    broker.run("fault", "remove", "1")
    assert (broker.run("fault", "list"), values(broker)) == ("", ["a"])
    for words, expected in [
        ("remove 1", "rule 1 does not exist"),
        ("add --api Produce --error NOT_COORDINATOR", "cannot be injected into Produce"),
        ("add --node 2 --disconnect", "there is no node 2"),
        ("rebalance nobody", "has no members"),
        ("fence nobody", "no producer has used"),
        ("move-leader orders", "only one replica"),
        ("move-leader orders --partition 7", "has no partition 7"),
        ("compact orders", "does not include compact"),
        ("retention nothing", "topic nothing does not exist"),
        ("kill 0", "the IDs are from 1 to 1"),
        ("start 1", "is running already"),
    ]:
        with pytest.raises(GofkaDevError, match=expected):
            broker.run("fault", *words.split())


def test_an_error_fails_only_the_selected_partitions_of_a_request(gofka_broker):
    broker, servers = gofka_broker, gofka_broker.bootstrap_servers
    broker.create_topic("orders", partitions=2)
    broker.faults.add(api="Produce", topic="orders", partition=1, error="INVALID_RECORD")
    # Unlike librdkafka, this client sends several partitions in one request.
    producer = KafkaProducer(bootstrap_servers=servers, linger_ms=60_000, client_id="both")
    results = [producer.send("orders", b"a", partition=partition) for partition in (0, 1)]
    producer.flush()
    producer.close()
    assert [result.succeeded() for result in results] == [True, False]
    assert broker.faults.activity().requests["both", "Produce"] == 1

    broker.produce("orders", ["b"], partition=1)
    rule = broker.faults.add(api="Fetch", partition=0, error="KAFKA_STORAGE_ERROR", always=True)
    settings = {"group.id": "billing", "auto.offset.reset": "earliest", "client.id": "reader"}
    consumer = Consumer({**broker.client_config, **settings, "enable.auto.commit": False})
    consumer.subscribe(["orders"])
    assert consumer.poll(LIMIT).value() == b"b"
    rule.wait(2)
    rule.remove()
    assert consumer.poll(LIMIT).value() == b"a"

    rule = broker.faults.add(api="OffsetCommit", partition=0, error="OFFSET_METADATA_TOO_LARGE")
    with pytest.raises(KafkaException, match="OFFSET_METADATA_TOO_LARGE"):
        consumer.commit(asynchronous=False)
    consumer.close()
    activity = broker.faults.activity()
    assert [(it.client_id, it.partition, it.offset) for it in activity.commits] == [
        ("reader", 1, 1)
    ]
    assert [(it.api, it.error) for it in activity.errors if it.rule == rule.id] == [
        ("OffsetCommit", "OFFSET_METADATA_TOO_LARGE")
    ]
    with pytest.raises(GofkaDevError, match="no known position in orders-0"):
        broker.wait_for_no_lag("billing", timeout=0.01)


def test_a_topic_exists_after_a_timeout_but_not_after_a_refusal(gofka_broker):
    admin = AdminClient(gofka_broker.client_config)
    gofka_broker.faults.add(api="CreateTopics", topic="late", error="REQUEST_TIMED_OUT")
    gofka_broker.faults.add(api="CreateTopics", topic="refused", error="POLICY_VIOLATION")
    with pytest.raises(KafkaException, match="REQUEST_TIMED_OUT"):
        admin.create_topics([NewTopic("late")])["late"].result()
    results = admin.create_topics([NewTopic("refused"), NewTopic("spared")])
    assert results["refused"].exception().args[0].code() == KafkaError.POLICY_VIOLATION
    assert sorted(admin.list_topics().topics) == ["late", "spared"]


def test_a_delayed_response_holds_up_later_ones_only_on_its_connection(gofka_broker):
    address = gofka_broker.bootstrap_servers
    rule = gofka_broker.faults.add(api="Metadata", client_id="slow", delay=3600)
    slow = Connection(address, "slow").send(*NO_TOPICS).send(API_VERSIONS, 0, correlation_id=1)
    rule.wait()
    assert Connection(address).send(*NO_TOPICS).receive()
    with pytest.raises(BlockingIOError):
        slow.socket.setblocking(False)
        slow.receive()
    # A shutdown ends the delay.
    gofka_broker.faults.stop(1)
    slow.socket.settimeout(LIMIT)
    assert [slow.receive()[:4], slow.receive()[:4]] == [b"\0\0\0\0", b"\0\0\0\1"]


def test_counts_are_for_the_whole_cluster_and_survive_a_kill(gofka_cluster):
    cluster = gofka_cluster

    def responds(node):
        return Connection(cluster.nodes[node]).send(*NO_TOPICS).receive() is not None

    rule = cluster.faults.add(api="Metadata", disconnect=True, times=2)
    assert not responds(1)
    cluster.faults.kill(1)
    assert [responds(2), responds(3), rule.hits] == [False, True, 2]
    # The registry keeps its URL.
    assert urllib.request.urlopen(f"{cluster.registry_url}/subjects").read() == b"[]"
    cluster.faults.start(1)
    cluster.faults.add(node=1, disconnect=True, always=True)
    assert [responds(1), responds(2)] == [False, True]


def test_rules_spare_replication_and_the_console(gofka_cluster):
    cluster = gofka_cluster
    rule = cluster.faults.add(disconnect=True, always=True)
    cluster.create_topic("orders", config={"min.insync.replicas": 3})
    cluster.produce("orders", ["a"])
    assert b"orders" in urllib.request.urlopen(f"{cluster.console_url}/console/api/topics").read()
    assert (rule.hits, cluster.faults.activity().requests) == (0, {})


def test_a_whole_cluster_comes_back_with_its_records(gofka_cluster):
    cluster = gofka_cluster
    cluster.produce("orders", ["a"])
    for action in [cluster.faults.kill, cluster.faults.start]:
        for node in cluster.nodes:
            action(node)
    assert values(cluster) == ["a"]


def test_retention_and_compaction_run_now(gofka_cluster):
    cluster = gofka_cluster
    cluster.create_topic("prices", config={"cleanup.policy": "compact"})
    # The second round is far below min.cleanable.dirty.ratio.
    cluster.produce("prices", ["x" * 10_000], key="large")
    for latest in ["2", "4"]:
        cluster.produce("prices", ["1", latest], key="tea")
        cluster.faults.compact("prices")
        assert values(cluster, "prices")[1:] == [latest]

    cluster.create_topic("orders", config={"retention.ms": "1d"})
    cluster.run("produce", "orders", "--input=json", input='{"value": "old", "timestamp": 1}')
    assert cluster.faults.run_retention("orders") == ["orders-0 starts at offset 1"]
    cluster.produce("orders", ["new"])
    cluster.faults.run_retention("orders")
    assert values(cluster) == ["new"]


def test_a_consumer_group_gets_a_new_epoch(gofka_broker):
    gofka_broker.produce("orders", ["a"])
    settings = {
        "group.id": "billing",
        "group.protocol": "consumer",
        "auto.offset.reset": "earliest",
    }
    consumer = Consumer({**gofka_broker.client_config, **settings})
    consumer.subscribe(["orders"])
    assert consumer.poll(LIMIT).value() == b"a"
    assert gofka_broker.faults.rebalance() == ["group billing has started a rebalance"]
    assert "fault injected" in rebalance_reasons(gofka_broker)
    consumer.close()


@pytest.mark.gofka(kafka_version="2.8", auto_create=False)
def test_production_is_imitated(gofka_broker):
    address = gofka_broker.bootstrap_servers
    versions = highest_versions(address)
    assert (versions[PRODUCE], CONSUMER_GROUP_HEARTBEAT in versions) == (9, False)
    # Version 12 has a flexible header, no topics, two booleans and no tagged fields.
    assert Connection(address).send(METADATA, 12, b"\0\1\0\0\0").receive() is None
    assert Connection(address).send(METADATA, 11, b"\0\1\0\0\0").receive() is not None
    topic = Producer(gofka_broker.client_config).list_topics("missing").topics["missing"]
    assert topic.error.code() == KafkaError.UNKNOWN_TOPIC_OR_PART


@pytest.mark.parametrize(("release", "is_served"), [(None, True), ("3.9", True), ("4.0", False)])
def test_only_kafka_4_refuses_old_versions(release, is_served):
    with Broker(kafka_version=release) as broker:
        address = broker.bootstrap_servers
        body = Connection(address).send(API_VERSIONS, 0).receive()[10:]
        lowest = {key: lowest for key, lowest, _ in struct.iter_unpack(">hhh", body)}
        assert (lowest[PRODUCE], lowest[FETCH]) == (0, 0 if is_served else 4)

        # Version 0, without topics.
        response = Connection(address).send(FETCH, 0, struct.pack(">4i", -1, 0, 0, 0)).receive()
        assert (response is not None) == is_served


def test_rules_for_the_registry_say_whether_a_schema_was_registered(gofka_broker):
    broker = gofka_broker

    def call(path, body=None):
        headers = {"Content-Type": "application/json", "User-Agent": "app"}
        request = urllib.request.Request(f"{broker.registry_url}/subjects{path}", body, headers)
        return json.load(urllib.request.urlopen(request))

    for_kafka = broker.faults.add(disconnect=True, always=True)
    for effect, expected, subjects in [
        ({"error": 503}, "503", []),
        ({"disconnect": True}, "without response", []),
        ({"lose_response": True}, "without response", ["a b"]),
    ]:
        rule = broker.faults.add(api="schema-registry", subject="a b", **effect)
        assert call("") == []
        with pytest.raises(OSError, match=expected):
            call("/a%20b/versions", json.dumps({"schema": '"int"'}).encode())
        assert (rule.hits, call("")) == (1, subjects)
    [error] = broker.faults.activity().errors
    assert (error.client_id, error.api, error.error) == ("app", "SchemaRegistry", "503")
    assert for_kafka.hits == 0


def test_a_web_page_cannot_add_a_rule(gofka_broker):
    headers = {"Origin": "https://example.com"}
    request = urllib.request.Request(f"{gofka_broker.faults.url}/rules", b"{}", headers)
    with pytest.raises(urllib.error.HTTPError, match="403"):
        urllib.request.urlopen(request)


def test_a_broker_has_faults_only_with_its_flag(tmp_path):
    gofka = os.environ["GOFKA_BIN"]
    flags = ["--addr=127.0.0.1:0", "--http.addr=none", "--raft.addr=127.0.0.1:0"]
    for more, expected in [(["--faults.addr=127.0.0.1:0"], 0), ([], 1)]:
        words = [gofka, *flags, f"--log.dir={tmp_path}", *more]
        with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as broker:
            try:
                address = broker.stdout.readline().split()[4].rstrip(";")
                add = [gofka, "fault", "add", "--api=Metadata", "--disconnect", "-b", address]
                done = subprocess.run(add, capture_output=True, text=True)
                assert done.returncode == expected, done
                assert ("--faults.addr" in done.stderr) == (not more)
                assert (Connection(address).send(*NO_TOPICS).receive() is None) == bool(more)
            finally:
                broker.terminate()
