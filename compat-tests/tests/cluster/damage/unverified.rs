//! A log that is old, or lacks its manifest, learns from the other replicas what it should contain.

use std::fs;
use std::ops::Range;
use std::path::Path;

use compat_tests::batch::{self, now_ms};
use compat_tests::damage_report::{REPAIRS, false_alarms, metric};
use compat_tests::process::eventually;
use compat_tests::raw::{Client, Isolation, NONE};
use compat_tests::time_limits::HANG;

use super::data::append;
use super::files::{self, Listing};
use super::harm::remove;
use super::nodes::{COMPACTED, Nodes, SMALL_SEGMENTS, until_ok};
use super::orders::{self, TOPIC, lines, read, record, remove_segment, write};
use super::repairs::{assert_repaired, latest_values};

/// Three nodes whose topic has Kafka's default retention.
fn cluster() -> Nodes {
    let nodes = orders::start(3, &[]);
    assert_eq!(nodes.client().alter(TOPIC, &[("retention.ms", "604800000")]), NONE);
    nodes
}

fn remove_with_manifest(nodes: &Nodes, segment: usize) {
    remove_segment(&nodes.files(0, TOPIC, "log")[segment]);
    remove_manifest(nodes, 0);
}

/// Removes the segment list too, so that only the other replicas know what the log should contain.
fn remove_manifest(nodes: &Nodes, node: usize) {
    remove(&nodes.directory(node, TOPIC).join(".gofka_manifest"));
    remove(&nodes.all[node].data_dir().join(".gofka_segments"));
}

/// Writes the files of an older `copy` over those in `directory`, and leaves the newer ones.
fn copy_over(directory: &Path, copy: Listing) {
    for (name, bytes) in copy {
        fs::write(directory.join(name), bytes).expect("a writable file");
    }
}

#[test]
fn a_follower_gets_a_first_segment_back_that_was_lost_with_the_manifest() {
    let mut nodes = cluster();
    nodes.all[0].stop();
    remove_with_manifest(&nodes, 0);

    assert_repaired(&mut nodes, 3, 60);
}

#[test]
fn a_leader_gets_it_back_and_does_not_pass_its_start_to_the_followers() {
    let mut nodes = cluster();
    // The last node to stop is the first leader.
    for node in [2, 1, 0] {
        nodes.all[node].stop();
    }
    remove_with_manifest(&nodes, 0);

    assert_repaired(&mut nodes, 3, 60);
}

#[test]
fn deleted_records_are_no_damage_in_logs_without_manifests() {
    let mut nodes = cluster();
    assert_eq!(nodes.client().delete_records(TOPIC, 0, 30), NONE);
    nodes.stop();
    for node in 0..3 {
        remove_manifest(&nodes, node);
    }

    nodes.resume();
    write(&nodes, 60..61);
    assert_eq!(read(&nodes), lines(30..61));

    until_ok(|| nodes.check_health());
    assert_eq!(nodes.all.iter().flat_map(false_alarms).collect::<Vec<_>>(), Vec::<String>::new());
}

/// Three nodes with a compacted topic of 40 records.
fn compacted_cluster() -> Nodes {
    let mut nodes = Nodes::start(3, &[]);
    nodes.create(TOPIC, &[SMALL_SEGMENTS, COMPACTED].concat());
    write_keys(&nodes, 0..40);
    nodes
}

/// Every second record replaces the value of the first key.
fn write_keys(nodes: &Nodes, offsets: Range<i64>) {
    let mut client = nodes.client();
    for offset in offsets {
        let key = if offset % 2 == 0 { 0 } else { offset };
        append(&mut client, TOPIC, &record(&key.to_string(), &offset.to_string()));
    }
}

#[test]
fn a_compacted_segment_that_is_lost_with_the_manifest_returns() {
    // Node 0 starts once as a follower, and once as the leader.
    for stopped in [&[0][..], &[2, 1, 0]] {
        let mut nodes = compacted_cluster();
        let expected = latest_values(&nodes);
        nodes.wait_for_cleaner(0, TOPIC);
        for &node in stopped {
            nodes.all[node].stop();
        }
        remove_with_manifest(&nodes, 1);

        nodes.resume();
        assert_eq!(latest_values(&nodes), expected);
        until_ok(|| nodes.check_health());
    }
}

