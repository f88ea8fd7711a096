//! `gofka doctor` reports the records that a node has found missing or corrupt, or has truncated.

use std::fs;
use std::path::Path;

use compat_tests::broker::Kind;
use compat_tests::process::eventually;
use compat_tests::shell::Shell;
use compat_tests::time_limits::HANG;

const SEGMENT: &str = "00000000000000000000.log";
const MISSING: &str = "node 0: records\twarning\tsynced records were missing";

/// The output of the command after `damage` to the directory of a partition with one record.
fn doctor_after(damage: fn(&Path)) -> String {
    let mut shell = Shell::start(Kind::Gofka);
    shell.output("topic create orders --partitions 1", "");
    shell.output("produce orders", "one\n");
    shell.broker.stop();
    damage(&shell.broker.data_dir().join("orders-0"));
    shell.broker.resume();
    let found = shell.run("doctor", "").out;
    let log = shell.broker.output();
    let is_named = log.lines().any(|line| line.contains("ERROR") && line.contains("orders-0"));
    assert_eq!(is_named, found.contains("node 0: records"), "{found}\n{log}");
    found
}

#[test]
fn an_intact_log_causes_no_warning() {
    let found = doctor_after(|_| {});
    assert!(found.contains("node 0: clock") && !found.contains("node 0: records"), "{found}");
}

#[test]
fn a_missing_directory_is_reported() {
    let found = doctor_after(|dir| fs::remove_dir_all(dir).unwrap());
    assert!(found.contains(MISSING), "{found}");
}

#[test]
fn a_missing_segment_is_reported() {
    let found = doctor_after(|dir| fs::remove_file(dir.join(SEGMENT)).unwrap());
    assert!(found.contains(MISSING), "{found}");
}

#[test]
fn a_truncation_is_reported() {
    let found = doctor_after(|dir| fs::write(dir.join(SEGMENT), [0xab; 100]).unwrap());
    assert!(found.contains("node 0: records\twarning\tthe node has truncated"), "{found}");
}

#[test]
fn a_corrupt_batch_is_reported_after_a_read_until_it_is_deleted() {
    let mut shell = Shell::start(Kind::Gofka);
    shell.output("topic create orders --partitions 1", "");
    shell.output("produce orders", "first\n");
    shell.output("produce orders", "second\n");
    shell.broker.stop();
    let path = shell.broker.data_dir().join("orders-0").join(SEGMENT);
    let mut bytes = fs::read(&path).unwrap();
    let value = bytes.windows(5).position(|window| window == b"first").unwrap();
    bytes[value] = b'F';
    fs::write(path, bytes).unwrap();
    shell.broker.resume();

    assert_eq!(shell.run("consume orders --to end", "").out, "");
    let named = "orders-0 has missing or corrupt records at offsets 0 to 0";
    assert!(eventually(HANG, || shell.run("doctor", "").out.contains(named)));

    shell.output("topic trim orders --before 1 --yes", "");
    assert_eq!(shell.output("consume orders --to end", ""), "second\n");
    let found = shell.run("doctor", "").out;
    assert!(!found.contains("node 0: records"), "{found}");
}
