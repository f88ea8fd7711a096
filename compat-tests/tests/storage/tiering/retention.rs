//! Retention and DeleteRecords remove records from the store and from the disk.

use compat_tests::object_store::Action::{CorruptRequest, Hold};
use compat_tests::object_store::Operation::{Get, Put};
use compat_tests::raw::{NONE, OFFSET_OUT_OF_RANGE};

use super::test_bed::{RECORDS, TestBed, wait_for, wait_until};
use super::topic::{
    BATCH_BYTES, EARLIEST_LOCAL, HOUR_MS, LATEST_TIERED, Topic, objects, one_each, two_hours_ago,
};

/// Waits until the log starts at `start`, and checks both sides of that offset.
#[track_caller]
fn assert_starts_at(topic: &mut Topic, start: i64) {
    wait_for(&start, || topic.start());
    assert_eq!(topic.fetch(start - 1).error, OFFSET_OUT_OF_RANGE);
    topic.assert_records(start..topic.end);
    assert_eq!(topic.offset(0), if start < topic.end { start } else { -1 });
}

#[test]
fn retention_by_time_removes_objects_and_manifests_and_then_local_records() {
    let bed = TestBed::start(&[]);
    let mut topic = bed.topic("orders", &[]);
    for (count, hours) in [(5, 4), (15, 2), (14, 0)] {
        topic.write_at(count, two_hours_ago() - hours * HOUR_MS);
    }
    topic.wait_for_local_start(34);
    topic.write_new(1);
    for (hours, start, manifests) in [(5, 5, 1), (3, 20, 0), (1, 34, 0)] {
        topic.alter(&[("retention.ms", &(hours * HOUR_MS).to_string())]);
        assert_starts_at(&mut topic, start);
        wait_for(&one_each(start..34), || objects(&bed.store, ""));
        wait_for(&manifests, || bed.store.keys(".manifest").len());
    }
    topic.alter(&[("retention.ms", "1"), ("local.retention.ms", "1")]);
    assert_starts_at(&mut topic, 35);
    wait_for(&0, || bed.store.keys("/logs/").len());

    topic.alter(&[("retention.ms", "-1")]);
    topic.write_old(2);
    topic.wait_for_local_start(37);
    assert_starts_at(&mut topic, 35);
}

/// Kafka deleted live records, because it counted failed uploads, and a new leader counted segments
/// twice: <https://github.com/apache/kafka/pull/16681>,
/// <https://github.com/apache/kafka/pull/22661>.
#[test]
fn retention_by_size_counts_each_record_once() {
    let mut bed = TestBed::with_proxy(&[]);
    let limit = |records: i64| (records * BATCH_BYTES).to_string();
    let mut topic = bed.topic("orders", &[("retention.bytes", &limit(8))]);
    topic.write_old(3);
    topic.write_new(3);
    topic.wait_for_uploads(5);
    bed.proxy().apply(CorruptRequest, Put, RECORDS);
    topic.write_new(2);
    wait_until(|| bed.proxy().count(Put, RECORDS) >= 8);
    bed.proxy().heal();
    // Offsets 3 to 6 are now in the store and on the disk.
    topic.wait_for_uploads(7);
    bed.restart();
    let mut topic = Topic::open(&bed.node, "orders", 0);
    bed.wait_for_rounds(3);
    topic.assert_records(0..8);

    topic.write_new(2);
    assert_starts_at(&mut topic, 2);
    topic.alter(&[("retention.bytes", &limit(4))]);
    assert_starts_at(&mut topic, 6);
    wait_for(&one_each(6..9), || objects(&bed.store, ""));
    assert_eq!(topic.offset(EARLIEST_LOCAL), 6);
}

/// Kafka deleted objects before it had raised the log start offset:
/// <https://github.com/apache/kafka/pull/14349>.
#[test]
fn the_log_start_offset_rises_before_objects_are_deleted() {
    let bed = TestBed::with_proxy(&[("remote.storage.delete.delay.ms", "3600000")]);
    let mut topic = bed.tiered_topic("orders", 6);
    bed.proxy().apply(Hold, Get, RECORDS);
    assert_eq!(topic.poll(0).error, NONE);
    wait_until(|| !bed.proxy().held().is_empty());
    assert_eq!(topic.client.delete_records("orders", 0, 3), NONE);
    assert_eq!((topic.start(), topic.poll(0).error), (3, OFFSET_OUT_OF_RANGE));
    bed.wait_for_rounds(3);
    assert_eq!(objects(&bed.store, ""), one_each(0..6));
    bed.proxy().heal();
    assert_starts_at(&mut topic, 3);

    bed.run("config set --brokers remote.storage.delete.delay.ms=0");
    wait_for(&one_each(3..6), || objects(&bed.store, ""));
    assert!(!bed.node.output().contains("cannot read tiered records"));
}

#[test]
fn records_are_deleted_inside_an_object_and_beyond_the_store() {
    let bed = TestBed::start(&[]);
    let mut topic = Topic::create(&bed.node, "orders", 1, &[]);
    topic.write_old(6);
    topic.alter(&[("remote.storage.enable", "true"), ("local.retention.ms", "3600000")]);
    topic.wait_for_local_start(6);
    topic.write_new(4);
    assert_eq!(topic.client.delete_records("orders", 0, 11), OFFSET_OUT_OF_RANGE);
    for (start, last_tiered, objects) in [(2, 5, 1), (8, -1, 0)] {
        assert_eq!(topic.client.delete_records("orders", 0, start), NONE);
        assert_starts_at(&mut topic, start);
        assert_eq!(topic.offset(LATEST_TIERED), last_tiered);
        wait_for(&objects, || bed.store.keys(RECORDS).len());
    }

    // The next upload begins inside a segment.
    topic.alter(&[("local.retention.ms", "1")]);
    topic.wait_for_local_start(10);
    assert_starts_at(&mut topic, 8);
    assert_eq!(topic.client.delete_records("orders", 0, -1), NONE);
    assert_starts_at(&mut topic, 10);
    wait_for(&0, || bed.store.keys(RECORDS).len());
}
