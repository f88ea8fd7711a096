//! Large and deep input gives a result, or an error that names the limit.

use gofka_schema::limits::{NESTING_MAX, STACK_BYTES};
use gofka_schema::{InvalidSchema, Schema};

use super::{assert_contains, parse, reasons, record, try_parse};

fn on_documented_stack(test: fn()) {
    std::thread::Builder::new().stack_size(STACK_BYTES).spawn(test).unwrap().join().unwrap();
}

/// A schema whose root is the last of `count` records. Each has fields of the record before it.
fn chain(count: usize, first: &str, fields: &[&str], attributes: &str) -> Schema {
    let mut records = vec![record("T0", &[("value", first)])];
    for index in 1..count {
        let field_type = format!(r#""T{}"{attributes}"#, index - 1);
        let fields: Vec<_> = fields.iter().map(|name| (name, &field_type)).collect();
        records.push(record(&format!("T{index}"), &fields));
    }
    try_parse(&format!(r#""T{}""#, count - 1), &[&format!("[{}]", records.join(","))]).unwrap()
}

#[test]
fn schemas_past_a_limit_are_too_large() {
    let aliases: Vec<_> = (0..100_000).map(|index| format!(r#""a{index}""#)).collect();
    let aliases = aliases.join(",");
    // The stored form has the full name in each field, because `map` is a keyword.
    let fields: Vec<_> = (0..9000).map(|index| (format!("a{index}"), r#""map""#)).collect();
    for (text, limit) in [
        ("[".repeat(1 << 20) + &"]".repeat(1 << 20), "limit of 120 levels"),
        (format!("[{}0]", "0,".repeat(1_250_000)), "1250000 JSON values"),
        (record(&format!("{}.map", "n".repeat(500)), &fields), "the stored form"),
        (record(&"n".repeat(513), &[("a", r#""int""#)]), "limit of 512 bytes"),
        (format!(r#"{{"type":"fixed","name":"F","size":1,"aliases":[{aliases}]}}"#), "of 100000"),
    ] {
        let Err(InvalidSchema::TooLarge(why)) = try_parse(&text, &[]) else { panic!("{limit}") };
        assert_contains(&why, limit);
    }
}

#[test]
fn the_deepest_schema_and_record_work() {
    on_documented_stack(|| {
        let open = r#"{"type":"array","items":"#.repeat(NESTING_MAX);
        let schema = parse(&format!(r#"{open}"int"{}"#, "}".repeat(NESTING_MAX)));
        assert_eq!(parse(&schema.readable()).normalized(), schema.text());
        assert!(reasons(&schema, &schema).is_empty());
        let json = format!("{}1{}", "[".repeat(NESTING_MAX), "]".repeat(NESTING_MAX));
        assert_eq!(schema.decode(&schema.encode(&json, None).unwrap()).unwrap(), json);

        let endless = parse(&record("R", &[("next", r#""R","default":{}"#)]));
        assert_contains(&endless.decode(&[]).unwrap_err().0, "limit of 120 levels");
        assert_contains(&endless.encode("{}", None).unwrap_err().0, "limit of 120 levels");
    });
}

#[test]
fn a_long_chain_of_shared_types_is_compared_once() {
    let [new, old] = [r#""int""#, r#""long""#].map(|it| chain(3000, it, &["left", "right"], ""));
    let found = reasons(&new, &old);
    assert_eq!(found.len(), 1);
    assert!(found[0].len() < 600, "{}", found[0]);
    assert!(reasons(&old, &new).is_empty());
}

#[test]
fn defaults_that_double_at_each_level_end_at_the_work_limit() {
    let schema = chain(60, r#""null","default":null"#, &["left", "right"], r#","default":{}"#);
    assert_contains(&schema.encode("{}", None).unwrap_err().0, "limit of work");
    let old = parse(r#"{"type":"record","name":"T59","fields":[]}"#);
    assert_contains(&reasons(&schema, &old).concat(), "count as incompatible");
}

#[test]
fn counts_and_lengths_beyond_the_data_fail_at_once() {
    let huge = [0xfe, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f];
    for (schema, cause) in [
        (r#"{"type":"array","items":"null"}"#, "exceeds the limit of 67108864 bytes"),
        (r#"{"type":"array","items":"int"}"#, "the data ends"),
        (r#"{"type":"map","values":"null"}"#, "the data ends"),
        (r#""string""#, "the data ends"),
    ] {
        assert_contains(&parse(schema).decode(&huge).unwrap_err().0, cause);
    }
}
