"""Each way in which a cut-over could succeed without something, against Apache Kafka."""

import os
import re
import signal
import subprocess

import pytest
from confluent_kafka import Consumer
from pytest_gofka import Broker, GofkaDevError
from sources import (
    LIMIT,
    Kafka,
    assert_all_checks_name,
    attempt,
    commit,
    committed,
    cut_over,
    eventually,
    failures,
    follow_advice,
    get,
    items,
    mirror,
    producer,
    rows,
    send,
    state,
    values,
)

JOBS = [str(number) for number in range(20)]


@pytest.fixture(scope="module")
def kafka(tmp_path_factory):
    with Kafka(tmp_path_factory.mktemp("kafka")) as cluster:
        yield cluster


def create(kafka, topic, records="abc"):
    kafka.run("topic", "create", topic, "--partitions=1")
    eventually(lambda: kafka.attempt("topic", "describe", topic).returncode == 0)
    send(producer(kafka), topic, records)


def delete(kafka, topic):
    kafka.run("topic", "delete", topic, "--yes")
    eventually(lambda: topic not in [row["topic"] for row in rows(kafka, "topic", "list")])


def begin_transaction(kafka, topic):
    sender = producer(kafka, transactional_id=f"{topic}-app", transaction_timeout_ms=600_000)
    sender.init_transactions()
    sender.begin_transaction()
    send(sender, topic, ["x"] * 100)
    return sender


def waiting_stop(gofka, *flags):
    words = ["mirror", "stop", "old", "--yes", "--wait", "-b", gofka.bootstrap_servers, *flags]
    command = subprocess.Popen([os.environ["GOFKA_BIN"], *words], stderr=subprocess.PIPE, text=True)
    eventually(lambda: rows(gofka, "mirror", "list")[0]["state"] == "STOPPING")
    return command


def work(cluster, queue, flag):
    return cluster.run("queue", "work", queue, queue, flag, "--", "sh", "-c", "cat; echo").split()


def test_a_trial_consumer_cannot_take_the_name_of_a_deleted_copy(kafka):
    create(kafka, "trial", ["x"] * 100)
    with Broker() as gofka:
        mirror(gofka, kafka, "trial*")
        gofka.run("mirror", "pause", "old")
        gofka.run("topic", "delete", "trial", "--yes")
        settings = {"group.id": "trial", "allow.auto.create.topics": True}
        consumer = Consumer({"bootstrap.servers": gofka.bootstrap_servers, **settings})
        assert consumer.list_topics("other", LIMIT).topics["other"].error is None
        assert consumer.list_topics("trial", LIMIT).topics["trial"].error is not None
        consumer.close()
        with pytest.raises(GofkaDevError, match="reserved for the copy of the mirror old"):
            gofka.run("topic", "create", "trial")
        assert failures(gofka) == {"topic:trial": "missing"}
        cut_over(gofka)
        assert len(values(gofka, "trial")) == 100


def test_a_topic_that_this_cluster_had_before_fails_every_check(kafka, gofka):
    for topic in ["twin", "twin-free"]:
        create(kafka, topic)
    gofka.create_topic("twin")
    mirror(gofka, kafka, "twin*")
    assert_all_checks_name(gofka, "topic:twin")
    assert failures(gofka, "--topics=twin-free") == {}


def test_a_regular_expression_fails_every_check(kafka, gofka):
    create(kafka, "regex")
    commit(kafka, "regex-readers", "regex", 2)
    assert "not a regular expression" in mirror(gofka, kafka, "regex", "--groups=.*")
    assert_all_checks_name(gofka, "groups:.*")
    gofka.run("mirror", "alter", "old", "--groups=*")
    cut_over(gofka)
    assert committed(gofka, "regex-readers", "regex").offset == 2


def test_a_queue_moves_with_its_settings(kafka, gofka):
    create(kafka, "mails", JOBS)
    kafka.run("topic", "create", "dlq.mails", "-cerrors.deadletterqueue.group.enable=true")
    kafka.run("config", "set", "--group=mails", "errors.deadletterqueue.topic.name=dlq.mails")
    kafka.run("group", "reset", "mails", "--share", "--topic=mails", "--to=5")
    mirror(gofka, kafka, "*mails")
    eventually(lambda: items(gofka)["queue:mails/mails"]["state"] == "complete")
    assert (
        "leaves out dlq.mails" in attempt(gofka, "mirror", "stop", "old", "--topics=mails").stderr
    )
    cut_over(gofka)
    gofka.run("queue", "work", "mails", "mails", "-n1", "--", "sh", "-c", "exit 65")
    eventually(lambda: len(values(gofka, "dlq.mails")) == 1)
    assert work(gofka, "mails", "--until-empty") == JOBS[6:]


def test_a_failover_skips_no_waiting_job_and_names_those_that_run_twice(source, gofka):
    source.produce("jobs", JOBS)
    source.run("config", "set", "--group=jobs", "share.retry.backoff.ms=300000")
    source.run("group", "reset", "jobs", "--share", "--topic=jobs", "--to=0")
    mirror(gofka, source, "jobs")
    source.run("queue", "work", "jobs", "jobs", "-n9", "--", "sh", "-c", 'test "$(cat)" != 5')
    place = "continues here in partition 0 at offset 5"
    eventually(lambda: place in items(gofka)["queue:jobs/jobs"]["detail"])
    source.faults.kill(1)
    done = attempt(gofka, "mirror", "stop", "old", "--force", "--yes", "--wait")
    assert place in done.stderr and "up to 3 of offsets 5 to 19" in done.stderr, done.stderr
    assert work(gofka, "jobs", "--until-empty") == JOBS[5:]