#[test]
fn an_older_copy_over_a_compacted_directory_loses_no_key() {
    let mut nodes = compacted_cluster();
    nodes.all[0].stop();
    let directory = nodes.directory(0, TOPIC);
    let older = files::read(&directory);

    nodes.resume();
    write_keys(&nodes, 40..80);
    let expected = latest_values(&nodes);
    nodes.wait_for_cleaner(0, TOPIC);

    nodes.all[0].stop();
    copy_over(&directory, older);

    nodes.resume();
    assert_eq!(latest_values(&nodes), expected);
    until_ok(|| nodes.check_health());
}

#[test]
fn compacted_replicas_that_have_all_lost_their_manifests_do_not_copy_from_each_other() {
    let mut nodes = compacted_cluster();
    let expected = latest_values(&nodes);
    nodes.stop();
    for node in 0..3 {
        remove_manifest(&nodes, node);
    }

    nodes.resume();
    assert_eq!(latest_values(&nodes), expected);

    until_ok(|| nodes.check_health());
    let repairs = nodes.all.iter().map(|node| metric(node, REPAIRS).expect("the counter"));
    assert!(repairs.sum::<u64>() < 3, "each node has replaced its segments");
}

#[test]
fn a_replica_that_has_missed_a_tombstone_brings_no_deleted_key_back() {
    let mut nodes = compacted_cluster();
    assert_eq!(nodes.client().alter(TOPIC, &[("delete.retention.ms", "0")]), NONE);
    nodes.all[0].stop();
    let directory = nodes.directory(0, TOPIC);
    let older = files::read(&directory);

    nodes.resume();
    append(&mut nodes.client(), TOPIC, &batch::of(&[(Some(b"1"), None)], now_ms()));
    write_keys(&nodes, 41..80);
    for node in &nodes.all {
        let mut client = Client::connect(node.address());
        until_ok(|| {
            // The cleaner removes a tombstone in its second run, which needs new records.
            write_keys(&nodes, 80..81);
            let read = client.consume(TOPIC, 40, Isolation::Uncommitted).ok();
            let first = read.and_then(|read| Some(read.batches.first()?.base_offset));
            if first > Some(40) { Ok(()) } else { Err(first) }
        });
    }
    let expected = latest_values(&nodes);
    assert!(!expected.contains_key("1"));

    nodes.all[0].stop();
    remove(&directory);
    fs::create_dir(&directory).expect("a new directory");
    copy_over(&directory, older);

    nodes.resume();
    assert_eq!(latest_values(&nodes), expected);
    until_ok(|| nodes.check_health());
}

#[test]
fn a_backup_that_is_copied_over_a_node_leaves_no_gap() {
    let mut nodes = cluster();
    write(&nodes, 60..65);
    nodes.all[0].stop();
    let data_dir = nodes.all[0].data_dir();
    let backup = files::read(&data_dir);

    nodes.resume();
    write(&nodes, 65..100);
    nodes.all[0].stop();
    copy_over(&data_dir, backup);

    assert_repaired(&mut nodes, 3, 100);
}

#[test]
fn a_lagging_follower_does_not_restart_at_an_unconfirmed_start() {
    let mut nodes = cluster();
    // So node 0 may lead alone after its restart.
    assert_eq!(nodes.client().alter(TOPIC, &[("min.insync.replicas", "1")]), NONE);
    nodes.all[2].stop();
    write(&nodes, 60..100);
    nodes.all[1].stop();
    nodes.all[0].stop();
    for segment in &nodes.files(0, TOPIC, "log")[..5] {
        remove_segment(segment);
    }
    remove_manifest(&nodes, 0);

    // Clients learn the start when the leader has stopped waiting for node 1.
    for node in [0, 2] {
        nodes.all[node].launch();
    }
    nodes.all[0].wait_until_it_answers();
    let mut client = nodes.client();
    assert!(eventually(HANG, || client.list_offset(TOPIC, 0, -2).offset == 75));

    assert_repaired(&mut nodes, 3, 100);
}
