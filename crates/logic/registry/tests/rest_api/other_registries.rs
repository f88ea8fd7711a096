//! The records that Gofka writes, and logs that Confluent's registry or Karapace has written.

use gofka_registry::UnsupportedSchemas;
use serde_json::{Value, json};

use crate::harness::{NONE, Registry, avro, importing, named, with};
use crate::log::{Entry, Log};

/// The key of a version, as Confluent's registry and Gofka spell it.
pub(crate) fn key(subject: &str, version: i32) -> String {
    format!(r#"{{"keytype":"SCHEMA","subject":"{subject}","version":{version},"magic":1}}"#)
}

/// The same as older versions of Karapace spell it.
fn old_key(subject: &str, version: i32) -> String {
    format!(r#"{{"subject": "{subject}", "version": {version}, "magic": 1, "keytype": "SCHEMA"}}"#)
}

pub(crate) fn version(key: &str, id: i32, body: Value) -> Entry {
    Entry::new(key, Some(&with(body, &json!({"id": id})).to_string()))
}

pub(crate) fn other(keytype: &str, subject: &str, value: &str) -> Entry {
    let subject = json!(Some(subject).filter(|subject| !subject.is_empty()));
    Entry::new(&format!(r#"{{"keytype":"{keytype}","subject":{subject},"magic":0}}"#), Some(value))
}

#[test]
fn records_are_written_in_confluents_format() {
    let mut registry = Registry::unchecked();
    let guid = registry.ok("POST /subjects/s/versions", &avro(&json!("int")))["guid"].clone();
    // Records name schemas by their GUIDs, so the hash must never change.
    assert_eq!(guid, "4acbad1d-8f6f-9598-ebe2-2eb61e69cdd2");
    registry.ok("PUT /mode/:.eu:", &json!({"mode": "IMPORT"}));
    registry.purge("/subjects/s");
    let schema = format!(
        r#"{{"subject":"s","version":1,"id":1,"guid":{guid},"schema":"\"int\"","deleted":false}}"#
    );
    let expected = [
        other("CONFIG", "", r#"{"compatibilityLevel":"NONE"}"#),
        Entry::new(&key("s", 1), Some(&schema)),
        other("MODE", ":.eu:", r#"{"mode":"IMPORT","subject":":.eu:"}"#),
        other("DELETE_SUBJECT", "s", r#"{"subject":"s","version":1}"#),
        other("NOOP", "__highest_id", r#"{"highestId":1}"#),
        Entry::new(&key("s", 1), None),
    ];
    assert_eq!(registry.log.entries, Log::of(expected).entries);
    assert_eq!(Registry::load(registry.log.clone()).log.end, 6, "loading writes nothing");
}

#[test]
fn records_of_other_registries_are_served() {
    let nulls = json!({"schemaType": null, "references": null, "metadata": null, "deleted": null});
    let newer = json!({"guid": "0f8fad5b-d9cb-469f-a165-70867728950e", "offset": 4, "ts": 9});
    let mut registry = Registry::load(Log::of([
        Entry::new(r#"{"keytype":"NOOP","magic":0}"#, None),
        Entry::new(r#"{"keytype":"CONTEXT","tenant":"default","context":".eu"}"#, Some("{}")),
        Entry::new("not JSON", Some("x")),
        version(&old_key("m", 1), 1, with(named("M"), &nulls)),
        version(&key("o", 1), 2, with(importing("O", "M", "m"), &newer)),
        version(&key("hidden", 1), 3, with(named("H"), &json!({"deleted": true}))),
        version(&old_key("gone", 1), 4, named("G")),
        Entry::new(&old_key("gone", 1), Some("")),
        other("CONFIG", "", r#"{"compatibilityLevel":"FULL","alias":null,"offset":7,"ts":9}"#),
        other("MODE", "o", r#"{"subject":"o","mode":"READONLY"}"#),
    ]));
    assert_eq!(registry.get("/subjects"), json!(["m", "o"]));
    assert_eq!(registry.get("/subjects?deletedOnly=true"), json!(["hidden"]));
    assert_eq!(registry.get("/config"), json!({"compatibilityLevel": "FULL"}));
    assert_eq!(registry.get("/mode/o"), json!({"mode": "READONLY"}));
    assert_eq!(registry.get("/schemas/ids/2")["guid"], newer["guid"]);
    assert_eq!(registry.get("/subjects/m/versions/1/referencedby"), json!([2]));
    assert_eq!(registry.ok("POST /subjects/o", &importing("O", "M", "m"))["id"], 2);
    assert_eq!(registry.register("new", &named("N")), 5);
}

#[test]
fn a_deleted_schema_does_not_come_back_from_another_spelling_of_its_key() {
    let mut registry = Registry::load(Log::of([
        version(&old_key("ours", 1), 1, named("A")),
        version(&old_key("theirs", 1), 2, named("B")),
        Entry::new(&key("theirs", 1), None),
        version(&key("reversed", 1), 3, named("C")),
        Entry::new(&old_key("reversed", 1), None),
    ]));
    registry.purge("/subjects/ours/versions/1");
    assert_eq!(registry.compacted().get("/subjects?deleted=true"), json!([]));
}

#[test]
fn an_id_that_another_registry_has_deleted_is_not_assigned_after_compaction() {
    let log =
        Log::of([version(&key(":.eu:s", 1), 7, named("A")), Entry::new(&key(":.eu:s", 1), None)]);
    assert_eq!(Registry::load(log).compacted().register(":.eu:t", &named("B")), 8);
}

#[test]
fn versions_that_confluents_registry_has_cleared_do_not_come_back() {
    let mut registry = Registry::load(Log::of([
        version(&key("s", 1), 1, named("A")),
        version(&key("s", 2), 2, named("B")),
        other("DELETE_SUBJECT", "s", r#"{"subject":"s","version":2}"#),
        other("CLEAR_SUBJECT", "s", r#"{"subject":"s"}"#),
    ]));
    registry.fails("GET /schemas/ids/2", NONE, 40403);
    assert_eq!(registry.register("s", &named("C")), 3);
    // Compaction replaces the first DELETE_SUBJECT record with this one.
    registry.ok("DELETE /subjects/s", NONE);
    assert_eq!(registry.compacted().get("/subjects/s/versions?deleted=true"), json!([1]));
}

#[test]
fn a_schema_of_an_unknown_format_keeps_its_id_and_its_record() {
    let xml = version(&key("s", 1), 9, json!({"schemaType": "XML", "schema": "<a/>"}));
    let mut registry = Registry::load(Log::of([xml]));
    registry.fails("GET /schemas/ids/9", NONE, 40403);
    let next = registry.ok("POST /subjects/s/versions", &named("A"));
    assert_eq!((&next["id"], &next["version"]), (&json!(10), &json!(2)));
    assert_eq!(registry.compacted().events, [UnsupportedSchemas(1)]);
}

#[test]
fn stored_schemas_that_cannot_be_parsed_are_served_but_not_compared() {
    let mut registry = Registry::load(Log::of([
        version(&key("broken", 1), 1, json!({"schema": "{"})),
        version(&key("a", 1), 2, importing("A", "B", "b")),
        version(&key("b", 1), 3, importing("B", "A", "a")),
    ]));
    assert_eq!(registry.get("/schemas/ids/1")["schema"], "{");
    for subject in ["broken", "a"] {
        let message =
            registry.fails(&format!("POST /subjects/{subject}/versions"), &named("A"), 409);
        assert!(message.contains("cannot be compared"), "{message}");
    }
}

#[test]
fn only_committed_transactions_apply_but_all_reserve_their_ids() {
    let written = |subject, id| Entry {
        producer: Some(i64::from(id)),
        ..version(&key(subject, 1), id, named("A"))
    };
    let end =
        |id, commits| Entry { producer: Some(id), commits: Some(commits), ..Entry::default() };
    let mut registry = Registry::load(Log::of([
        written("committed", 1),
        written("aborted", 2),
        written("open", 3),
        end(2, false),
        end(1, true),
    ]));
    assert_eq!(registry.get("/subjects"), json!(["committed"]));
    assert_eq!(registry.register("new", &named("B")), 4);
}

#[test]
fn a_json_schema_that_was_stored_with_sorted_keys_is_found_by_the_applications_text() {
    let body = |text: &str| json!({"schemaType": "JSON", "schema": text});
    let stored = body(r#"{"properties":{"a":{},"b":{}},"type":"object"}"#);
    let sent = body(r#"{"type": "object", "properties": {"b": {}, "a": {}}}"#);
    let mut registry = Registry::load(Log::of([version(&key("s", 1), 7, stored)]));
    assert_eq!(registry.ok("POST /subjects/s", &sent)["id"], 7);
    assert_eq!([registry.register("s", &sent), registry.register("t", &sent)], [7, 7]);
    assert_eq!(registry.get("/subjects/s/versions"), json!([1]));
}

#[test]
fn an_avro_schema_is_found_although_karapace_has_sorted_its_properties() {
    let mut registry = Registry::empty();
    let decimal = |properties: &str| {
        let schema = format!(r#"{{"type":"bytes","logicalType":"decimal",{properties}}}"#);
        json!({"schema": schema})
    };
    let id = registry.register("bills-value", &decimal(r#""precision":38,"scale":2"#));
    let written = decimal(r#""scale":2,"precision":38"#);
    assert_eq!(registry.ok("POST /subjects/bills-value", &written)["id"], id);
    assert_eq!(registry.register("bills-value", &written), id);
    registry.fails("POST /subjects/bills-value", &decimal(r#""scale":3,"precision":38"#), 40403);
}
