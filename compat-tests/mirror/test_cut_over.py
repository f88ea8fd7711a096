"""Forced and repeated cut-overs, and what follows them, with another Gofka as the source."""

import threading

import pytest
from proxy import DESCRIBE_SHARE_GROUP_OFFSETS, Proxy
from pytest_gofka import Broker
from sources import (
    attempt,
    commit,
    committed,
    cut_over,
    eventually,
    failures,
    mirror,
    producer,
    read,
    rows,
    send,
    state,
    values,
)

pytestmark = pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")


@pytest.mark.parametrize("state_before", ["FAILED", "PAUSED", None])
def test_groups_get_no_offsets_of_a_topic_that_was_created_again(source, gofka, state_before):
    commit(source, "billing", "orders", 1)
    mirror(gofka, source, "orders")
    eventually(lambda: committed(gofka, "billing", "orders").offset == 1)
    if state_before == "PAUSED":
        gofka.run("mirror", "pause", "old")
    source.run("topic", "delete", "orders", "--yes")
    source.produce("orders", list("ABCD"))
    commit(source, "billing", "orders", 3)
    if state_before:
        eventually(lambda: state(gofka, "orders")["state"] == state_before)
    cut_over(gofka, "--force")
    assert values(gofka, "orders") == list("abc")
    assert committed(gofka, "billing", "orders").offset == 1


def test_a_paused_mirror_copies_nothing_when_it_is_deleted(source, gofka):
    mirror(gofka, source, "orders*")
    gofka.run("mirror", "pause", "old")
    source.produce("orders", ["d"])
    source.produce("orders-new", ["x"])
    gofka.run("mirror", "delete", "old", "--yes")
    assert values(gofka, "orders") == list("abc")
    assert [it["topic"] for it in rows(gofka, "topic", "list")] == ["orders"]


def test_a_forced_cut_over_under_load_reports_where_the_copy_ends(source, gofka):
    def write():
        sender = producer(source, linger_ms=0)
        while not is_done.is_set():
            send(sender, "orders", "x")

    mirror(gofka, source, "orders")
    is_done, writer = threading.Event(), threading.Thread(target=write)
    writer.start()
    try:
        eventually(lambda: rows(gofka, "topic", "describe", "orders")[0]["high_watermark"] > 100)
        cut_over(gofka, "--force")
    finally:
        is_done.set()
        writer.join()
    [partition] = rows(gofka, "mirror", "describe", "old", "--partitions")
    assert partition["end"] == rows(gofka, "topic", "describe", "orders")[0]["high_watermark"]


def test_a_group_that_is_left_out_prevents_the_cut_over_of_a_paused_mirror(source, gofka):
    mirror(gofka, source, "orders")
    commit(gofka, "billing", "orders", 1)
    commit(source, "billing", "orders", 3)
    gofka.run("mirror", "pause", "old")
    done = attempt(gofka, "mirror", "stop", "old", "--yes", "--wait", "--quiet-period=200ms")
    assert done.returncode == 1 and "group:billing/orders (missing)" in done.stderr, done.stderr
    cut_over(gofka, "--accept=group:billing/*")
    assert committed(gofka, "billing", "orders").offset == 1


def test_a_group_that_the_source_has_deleted_is_not_named_any_more(source, gofka):
    def is_named():
        return "group:billing" in attempt(gofka, "mirror", "describe", "old").stderr

    mirror(gofka, source, "orders")
    commit(gofka, "billing", "orders", 1)
    commit(source, "billing", "orders", 3)
    eventually(is_named)
    source.run("group", "delete", "billing")
    eventually(lambda: not is_named())


def test_a_share_group_gets_the_offset_of_the_last_attempt(source, gofka):
    def reset(offset):
        source.run("group", "reset", "jobs", "--share", "--topic=orders", f"--to={offset}")

    def continue_once(response):
        if state(gofka, "orders")["state"] == "STOPPING":
            proxy.change = lambda it: it
            reset(2)
            source.produce("orders", ["d"])
        return response

    reset(1)
    proxy = Proxy(source, DESCRIBE_SHARE_GROUP_OFFSETS)
    mirror(gofka, proxy, "orders")
    proxy.change = continue_once
    cut_over(gofka)
    assert values(gofka, "orders") == list("abcd")
    assert rows(gofka, "group", "lag", "jobs")[0]["committed"] == 2


def test_verify_says_what_it_has_not_compared(source, gofka):
    mirror(gofka, source, "orders")
    for command in [["verify", "old"], ["describe", "old", "--wait"]]:
        done = attempt(gofka, "mirror", *command, "--topics=orders,bils")
        assert done.returncode == 1 and "no topic of the mirror matches bils" in done.stderr
    gofka.run("topic", "trim", "orders", "--before=2", "--yes")
    assert "not compared from offset 0 to 2" in attempt(gofka, "mirror", "verify", "old").stderr
    assert failures(gofka) == {"history:orders": "missing"}
    cut_over(gofka, "--accept=history:orders")
    source.run("topic", "alter", "orders", "--partitions=2")
    send(producer(source), "orders", "de", partition=1)
    eventually(lambda: "2 records past the cut-over" in (state(gofka, "orders")["detail"] or ""))
    assert attempt(gofka, "mirror", "verify", "old").returncode == 1
    gofka.run("mirror", "accept", "old", "left-behind:orders/2")
    assert [it["lag"] for it in rows(gofka, "mirror", "verify", "old")] == [0, 2]


def test_compaction_after_the_cut_over_is_no_difference(source, gofka):
    source.create_topic("keys", config={"cleanup.policy": "compact"})
    send(producer(source), "keys", [("a", "1"), ("b", "1")])
    mirror(gofka, source, "keys")
    cut_over(gofka)
    send(producer(gofka), "keys", [("a", "2")])
    gofka.faults.compact("keys")
    eventually(lambda: [it[2:4] for it in read(gofka, "keys")] == [("b", "1"), ("a", "2")])
    assert rows(gofka, "mirror", "verify", "old")[0]["different"] == 0


def test_a_mirror_deletes_no_topic_if_deletions_are_disabled(source):
    with Broker(auto_create=False, settings={"delete.topic.enable": "false"}) as gofka:
        mirror(gofka, source, "orders")
        done = attempt(gofka, "mirror", "delete", "old", "--delete-topics", "--yes")
        assert done.returncode == 1 and "delete.topic.enable" in done.stderr
        assert values(gofka, "orders") == list("abc")
