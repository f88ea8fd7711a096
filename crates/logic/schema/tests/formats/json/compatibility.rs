//! The verdicts and messages of the compatibility check.

use gofka_schema::Direction::{Backward, Forward};
use serde_json::{Value, json};

use super::{assert_contains, incompatibilities, parse_with, schema};

const RECENT: &str = "https://json-schema.org/draft/2020-12/schema";

/// Checks the verdicts from `old` to `new`, and the mirrored verdicts from `new` to `old`.
#[track_caller]
fn check(old: &Value, new: &Value, backward: bool, forward: bool) {
    for (old, new, direction, expected) in [
        (old, new, Backward, backward),
        (new, old, Forward, backward),
        (old, new, Forward, forward),
        (new, old, Backward, forward),
    ] {
        let found = incompatibilities(old, new, direction);
        assert_eq!(found.is_empty(), expected, "{old} to {new}, {direction:?}: {found:?}");
    }
}

/// Checks pairs whose second schema can read the first one's data, but not the reverse.
#[track_caller]
fn check_widened(pairs: &Value) {
    for pair in pairs.as_array().unwrap() {
        check(&pair[0], &pair[1], true, false);
    }
}

fn paths(old: &Value, new: &Value) -> Vec<String> {
    let found = schema(new).incompatibilities(&schema(old), Backward);
    found.into_iter().map(|incompatibility| incompatibility.path).collect()
}

#[test]
fn types_values_and_bounds_may_widen() {
    check_widened(&json!([
        [false, {"type": "null"}],
        [{"type": "integer"}, {"type": ["number", "null"]}],
        [{"const": 1.0}, {"enum": [2, 1]}],
        [{"enum": ["a"]}, {"type": "string"}],
        [{"exclusiveMinimum": 1}, {"minimum": 1}],
        [{"maximum": 9_007_199_254_740_992_u64}, {"maximum": 9_007_199_254_740_993_u64}],
        [{"multipleOf": 0.3}, {"multipleOf": 0.1}],
        [{"minLength": 2, "maxLength": 3}, {"minLength": 1, "maxLength": 4}],
        [{"pattern": "^a"}, {}],
        [{"uniqueItems": true}, {"uniqueItems": false}],
        [{"maxProperties": 1}, {"maxProperties": 2}],
    ]));
    check(&json!({"pattern": "^a"}), &json!({"pattern": "^b"}), false, false);
    check(&json!({"format": "date", "title": "a"}), &json!({"default": 1}), true, true);
}

#[test]
fn content_models_decide_which_properties_may_come_and_go() {
    let (text, closed) = (json!({"type": "string"}), "additionalProperties");
    check_widened(&json!([
        [{"properties": {"a": text}}, {}],
        [{closed: false}, {closed: false, "properties": {"a": text}}],
        [{closed: text}, {closed: text, "properties": {"a": {"type": ["string", "null"]}}}],
        [{closed: false, "properties": {"s_a": text}},
         {closed: false, "patternProperties": {"^s_": text}}],
        [{"required": ["a"]}, {}],
        [{"dependencies": {"a": ["b", "c"]}}, {"dependencies": {"a": ["b"]}}],
        [{"dependencies": {"a": {"required": ["b"]}}}, {"dependencies": {"a": {}}}],
        [{"propertyNames": {"maxLength": 1}}, {"propertyNames": {"maxLength": 2}}],
        [{"$schema": RECENT, "unevaluatedProperties": false},
         {"$schema": RECENT, "unevaluatedProperties": false,
          "allOf": [{"properties": {"a": text}}]}],
    ]));
    check(&json!({}), &json!({"properties": {"a": {"title": "anything"}}}), true, true);
    let defaulted = json!({"required": ["a"], "properties": {"a": {"default": 1}}});
    check(&json!({}), &defaulted, true, true);
}

#[test]
fn arrays_and_tuples_follow_the_content_models() {
    let (text, number) = (json!({"type": "string"}), json!({"type": "number"}));
    check_widened(&json!([
        [{"items": {"type": "integer"}}, {"items": number}],
        [{"items": [text, number]}, {"items": [text]}],
        [{"items": [text], "additionalItems": false},
         {"$schema": RECENT, "prefixItems": [text, number], "items": false}],
        [{"contains": {"type": "integer"}}, {"contains": number}],
    ]));
    check(&json!({"items": text}), &json!({"items": [text]}), false, false);
}

