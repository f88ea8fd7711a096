"""Commands, limits and failures, with another Gofka as the source."""

import json

import pytest
from confluent_kafka import KafkaException
from proxy import Proxy
from pytest_gofka import Broker, GofkaDevError
from sources import (
    LIMIT,
    attempt,
    commit,
    committed,
    cut_over,
    eventually,
    get,
    mirror,
    producer,
    raw_batches,
    raw_produce,
    read,
    rows,
    send,
    state,
    values,
)


def test_a_standby_takes_over_and_is_mirrored_back(source, gofka):
    commit(source, "billing", "orders", 2)
    mirror(gofka, source, "orders")
    eventually(lambda: committed(gofka, "billing", "orders").offset == 2)
    source.faults.kill(1)
    eventually(lambda: state(gofka, "orders")["lag_seconds"] >= 1)
    assert 'gofka_mirror_lag_seconds{mirror="old",topic="orders"} 0.0\n' not in get(
        gofka, "/metrics"
    )
    assert "mirror old" in attempt(gofka, "doctor").stdout
    assert "If it is lost, pass --force" in attempt(gofka, "mirror", "stop", "old", "--yes").stderr
    refused = attempt(gofka, "mirror", "stop", "old", "--force")
    assert refused.returncode == 1 and "will be missing here" in refused.stderr
    cut_over(gofka, "--force")
    gofka.produce("orders", ["d"])
    assert gofka.run("consume", "orders", "--group=billing", "-n2").split() == ["c", "d"]
    source.faults.start(1)
    assert "has a topic of that name" in mirror(source, gofka, "orders")
    source.run("topic", "delete", "orders", "--yes")
    eventually(lambda: state(source, "orders")["state"] == "MIRRORING")
    cut_over(source)
    assert read(source, "orders") == read(gofka, "orders")
    assert committed(source, "billing", "orders").offset == 4


def test_a_cut_over_waits_survives_a_crash_and_can_be_cancelled(source, gofka):
    source.produce("bills", ["x"])
    mirror(gofka, source, "*")
    with pytest.raises(GofkaDevError, match="no topic of the mirror matches order;"):
        cut_over(gofka, "--topics=bills,order")
    gofka.run("mirror", "stop", "old", "--yes", "--quiet-period=1h")
    gofka.faults.kill(1)
    gofka.faults.start(1)
    source.produce("orders", ["d"])
    eventually(lambda: values(gofka, "orders") == list("abcd"))
    assert state(gofka, "bills")["state"] == "STOPPING"
    gofka.run("mirror", "resume", "old", "--topics=orders")
    assert state(gofka, "bills")["state"] == "MIRRORING"
    # A producer that comes too early waits.
    gofka.run("mirror", "stop", "old", "--topics=orders", "--yes", "--quiet-period=2s")
    send(producer(gofka), "orders", "e")
    assert [it["state"] for it in rows(gofka, "mirror", "describe", "old")] == [
        "MIRRORING",
        "STOPPED",
    ]
    with pytest.raises(GofkaDevError, match="cannot be undone"):
        gofka.run("mirror", "resume", "old", "--topics=orders")
    assert attempt(gofka, "mirror", "delete", "old").returncode == 1
    gofka.run("mirror", "delete", "old", "--delete-topics", "--yes")
    assert [it["topic"] for it in rows(gofka, "topic", "list")] == ["orders"]
    assert values(source, "bills") == ["x"]


def test_every_replica_forgets_the_producers_and_a_transaction_ends(source):
    assert raw_produce(source, "orders", b"old", 7) == (0, 3)
    with Broker(nodes=3, auto_create=False) as cluster:
        mirror(cluster, source, "orders")
        sender = producer(cluster, transactional_id="early")
        sender.init_transactions()
        sender.begin_transaction()
        sender.produce("orders", "refused")
        with pytest.raises(KafkaException):
            sender.commit_transaction(LIMIT)
        sender.abort_transaction(LIMIT)
        eventually(lambda: "Prepare" not in cluster.run("transaction", "list"))
        assert json.loads(get(cluster, "/console/api/mirrors"))["topics"][0]["lag"] == 0
        cluster.run("mirror", "delete", "old", "--yes")
        leader = rows(cluster, "topic", "describe", "orders")[0]["leader"] % 3 + 1
        cluster.faults.move_leader("orders", to=leader)
        cluster.bootstrap_servers = cluster.nodes[leader]
        assert (
            eventually(lambda: (it := raw_produce(cluster, "orders", b"new", 7))[0] == 0 and it[1])
            == 4
        )
        assert raw_batches(cluster, "orders").startswith(raw_batches(source, "orders"))


@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
def test_a_malformed_source_affects_nothing_else(source, gofka):
    proxy = Proxy(source)
    mirror(gofka, proxy, "orders")
    gofka.create_topic("local")
    changes = [
        (lambda it: it.replace(b"tea", b"tee"), "checksum mismatch"),
        (lambda it: it[:8] + b"\xff" * (len(it) - 8), "Fetch request"),
        (lambda it: b"\x7f\xff\xff\xff" + it[4:], "memory limit"),
    ]
    for index, (proxy.change, cause) in enumerate(changes):
        # The response that is under way is not changed.
        gofka.faults.restart(1)
        source.produce("orders", ["tea"])
        eventually(lambda cause=cause: cause in (state(gofka, "orders")["detail"] or ""))
        gofka.produce("local", [str(index)])
        assert values(gofka, "orders") == list("abc")
    proxy.change = lambda it: it
    eventually(lambda: read(gofka, "orders") == read(source, "orders"))
    with Broker() as other:
        proxy.target = int(other.bootstrap_servers.split(":")[1])
        gofka.faults.restart(1)
        eventually(lambda: "belongs to the cluster" in (state(gofka, "orders")["detail"] or ""))
