//! The topic `_schemas`: who owns it, what protects it, and what survives its compaction.

use std::fs;

use compat_tests::broker::{Broker, Kind};
use compat_tests::process::eventually;
use compat_tests::raw::{self, INVALID_CONFIG, INVALID_TOPIC_EXCEPTION, NONE, POLICY_VIOLATION};
use compat_tests::registry::{Client, TOPIC, avro};
use compat_tests::shell::Shell;
use compat_tests::time_limits::HANG;
use compat_tests::{batch, partition_files};
use serde_json::json;

/// A part of the key of the deleted schema's records, and of their tombstone.
const DOOMED: &str = r#""SCHEMA","subject":"doomed""#;
const COMPACT: (&str, &str) = ("cleanup.policy", "compact");

/// Writes a schema to the topic as another registry does, and returns the error code.
fn write_as_other_registry(kafka: &mut raw::Client, name: &str, id: i32) -> i16 {
    let key = json!({"keytype": "SCHEMA", "subject": name, "version": 1, "magic": 1}).to_string();
    let value =
        json!({"subject": name, "version": 1, "id": id, "schema": avro(name), "deleted": false});
    let value = value.to_string();
    let batch = batch::of(&[(Some(key.as_bytes()), Some(value.as_bytes()))], batch::now_ms());
    kafka.produce(TOPIC, &[(0, batch)])[0].1
}

/// Requires that the registry refuses the topic, and runs the command that its error gives.
fn hand_over(shell: &Shell, registry: &mut Client) {
    let refused = registry.try_register("orders-value", &avro("a")).expect("a response");
    assert_eq!(refused.status, 503, "{refused:?}");
    assert_eq!(registry.get("/subjects"), refused);
    let (_, command) = refused.message().split_once(": gofka ").expect("a command");
    shell.output(command, "");
}

#[test]
fn the_topic_of_another_registry_is_left_alone_until_it_is_handed_over() {
    let shell = Shell::start(Kind::Gofka);
    let mut kafka = raw::Client::connect(shell.broker.address());
    let mut registry = Client::of(&shell.broker);
    assert_eq!(registry.get("/subjects").ok(), json!([]));
    assert_eq!(kafka.create(TOPIC, 1, &[COMPACT]), NONE, "reading creates no topic");
    assert_eq!(write_as_other_registry(&mut kafka, "old", 7), NONE);
    assert_eq!(registry.get("/schemas/ids/7").code(), 50301);
    assert_eq!(write_as_other_registry(&mut kafka, "older", 3), NONE);

    hand_over(&shell, &mut registry);
    assert_eq!(registry.get("/subjects").ok(), json!(["old", "older"]));
    assert_eq!(kafka.offset(TOPIC, 0, -1), 2, "the refused registration has written nothing");
    assert_eq!(registry.get("/schemas/ids/7").ok()["schema"], avro("old"));
    assert_eq!(registry.register("orders-value", &avro("a")), 8);
    the_topic_is_protected(&shell, &mut kafka);
    assert_eq!(registry.register("orders-value", &avro("b")), 9);

    shell.output("topic alter _schemas -c registry.store=false", "");
    let is_writable = eventually(HANG, || write_as_other_registry(&mut kafka, "new", 10) == NONE);
    assert!(is_writable, "{}", shell.broker.output());
    hand_over(&shell, &mut registry);
    assert_eq!(registry.get("/schemas/ids/10").ok()["schema"], avro("new"));
    assert_eq!(registry.register("orders-value", &avro("c")), 11);
}

fn the_topic_is_protected(shell: &Shell, kafka: &mut raw::Client) {
    assert_eq!(write_as_other_registry(kafka, "intruder", 8), INVALID_TOPIC_EXCEPTION);
    assert_eq!(kafka.delete_records(TOPIC, 0, 1), POLICY_VIOLATION);
    for (line, words) in [
        ("topic delete _schemas --yes", "cannot be deleted"),
        ("topic alter _schemas --partitions 2", "cannot get more partitions"),
        ("topic alter _schemas -c cleanup.policy=compact,delete", "cleanup.policy=compact"),
        ("topic create other -c registry.store=true", "only on the topic _schemas"),
    ] {
        let complaint = shell.complaint(line);
        assert!(complaint.contains(words), "{line}: {complaint}");
    }
    assert_eq!(kafka.replace_configs(TOPIC, &[("retention.ms", "1")]), INVALID_CONFIG);
    // This request does not name registry.store, which must stay set.
    assert_eq!(kafka.replace_configs(TOPIC, &[COMPACT]), NONE);
    assert_eq!(write_as_other_registry(kafka, "intruder", 8), INVALID_TOPIC_EXCEPTION);
}

#[test]
fn the_highest_id_survives_its_deletion_a_compaction_and_a_restart() {
    let mut broker = Broker::start(Kind::Gofka, &[("log.cleaner.backoff.ms", "50")]);
    let mut registry = Client::of(&broker);
    assert_eq!(registry.register("kept", &avro("a")), 1);
    assert_eq!(registry.register("doomed", &avro("b")), 2);
    registry.send("DELETE", "/subjects/doomed", "").ok();
    registry.send("DELETE", "/subjects/doomed?permanent=true", "").ok();
    let eager =
        [("segment.ms", "1"), ("min.cleanable.dirty.ratio", "0"), ("delete.retention.ms", "0")];
    assert_eq!(raw::Client::connect(broker.address()).alter(TOPIC, &eager), NONE);
    let mut levels = ["NONE", "FULL"].into_iter().cycle();
    let is_compacted = eventually(HANG, || {
        // The cleaner skips the newest segment, and only a new record begins another one.
        registry.send("PUT", "/config", &json!({"compatibility": levels.next()}).to_string()).ok();
        stored_text(&broker).is_some_and(|text| text.contains("kept") && !text.contains(DOOMED))
    });
    assert!(is_compacted, "{:?}", stored_text(&broker));
    broker.stop();
    assert!(!stored_text(&broker).expect("the files are at rest").contains(DOOMED));
    broker.resume();
    let mut registry = Client::of(&broker);
    assert_eq!(registry.get("/subjects?deleted=true").ok(), json!(["kept"]));
    assert_eq!(registry.get("/schemas/ids/2").code(), 40403);
    assert_eq!(registry.register("next", &avro("c")), 3);
}

/// The contents of the topic's segments, unless the cleaner has just removed one of them.
fn stored_text(broker: &Broker) -> Option<String> {
    let files = partition_files::of(broker, "_schemas-0").into_iter();
    let segments = files.filter(|path| partition_files::has_extension(path, "log"));
    segments.map(|path| Some(String::from_utf8_lossy(&fs::read(path).ok()?).into_owned())).collect()
}
