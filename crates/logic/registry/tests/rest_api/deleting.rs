//! Soft and permanent deletes.

use serde_json::json;

use crate::harness::{NONE, Registry, named};

fn with_two_versions() -> Registry {
    let mut registry = Registry::unchecked();
    registry.register("s", &named("A"));
    registry.register("s", &named("B"));
    registry
}

#[test]
fn a_version_is_hidden_first_and_removed_afterwards() {
    let mut registry = with_two_versions();
    registry.fails("DELETE /subjects/s/versions/2?permanent=true", NONE, 40407);
    registry.fails("DELETE /subjects/s/versions/3", NONE, 40402);
    registry.fails("DELETE /subjects/t/versions/1", NONE, 40401);
    assert_eq!(registry.ok("DELETE /subjects/s/versions/latest", NONE), 2);
    registry.fails("DELETE /subjects/s/versions/2", NONE, 40406);
    registry.fails("GET /subjects/s/versions/2", NONE, 40402);
    registry.fails("POST /subjects/s", &named("B"), 40403);
    assert_eq!(registry.ok("POST /subjects/s?deleted=true", &named("B"))["deleted"], true);
    assert_eq!(registry.get("/subjects/s/versions/latest?deleted=true")["version"], 1);
    assert_eq!(registry.get("/subjects/s/versions"), json!([1]));
    assert_eq!(registry.get("/subjects/s/versions?deleted=TRUE"), json!([1, 2]));
    assert_eq!(registry.get("/subjects/s/versions?deletedOnly=true"), json!([2]));
    assert_eq!(registry.get("/schemas/ids/2/subjects"), json!([]));
    assert_eq!(registry.get("/schemas/ids/2/subjects?deleted=true"), json!(["s"]));
    registry.get("/schemas/ids/2");
    assert_eq!(registry.ok("DELETE /subjects/s/versions/latest?permanent=true", NONE), 2);
    registry.fails("GET /schemas/ids/2", NONE, 40403);
    assert_eq!(registry.get("/subjects/s/versions?deleted=true"), json!([1]));
}

#[test]
fn a_subject_is_hidden_first_and_loses_its_settings() {
    let mut registry = with_two_versions();
    registry.ok("PUT /config/s", &json!({"compatibility": "FULL"}));
    registry.ok("PUT /mode/s", &json!({"mode": "READWRITE"}));
    registry.fails("DELETE /subjects/s?permanent=true", NONE, 40405);
    assert_eq!(registry.ok("DELETE /subjects/s", NONE), json!([1, 2]));
    registry.fails("DELETE /subjects/s", NONE, 40404);
    registry.fails("GET /subjects/s/versions", NONE, 40401);
    registry.fails("GET /config/s", NONE, 40408);
    registry.fails("GET /mode/s", NONE, 40409);
    registry.register("t", &named("C"));
    assert_eq!(registry.get("/subjects"), json!(["t"]));
    assert_eq!(registry.get("/subjects?deleted=true"), json!(["s", "t"]));
    assert_eq!(registry.get("/subjects?deleted=False&deleted_only=True"), json!(["s"]));
    assert_eq!(registry.ok("DELETE /subjects/s?permanent=true", NONE), json!([1, 2]));
    registry.fails("DELETE /subjects/s?permanent=true", NONE, 40401);
    assert_eq!(registry.snapshot().size().versions, 1);
}

#[test]
fn a_hidden_schema_keeps_its_id_and_a_removed_one_never_gets_it_again() {
    let mut registry = with_two_versions();
    registry.ok("DELETE /subjects/s", NONE);
    let again = registry.ok("POST /subjects/s/versions", &named("A"));
    assert_eq!((&again["id"], &again["version"]), (&json!(1), &json!(3)));
    registry.purge("/subjects/s");
    let mut registry = registry.compacted();
    let again = registry.ok("POST /subjects/s/versions", &named("B"));
    assert_eq!((&again["id"], &again["version"]), (&json!(3), &json!(1)));
}

#[test]
fn an_id_remains_while_another_subject_has_it() {
    let mut registry = with_two_versions();
    registry.register("t", &named("A"));
    registry.purge("/subjects/s");
    assert_eq!(registry.get("/schemas/ids/1/subjects"), json!(["t"]));
    assert_eq!(registry.register("u", &named("A")), 1);
}
