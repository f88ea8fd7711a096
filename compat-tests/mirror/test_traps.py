"""What has gone wrong in other mirrors, each against Apache Kafka."""

import json
import shutil
import struct
import subprocess
import time
import urllib.request

import pytest
from confluent_kafka import KafkaError
from pytest_gofka import Broker
from sources import (
    LIMIT,
    Kafka,
    attempt,
    commit,
    committed,
    cut_over,
    eventually,
    java,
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


@pytest.fixture(scope="module")
def kafka(tmp_path_factory):
    with Kafka(tmp_path_factory.mktemp("kafka"), settings="log.retention.hours=1000") as cluster:
        yield cluster


def create(kafka, topic, *settings):
    kafka.run("topic", "create", topic, "--partitions=1", *(f"-c{it}" for it in settings))
    # Kafka responds before its broker has applied the change.
    eventually(lambda: kafka.attempt("topic", "describe", topic).returncode == 0)


def test_batches_keep_their_bytes_and_topics_their_settings(kafka, gofka):
    create(kafka, "bytes", "max.message.bytes=3000000", "min.insync.replicas=1")
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"]:
        sender = producer(kafka, compression_type=codec, enable_idempotence=True)
        send(sender, "bytes", [codec * 50] * 3, headers={"a": "b"})
    send(producer(kafka, message_max_bytes=3_000_000), "bytes", ["x" * 2_000_000])
    send(producer(kafka), "bytes", ["old"], timestamp=int(time.time() * 1000) - 10**9)
    # No limit for producers applies to what the source has accepted.
    kafka.run("config", "set", "--topic=bytes", "max.message.bytes=1000")
    sender = producer(kafka, transactional_id="bytes")
    sender.init_transactions()
    for end in [sender.commit_transaction, sender.abort_transaction]:
        sender.begin_transaction()
        send(sender, "bytes", [end.__name__])
        end()
    eventually(lambda: rows(kafka, "topic", "describe", "bytes")[0]["high_watermark"] == 21)
    assert "not copied: min.insync.replicas=1" in mirror(gofka, kafka, "bytes")
    assert raw_batches(gofka, "bytes") == raw_batches(kafka, "bytes")
    assert values(gofka, "bytes")[-2:] == ["old", "commit_transaction"]
    assert rows(gofka, "mirror", "verify", "old")[0]["different"] == 0
    own = {it["setting"]: it["value"] for it in rows(gofka, "config", "list", "--topic=bytes")}
    assert own == {"max.message.bytes": "1000", "retention.ms": "3600000000"}
    errors, refused = [], producer(gofka)
    refused.produce("bytes", "a", on_delivery=lambda error, _: errors.append(error.code()))
    assert (refused.flush(LIMIT), errors) == (0, [KafkaError.POLICY_VIOLATION])


def test_1_a_copied_producer_id_makes_no_new_batch_a_duplicate(kafka, gofka):
    for topic in ["ids", "ids-restarted"]:
        create(kafka, topic)
        eventually(lambda topic=topic: raw_produce(kafka, topic, b"old", 7) == (0, 0))
    mirror(gofka, kafka, "ids*")
    cut_over(gofka)
    assert raw_produce(gofka, "ids", b"new", 7) == (0, 1)
    gofka.faults.kill(1)
    gofka.faults.start(1)
    for _ in range(2):
        assert raw_produce(gofka, "ids-restarted", b"new", 7) == (0, 1)
    assert values(gofka, "ids-restarted") == ["old", "new"]


def test_2_a_forced_cut_over_aborts_an_open_transaction(kafka, gofka):
    create(kafka, "open")
    sender = producer(kafka, transactional_id="open", transaction_timeout_ms=600_000)
    sender.init_transactions()
    sender.begin_transaction()
    send(sender, "open", ["never committed"])
    send(producer(kafka), "open", ["behind it"])
    mirror(gofka, kafka, "open")
    cut_over(gofka, "--force")
    gofka.produce("open", ["new"])
    assert values(gofka, "open") == ["behind it", "new"]
    sender.abort_transaction()


def test_3_4_7_epochs_and_a_source_that_truncates(kafka, gofka):
    create(kafka, "epochs")
    create(kafka, "lost")
    send(producer(kafka), "epochs", "abc")
    send(producer(kafka), "lost", "abc")
    log, saved = kafka.home / "data0/lost-0", kafka.home / "saved"
    shutil.copytree(log, saved, ignore=shutil.ignore_patterns("*index"))
    send(producer(kafka), "lost", "de")
    mirror(gofka, kafka, "epochs,lost")
    gofka.run("mirror", "pause", "old", "--topics=lost")
    kafka.stop(0)
    shutil.rmtree(log)
    saved.rename(log)
    kafka.start(0)
    send(producer(kafka), "epochs", "def")
    # A new batch begins exactly at the end of the copy, so only its epoch shows the loss.
    for records in ["DE", "FG"]:
        send(producer(kafka), "lost", records)
    commit(kafka, "readers", "epochs", 2, leader_epoch=70, metadata="note")
    gofka.run("mirror", "resume", "old")
    eventually(lambda: state(gofka, "lost")["state"] == "FAILED")
    assert "partition 0 has records below offset 5" in state(gofka, "lost")["detail"]
    assert values(gofka, "lost") == list("abcde")
    eventually(lambda: rows(gofka, "mirror", "list")[0]["error"].startswith("lost: "))
    assert attempt(gofka, "mirror", "verify", "old", "--topics=lost").returncode == 1
    assert "topic:lost (missing)" in attempt(gofka, "mirror", "stop", "old", "--yes").stderr
    eventually(lambda: "topic:lost (missing): partition 0" in attempt(gofka, "doctor").stdout)
    gofka.run("topic", "delete", "lost", "--yes")
    eventually(lambda: state(gofka, "lost")["state"] == "MIRRORING")
    eventually(lambda: committed(gofka, "readers", "epochs").metadata == "note")
    gofka.run("mirror", "describe", "old", "--wait")
    assert values(gofka, "lost") == list("abcDEFG")
    assert raw_batches(gofka, "epochs") == raw_batches(kafka, "epochs")
    assert struct.unpack_from(">i", raw_batches(gofka, "epochs", 3), 12)[0] > 0
    words = ["--bootstrap-server", gofka.bootstrap_servers, "--topic=epochs", "--group=readers"]
    consumer = java("org.apache.kafka.tools.consumer.ConsoleConsumer", *words, "--max-messages=4")
    assert subprocess.check_output(consumer, text=True, timeout=LIMIT).split() == list("cdef")


def test_5_groups_stay_within_the_copy_and_are_never_rewound(kafka, gofka):
    create(kafka, "read")
    send(producer(kafka), "read", "abcde")
    for group, offset in [("ahead", 8), ("member", 1), ("manual", 1)]:
        commit(kafka, group, "read", offset)
    kafka.run("consume", "read", "--to=end")
    reset = ["--bootstrap-server", kafka.bootstrap_servers, "--group=jobs", "--topic=read"]
    tool = "org.apache.kafka.tools.consumer.group.ShareGroupCommand"
    subprocess.run(java(tool, *reset, "--reset-offsets", "--to-latest", "--execute"), check=True)
    mirror(gofka, kafka, "read")
    eventually(lambda: committed(gofka, "ahead", "read").offset == 5)
    eventually(lambda: committed(gofka, "member", "read").offset == 1)
    eventually(lambda: committed(gofka, "manual", "read").offset == 1)
    assert gofka.run("consume", "read", "--group=member", "-n3").split() == list("bcd")
    commit(gofka, "manual", "read", 3)
    send(producer(kafka), "read", "fghij")
    for group in ["member", "manual"]:
        commit(kafka, group, "read", 2)
    eventually(
        lambda: "group:manual/read (missing)" in attempt(gofka, "mirror", "describe", "old").stderr
    )
    commit(kafka, "ahead", "read", 9)
    cut_over(gofka, "--accept=group:member/read", "--accept=group:manual/read")
    offsets = [committed(gofka, it, "read").offset for it in ["ahead", "member", "manual"]]
    assert offsets == [9, 4, 3]
    assert rows(gofka, "group", "lag", "jobs")[0]["committed"] == 5


def test_6_gaps_are_copied_and_missed_tombstones_are_reported(kafka, gofka):
    eager = ["segment.ms=100", "min.cleanable.dirty.ratio=0", "delete.retention.ms=0"]
    create(kafka, "keys", "cleanup.policy=compact", *eager)
    sender = producer(kafka)

    def compacts_away(value):
        send(sender, "keys", [("clock", "tick")])
        return all(it[2:4] != value for it in read(kafka, "keys"))

    send(sender, "keys", [("a", "1"), ("gone", "1"), ("a", "2")])
    eventually(lambda: compacts_away(("a", "1")))
    mirror(gofka, kafka, "keys")
    assert [it[1:4] for it in read(gofka, "keys")][:2] == [(1, "gone", "1"), (2, "a", "2")]
    gofka.run("mirror", "verify", "old")
    gofka.run("mirror", "pause", "old")
    paused = time.monotonic()
    send(sender, "keys", [("gone", None)])
    eventually(lambda: compacts_away(("gone", None)) and time.monotonic() > paused + 5)
    gofka.run("mirror", "resume", "old")
    eventually(lambda: state(gofka, "keys")["state"] == "FAILED")
    assert "delete.retention.ms" in state(gofka, "keys")["detail"]
    gofka.run("mirror", "resume", "old", "--topics=keys")
    gofka.run("mirror", "describe", "old", "--wait")
    done = attempt(gofka, "mirror", "verify", "old", "--output=json")
    assert (done.returncode, json.loads(done.stdout)["first_difference"]) == (1, 1)


def test_8_a_topic_that_is_created_again_is_not_mixed_in(kafka, gofka):
    create(kafka, "again")
    send(producer(kafka), "again", "ab")
    mirror(gofka, kafka, "again")
    kafka.run("topic", "delete", "again", "--yes")
    eventually(lambda: state(gofka, "again")["detail"])
    create(kafka, "again")
    for record in "ABCD":
        send(producer(kafka), "again", record)
    eventually(lambda: state(gofka, "again")["state"] == "FAILED")
    assert "created again" in state(gofka, "again")["detail"]
    cut_over(gofka, "--force")
    assert values(gofka, "again") == list("ab")


def test_9_new_topics_partitions_and_settings_follow(kafka, gofka):
    create(kafka, "grow", "retention.ms=100000000", "segment.ms=50000000")
    mirror(gofka, kafka, "grow*")
    gofka.run("config", "set", "--topic=grow", "segment.ms=60000000")
    assert "mirror stop" in attempt(gofka, "topic", "alter", "grow", "--partitions=5").stderr
    kafka.run("topic", "alter", "grow", "--partitions=2", "-cretention.ms=200000000")
    create(kafka, "grown")
    send(producer(kafka), "grow", "ab", partition=1)
    send(producer(kafka), "grown", "c")
    # The cut-over looks for them itself.
    assert [it["state"] for it in cut_over(gofka)] == ["STOPPED"] * 2
    assert all(read(gofka, it) == read(kafka, it) for it in ["grow", "grown"])
    own = {it["setting"]: it["value"] for it in rows(gofka, "config", "list", "--topic=grow")}
    assert own == {"retention.ms": "200000000", "segment.ms": "60000000"}
    send(producer(kafka), "grown", "de")
    eventually(lambda: "2 records past the cut-over" in (state(gofka, "grown")["detail"] or ""))


def test_10_the_log_start_is_inside_a_batch_at_the_end_or_ahead(kafka, gofka):
    def offsets(cluster, topic):
        [found] = rows(cluster, "topic", "describe", topic)
        return found["log_start_offset"], found["high_watermark"]

    for topic, start in [("start-inside", 2), ("start-empty", 5), ("start-ahead", 0)]:
        create(kafka, topic)
        send(producer(kafka, linger_ms=500), topic, "abcde")
        if start:
            kafka.run("topic", "trim", topic, f"--before={start}", "--yes")
    mirror(gofka, kafka, "start-*")
    assert [offsets(gofka, it) for it in ["start-inside", "start-empty"]] == [(2, 5), (5, 5)]
    gofka.run("mirror", "pause", "old")
    for topic in ["start-ahead", "start-empty"]:
        send(producer(kafka), topic, "fghij")
    kafka.run("topic", "trim", "start-ahead", "--before=8", "--yes")
    gofka.run("mirror", "resume", "old")
    gofka.run("mirror", "describe", "old", "--wait")
    assert (offsets(gofka, "start-ahead"), state(gofka, "start-ahead")["missed"]) == ((8, 10), 3)
    gofka.run("mirror", "verify", "old")
    gofka.faults.kill(1)
    gofka.faults.start(1)
    cut_over(gofka)
    for topic in ["start-inside", "start-empty", "start-ahead"]:
        assert read(gofka, topic) == read(kafka, topic)


def test_10_a_deleted_marker_leaves_no_transaction_open(kafka, gofka):
    create(kafka, "marker")
    sender = producer(kafka, transactional_id="marker")
    sender.init_transactions()
    sender.begin_transaction()
    send(sender, "marker", "a")
    mirror(gofka, kafka, "marker")
    gofka.run("mirror", "pause", "old")
    sender.commit_transaction()
    eventually(lambda: rows(kafka, "topic", "describe", "marker")[0]["high_watermark"] == 2)
    send(producer(kafka), "marker", "b")
    kafka.run("topic", "trim", "marker", "--before=2", "--yes")
    gofka.run("mirror", "resume", "old")
    cut_over(gofka)
    assert values(gofka, "marker") == ["b"]


def test_11_a_copy_is_tiered_while_it_grows(kafka, tmp_path):
    create(kafka, "history")
    send(producer(kafka, batch_size=100_000), "history", [str(it) * 200 for it in range(10_000)])
    settings = {"remote.storage.url": tmp_path.as_uri(), "log.retention.check.interval.ms": 200}
    settings["remote.log.manager.task.interval.ms"] = 200
    tiered = ["-cremote.storage.enable=true", "-csegment.bytes=1MiB", "-clocal.retention.bytes=1"]
    with Broker(auto_create=False, settings=settings) as gofka, Broker() as standby:
        mirror(gofka, kafka, "history", *tiered)
        eventually(lambda: any(it["local_start_offset"] for it in rows(gofka, "storage", "status")))
        gofka.run("mirror", "verify", "old")
        # This one has a tiered source.
        mirror(standby, gofka, "history")
        assert read(standby, "history") == read(kafka, "history")
        kafka.run("topic", "trim", "history", "--before=1234", "--yes")
        eventually(
            lambda: rows(standby, "topic", "describe", "history")[0]["log_start_offset"] == 1234
        )
        cut_over(gofka)
        assert read(gofka, "history") == read(kafka, "history")


def test_schemas_keep_their_ids(kafka, gofka):
    def register(version, id, schema):
        key = {"keytype": "SCHEMA", "subject": "s", "version": version, "magic": 1}
        value = {"subject": "s", "version": version, "id": id, "schema": schema, "deleted": False}
        send(producer(kafka), "_schemas", [(json.dumps(key), json.dumps(value))])

    def call(path, body=None):
        headers = {"Content-Type": "application/json"}
        data = body and json.dumps(body).encode()
        try:
            return json.load(
                urllib.request.urlopen(
                    urllib.request.Request(gofka.registry_url + path, data, headers)
                )
            )
        except urllib.error.HTTPError as error:
            return json.load(error)

    create(kafka, "_schemas", "cleanup.policy=compact")
    register(1, 41, '"int"')
    mirror(gofka, kafka, "_schemas")
    eventually(lambda: call("/schemas/ids/41").get("schema") == '"int"')
    register(2, 77, '"long"')
    eventually(lambda: call("/schemas/ids/77").get("schema") == '"long"')
    refusal = call("/subjects/t/versions", {"schema": '"string"'})
    assert "mirror" in refusal["message"], refusal
    cut_over(gofka)
    assert eventually(lambda: call("/subjects/t/versions", {"schema": '"string"'}).get("id")) > 77
    kafka.run("topic", "delete", "_schemas", "--yes")
