//! Contexts, each with its own subjects and ids.

use serde_json::json;

use crate::harness::{NONE, Registry, importing, named};

#[test]
fn each_context_has_its_own_subjects_and_ids() {
    let mut registry = Registry::empty();
    assert_eq!(registry.get("/contexts"), json!(["."]));
    assert_eq!(registry.register(":.:s", &named("A")), 1);
    assert_eq!(registry.register(":.eu:s", &named("B")), 1);
    assert_eq!(registry.ok("POST /contexts/eu/subjects/t/versions", &named("A"))["id"], 2);
    for (target, expected) in [
        ("/contexts", json!([".", ".eu"])),
        ("/contexts?offset=1", json!([".eu"])),
        ("/subjects", json!([":.eu:s", ":.eu:t", "s"])),
        ("/subjects?subjectPrefix=", json!(["s"])),
        ("/subjects?subjectPrefix=:*:s", json!([":.eu:s", "s"])),
        ("/subjects?subjectPrefix=%3A.eu%3At", json!([":.eu:t"])),
        ("/contexts/.eu/subjects?subjectPrefix=:*:", json!([":.eu:s", ":.eu:t"])),
        ("/contexts/:.eu:/schemas/ids/1/subjects", json!([":.eu:s"])),
        ("/contexts/./subjects", json!(["s"])),
    ] {
        assert_eq!(registry.get(target), expected, "{target}");
    }
    registry.purge("/subjects/:.eu:t");
    assert_eq!(registry.compacted().register(":.eu:u", &named("C")), 3);
    assert_eq!(registry.compacted().register("u", &named("C")), 2);
}

#[test]
fn the_subject_of_a_lookup_selects_the_context_of_an_id() {
    let mut registry = Registry::empty();
    for (subject, name) in [("s", "A"), (":.eu:s", "B"), (":.us:t", "C"), (":.us:u", "D")] {
        registry.register(subject, &named(name));
    }
    for (query, subject) in [
        ("", "s"),
        ("subject=s", "s"),
        ("subject=other", "s"),
        ("subject=:.eu:", ":.eu:s"),
        ("subject=:.eu:t", ":.eu:s"),
        ("subject=t", ":.us:t"),
    ] {
        assert_eq!(registry.get(&format!("/schemas/ids/1/subjects?{query}")), json!([subject]));
    }
    registry.fails("GET /schemas/ids/2", NONE, 40403);
    registry.fails("GET /contexts/.eu/schemas/ids/2?subject=u", NONE, 40403);
}

#[test]
fn a_reference_is_in_the_context_of_its_schema_unless_it_names_one() {
    let mut registry = Registry::empty();
    registry.register("m", &named("M"));
    registry.fails("POST /subjects/:.eu:o/versions", &importing("O", "M", "m"), 42201);
    registry.register(":.eu:o", &importing("O", "M", ":.:m"));
    registry.fails("DELETE /subjects/m", NONE, 42206);
}

#[test]
fn a_schema_that_is_found_in_another_context_names_the_context_of_its_references() {
    let mut registry = Registry::empty();
    registry.register(":.eu:m", &named("M"));
    let outer = registry.ok("POST /subjects/:.eu:o/versions", &importing("O", "M", "m"));
    let by_guid = format!("/schemas/guids/{}", outer["guid"].as_str().unwrap());
    for (target, subject) in [
        ("/contexts/.eu/schemas/ids/2", "m"),
        ("/schemas/ids/2?subject=:.eu:o", "m"),
        ("/subjects/:.eu:o/versions/1", "m"),
        ("/subjects/:.eu:o/versions/1?referenceFormat=qualified", ":.eu:m"),
        ("/schemas/ids/2?subject=:.eu:o&reference_format=qualified", ":.eu:m"),
        ("/schemas/ids/2?subject=o", ":.eu:m"),
        (&by_guid, ":.eu:m"),
    ] {
        let found = registry.get(target);
        assert_eq!(found["references"][0]["subject"], subject, "{target}");
        assert_eq!(registry.ok("POST /subjects/:.eu:o", &found), outer);
    }
}
