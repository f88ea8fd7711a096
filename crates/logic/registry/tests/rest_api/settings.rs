//! The configuration of the registry, of a context and of a subject.

use serde_json::json;

use crate::harness::{NONE, Registry, named};

#[test]
fn each_field_comes_from_the_nearest_scope_that_sets_it() {
    let mut registry = Registry::empty();
    let level = |name: &str| json!({"compatibilityLevel": name});
    assert_eq!(registry.get("/config"), level("BACKWARD"));
    registry.fails("GET /config/:.eu:s", NONE, 40408);
    registry.fails("DELETE /config/:.eu:s", NONE, 40401);
    let changed = registry.ok("PUT /config", &json!({"compatibility": " full"}));
    assert_eq!(changed, json!({"compatibility": "FULL"}));
    assert_eq!(registry.get("/contexts/.eu/config"), level("FULL"));
    registry.ok("PUT /config/:.eu:", &json!({"compatibility": "NONE"}));
    assert_eq!(registry.get("/config/:.eu:s?defaultToGlobal=true"), level("NONE"));
    assert_eq!(registry.get("/config/s?defaultToGlobal=true"), level("FULL"));

    registry.ok("PUT /config/:.eu:s", &json!({"normalize": true, "alias": null}));
    let own = |name: &str| json!({"compatibilityLevel": name, "normalize": true});
    assert_eq!(registry.get("/config/:.eu:s"), own("NONE"));
    // Python's client sends both fields when a configuration is read, changed and written.
    let both = json!({"compatibility": "FORWARD", "compatibilityLevel": "NONE"});
    registry.ok("PUT /config/:.eu:s", &both);
    assert_eq!(registry.ok("DELETE /config/:.eu:s", NONE), own("FORWARD"));
    assert_eq!(registry.ok("DELETE /config", NONE), level("FULL"));
    assert_eq!(registry.get("/config"), level("BACKWARD"));
}

#[test]
fn an_invalid_or_unknown_field_is_refused() {
    let mut registry = Registry::empty();
    for body in [
        json!({}),
        json!({"compatibility": "SIDEWAYS"}),
        json!({"compatibility": "FULL", "colour": "red"}),
        json!({"normalize": "yes"}),
        json!({"alias": "s"}),
        json!({"compatibilityPolicy": "LAX"}),
        json!({"validateFields": true}),
        json!({"defaultMetadata": []}),
        json!({"overrideRuleSet": {"domainRules": "encrypt"}}),
    ] {
        registry.fails("PUT /config", &body, 42203);
    }
    registry.fails("PUT /config", &json!({"compatibilityGroup": "g".repeat(64 << 10)}), 42209);
    registry.fails("PUT /config/a%00", &json!({"normalize": true}), 42208);
}

#[test]
fn an_alias_sends_requests_to_another_subject_of_its_context() {
    let mut registry = Registry::empty();
    registry.ok("PUT /config/:.eu:short", &json!({"alias": "long"}));
    let first = registry.ok("POST /subjects/:.eu:short/versions", &named("A"));
    assert_eq!(first["subject"], ":.eu:long");
    assert_eq!(registry.get("/contexts/.eu/subjects/short/versions/latest"), first);
    registry.fails("POST /subjects/:.eu:short/versions", &named("B"), 409);
    assert_eq!(registry.get("/subjects"), json!([":.eu:long"]));
    // An alias is followed once, so a circle is harmless.
    registry.ok("PUT /config/:.eu:long", &json!({"alias": "short"}));
    assert_eq!(registry.get("/subjects/:.eu:short/versions/1"), first);
    registry.ok("PUT /config/:.eu:short", &json!({"alias": ""}));
    registry.fails("GET /subjects/:.eu:short/versions/1", NONE, 40401);
}