#[test]
fn combined_schemas_are_compared_by_what_they_accept() {
    let (text, none) = (json!({"type": "string"}), json!({"type": "null"}));
    let (a, b) = (json!({"properties": {"a": text}}), json!({"properties": {"b": text}}));
    check_widened(&json!([
        [text, {"oneOf": [none, text]}],
        [{"oneOf": [text, none]}, {"oneOf": [{"type": "array"}, none, text]}],
        [{"oneOf": [text, none]}, {"anyOf": [text, none]}],
        [{"allOf": [a, b]}, {"allOf": [b]}],
        [{"not": {"enum": [1, 2]}}, {"not": {"const": 1}}],
        [{"if": a, "then": {"required": ["a", "b"]}}, {"if": a, "then": {"required": ["a"]}}],
    ]));
    check(&json!({"type": ["string", "null"]}), &json!({"oneOf": [none, text]}), true, true);
    check(&json!({"allOf": [a, b]}), &json!({"properties": {"a": text, "b": text}}), true, true);
    check(&json!({"if": a, "then": false}), &json!({"if": b, "then": false}), false, false);
    check(&json!({"type": "object", "if": a, "then": b}), &json!({"type": "object"}), false, false);
}

#[test]
fn recursive_schemas_and_imports_are_followed() {
    let list = |kind| json!({"properties": {"next": {"$ref": "#"}, "value": {"type": kind}}});
    check(&list("integer"), &list("number"), true, false);
    // Each alternative includes its parent, as OpenAPI generators write it.
    let family =
        |kind| json!({"oneOf": [{"allOf": [{"$ref": "#"}], "properties": {"a": {"type": kind}}}]});
    check(&family("integer"), &family("number"), true, false);
    let text = r#"{"properties":{"price":{"$ref":"money"}}}"#;
    let [old, new] = [r#"{"type":"number"}"#, r#"{"type":"integer"}"#]
        .map(|money| parse_with(text, &[("money", money)]).unwrap());
    assert_eq!(new.incompatibilities(&old, Backward)[0].path, "$.price");
    assert_eq!(new.incompatibilities(&old, Forward), []);
}

#[test]
fn every_incompatible_field_is_named() {
    let order = |kind, length, required: &[&str]| {
        let address = json!({"$ref": "#/definitions/address"});
        let event =
            |name, kind| json!({"properties": {"is": {"const": name}, "n": {"type": kind}}});
        json!({
            "definitions": {"address": {"type": "object", "properties": {"zip": {"type": kind}}}},
            "required": required,
            "properties": {
                "billing": {"oneOf": [{"type": "null"}, address]},
                "event": {"type": "object", "oneOf": [event("a", "null"), event("b", kind)]},
                "shipping": address,
                "tags": {"items": {"maxLength": length}},
            },
        })
    };
    let (old, new) = (order("string", 9, &[]), order("integer", 5, &["tags"]));
    let expected = ["$.tags", "$.billing.zip", "$.event.n", "$.shipping.zip", "$.tags[*]"];
    assert_eq!(paths(&old, &new), expected);
    assert_eq!(
        incompatibilities(&old, &new, Backward)[4],
        "$.tags[*]: the new schema has maxLength 5, but the old schema has 9. Keep maxLength as in \
         the old schema, or allow more"
    );
}

#[test]
fn a_new_property_in_an_open_content_model_is_explained() {
    let new = json!({"properties": {"note": {"type": "string"}}});
    let found = incompatibilities(&json!({}), &new, Backward);
    assert_eq!(found.len(), 1);
    for part in ["$.note: ", "open content model", "LENIENT", "\"additionalProperties\": false"] {
        assert_contains(&found[0], part);
    }
}

#[test]
fn the_lenient_policy_lets_optional_properties_come_and_go() {
    for is_open in [true, false] {
        let version = |properties: Value, required: &[&str]| {
            let object = json!({
                "additionalProperties": is_open, "properties": properties, "required": required,
            });
            schema(&json!({"items": {"allOf": [object]}}))
        };
        let without = version(json!({}), &[]);
        let optional = version(json!({"a": {"type": "string"}}), &[]);
        let required = version(json!({"a": {"type": "string"}}), &["a"]);
        let defaulted = version(json!({"a": {"type": "string", "default": ""}}), &["a"]);
        let retyped = version(json!({"a": {"type": "integer"}}), &[]);
        for (old, new, expected) in [
            (&without, &optional, [true, true]),
            (&without, &defaulted, [true, true]),
            (&without, &required, [false, true]),
            (&optional, &retyped, [false, false]),
        ] {
            let verdicts = [Backward, Forward].map(|x| new.lenient_incompatibilities(old, x));
            assert_eq!(verdicts.map(|found| found.is_empty()), expected, "{}", new.text());
        }
    }
}
