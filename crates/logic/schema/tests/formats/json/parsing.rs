//! Texts, drafts and references.

use std::io::ErrorKind;
use std::net::TcpListener;

use gofka_schema::InvalidSchema;
use serde_json::json;

use super::{accepts, assert_contains, parse_with, schema};

#[test]
fn text_keeps_the_order_of_keys_and_the_digits_of_numbers() {
    let text = "\u{feff}{\r\n \"title\": \"caf\\u00e9 \\/ \\\"\",\r\n\r\n \"maximum\": 1.10,\t\
                \"default\": {\"z\": 123456789012345678901234567890, \"a\": [1e999, {}]} }\r\n";
    let parsed = parse_with(text, &[]).unwrap();
    let default = r#""z":123456789012345678901234567890,"a":[1e999,{}]"#;
    let expected = format!(r#"{{"title":"café / \"","maximum":1.10,"default":{{{default}}}}}"#);
    assert_eq!(parsed.text(), expected);
    let default = r#""a":[1e999,{}],"z":123456789012345678901234567890"#;
    let expected = format!(r#"{{"default":{{{default}}},"maximum":1.10,"title":"café / \""}}"#);
    assert_eq!(parsed.normalized(), expected);
}

#[test]
fn a_repeated_key_keeps_its_first_position_and_last_value() {
    let parsed = parse_with(r#"{"b":1,"a":[],"b":2,"c":[3],"b":4}"#, &[]).unwrap();
    assert_eq!(parsed.readable(), "{\n  \"b\": 4,\n  \"a\": [],\n  \"c\": [\n    3\n  ]\n}");
}

#[test]
fn an_invalid_schema_is_refused_with_the_place_and_the_cause() {
    for (text, message) in [
        ("", "is not valid JSON"),
        ("{} {}", "trailing characters at line 1"),
        ("[]", "at #: a schema must be an object or a boolean"),
        (r#"{"properties":{"a/b":{"type":"int"}}}"#, r#"#/properties/a~1b/type: "int" is not a"#),
        (r#"{"required":"a"}"#, "#/required: the value must be an array"),
        (r#"{"items":[{"minLength":-1}]}"#, "#/items/0/minLength: -1 is less than"),
        (r#"{"multipleOf":0}"#, "#/multipleOf"),
        (r#"{"oneOf":[]}"#, "at least one schema"),
        (r#"{"pattern":"(a"}"#, "unmatched bracket"),
        (r##"{"$ref":"#/definitions/gone"}"##, r##""#/definitions/gone" is neither in"##),
    ] {
        let Err(InvalidSchema::Malformed(error)) = parse_with(text, &[]) else { panic!("{text}") };
        assert_contains(&error, message);
    }
    let error = parse_with(r#"{"$ref":"a.json"}"#, &[("a.json", r#"{"type":1}"#)]).unwrap_err();
    assert_contains(&error.to_string(), "at a.json#/type");
}

#[test]
fn unknown_keywords_and_java_patterns_are_accepted() {
    let connect = schema(&json!({
        "$schema": "https://example.com/our-dialect", "$id": "not a URI", "javaType": "a.B",
        "description": null, "required": [], "confluent:tags": ["PII"], "x": {"$ref": "nothing"},
        "properties": {"$ref": {"type": "string", "connect.index": 0, "format": "unknown"}},
    }));
    assert!(accepts(&connect, r#"{"$ref":"a"}"#) && !accepts(&connect, r#"{"$ref":1}"#));
    schema(&json!({"pattern": r"(?i)\Q(\E[\p{Alpha}&&[^b]]++"}));
}

#[test]
fn the_draft_decides_which_keywords_apply() {
    // Whether `const`, `if`, a keyword beside `$ref`, and `prefixItems` apply.
    for (uri, applies) in [
        ("http://json-schema.org/draft-04/schema#", [false, false, false, false]),
        ("https://json-schema.org/draft-06/schema", [true, false, false, false]),
        ("https://json-schema.org/draft/draft-07/schema", [true, true, false, false]),
        ("http://json-schema.org/schema#", [true, true, false, false]),
        ("http://json-schema.org/draft/2019-09/schema#", [true, true, true, false]),
        ("https://json-schema.org/draft/2020-12/schema", [true, true, true, true]),
    ] {
        let refuses = [
            json!({"$schema": uri, "const": 2}),
            json!({"$schema": uri, "if": {}, "then": {"type": "null"}}),
            json!({"$schema": uri, "$ref": "#/$defs/a", "$defs": {"a": {}}, "type": "null"}),
            json!({"$schema": uri, "prefixItems": [{"type": "null"}]}),
        ];
        assert_eq!(refuses.map(|text| !accepts(&schema(&text), "[1]")), applies, "{uri}");
    }
    let exclusive = schema(&json!({"exclusiveMinimum": true, "minimum": 1}));
    assert!(accepts(&exclusive, "2") && !accepts(&exclusive, "1"));
    let tuple = schema(&json!({"items": [{"type": "integer"}], "additionalItems": false}));
    assert!(accepts(&tuple, "[1]") && !accepts(&tuple, "[1,2]"));
}

#[test]
fn a_reference_finds_an_import_by_name_or_uri() {
    let money = r##"{"$id": "https://shop.test/types/money.json", "$ref": "#/definitions/a b",
        "definitions": {"a b": {"$id": "#cents", "$ref": "cents.json"}}}"##;
    let order = "https://shop.test/v1/order.json";
    for (id, name, reference) in [
        ("", "money.json", "money.json"),
        ("", "money.json", "./money.json#"),
        ("", "my types/Mönéy", "my types/Mönéy#/definitions/a%20b"),
        ("", "other", "https://shop.test/types/money.json#cents"),
        ("urn:shop:order", "money.json", "money.json#/definitions/a b"),
        (order, "money.json", "money.json"),
        (order, "money.json", "https://shop.test/v1/money.json"),
        (order, "https://shop.test/m.json", "../m.json#/definitions/a%20b"),
        ("https://shop.test/types/money.json", "money.json", "money.json"),
    ] {
        let text = json!({"$id": id, "items": {"$ref": reference}}).to_string();
        let imports = [("cents.json", r#"{"type":"integer"}"#), (name, money)];
        let parsed = parse_with(&text, &imports).unwrap_or_else(|error| panic!("{text}: {error}"));
        assert!(accepts(&parsed, "[1]") && !accepts(&parsed, "[1.5]"), "{text}");
    }
}

#[test]
fn the_main_schema_overrides_a_dynamic_anchor() {
    let tree = r##"{"$schema": "https://json-schema.org/draft/2020-12/schema",
        "$dynamicAnchor": "node", "properties": {"child": {"$dynamicRef": "#node"}}}"##;
    let strict = r#"{"$schema": "https://json-schema.org/draft/2020-12/schema",
        "$dynamicAnchor": "node", "$ref": "tree", "unevaluatedProperties": false}"#;
    let parsed = parse_with(strict, &[("tree", tree)]).unwrap();
    assert!(accepts(&parsed, r#"{"child":{}}"#) && !accepts(&parsed, r#"{"child":{"x":1}}"#));
}

#[test]
fn a_schema_never_opens_a_url_or_a_file() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let url = format!("http://{}/schema.json", listener.local_addr().unwrap());
    let name = format!("referenced-{}.json", std::process::id());
    let path = format!("{}/{name}", env!("CARGO_TARGET_TMPDIR"));
    std::fs::create_dir_all(env!("CARGO_TARGET_TMPDIR")).unwrap();
    std::fs::write(&path, r#"{"type":"null"}"#).unwrap();
    for target in [url, format!("file://{path}"), path.clone()] {
        let relative = target.rsplit('/').next().unwrap();
        for text in [json!({"$ref": target}), json!({"$id": target, "not": {"$ref": "x.json"}})] {
            let error = parse_with(&text.to_string(), &[]).unwrap_err().to_string();
            assert_contains(&error, "never opens a URL or a file");
        }
        let sibling = json!({"$id": format!("{target}.main"), "not": {"$ref": relative}});
        assert_contains(&parse_with(&sibling.to_string(), &[]).unwrap_err().to_string(), relative);
        let parsed = schema(&json!({"$schema": target, "$id": target, "type": "integer"}));
        assert!(accepts(&parsed, "1"));
    }
    std::fs::remove_file(path).unwrap();
    assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}
