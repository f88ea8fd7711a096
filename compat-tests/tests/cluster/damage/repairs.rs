//! A cluster repairs a damaged replica without an operator, and the damage reaches no other node.

use std::collections::BTreeMap;
use std::fs;

use compat_tests::batch;
use compat_tests::cluster::logs;
use compat_tests::damage_report::{REPAIRS, metric};
use compat_tests::process::eventually;
use compat_tests::raw::{Isolation, MARKER_TYPE_AT, NONE, Producer};
use compat_tests::time_limits::HANG;

use super::data::{TRANSACTIONS, append};
use super::harm::{flip, remove};
use super::nodes::{COMPACTED, Nodes, SMALL_SEGMENTS, until_ok};
use super::orders::{self, TOPIC, lines, read, record, remove_segment, write};

/// The last byte of the producer ID in a batch.
const PRODUCER_ID_AT: usize = 50;

/// Asserts that the nodes become healthy, and that their files have each offset below `end`.
#[track_caller]
fn assert_whole(nodes: &Nodes, replicas: usize, end: i64) {
    until_ok(|| nodes.check_health());
    nodes.lead();

    let logs: Vec<_> = (0..replicas).map(|id| logs::read(&nodes.directory(id, TOPIC))).collect();
    for (node, log) in logs.iter().enumerate() {
        let offsets: Vec<i64> = log.batches.iter().map(|batch| batch.base_offset).collect();
        assert_eq!(offsets, (0..end).collect::<Vec<_>>(), "the offsets of node {node}");
    }
    assert_eq!(logs::differences(TOPIC, &logs, end), Vec::<String>::new());
}

/// Starts the stopped nodes, and checks the records below `end` and a new one.
#[track_caller]
pub(super) fn assert_repaired(nodes: &mut Nodes, replicas: usize, end: i64) {
    nodes.resume();
    assert_eq!(read(nodes), lines(0..end));

    nodes.lead();
    write(nodes, end..end + 1);
    assert_whole(nodes, replicas, end + 1);
}

#[test]
fn a_removed_first_segment_does_not_move_the_log_start() {
    let mut nodes = orders::start(3, &[]);
    nodes.all[0].stop();
    remove(&nodes.files(0, TOPIC, "log")[0]);

    assert_repaired(&mut nodes, 3, 60);
}

#[test]
fn segments_that_were_copied_from_another_partition_are_replaced() {
    let mut nodes = orders::start(3, &[]);
    nodes.create("other", &[("internal.segment.bytes", "2600"), SMALL_SEGMENTS[1]]);
    let mut client = nodes.client();
    for _ in 0..55 {
        append(&mut client, "other", &record("k", "other"));
    }

    // The sealed segment has the same size, and the active one is shorter.
    nodes.all[0].stop();
    for index in [1, 3] {
        let [from, to] = ["other", TOPIC].map(|topic| nodes.files(0, topic, "log").remove(index));
        assert_eq!(from.file_name(), to.file_name());
        fs::copy(from, to).expect("a writable file");
    }

    assert_repaired(&mut nodes, 3, 60);
}

/// `damage` gets an older and the current text of the epoch file, and returns the damaged one.
fn survive_wrong_epochs(damage: fn(&str, &str) -> String) {
    let mut nodes = orders::start(3, &[]);
    let path = nodes.directory(0, TOPIC).join("leader-epoch-checkpoint");
    nodes.all[0].stop();
    let older = fs::read_to_string(&path).expect("the epoch file");
    nodes.resume();
    write(&nodes, 60..100);

    nodes.all[0].stop();
    let current = fs::read_to_string(&path).expect("the epoch file");
    assert_ne!(older, current);
    fs::write(&path, damage(&older, &current)).expect("a writable file");

    for end in [100, 101] {
        assert_repaired(&mut nodes, 3, end);
        nodes.stop();
    }
    for node in 0..3 {
        let saved = nodes.files(node, TOPIC, "truncated");
        assert!(saved.is_empty(), "node {node} has truncated committed records: {saved:?}");
    }
}

#[test]
fn a_flipped_bit_in_the_epoch_file_truncates_no_replica() {
    survive_wrong_epochs(|_, current| {
        let epoch = current.lines().find_map(|line| line.strip_suffix(" 60"));
        let epoch: i32 = epoch.expect("an epoch begins at 60").parse().expect("a number");
        let flipped = epoch | (epoch + 1);
        current.replace(&format!("\n{epoch} 60\n"), &format!("\n{flipped} 60\n"))
    });
}

