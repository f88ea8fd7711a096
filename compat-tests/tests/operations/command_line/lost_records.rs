//! `gofka doctor` reports the records that a start has found missing or has truncated.

use std::fs;
use std::path::Path;

use compat_tests::broker::Kind;
use compat_tests::shell::Shell;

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
