//! Large and deep input gets a result or an error, within the stated stack.

use gofka_schema::limits::{NESTING_MAX, STACK_BYTES};
use gofka_schema::{Direction, InvalidSchema};
use serde_json::{Map, Value, json};

use super::{accepts, assert_contains, encode_error, incompatibilities, parse_with, schema};

fn on_the_stated_stack(test: fn()) {
    std::thread::Builder::new().stack_size(STACK_BYTES).spawn(test).unwrap().join().unwrap();
}

/// A schema of `length` definitions, each of which refers to the next one through `link`.
fn chain(length: usize, link: fn(Value) -> Value, last: &str) -> Value {
    let next = |index: usize| json!({"$ref": format!("#/$defs/{index}")});
    let mut all: Map<_, _> = (0..length).map(|i| (i.to_string(), link(next(i + 1)))).collect();
    all.insert(length.to_string(), json!({"type": last}));
    let draft = "https://json-schema.org/draft/2020-12/schema";
    json!({"$schema": draft, "$ref": "#/$defs/0", "$defs": all})
}

#[test]
fn nesting_has_a_limit() {
    on_the_stated_stack(|| {
        let nested = |depth: usize, kind: &str| {
            let (open, close) = (r#"{"items":"#.repeat(depth - 1), "}".repeat(depth - 1));
            parse_with(&format!(r#"{open}{{"type":"{kind}"}}{close}"#), &[])
        };
        let arrays = |depth: usize| "[".repeat(depth) + &"]".repeat(depth);
        let [old, new] = ["array", "null"].map(|kind| nested(NESTING_MAX, kind).unwrap());
        assert_eq!(new.incompatibilities(&old, Direction::Backward).len(), 1);
        assert!(accepts(&old, &arrays(NESTING_MAX)) && !accepts(&new, &arrays(NESTING_MAX)));
        assert!(matches!(nested(NESTING_MAX + 1, "null"), Err(InvalidSchema::TooLarge(_))));
        assert_contains(&old.decode(arrays(100_000).as_bytes()).unwrap_err().0, "limit of 120");
    });
}

#[test]
fn the_number_of_subschemas_has_a_limit() {
    let text = format!(r#"{{"allOf":[{}true]}}"#, "true,".repeat(200_000));
    assert!(matches!(parse_with(&text, &[]), Err(InvalidSchema::TooLarge(_))));
}

#[test]
fn references_into_a_constant_cannot_multiply_its_size() {
    let constant = json!("x".repeat(1 << 20));
    let mut nested = (0..20).fold(constant, |inner, _| json!({"const": inner}));
    let reference = |depth: usize| json!({"$ref": format!("#{}", "/const".repeat(depth))});
    nested["allOf"] = (1..20).map(reference).collect();
    assert!(matches!(parse_with(&nested.to_string(), &[]), Err(InvalidSchema::TooLarge(_))));
}

#[test]
fn a_long_name_and_a_large_pattern_count_towards_the_steps() {
    let name = "ab".repeat(50_000);
    let old = json!({"properties": {name: {}}, "additionalProperties": false});
    let new = json!({"patternProperties": {"a[ab]{3000}c": {}}});
    assert_contains(&incompatibilities(&old, &new, Direction::Backward)[0], "2000000 steps");
}

#[test]
fn a_long_chain_of_references_is_never_called_compatible_unchecked() {
    on_the_stated_stack(|| {
        let items = |next| json!({"items": next});
        for (length, message) in [(1400, "the type null"), (2000, "limit of 3000 nested steps")] {
            let (old, new) = (chain(length, items, "string"), chain(length, items, "null"));
            assert_contains(&incompatibilities(&old, &new, Direction::Backward)[0], message);
        }
        let union = |next| json!({"anyOf": [next, false]});
        let deepest = schema(&chain(495, union, "null"));
        assert!(accepts(&deepest, "null") && !accepts(&deepest, "1"));
        let too_deep = schema(&chain(3000, union, "null"));
        assert_contains(&encode_error(&too_deep, "1"), "limit of 1000 nested subschemas");
        assert_contains(&encode_error(&schema(&json!({"$ref": "#"})), "1"), "back to itself");
    });
}

#[test]
fn shared_subschemas_do_not_multiply_the_work() {
    on_the_stated_stack(|| {
        let fields = |next| json!({"properties": {"a": next, "b": next}});
        let (old, new) = (chain(80, fields, "integer"), chain(80, fields, "number"));
        assert_eq!(incompatibilities(&old, &new, Direction::Backward), [""; 0]);
        assert_eq!(incompatibilities(&old, &new, Direction::Forward).len(), 81);
        let unions = schema(&chain(80, |next| json!({"anyOf": [next, next]}), "null"));
        assert!(accepts(&unions, "null"));
        assert_contains(&encode_error(&unions, "1"), "does not match");
        let closed = |next| json!({"allOf": [next, next], "unevaluatedProperties": false});
        assert_contains(&encode_error(&schema(&chain(80, closed, "object")), "{}"), "limit");
    });
}

#[test]
fn a_schema_that_is_too_costly_to_compile_names_the_limit() {
    let many = schema(&chain(6000, |next| json!({"items": next}), "null"));
    assert_contains(&encode_error(&many, "[]"), "5000 uses of $ref");
    on_the_stated_stack(|| {
        let closed = |length| {
            let mut text = chain(length, |next| next, "object");
            text["unevaluatedProperties"] = json!(false);
            schema(&text)
        };
        assert_contains(&encode_error(&closed(399), r#"{"a":1}"#), "$.a: ");
        assert_contains(&encode_error(&closed(400), "{}"), "limit of 400 subschemas");
    });
}

#[test]
fn a_wide_union_may_grow() {
    let constants = |from: u32| (from..5000).map(|n| json!({"const": n})).collect::<Value>();
    let union = |from| json!({"oneOf": constants(from)});
    assert_eq!(incompatibilities(&union(1), &union(0), Direction::Backward), [""; 0]);
    assert_eq!(incompatibilities(&union(1), &union(0), Direction::Forward).len(), 1);
}

#[test]
fn patterns_have_limits_on_time_and_memory() {
    let name = "a".repeat(60) + "!";
    for pattern in ["^(a+)+$", "^(a|aa)+(?=b)\\1$", "((a{1000}){1000}){1000}b"] {
        assert!(!accepts(&schema(&json!({"pattern": pattern})), &json!(name).to_string()));
        let closed =
            |keyword: &str, key: &str| json!({"additionalProperties": false, keyword: {key: {}}});
        let (old, new) = (closed("properties", &name), closed("patternProperties", pattern));
        assert_eq!(incompatibilities(&old, &new, Direction::Backward).len(), 1, "{pattern}");
    }
}
