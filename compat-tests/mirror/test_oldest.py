"""Apache Kafka 2.1 as the source."""

import shutil

import pytest
from confluent_kafka.admin import AdminClient, NewTopic
from sources import (
    OldKafka,
    commit,
    committed,
    cut_over,
    eventually,
    mirror,
    producer,
    raw_batches,
    read,
    send,
    state,
    values,
)


@pytest.fixture(scope="module")
def kafka(tmp_path_factory):
    with OldKafka(tmp_path_factory.mktemp("kafka")) as cluster:
        yield cluster


def create(kafka, topic, config):
    admin = AdminClient({"bootstrap.servers": kafka.bootstrap_servers})
    admin.create_topics([NewTopic(topic, 1, 1, config=config)])[topic].result()


def test_a_topic_moves_with_its_group(kafka, gofka):
    create(kafka, "orders", {"retention.ms": "-1"})
    sender = producer(kafka, transactional_id="orders", compression_type="zstd")
    sender.init_transactions()
    for end in [sender.abort_transaction, sender.commit_transaction]:
        sender.begin_transaction()
        send(sender, "orders", [end.__name__ * 20])
        end()
    commit(kafka, "billing", "orders", 2)
    assert "before Kafka 2.6" in mirror(gofka, kafka, "orders")
    gofka.run("mirror", "verify", "old")
    cut_over(gofka)
    assert read(gofka, "orders") == read(kafka, "orders") != []
    assert committed(gofka, "billing", "orders").offset == 2


@pytest.mark.parametrize(("version", "magic"), [("0.9.0", 0), ("0.10.2", 1)])
def test_13_old_formats_are_converted(kafka, gofka, version, magic):
    topic = f"format{magic}"
    create(kafka, topic, {"message.format.version": version})
    for codec in ["none", "gzip", "snappy", "lz4"]:
        send(producer(kafka, compression_type=codec, linger_ms=200), topic, [("k", codec * 30)] * 3)
    mirror(gofka, kafka, topic)
    assert (raw_batches(kafka, topic)[16], raw_batches(gofka, topic)[16]) == (magic, 2)
    gofka.run("mirror", "verify", "old")
    gofka.faults.kill(1)
    gofka.faults.start(1)
    cut_over(gofka)
    assert [it[:4] for it in read(gofka, topic)] == [it[:4] for it in read(kafka, topic)]
    assert len(read(gofka, topic)) == 12


def test_7_a_source_that_truncates_is_found(kafka, gofka):
    create(kafka, "lost", {})
    send(producer(kafka), "lost", "abc")
    log, saved = kafka.home / "data0/lost-0", kafka.home / "saved"
    shutil.copytree(log, saved, ignore=shutil.ignore_patterns("*index"))
    send(producer(kafka), "lost", "de")
    mirror(gofka, kafka, "lost")
    kafka.stop(0)
    shutil.rmtree(log)
    saved.rename(log)
    kafka.start(0)
    eventually(lambda: state(gofka, "lost")["state"] == "FAILED")
    assert values(gofka, "lost") == list("abcde")
