//! The read-only modes, and importing schemas with their ids.

use serde_json::{Value, json};

use crate::harness::{NONE, Registry, importing, named, with};

const GUID: &str = "0f8fad5b-d9cb-469f-a165-70867728950e";

fn mode(name: &str) -> Value {
    json!({"mode": name})
}

fn at(body: Value, id: i32, version: i32) -> Value {
    with(body, &json!({"id": id, "version": version}))
}

fn in_import_mode() -> Registry {
    let mut registry = Registry::empty();
    registry.ok("PUT /mode", &mode("IMPORT"));
    registry
}

#[test]
fn a_read_only_subject_serves_known_schemas_and_refuses_changes() {
    let mut registry = Registry::unchecked();
    registry.register("s", &named("A"));
    assert_eq!(registry.get("/mode"), mode("READWRITE"));
    registry.fails("PUT /mode", &mode("WRITEONLY"), 42204);
    assert_eq!(registry.ok("PUT /mode", &mode("readonly")), mode("READONLY"));
    assert_eq!(registry.get("/mode/s?defaultToGlobal=true"), mode("READONLY"));
    assert_eq!(registry.register("s", &named("A")), 1);
    registry.fails("POST /subjects/s/versions", &named("B"), 42205);
    registry.fails("POST /subjects/:.eu:s/versions", &named("B"), 42205);
    registry.fails("DELETE /subjects/s", NONE, 42205);
    registry.fails("DELETE /subjects/s/versions/1", NONE, 42205);
    registry.fails("PUT /config/s", &json!({"compatibility": "FULL"}), 42205);
    registry.fails("DELETE /config", NONE, 42205);

    registry.ok("PUT /mode/s", &mode("READWRITE"));
    assert_eq!(registry.register("s", &named("B")), 2);
    registry.ok("PUT /mode", &mode("READONLY_OVERRIDE"));
    registry.fails("POST /subjects/s/versions", &named("C"), 42205);
    assert_eq!(registry.ok("DELETE /mode/s", NONE), mode("READWRITE"));
    registry.fails("DELETE /mode/s", NONE, 40401);
    assert_eq!(registry.ok("DELETE /mode", NONE), mode("READONLY_OVERRIDE"));
    assert_eq!(registry.register("s", &named("C")), 3);
}

#[test]
fn import_mode_requires_force_where_there_are_schemas() {
    let mut registry = Registry::empty();
    registry.register(":.eu:s", &named("A"));
    for scope in ["/:.us:", "/:.eu:t", "/s"] {
        registry.ok(&format!("PUT /mode{scope}"), &mode("IMPORT"));
    }
    for scope in ["/:.eu:s", "/:.eu:", ""] {
        registry.fails(&format!("PUT /mode{scope}?force=False"), &mode("IMPORT"), 42205);
        registry.ok(&format!("PUT /mode{scope}?force=True"), &mode("IMPORT"));
    }
}

#[test]
fn an_import_keeps_ids_versions_guids_and_text() {
    let mut registry = in_import_mode();
    let body = json!({"schema": "{ \"type\": \"string\" }", "id": 40, "version": 7, "guid": GUID});
    let imported = registry.ok("POST /subjects/s/versions", &body);
    assert_eq!(imported, with(body.clone(), &json!({"subject": "s"})));
    // Versions may come in any order, and need not be compatible.
    assert_eq!(registry.register("s", &at(named("A"), 5, 2)), 5);
    let end = registry.log.end;
    assert_eq!(registry.ok("POST /subjects/s/versions", &body), imported);
    assert_eq!(registry.log.end, end);
    registry.ok("PUT /mode", &mode("READWRITE"));

    let mut registry = registry.compacted();
    assert_eq!(registry.get("/subjects/s/versions"), json!([2, 7]));
    assert_eq!(registry.get(&format!("/schemas/guids/{GUID}"))["schema"], body["schema"]);
    assert_eq!(registry.ok("POST /subjects/s", &json!({"schema": "\"string\""})), imported);
    let next = registry.ok("POST /subjects/s/versions", &json!({"schema": "\"bytes\""}));
    assert_eq!((&next["id"], &next["version"]), (&json!(41), &json!(8)));
}

#[test]
fn an_import_never_gives_an_id_a_guid_or_a_version_to_a_second_schema() {
    let mut registry = in_import_mode();
    let with_guid = |name, id| with(at(named(name), id, 1), &json!({"guid": GUID}));
    registry.register("s", &with_guid("A", 5));
    registry.fails("POST /subjects/s/versions", &named("B"), 42205);
    registry.fails("POST /subjects/t/versions", &at(named("B"), 5, 1), 42205);
    registry.fails("POST /subjects/s/versions", &at(named("B"), 6, 1), 42205);
    registry.fails("POST /subjects/t/versions", &with_guid("B", 6), 42205);
    registry.fails("POST /subjects/:.eu:t/versions", &with_guid("B", 6), 42205);
    let invalid = with(at(named("B"), 6, 1), &json!({"guid": "x"}));
    registry.fails("POST /subjects/t/versions", &invalid, 42201);
    registry.register("t", &with_guid("A", 5));
    registry.register(":.eu:t", &with_guid("A", 6));
    let ids = json!([{"context": ".", "id": 5}, {"context": ".eu", "id": 6}]);
    assert_eq!(registry.get(&format!("/schemas/guids/{GUID}/ids")), ids);
    registry.ok("DELETE /mode", NONE);
    registry.fails("POST /subjects/u/versions", &at(named("B"), 6, 1), 42205);
}

#[test]
fn an_import_may_reference_a_soft_deleted_version() {
    let mut registry = in_import_mode();
    registry.register("m", &at(named("M"), 1, 1));
    registry.ok("DELETE /subjects/m/versions/1", NONE);
    registry.register("o", &at(importing("O", "M", "m"), 2, 1));
}

#[test]
fn the_highest_id_and_version_do_not_wrap_around() {
    let mut registry = in_import_mode();
    registry.register("s", &at(named("A"), i32::MAX, i32::MAX));
    registry.ok("DELETE /mode", NONE);
    assert!(registry.fails("POST /subjects/t/versions", &named("B"), 42205).contains("id"));
    assert!(registry.fails("POST /subjects/s/versions", &named("B"), 42205).contains("version"));
}