#[test]
fn an_older_epoch_file_truncates_no_replica() {
    survive_wrong_epochs(|older, _| older.to_owned());
}

#[test]
fn a_removed_middle_segment_leaves_no_gap_in_a_new_replica() {
    let mut nodes = orders::start(3, &[]);
    nodes.place(TOPIC, 2);
    assert!(eventually(HANG, || !nodes.directory(2, TOPIC).exists()));
    nodes.all[0].stop();
    remove_segment(&nodes.files(0, TOPIC, "log")[1]);

    nodes.resume();
    nodes.place(TOPIC, 3);
    assert_repaired(&mut nodes, 3, 60);
}

/// The last line of each key.
pub(super) fn latest_values(nodes: &Nodes) -> BTreeMap<String, String> {
    let mut values = BTreeMap::new();
    for line in read(nodes) {
        values.insert(line.split([' ', '=']).nth(1).expect("a key").to_owned(), line);
    }
    values
}

/// Only the nodes in `cleaning` compact their replicas, so the others have more batches.
fn repair_compacted_segment(cleaning: &[usize]) {
    let mut nodes = Nodes::start(3, &[("log.cleaner.enable", "false")]);
    nodes.create(TOPIC, &[SMALL_SEGMENTS, COMPACTED].concat());
    let mut client = nodes.client();
    for offset in 0..60 {
        let key = if offset % 2 == 0 { 0 } else { offset };
        append(&mut client, TOPIC, &record(&key.to_string(), &offset.to_string()));
    }
    let expected = latest_values(&nodes);
    assert_eq!(expected.len(), 31);

    for &node in cleaning {
        nodes.all[node].stop();
        nodes.all[node].unset("log.cleaner.enable");
        nodes.resume();
        nodes.wait_for_cleaner(node, TOPIC);
    }
    nodes.all[0].stop();
    remove_segment(&nodes.files(0, TOPIC, "log")[1]);

    nodes.resume();
    assert_eq!(latest_values(&nodes), expected);
    until_ok(|| nodes.check_health());
}

#[test]
fn a_compacted_segment_is_repaired_from_uncompacted_replicas() {
    repair_compacted_segment(&[0]);
}

#[test]
fn an_uncompacted_segment_is_repaired_from_compacted_replicas() {
    repair_compacted_segment(&[1, 2]);
}

/// A cluster with a committed value at offset 0, an aborted one of the same key at 2, their markers
/// at 1 and 3, and other records up to 19. Also returns what a consumer gets.
fn with_aborted_value(settings: &[(&str, &str)]) -> (Nodes, Vec<String>) {
    let mut nodes = Nodes::start(3, &[]);
    nodes.create(TOPIC, settings);
    let mut client = nodes.client();
    until_ok(|| client.find_coordinators());
    nodes.place(TRANSACTIONS, 3);

    let mut producer = Producer::new(&mut client, Some("payments"));
    for (value, commits) in [("committed", true), ("aborted", false)] {
        producer.send(&mut client, TOPIC, record("balance", value));
        producer.end(&mut client, commits);
    }
    until_ok(|| match client.consume(TOPIC, 0, Isolation::Committed) {
        Ok(consumed) if consumed.end == 4 => Ok(()),
        other => Err(other),
    });
    write(&nodes, 4..20);

    (nodes, [vec!["0 balance=committed".to_owned()], lines(4..20)].concat())
}

#[test]
fn a_lost_transaction_index_shows_no_aborted_value_to_consumers_or_the_cleaner() {
    let (mut nodes, expected) = with_aborted_value(&SMALL_SEGMENTS);
    nodes.all[0].stop();
    remove(&nodes.files(0, TOPIC, "txnindex")[0]);

    nodes.resume();
    assert_eq!(read(&nodes), expected);

    // This time the cleaner is the first to use the index, whose entry names another producer.
    nodes.all[0].stop();
    flip(&nodes.files(0, TOPIC, "txnindex")[0], 9, 0);
    nodes.resume();
    assert_eq!(nodes.client().alter(TOPIC, &COMPACTED), NONE);
    nodes.wait_for_cleaner(0, TOPIC);
    assert_eq!(latest_values(&nodes)["balance"], expected[0]);
    until_ok(|| nodes.check_health());
}

