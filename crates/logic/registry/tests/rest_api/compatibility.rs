//! The seven levels, and the messages that explain a refusal.

use serde_json::{Value, json};

use crate::harness::{Registry, record, with};

fn number(kind: &str) -> Value {
    record("R", &[("n", kind)])
}

#[test]
fn each_level_checks_its_directions_and_versions() {
    let levels = [
        "NONE",
        "BACKWARD",
        "BACKWARD_TRANSITIVE",
        "FORWARD",
        "FORWARD_TRANSITIVE",
        "FULL",
        "FULL_TRANSITIVE",
    ];
    // The types of a field in the first, the latest and the new version. `y` marks the levels that
    // accept the new version.
    for (types, verdicts) in [
        (["long", "long", "long"], "yyyyyyy"),
        (["int", "int", "long"], "yyy----"),
        (["long", "long", "int"], "y--yy--"),
        (["boolean", "int", "long"], "yy-----"),
        (["boolean", "long", "int"], "y--y---"),
        (["int", "long", "long"], "yyyy-y-"),
        (["long", "int", "int"], "yy-yyy-"),
        (["int", "int", "string"], "y------"),
    ] {
        let [first, latest, new] = [0, 1, 2].map(|at| {
            with(number(types[at]), &json!({"metadata": {"properties": {"at": at.to_string()}}}))
        });
        for (level, verdict) in levels.into_iter().zip(verdicts.chars()) {
            let mut registry = Registry::unchecked();
            registry.register("s", &first);
            registry.register("s", &latest);
            registry.ok("PUT /config/s", &json!({"compatibility": level}));
            let tested = registry.ok("POST /compatibility/subjects/s/versions", &new);
            assert_eq!(tested, json!({"is_compatible": verdict == 'y'}), "{level} {types:?}");
            if verdict == 'y' {
                assert_eq!(registry.register("s", &new), 3);
            } else {
                assert!(registry.fails("POST /subjects/s/versions", &new, 409).contains(level));
            }
        }
    }
}

#[test]
fn a_refusal_names_every_incompatible_field() {
    let mut registry = Registry::empty();
    registry.register("s", &record("R", &[("price", "long")]));
    let new = record("R", &[("price", "int"), ("colour", "string")]);
    let message = registry.fails("POST /subjects/s/versions", &new, 409);
    let tested = registry.ok("POST /compatibility/subjects/s/versions/latest?verbose=True", &new);
    let messages: Vec<String> = serde_json::from_value(tested["messages"].clone()).unwrap();
    assert_eq!(messages.len(), 2, "{tested}");
    assert!(message.ends_with(&messages.join("; ")), "{message}");
    assert!(message.contains("R.price") && message.contains("R.colour"), "{message}");
    let other_format = json!({"schemaType": "JSON", "schema": "{}"});
    assert!(registry.fails("POST /subjects/s/versions", &other_format, 409).contains("schemaType"));
}

#[test]
fn a_test_may_name_one_version_and_skips_deleted_ones() {
    let mut registry = Registry::empty();
    let test = |version: &str| format!("POST /compatibility/subjects/s/versions{version}");
    for version in ["", "/latest"] {
        assert_eq!(registry.ok(&test(version), &number("int"))["is_compatible"], true);
    }
    registry.register("s", &number("int"));
    registry.register("s", &number("double"));
    assert_eq!(registry.ok(&test("/1"), &number("long"))["is_compatible"], true);
    assert_eq!(registry.ok(&test("/2"), &number("long"))["is_compatible"], false);
    registry.fails(&test("/3"), &number("long"), 40402);
    registry.fails(&test("/zero"), &number("long"), 42202);
    registry.fails(&test("/1"), &number("nothing"), 42201);
    registry.ok("DELETE /subjects/s/versions/2", &Value::Null);
    assert_eq!(registry.register("s", &number("long")), 3);
}

#[test]
fn a_new_json_property_requires_a_closed_model_or_the_lenient_policy() {
    let object = |properties: Value, is_open: bool| {
        let schema =
            json!({"type": "object", "properties": properties, "additionalProperties": is_open});
        json!({"schemaType": "JSON", "schema": schema.to_string()})
    };
    let added = |is_open| object(json!({"note": {"type": "string"}}), is_open);
    let mut registry = Registry::empty();
    registry.register("closed", &object(json!({}), false));
    registry.register("closed", &added(false));
    registry.register("open", &object(json!({}), true));
    let message = registry.fails("POST /subjects/open/versions", &added(true), 409);
    assert!(message.contains("note") && message.contains("additionalProperties"), "{message}");
    registry.ok("PUT /config/open", &json!({"compatibilityPolicy": "lenient"}));
    registry.register("open", &added(true));
}

#[test]
fn only_versions_of_one_compatibility_group_are_compared() {
    let of = |kind, major: &str| {
        with(number(kind), &json!({"metadata": {"properties": {"major": major}}}))
    };
    let mut registry = Registry::empty();
    registry.ok("PUT /config/s", &json!({"compatibilityGroup": "major"}));
    registry.register("s", &of("int", "1"));
    let tested = registry.ok("POST /compatibility/subjects/s/versions/latest", &of("string", "2"));
    assert_eq!(tested["is_compatible"], true);
    registry.register("s", &of("string", "2"));
    registry.fails("POST /subjects/s/versions", &of("bytes", "1"), 409);
    registry.register("s", &of("long", "1"));
}
