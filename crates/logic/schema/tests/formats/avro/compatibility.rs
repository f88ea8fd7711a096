//! The rules of schema resolution, and the reasons in a refusal.

use gofka_schema::Direction;

use super::{assert_contains, parse, reasons, record, try_parse};

const INT: &str = r#""int""#;
const LONG: &str = r#""long""#;

/// Checks whether `new` reads `old`, and whether `old` reads `new`.
#[track_caller]
fn check(new: &str, old: &str, expected: [bool; 2]) {
    let found = [Direction::Backward, Direction::Forward]
        .map(|direction| parse(new).incompatibilities(&parse(old), direction).is_empty());
    assert_eq!(found, expected, "{new} after {old}");
}

#[test]
fn only_the_promotions_of_the_specification_are_compatible() {
    let names = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"];
    let mut promotions = Vec::new();
    for old in names {
        for new in names.into_iter().filter(|new| *new != old) {
            let old_schema = parse(&format!("\"{old}\""));
            let is_read = reasons(&parse(&format!("\"{new}\"")), &old_schema).is_empty();
            assert_eq!(reasons(&parse(&format!("[\"{new}\"]")), &old_schema).is_empty(), is_read);
            promotions.extend(is_read.then(|| format!("{old}>{new}")));
        }
    }
    let expected = "int>long int>float int>double long>float long>double float>double \
                    bytes>string string>bytes";
    assert_eq!(promotions.join(" "), expected);
    check(r#"{"type":"int","logicalType":"date"}"#, INT, [true, true]);
}

#[test]
fn types_and_fields_match_by_name_or_by_the_readers_alias() {
    let old = record("a.Old", &[("x", INT)]);
    let aliased = r#"{"type":"record","name":"b.New","aliases":["a.Old"],
                      "fields":[{"name":"y","type":"int","aliases":["x"]}]}"#;
    check(&record("b.Old", &[("x", INT)]), &old, [true, true]);
    check(&record("a.New", &[("x", INT)]), &old, [false, false]);
    check(aliased, &old, [true, false]);
    check(&format!(r#"["null",{aliased}]"#), &old, [true, false]);
    check(&aliased.replace("a.Old", "Old"), &old, [false, false]);
    check(aliased, &record("a.Old", &[("x", INT), ("y", INT)]), [false, false]);
}

#[test]
fn enums_fixed_types_and_unions_follow_the_specification() {
    let symbols = |rest: &str| format!(r#"{{"type":"enum","name":"E","symbols":{rest}}}"#);
    let fixed = |size: u8| format!(r#"{{"type":"fixed","name":"E","size":{size}}}"#);
    check(&symbols(r#"["B","A"]"#), &symbols(r#"["A"]"#), [true, false]);
    check(&symbols(r#"["B"],"default":"B""#), &symbols(r#"["A"]"#), [true, false]);
    check(&fixed(1), &fixed(2), [false, false]);
    check(&fixed(1), &symbols(r#"["A"]"#), [false, false]);
    check(r#"["null","int"]"#, INT, [true, false]);
    check(r#""double""#, r#"["int","float"]"#, [true, false]);
    check(r#"["int","null"]"#, r#"["null","int"]"#, [true, true]);
    // A reader takes the branch with the same full name, even if another one would fit.
    let (narrow, wide) = (record("v1.E", &[("x", INT)]), record("v2.E", &[("x", LONG)]));
    check(&format!("[{wide},{narrow}]"), &wide.replace("v2", "v1"), [false, true]);
}

#[test]
fn only_a_valid_default_makes_a_new_field_compatible() {
    let inner = record("I", &[("a", INT), ("b", r#""int","default":1"#)]);
    let symbols = r#"{"type":"enum","name":"E","symbols":["A"]}"#;
    for (field_type, valid, invalid) in [
        (INT, "1", "2147483648"),
        (r#""string""#, r#""""#, "null"),
        (r#""double""#, r#""NaN""#, r#""high""#),
        (r#""bytes""#, r#""\u00ff""#, r#""\u0100""#),
        (r#"{"type":"fixed","name":"F","size":1}"#, r#""a""#, r#""""#),
        (r#"{"type":"int","logicalType":"date"}"#, "0", r#""1970-01-01""#),
        (r#"{"type":"array","items":"int"}"#, "[1]", "[null]"),
        (r#"["int","null"]"#, "null", r#"{"int":1}"#),
        (r#"["null","R"]"#, "null", r#"{"id":1}"#),
        (symbols, r#""A""#, r#""B""#),
        (&inner, r#"{"a":1}"#, "{}"),
    ] {
        let with = |default: &str| {
            record("R", &[("id", INT), ("new", &format!(r#"{field_type},"default":{default}"#))])
        };
        let old = record("R", &[("id", INT)]);
        check(&with(valid), &old, [true, true]);
        check(&with(invalid), &with(invalid), [true, true]);
        assert_contains(&reasons(&parse(&with(invalid)), &parse(&old)).concat(), "invalid default");
    }
}

#[test]
fn recursive_and_imported_types_are_compared_by_structure() {
    let list = |value: &str| record("List", &[("next", r#"["null","List"]"#), ("value", value)]);
    check(&list(LONG), &list(INT), [true, false]);

    let order = record("Order", &[("total", r#""Money""#)]);
    let [narrow, wide] =
        [INT, LONG].map(|it| try_parse(&order, &[&record("Money", &[("n", it)])]).unwrap());
    assert!(reasons(&wide, &narrow).is_empty());
    assert_contains(&reasons(&narrow, &wide).concat(), "Order.total.n: the new schema has int");
}

#[test]
fn a_refusal_names_every_field_and_says_what_to_do() {
    let order = |id: &str, symbols: &str, extra: &str| {
        let state = format!(r#"{{"type":"enum","name":"State","symbols":{symbols}}}"#);
        let lines = format!(r#"{{"type":"array","items":{}}}"#, record("Line", &[(extra, INT)]));
        let fields = [("id", id), ("state", &state), ("last", r#""State""#), ("lines", &lines)];
        parse(&record("shop.Order", &fields))
    };
    let (old, new) = (order(LONG, r#"["A","B"]"#, "count"), order(INT, r#"["A","C"]"#, "price"));
    let enum_reason = "the old schema can write B, which the enum in the new schema lacks. Keep \
                       every symbol, or give the enum a default";
    assert_eq!(
        reasons(&new, &old),
        [
            "Order.id: the new schema has int, which cannot read the old schema's long. Keep the \
             type, or add a field with another name for the new type",
            &format!("Order.state: {enum_reason}"),
            &format!("Order.last: {enum_reason}"),
            "Order.lines[].price: the new schema adds this field, which has no default, so it \
             cannot read the old schema's data. Give the field a valid default, or an alias if it \
             was renamed",
        ]
    );
    let forward = new.incompatibilities(&old, Direction::Forward);
    let paths: Vec<_> = forward.iter().map(|it| it.path.as_str()).collect();
    assert_eq!(paths, ["Order.state", "Order.last", "Order.lines[].count"]);
    assert_contains(&forward[0].reason, "the new schema can write C");
    assert_contains(&forward[2].reason, "the new schema removes this field");
}
