//! Which changes are compatible, and how the others are explained.

use gofka_schema::{Direction, Schema};

use super::{SAMPLES, parse, proto3, try_parse};

/// The paths that are incompatible backward, and those that are incompatible forward.
fn paths(new: &Schema, old: &Schema) -> [String; 2] {
    [Direction::Backward, Direction::Forward].map(|direction| {
        let found = new.incompatibilities(old, direction).into_iter();
        found.map(|found| found.path).collect::<Vec<_>>().join(" ")
    })
}

/// Each case has the old and the new body of a message, and the result of [`paths`].
fn check(syntax: &str, cases: &[(&str, &str, [&str; 2])]) {
    let types = "message X {} message Y {} enum E { Z = 0; }";
    let schema = |body| parse(&format!("syntax = '{syntax}'; message M {{ {body} }} {types}"));
    for (old, new, expected) in cases {
        assert_eq!(paths(&schema(new), &schema(old)), *expected, "{old} to {new}");
    }
}

#[test]
fn a_type_may_change_only_within_its_encoding() {
    let cases = [
        ("bool a = 1; E b = 2; bytes c = 3;", "E x = 1; uint64 y = 2; string z = 3;", ["", ""]),
        ("float a = 1; sint64 b = 2;", "fixed32 a = 1; int64 b = 2;", ["M.a M.b"; 2]),
        ("X a = 1; X b = 2;", "Y a = 1; bytes b = 2;", ["M.a M.b"; 2]),
        ("map<int32, X> a = 1;", "map<int64, X> renamed = 1;", ["", ""]),
        ("map<int32, X> a = 1;", "map<string, X> a = 1;", ["M.a"; 2]),
        ("map<int32, X> a = 1;", "int32 b = 2;", ["", ""]),
        ("E a = 1; optional X b = 2;", "repeated E a = 1; repeated X b = 2;", ["", ""]),
        ("optional double a = 1;", "repeated double a = 1;", ["M.a"; 2]),
        ("message N { M m = 1; }", "", ["M.N", ""]),
    ];
    check("proto3", &cases);
}

#[test]
fn a_oneof_keeps_its_fields_and_takes_no_others() {
    let both = "oneof o { X a = 1; X b = 2; }";
    let cases = [
        ("X a = 1; X b = 2;", both, ["M.a M.b", ""]),
        ("optional X a = 1;", both, ["", ""]),
        ("oneof p { X a = 1; X b = 2; }", both, ["", ""]),
        ("oneof o { X a = 1; }", both, ["", "M.b"]),
        ("oneof o { X a = 1; } X b = 2;", both, ["M.b", "M.b"]),
    ];
    check("proto3", &cases);
}

#[test]
fn required_fields_neither_come_nor_go() {
    let cases = [
        ("required X a = 1;", "required X b = 2;", ["M.a M.b", "M.b M.a"]),
        ("optional X a = 1;", "required X a = 1;", ["M.a", ""]),
        ("optional group G = 1 {}", "", ["", ""]),
        ("optional group G = 1 {}", "optional group G = 1 { required X a = 1; }", ["M.G.a"; 2]),
    ];
    check("proto2", &cases);
}

#[test]
fn another_package_or_form_is_compatible() {
    let (text, base64) = SAMPLES[0];
    assert_eq!(paths(&parse(&text.replace("io.shop", "store")), &parse(base64)), ["", ""]);
}

#[test]
fn a_change_in_a_referenced_file_is_found() {
    let order = proto3("import 'money.proto'; message Order { m.Money a = 1; m.Money b = 2; }");
    let [new, old] = ["string", "int64"].map(|cents| {
        let money =
            format!("message Money {{ {cents} cents = 1; }} message U {{ {cents} u = 1; }}");
        try_parse(&order, &[("money.proto", &proto3(&format!("package m; {money}")))]).unwrap()
    });
    for direction in [Direction::Backward, Direction::Forward] {
        let found = new.incompatibilities(&old, direction);
        assert_eq!(
            found.iter().map(ToString::to_string).collect::<Vec<_>>(),
            ["Money.cents: field 1 (in the import \"money.proto\") is string in the new \
              schema, but int64 in the old schema. Keep the old type, and add a field with a new \
                 number"]
        );
    }
}
