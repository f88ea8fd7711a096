"""After a cut-over, no replica takes a new producer for one of the source's that had its ID."""

from types import SimpleNamespace

from pytest_gofka import Broker
from sources import cut_over, eventually, mirror, producer, raw_produce, read, rows, send, values

PRODUCER_ID = 7
# NOT_LEADER_OR_FOLLOWER, NOT_ENOUGH_REPLICAS
RETRIABLE = {6, 19}


def first_batch(cluster, topic, value, producer_id=PRODUCER_ID):
    """Sends the producer's first batch to the leader, and returns its offset."""

    def attempt():
        for address in cluster.bootstrap_servers.split(","):
            node = SimpleNamespace(bootstrap_servers=address)
            error, offset = raw_produce(node, topic, value, producer_id)
            if error == 0:
                return [offset]
            assert error in RETRIABLE
        return None

    return eventually(attempt)[0]


def restart(cluster, node):
    cluster.faults.kill(node)
    cluster.faults.start(node)


def test_every_replica_forgets_the_source_and_remembers_its_own_producers(source):
    topics = ["ids-1", "ids-2", "ids-3"]
    for topic in topics:
        source.create_topic(topic)
        assert first_batch(source, topic, b"old") == 0
    with Broker(nodes=3, auto_create=False) as gofka:
        mirror(gofka, source, "ids-*")
        cut_over(gofka)
        gofka.run("mirror", "delete", "old", "--yes")
        for topic in topics:
            for _ in range(3):
                gofka.faults.move_leader(topic, 0)
                assert first_batch(gofka, topic, b"new") == 1
            assert values(gofka, topic) == ["old", "new"]


def test_each_cut_over_of_a_chain_forgets_the_producers_before_it(source, gofka):
    assert first_batch(source, "orders", b"first") == 3
    mirror(gofka, source, "orders")
    with Broker(auto_create=False) as third:
        mirror(third, gofka, "orders")
        for cluster, value, offset in [(gofka, b"second", 4), (third, b"third", 5)]:
            cut_over(cluster)
            cluster.run("mirror", "delete", "old", "--yes")
            for _ in range(2):
                restart(cluster, 1)
                assert first_batch(cluster, "orders", value) == offset
        assert values(third, "orders") == ["a", "b", "c", "first", "second", "third"]


def test_the_producer_of_an_aborted_transaction_is_forgotten(source, gofka):
    sender = producer(source, transactional_id="open", transaction_timeout_ms=600_000)
    sender.init_transactions()
    sender.begin_transaction()
    send(sender, "orders", ["never committed"])
    [transaction] = rows(source, "transaction", "list")
    mirror(gofka, source, "orders")
    cut_over(gofka, "--force")
    restart(gofka, 1)
    assert first_batch(gofka, "orders", b"new", transaction["producer_id"]) == 5
    assert [record[1] for record in read(gofka, "orders")] == [0, 1, 2, 5]
