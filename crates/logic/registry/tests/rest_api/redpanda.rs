//! Logs of Redpanda's registry, with their own offsets and with MirrorMaker's.

use serde_json::json;

use crate::harness::{NONE, Registry, named};
use crate::log::{Entry, Log};
use crate::other_registries::version;

fn schema(seq: i64, name: &str, id: i32) -> Entry {
    let key = json!({"keytype": "SCHEMA", "subject": name, "version": 1, "seq": seq, "node": 0});
    version(&key.to_string(), id, named(name))
}

fn tombstone(seq: i64, name: &str) -> Entry {
    Entry { value: None, ..schema(seq, name, 0) }
}

#[track_caller]
fn check(log: Log, subjects: &[&str]) {
    let mut registry = Registry::load(log);
    assert_eq!(registry.get("/subjects"), json!(subjects));
    assert_eq!(registry.compacted().get("/subjects"), json!(subjects));
}

#[test]
fn the_first_writer_wins_at_any_offset() {
    for seq in [0, 1, 9] {
        check(Log::of([schema(seq, "B", 1), schema(seq, "A", 1)]), &["B"]);
    }
}

#[test]
fn a_setting_can_lose_too() {
    let mode = Entry::new(r#"{"keytype":"MODE","seq":0}"#, Some(r#"{"mode":"READONLY"}"#));
    let mut registry = Registry::load(Log::of([schema(0, "A", 1), mode]));
    assert_eq!(registry.get("/mode"), json!({"mode": "READWRITE"}));
}

#[test]
fn a_record_stays_lost_after_compaction_has_removed_the_winner() {
    let entries = [schema(0, "A", 1), schema(0, "B", 1), tombstone(0, "A"), schema(3, "C", 2)];
    check(Log::of(entries), &["C"]);
}

#[test]
fn a_tombstone_can_win_and_counts_at_any_offset() {
    let entries = [
        schema(0, "A", 1),
        schema(1, "B", 2),
        tombstone(0, "A"),
        schema(2, "C", 3),
        tombstone(1, "B"),
        schema(5, "D", 3),
    ];
    check(Log::of(entries), &["D"]);
}

#[test]
fn a_shifted_log_keeps_its_schemas() {
    let all = ["A", "B", "C"];
    // MirrorMaker closes the gaps that compaction has left.
    check(Log::of([schema(0, "A", 1), schema(5, "B", 2), schema(9, "C", 3)]), &all);
    // It repeats records after a restart.
    let first = schema(0, "A", 1);
    check(Log::of([first.clone(), first, schema(1, "B", 2), schema(2, "C", 3)]), &all);
}

#[test]
fn a_log_that_was_copied_in_transactions_keeps_its_schemas() {
    let commit = Entry { commits: Some(true), ..Entry::default() };
    let entries = [schema(0, "A", 1), commit.clone(), schema(3, "B", 2), commit];
    let log = Log::of(entries.map(|entry| Entry { producer: Some(1), ..entry }));
    assert_eq!(Registry::load(log).get("/subjects"), json!(["A", "B"]));
}

#[test]
fn gofka_can_delete_redpandas_schemas() {
    let entries = [schema(0, "A", 1), schema(0, "B", 1), schema(2, "B", 2)];
    let mut registry = Registry::load(Log::of(entries));
    registry.ok("DELETE /subjects/A/versions/1", NONE);
    registry.purge("/subjects/B");
    assert_eq!(registry.compacted().get("/subjects?deleted=true"), json!(["A"]));
    check(registry.log, &[]);
}
