//! Schemas that import the versions of other subjects.

use serde_json::{Value, json};

use crate::harness::{NONE, Registry, importing, named, record, with};

fn reference(name: &str, subject: &str, version: i32) -> Value {
    json!({"name": name, "subject": subject, "version": version})
}

fn referring(body: Value, references: &[Value]) -> Value {
    with(body, &json!({"references": references}))
}

#[test]
fn each_format_resolves_references_and_compares_what_they_contain() {
    let proto = |text| format!("syntax = 'proto3'; {text}");
    let avro = |body: Value| body["schema"].as_str().unwrap().to_owned();
    for (format, name, old, new, outer) in [
        (
            "AVRO",
            "M",
            avro(record("M", &[("n", "int")])),
            avro(record("M", &[("n", "string")])),
            avro(record("O", &[("m", "M")])),
        ),
        (
            "PROTOBUF",
            "m.proto",
            proto("message M { int32 n = 1; }"),
            proto("message M { string n = 1; }"),
            proto("import 'm.proto'; message O { M m = 1; }"),
        ),
        (
            "JSON",
            "m.json",
            json!({"type": "integer"}).to_string(),
            json!({"type": "string"}).to_string(),
            json!({"properties": {"m": {"$ref": "m.json"}}}).to_string(),
        ),
    ] {
        let body = |text: &str| json!({"schemaType": format, "schema": text});
        let using = |version| referring(body(&outer), &[reference(name, "m", version)]);
        let mut registry = Registry::empty();
        registry.ok("PUT /config/m", &json!({"compatibility": "NONE"}));
        registry.fails("POST /subjects/o/versions", &body(&outer), 42201);
        registry.fails("POST /subjects/o/versions", &using(1), 42201);
        registry.register("m", &body(&old));
        assert_eq!(registry.register("o", &using(-1)), 2);
        assert_eq!(registry.get("/schemas/ids/2")["references"], using(1)["references"]);
        registry.register("m", &body(&new));
        assert_eq!(registry.ok("POST /subjects/o", &using(1))["id"], 2);
        registry.fails("POST /subjects/o", &using(2), 40403);
        registry.fails("POST /subjects/o/versions", &using(2), 409);
    }
}

#[test]
fn a_reference_must_be_visible_and_of_the_same_format() {
    let mut registry = Registry::empty();
    registry.register("json", &json!({"schemaType": "JSON", "schema": "{}"}));
    registry.register("hidden", &named("M"));
    registry.ok("DELETE /subjects/hidden", NONE);
    for (subject, why) in [("json", "is JSON, not AVRO"), ("hidden", "is deleted")] {
        let body = importing("O", "M", subject);
        assert!(registry.fails("POST /subjects/o/versions", &body, 42201).contains(why));
    }
}

#[test]
fn a_referenced_version_cannot_be_deleted() {
    let mut registry = Registry::empty();
    registry.register("m", &named("M"));
    registry.register("o", &importing("O", "M", "m"));
    registry.register("p", &importing("O", "M", "m"));
    assert_eq!(registry.get("/subjects/m/versions/latest/referencedby"), json!([2]));
    registry.purge("/subjects/p");
    registry.fails("DELETE /subjects/m", NONE, 42206);
    registry.fails("DELETE /subjects/m/versions/1", NONE, 42206);
    registry.ok("DELETE /subjects/o", NONE);
    assert_eq!(registry.get("/subjects/m/versions/1/referencedby"), json!([]));
    registry.ok("DELETE /subjects/m", NONE);
    // Records with id 2 can still be read, so its reference must remain.
    registry.fails("DELETE /subjects/m?permanent=true", NONE, 42206);
    registry.ok("DELETE /subjects/o?permanent=true", NONE);
    registry.ok("DELETE /subjects/m?permanent=true", NONE);
}

#[test]
fn a_subject_that_references_itself_can_be_deleted_as_a_whole() {
    let mut registry = Registry::unchecked();
    registry.register("s", &named("M"));
    registry.register("s", &importing("O", "M", "s"));
    registry.fails("DELETE /subjects/s/versions/1", NONE, 42206);
    registry.purge("/subjects/s");
}

#[test]
fn the_order_of_references_counts_only_without_normalization() {
    let mut registry = Registry::unchecked();
    let [a, b] = ["A", "B"].map(|name| {
        registry.register(name, &named(name));
        reference(name, name, 1)
    });
    let outer = record("O", &[("a", "A"), ("b", "B")]);
    registry.register("o", &referring(outer.clone(), &[b.clone(), a.clone()]));
    let sorted = referring(outer, &[a, b]);
    registry.fails("POST /subjects/o", &sorted, 40403);
    assert_eq!(registry.ok("POST /subjects/o?normalize=true", &sorted)["id"], 3);
}

/// Each level imports both schemas of the level below, so there are 2^100 paths to the bottom.
#[test]
fn diamonds_are_resolved_once_down_to_100_levels() {
    let mut registry = Registry::empty();
    let body = |name: &str, level: usize| {
        let below = ["A", "B"].map(|side| format!("{side}{}", level - 1));
        let references = below.each_ref().map(|name| reference(name, name, 1));
        referring(record(name, &[("a", &below[0]), ("b", &below[1])]), &references)
    };
    for level in 0..=100 {
        for name in ["A", "B"].map(|side| format!("{side}{level}")) {
            registry.register(&name, &if level == 0 { named(&name) } else { body(&name, level) });
        }
    }
    let message = registry.fails("POST /subjects/top/versions", &body("Top", 101), 42209);
    assert!(message.contains("100 levels"), "{message}");
}

#[test]
fn a_schema_has_at_most_1000_references_including_indirect_ones() {
    let mut registry = Registry::empty();
    let mut references = Vec::new();
    for name in (0..=1000).map(|number| format!("T{number}")) {
        registry.register(&name, &named(&name));
        references.push(reference(&name, &name, 1));
    }
    registry.fails("POST /subjects/all/versions", &referring(named("All"), &references), 42209);
    registry.register("all", &referring(named("All"), &references[1..]));
    registry.fails("POST /subjects/top/versions", &importing("Top", "All", "all"), 42209);
}