def test_a_cut_over_names_an_open_transaction_and_waits_for_it(kafka, gofka):
    create(kafka, "late", [])
    sender = begin_transaction(kafka, "late")
    mirror(gofka, kafka, "late")
    done = attempt(gofka, "mirror", "stop", "old", "--yes", "--wait", "--timeout=6s")
    assert done.returncode == 1 and "its time was up" in done.stderr, done.stderr
    assert "transaction:late-app/late-0" in done.stderr
    assert "the last cut-over was cancelled" in attempt(gofka, "doctor").stdout
    command = waiting_stop(gofka)
    sender.commit_transaction()
    assert command.wait(LIMIT) == 0
    assert len(values(gofka, "late")) == 100


def test_what_a_forced_cut_over_aborts_is_counted_if_the_source_commits_it(kafka, gofka):
    senders = []
    for topic in ["torn", "torn-aborted"]:
        create(kafka, topic)
        senders.append(begin_transaction(kafka, topic))
    mirror(gofka, kafka, "torn*")
    done = attempt(gofka, "mirror", "stop", "old", "--force", "--yes", "--wait")
    assert "transaction:torn-app/torn-0" in done.stderr
    senders[0].commit_transaction()
    senders[1].abort_transaction()
    eventually(lambda: rows(kafka, "topic", "describe", "torn-aborted")[0]["high_watermark"] == 104)
    eventually(lambda: failures(gofka) == {"left-behind:torn/100": "missing"})
    assert "committed up to 100 records" in attempt(gofka, "doctor").stdout
    assert 'left_behind_records{mirror="old",topic="torn"} 100' in get(gofka, "/metrics")


def test_a_deleted_topic_delays_no_cut_over_and_its_return_is_reported(kafka, gofka):
    for topic in ["gone", "gone-not"]:
        create(kafka, topic)
    mirror(gofka, kafka, "gone*")
    delete(kafka, "gone")
    eventually(lambda: "has deleted the topic" in (state(gofka, "gone")["detail"] or ""))
    eventually(lambda: 'lag_seconds{mirror="old",topic="gone"} 0.0\n' in get(gofka, "/metrics"))
    gofka.run("mirror", "verify", "old")
    assert [row["state"] for row in cut_over(gofka)] == ["STOPPED"] * 2
    assert values(gofka, "gone") == list("abc")
    create(kafka, "gone", "x")
    assert failures(gofka) == {"left-behind:gone/1": "missing"}
    assert attempt(gofka, "doctor").returncode == 1
    assert attempt(gofka, "mirror", "verify", "old").returncode == 1
    assert "left-behind:gone/1" in attempt(gofka, "mirror", "delete", "old").stderr


def test_a_paused_mirror_reports_its_lag(source, gofka):
    mirror(gofka, source, "orders")
    gofka.run("mirror", "pause", "old")
    source.produce("orders", ["d", "e"])
    assert items(gofka)["topic:orders"]["state"] == "behind"
    assert 'mirror_lag_records{mirror="old",topic="orders"} 2\n' in get(gofka, "/metrics")
    eventually(lambda: re.search(r"mirror_lag_seconds{.*} [1-9]", get(gofka, "/metrics")))


def test_a_group_moves_topic_by_topic(kafka, gofka):
    group = "it's shared"
    for topic in ["half-1", "half-2"]:
        create(kafka, topic)
        commit(kafka, group, topic, 1)
    mirror(gofka, kafka, "half-*")
    done = attempt(gofka, "mirror", "stop", "old", "--topics=half-1", "--yes", "--wait")
    assert f"group {group} uses half-1, but this cut-over leaves out half-2" in done.stderr
    assert gofka.run("consume", "half-1", "--group", group, "-n2").split() == ["b", "c"]
    commit(kafka, group, "half-2", 2)
    assert failures(gofka) == {}
    assert gofka.run("consume", "half-2", "--group", group, "-n1").split() == ["c"]
    assert_all_checks_name(gofka, f"group:{group}/half-2")
    follow_advice(gofka, items(gofka)[f"group:{group}/half-2"]["detail"], "--yes")
    cut_over(gofka)
    assert [committed(gofka, group, topic).offset for topic in ["half-1", "half-2"]] == [3, 2]


def test_a_pending_cut_over_is_shown_everywhere_and_ends_with_its_command(source, gofka):
    mirror(gofka, source, "orders")
    for interruption in [signal.SIGINT, signal.SIGTERM, signal.SIGKILL]:
        command = waiting_stop(gofka, "--topics=ord*", "--quiet-period=1h")
        note = attempt(gofka, "mirror", "describe", "old").stderr
        for shown in [note, attempt(gofka, "doctor").stdout, get(gofka, "/console/api/mirrors")]:
            assert "a cut-over of ord* is pending" in shown
        command.send_signal(interruption)
        assert command.wait(LIMIT) != 0
        if interruption == signal.SIGKILL:
            follow_advice(gofka, note)
        assert state(gofka, "orders")["state"] == "MIRRORING"


def test_the_advice_for_a_failed_topic_leaves_the_others_alone(source, gofka):
    source.produce("bills", ["x"])
    mirror(gofka, source, "*")
    source.run("topic", "delete", "bills", "--yes")
    source.produce("bills", ["y"])
    follow_advice(gofka, items(gofka)["topic:bills"]["detail"], "--yes", "--wait")
    states = [row["state"] for row in rows(gofka, "mirror", "describe", "old")]
    assert (states, values(gofka, "bills")) == (["STOPPED", "MIRRORING"], ["x"])
