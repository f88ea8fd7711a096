//! Metadata and rules, which the registry stores for clients to use.

use serde_json::{Value, json};

use crate::harness::{NONE, Registry, named, with};

fn properties(properties: &Value) -> Value {
    json!({"metadata": {"properties": properties}})
}

fn rule(name: &str, kind: &str) -> Value {
    json!({"name": name, "type": kind, "params": {"kek": "k"}, "tags": ["PII"]})
}

#[test]
fn metadata_and_rules_are_stored_returned_and_inherited() {
    let mut registry = Registry::unchecked();
    let extras = json!({
        "metadata": {"properties": {"owner": "ann"}, "tags": {"A.n": ["PII"]}, "sensitive": ["s"]},
        "ruleSet": {"domainRules": [rule("hide", "ENCRYPT")], "enableAt": "ALL"},
    });
    let first = registry.ok("POST /subjects/s/versions", &with(named("A"), &extras));
    assert_eq!(with(first.clone(), &extras), first);
    // A serializer sends only the schema.
    assert_eq!(registry.ok("POST /subjects/s/versions", &named("A")), first);
    assert_eq!(registry.register("t", &named("A")), 2);
    assert_eq!(registry.register("s", &named("B")), 3);
    let mut registry = registry.compacted();
    registry.is_old_java_client = true;
    let inherited = registry.get("/schemas/ids/3");
    assert_eq!(with(inherited.clone(), &extras), inherited);

    // A request without a schema changes only what it sends.
    assert_eq!(registry.register("s", &json!({"ruleSet": {}})), 4);
    let expected = json!({"schema": inherited["schema"], "metadata": extras["metadata"]});
    assert_eq!(registry.get("/schemas/ids/4"), expected);
}

#[test]
fn defaults_are_merged_below_a_request_and_overrides_above_it() {
    let mut registry = Registry::empty();
    let config = json!({
        "defaultMetadata": {"properties": {"a": "default", "b": "default"}},
        "overrideMetadata": {"properties": {"c": "override"}},
        "defaultRuleSet": {"domainRules": [rule("first", "CEL")]},
        "overrideRuleSet": {"domainRules": [rule("last", "ENCRYPT")]},
    });
    registry.ok("PUT /config", &config);
    let rules = json!({"ruleSet": {"domainRules": [rule("last", "CEL"), rule("own", "CEL")]}});
    let body = with(with(named("A"), &rules), &properties(&json!({"b": "own", "c": "own"})));
    let first = registry.ok("POST /subjects/s/versions", &body);
    let merged = json!({"a": "default", "b": "own", "c": "override"});
    assert_eq!(first["metadata"]["properties"], merged);
    let merged = json!([rule("first", "CEL"), rule("own", "CEL"), rule("last", "ENCRYPT")]);
    assert_eq!(first["ruleSet"]["domainRules"], merged);
    assert_eq!(registry.ok("POST /subjects/s/versions", &body), first);
    assert_eq!(registry.ok("POST /subjects/s", &first), first);

    registry.ok("PUT /mode/t", &json!({"mode": "IMPORT"}));
    let imported = registry.ok("POST /subjects/t/versions", &with(named("B"), &json!({"id": 9})));
    assert_eq!((imported.get("metadata"), imported.get("ruleSet")), (None, None));
}

#[test]
fn the_latest_version_with_some_properties_is_found() {
    let mut registry = Registry::unchecked();
    for (name, major, stage) in [("A", "1", "in use"), ("B", "1", "draft"), ("C", "2", "draft")] {
        let body = with(named(name), &properties(&json!({"major": major, "stage": stage})));
        registry.register("s", &body);
    }
    assert_eq!(registry.get("/subjects/s/metadata?key=major&value=1")["version"], 2);
    let both = "/subjects/s/metadata?key=major&key=stage&value=1&value=in+use";
    assert_eq!(registry.get(both)["version"], 1);
    registry.fails("GET /subjects/s/metadata?key=major&value=3", NONE, 40403);
}

#[test]
fn the_version_property_follows_the_version() {
    let mut registry = Registry::unchecked();
    let body = with(named("A"), &properties(&json!({"confluent:version": "0"})));
    assert_eq!(registry.register("s", &body), registry.register("s", &body));
    registry.register("s", &named("B"));
    for version in [1, 2] {
        let target = format!("/subjects/s/metadata?key=confluent:version&value={version}");
        assert_eq!(registry.get(&target)["version"], version);
    }
}

#[test]
fn what_clients_could_not_read_or_would_lose_is_refused() {
    let mut registry = Registry::empty();
    for extras in [
        properties(&json!({"major": 1})),
        json!({"metadata": {"tags": {"A.n": "PII"}}}),
        json!({"metadata": {"sensitive": "s"}}),
        json!({"ruleSet": {"migrationRules": [{"kind": "TRANSFORM"}]}}),
        json!({"schemaTagsToAdd": [{"tags": ["PII"]}]}),
    ] {
        registry.fails("POST /subjects/s/versions", &with(named("A"), &extras), 42201);
    }
}
