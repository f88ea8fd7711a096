//! Decoding and encoding records.

use serde_json::json;

use super::{accepts, assert_contains, encode_error, schema};

#[test]
fn a_record_keeps_its_order_and_its_numbers() {
    let parsed = schema(&json!({"type": "object"}));
    let record =
        "\u{feff}{ \"z\" : 1.10,\r\n \"a\": [ 123456789012345678901234567890, \"x \\\" y\" ] }\n";
    let compact = r#"{"z":1.10,"a":[123456789012345678901234567890,"x \" y"]}"#;
    assert_eq!(parsed.decode(record.as_bytes()).unwrap(), compact);
    assert_eq!(parsed.encode(record, None).unwrap(), compact.as_bytes());
}

#[test]
fn decode_requires_json_but_does_not_validate() {
    let parsed = schema(&json!({"type": "object"}));
    assert_eq!(parsed.decode(b" [1] ").unwrap(), "[1]");
    assert_contains(&parsed.decode(b"{\"a\":").unwrap_err().0, "not valid JSON");
    assert_contains(&parsed.decode(b"").unwrap_err().0, "not valid JSON");
    assert_contains(&parsed.decode(b"\"\xff\"").unwrap_err().0, "not UTF-8");
}

#[test]
fn encode_names_every_failing_field_but_no_value() {
    let address = json!({"type": "object", "properties": {"zip code": {"pattern": "^\\d+$"}}});
    let parsed = schema(&json!({
        "additionalProperties": false,
        "required": ["id"],
        "properties": {
            "id": {},
            "address": {"oneOf": [{"type": "null"}, address]},
            "lines": {"items": {"properties": {"count": {"type": "integer"}}}},
            "mail": {"format": "email"},
            "state": {"enum": ["new", "paid"]},
        },
    }));
    let record = json!({
        "address": {"zip code": "secret"}, "lines": [{}, {"count": "secret"}], "mail": "secret",
        "state": "secret", "extra": "secret",
    });
    let error = encode_error(&parsed, &record.to_string());
    for failure in [
        "$.id: the required property is missing",
        "$.address[\"zip code\"]: the value does not match",
        "$.lines[1].count: the value is not of type \"integer\"",
        "$.mail: the value is not a \"email\"",
        "$.state: the value is not one of \"new\", \"paid\"",
        "$.extra: the schema does not allow this property",
    ] {
        assert_contains(&error, failure);
    }
    assert!(!error.contains("secret"), "{error}");
}

#[test]
fn encode_names_twenty_failures_and_counts_the_others() {
    let error = encode_error(&schema(&json!({"items": false})), &json!(vec![0; 25]).to_string());
    assert_eq!(error.matches("$[").count(), 20, "{error}");
    assert_contains(&error, "and 5 more");
}

#[test]
fn look_ahead_works_and_an_unsupported_pattern_is_named() {
    let parsed = schema(&json!({"pattern": "^(?!test-)[\\w.-]+$"}));
    assert!(accepts(&parsed, "\"prod-1\"") && !accepts(&parsed, "\"test-1\""));
    let error = encode_error(&schema(&json!({"pattern": "\\p{javaLowerCase}"})), "\"a\"");
    assert_contains(&error, "javaLowerCase");
}

#[test]
fn a_repeated_key_is_refused() {
    let refused = schema(&json!({})).encode(r#"{"a":[{"b":1,"b":2}]}"#, None).unwrap_err();
    assert_eq!(refused.0, "$.a[0].b: the key is given twice");
}

#[test]
fn what_a_lone_if_has_matched_counts_as_evaluated() {
    let parsed = schema(&json!({
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "if": {"properties": {"a": true}},
        "unevaluatedProperties": false,
    }));
    assert!(parsed.encode(r#"{"a":1}"#, None).is_ok());
    assert!(parsed.encode(r#"{"b":1}"#, None).is_err());
}
