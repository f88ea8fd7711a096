//! Properties of generated schemas and records, with a fixed seed.

use gofka_schema::Direction::Backward;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use proptest::{collection, sample};
use serde_json::{Map, Value, json};

use super::{accepts, incompatibilities, parse_with, schema};

const RECORDS: [&str; 16] = [
    "null",
    "1",
    "2",
    "2.5",
    r#""""#,
    r#""ab""#,
    "[]",
    "[1]",
    "[1,1]",
    r#"["ab",null]"#,
    "{}",
    r#"{"a":1}"#,
    r#"{"b":"ab"}"#,
    r#"{"a":null,"b":2}"#,
    r#"{"c":[]}"#,
    r#"{"a":{"a":2.5}}"#,
];

fn run<S: Strategy>(cases: u32, strategy: &S, test: impl Fn(S::Value)) {
    let config = Config { cases, failure_persistence: None, ..Config::default() };
    let random = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let result = TestRunner::new_with_rng(config, random).run(strategy, |value| {
        test(value);
        Ok(())
    });
    result.unwrap();
}

/// Schemas without `oneOf` and `default`, for which Confluent's rules let data become invalid.
fn schemas() -> impl Strategy<Value = Value> {
    let leaves = json!([
        {}, {"type": "integer"}, {"type": ["number", "null"]}, {"type": "string"},
        {"type": "object"}, {"enum": [1, "ab"]}, {"minimum": 2}, {"exclusiveMinimum": 2},
        {"maxLength": 1}, {"required": ["a"]}, {"additionalProperties": false},
        {"uniqueItems": true}, {"dependencies": {"a": ["b"]}},
        {"properties": {"a": {"$ref": "#"}}},
    ]);
    sample::select(leaves.as_array().unwrap().clone()).prop_recursive(3, 8, 2, |inner| {
        let keyword = (0..11_usize, inner.clone(), inner).prop_map(|(choice, a, b)| {
            let forms = json!([
                a, {"properties": {"a": a, "b": b}}, {"patternProperties": {"^a": a}},
                {"additionalProperties": a}, {"items": a}, {"items": [a], "additionalItems": b},
                {"anyOf": [a, b]}, {"allOf": [a, b]}, {"not": a}, {"if": a, "then": b},
                {"contains": a},
            ]);
            forms[choice].as_object().unwrap().clone()
        });
        let merged = |all: Vec<Map<_, _>>| all.into_iter().flatten().collect::<Value>();
        collection::vec(keyword, 1..3).prop_map(merged)
    })
}

#[test]
fn a_compatible_schema_accepts_the_old_records() {
    let compatible = std::cell::Cell::new(0);
    run(40, &collection::vec(schemas(), 12), |texts| {
        let parsed: Vec<_> = texts.iter().map(schema).collect();
        let accepted: Vec<_> = parsed.iter().map(|x| RECORDS.map(|r| accepts(x, r))).collect();
        for (old, new) in (0..12).flat_map(|old| (0..12).map(move |new| (old, new))) {
            if old != new && parsed[new].incompatibilities(&parsed[old], Backward).is_empty() {
                compatible.set(compatible.get() + 1);
                let lost = (0..RECORDS.len()).find(|&r| accepted[old][r] && !accepted[new][r]);
                assert_eq!(lost.map(|r| RECORDS[r]), None, "{} to {}", texts[old], texts[new]);
            }
        }
    });
    assert!(compatible.get() > 100, "only {} pairs were compatible", compatible.get());
}

#[test]
fn an_unused_definition_changes_no_verdict_and_no_validation() {
    run(300, &schemas(), |old| {
        let mut new = old.clone();
        new["definitions"] = json!({"unused": {"type": "null"}});
        assert_eq!(incompatibilities(&old, &new, Backward), [""; 0], "{old}");
        let (ours, direct) = (schema(&new), jsonschema::draft7::new(&old).unwrap());
        for record in RECORDS {
            let expected = direct.is_valid(&serde_json::from_str(record).unwrap());
            assert_eq!(accepts(&ours, record), expected, "{record} for {old}");
        }
    });
}

#[test]
fn mutated_texts_never_panic_and_keep_the_promises_of_their_texts() {
    let pieces = vec!["", "\"", "\\", "{", "]", ",", "é", " ", "-1", "e9", "#", "\\ud800", "$ref"];
    let edits = collection::vec((any::<sample::Index>(), sample::select(pieces)), 0..3);
    run(500, &(schemas(), edits, any::<Vec<u8>>()), |(original, edits, data)| {
        let mut characters: Vec<_> = original.to_string().chars().map(String::from).collect();
        for (index, piece) in edits {
            piece.clone_into(index.get_mut(&mut characters));
        }
        let (original, text) = (schema(&original), characters.concat());
        let _ = (original.decode(&data), original.decode(text.as_bytes()));
        if let Ok(encoded) = original.encode(&text, None) {
            assert_eq!(original.decode(&encoded).unwrap().as_bytes(), encoded);
        }
        let Ok(parsed) = parse_with(&text, &[]) else { return };
        parsed.incompatibilities(&original, Backward);
        for spelling in [parsed.text(), parsed.readable()] {
            assert_eq!(parse_with(&spelling, &[]).unwrap().identity(), parsed.normalized());
        }
        let normalized = parse_with(&parsed.normalized(), &[]).unwrap();
        assert_eq!(normalized.normalized(), parsed.normalized());
        assert_eq!(normalized.identity(), parsed.normalized());
    });
}