fn survive_flip_below_recovery_point(offset: usize, byte: usize) {
    let (mut nodes, expected) = with_aborted_value(&[]);
    nodes.wait_for_checkpoint(0);
    nodes.all[0].kill();

    let segment = &nodes.files(0, TOPIC, "log")[0];
    let batches = batch::split(&fs::read(segment).expect("a segment"));
    let position: usize = batches[..offset].iter().map(|batch| batch.bytes.len()).sum();
    flip(segment, position + byte, 0);

    nodes.resume();
    assert_eq!(read(&nodes), expected);
    assert_whole(&nodes, 3, 20);
}

#[test]
fn a_flipped_abort_marker_commits_nothing_after_a_kill() {
    survive_flip_below_recovery_point(3, MARKER_TYPE_AT);
}

#[test]
fn a_flipped_producer_id_opens_no_transaction_after_a_kill() {
    survive_flip_below_recovery_point(2, PRODUCER_ID_AT);
}

fn repair_different_segments(replicas: usize) {
    let mut nodes = orders::start(3, &[]);
    nodes.place(TOPIC, replicas);
    nodes.stop();
    for node in [0, 1] {
        remove_segment(&nodes.files(node, TOPIC, "log")[node + 1]);
    }

    assert_repaired(&mut nodes, replicas, 60);
}

#[test]
fn two_of_three_replicas_lose_different_segments() {
    repair_different_segments(3);
}

#[test]
fn both_of_two_replicas_lose_different_segments() {
    repair_different_segments(2);
}

/// No client reads before both repairs, so only the background check can find the damage.
fn repair_while_running(node: usize) {
    let mut nodes = orders::start(3, &[("log.scrub.interval.ms", "1000")]);
    nodes.wait_for_checkpoint(node);

    for removes in [false, true] {
        let repairs = metric(&nodes.all[node], REPAIRS).expect("the counter of repairs");
        let segments = nodes.files(node, TOPIC, "log");
        if removes {
            remove(&segments[0]);
        } else {
            flip(&segments[1], 1000, 3);
        }

        let is_repaired = eventually(HANG, || metric(&nodes.all[node], REPAIRS) > Some(repairs));
        assert!(is_repaired, "nothing was repaired; a file was removed: {removes}");
        assert_whole(&nodes, 3, 60);
    }

    assert!(eventually(HANG, || metric(&nodes.all[node], "gofka_scrub_passes_total") > Some(0)));
    assert_repaired(&mut nodes, 3, 60);
}

#[test]
fn the_background_check_repairs_a_running_leader() {
    repair_while_running(0);
}

#[test]
fn the_background_check_repairs_a_running_follower() {
    repair_while_running(1);
}

#[test]
fn a_leader_that_has_lost_an_uncommitted_record_hands_over() {
    let mut nodes = orders::start(3, &[]);
    nodes.create("other", &[("internal.segment.bytes", "2600"), SMALL_SEGMENTS[1]]);
    let mut client = nodes.client();
    assert_eq!(client.alter(TOPIC, &[("index.interval.bytes", "4096")]), NONE);
    write(&nodes, 60..61);
    for _ in 0..61 {
        append(&mut client, "other", &record("k", "other"));
    }

    // The next record goes into the other partition's file. It has no index entry, so the read for
    // the followers begins at the foreign batch, and fails.
    let [from, to] = ["other", TOPIC].map(|topic| nodes.files(0, topic, "log").remove(4));
    fs::copy(from, to).expect("a writable file");
    client.acks = 1;
    assert_eq!(client.send(TOPIC, 0, &[b"lost"]), (NONE, 61));

    assert!(eventually(HANG, || nodes.all[0].output().contains("truncating the log")));
    assert_repaired(&mut nodes, 3, 61);
}

#[test]
fn a_directory_that_is_removed_under_a_running_leader_returns_and_writes_continue() {
    let mut nodes = orders::start(3, &[("log.scrub.io.max.bytes.per.second", "0")]);
    let directory = nodes.directory(0, TOPIC);
    // The node may be writing a file there.
    until_ok(|| fs::remove_dir_all(&directory));

    write(&nodes, 60..100);
    assert!(eventually(HANG, || metric(&nodes.all[0], REPAIRS) > Some(0)));
    assert_repaired(&mut nodes, 3, 100);
}
