//! Which schemas are accepted, and the texts that are returned for them.

use gofka_schema::InvalidSchema;

use super::{assert_contains, parse, record, try_parse};

const MONEY: &str =
    r#"{"type":"record","name":"Money","namespace":"shop","fields":[{"name":"n","type":"long"}]}"#;

#[test]
fn text_is_the_form_that_java_prints() {
    for (written, expected) in [
        (r#"{"type": "string", "doc": "dropped"}"#, r#""string""#),
        ("\u{feff}// License\r\n[ \"null\", /* or */\r\n\r\n\"int\" ]\r\n", r#"["null","int"]"#),
        (
            r#"{"z": [1.50, 1e7, 2e-4, 1e3], "avro.java.string": "String", "type": "string"}"#,
            r#"{"type":"string","z":[1.5,1.0E7,2.0E-4,1000.0],"avro.java.string":"String"}"#,
        ),
        (
            r#"{"aliases":["a.Old","b.Old"],"x":1,"size":2,"doc":"\u00e9\u001f",
                "name":"a.F","type":"fixed"}"#,
            concat!(
                r#"{"type":"fixed","name":"F","namespace":"a","doc":"é\u001F","size":2,"x":1,"#,
                r#""aliases":["Old","b.Old"]}"#
            ),
        ),
        (
            r#"{"type":"error","name":"R","namespace":"my-db.x","fields":[
                {"x":null,"aliases":["b"],"order":"IGNORE","default":"A","doc":"d","name":"größe",
                 "type":{"default":"A","symbols":["A"],"type":"enum","name":"E",
                         "namespace":"my-db.x"}},
                {"name":"e","type":{"type":"my-db.x.E"},"order":"ascending","doc":null},
                {"name":"f","type":{"type":"fixed","name":"F","namespace":"","size":1}},
                {"name":"g","type":["null",".F","my-db.x.R"]},
                {"name":"h","type":"double","default":"1"}]}"#,
            concat!(
                r#"{"type":"error","name":"R","namespace":"my-db.x","fields":[{"name":"größe","#,
                r#""type":{"type":"enum","name":"E","symbols":["A"],"default":"A"},"doc":"d","#,
                r#""default":"A","order":"ignore","aliases":["b"],"x":null},"#,
                r#"{"name":"e","type":"E"},"#,
                r#"{"name":"f","type":{"type":"fixed","name":"F","namespace":"","size":1}},"#,
                r#"{"name":"g","type":["null","F","R"]},"#,
                r#"{"name":"h","type":"double","default":1.0}]}"#
            ),
        ),
    ] {
        assert_eq!(parse(written).text(), expected);
        assert_eq!(parse(expected).text(), expected);
    }
}

#[test]
fn invalid_logical_types_and_defaults_are_kept() {
    for text in [
        r#"{"type":"string","logicalType":"varchar","maxLength":9}"#,
        r#"{"type":"string","logicalType":"date"}"#,
        r#"{"type":"int","logicalType":7}"#,
        r#"{"type":"bytes","logicalType":"decimal","precision":2,"scale":3}"#,
        &record("R", &[("a", r#""int","default":null"#)]),
    ] {
        assert_eq!(parse(text).text(), text);
    }
}

#[test]
fn normalizing_sorts_properties_and_aliases_but_not_fields() {
    let map = r#"{"type":"map","values":{"type":"int","q":1,"p":2}}"#;
    let rest = r#""default":{"y":1,"x":2},"n":{"b":1,"a":2},"m":0,"aliases":["d","c"]"#;
    let schema = parse(&record("R", &[("z", format!("{map},{rest}")), ("a", "\"int\"".into())]));
    let sorted = concat!(
        r#"{"type":"map","values":{"type":"int","p":2,"q":1}},"default":{"x":2,"y":1},"#,
        r#""aliases":["c","d"],"m":0,"n":{"a":2,"b":1}"#
    );
    assert_eq!(schema.normalized(), record("R", &[("z", sorted), ("a", "\"int\"")]));
    assert_ne!(schema.identity(), schema.normalized());
}

#[test]
fn the_readable_form_has_one_member_on_each_line() {
    let readable = parse(r#"{"type":"enum","name":"E","symbols":["A"],"x":{}}"#).readable();
    let lines = ["{", r#"  "type": "enum","#, r#"  "name": "E","#, r#"  "symbols": ["#];
    assert_eq!(readable, format!("{}\n    \"A\"\n  ],\n  \"x\": {{}}\n}}", lines.join("\n")));
}

#[test]
fn imported_types_stay_names() {
    let order = record("shop.Order", &[("total", MONEY)]);
    let refund = record("bank.Refund", &[("total", MONEY)]);
    let by_name = concat!(
        r#"{"type":"record","name":"Cart","namespace":"shop","#,
        r#""fields":[{"name":"total","type":"Money"}]}"#
    );
    for (written, expected) in [
        (r#"{"type": "shop.Money"}"#, r#""shop.Money""#),
        (r#"["shop.Order", "bank.Refund"]"#, r#"["shop.Order","bank.Refund"]"#),
        (&record("shop.Cart", &[("total", r#""shop.Money""#)]), by_name),
        (&record("shop.Cart", &[("total", MONEY)]), by_name),
    ] {
        assert_eq!(try_parse(written, &[&order, &refund]).unwrap().text(), expected);
    }
    let money = try_parse(r#""shop.Money""#, &[&order]).unwrap();
    assert_eq!(money.decode(&[4]).unwrap(), r#"{"n":2}"#);

    let error = try_parse(r#""shop.Order""#, &[&order, &MONEY.replace("long", "int")]).unwrap_err();
    assert_contains(&error.to_string(), r#"reference "other": shop.Money: the type has two"#);
}

#[test]
fn a_malformed_schema_is_refused_with_its_cause() {
    let int = r#""int""#;
    for (text, cause) in [
        ("", "EOF while parsing a value at line 1"),
        ("{\n\"type\":\"int\",}", "at line 2 column 14"),
        (r#""int" "int""#, "trailing characters"),
        ("7", "but it is 7"),
        (r#"{"name":"R"}"#, r#"needs the attribute "type""#),
        (r#"{"type":"array"}"#, r#"needs the attribute "items""#),
        (r#"{"type":"record","name":"R"}"#, r#"R: the record needs an array "fields""#),
        (&record("a.R", &[("f", r#""Missing""#)]), r#"a.R.f: the type "a.Missing" is not defined"#),
        (&record("R", &[("f", int), ("f", int)]), "R: Duplicate field name f"),
        (&record("R", &[("a-b", int)]), "a-b"),
        (&record("1R", &[("f", int)]), "1R"),
        (&record("int", &[("f", int)]), "primitive type"),
        (&record("R", &[("f", r#""int","order":"up""#)]), "R.f: \"order\" must be"),
        (&record("R", &[("f", record("R", &[("g", int)]))]), "defined again inside itself"),
        (r#"{"type":"enum","name":"E","symbols":["A","A"]}"#, "Duplicate enum symbol A"),
        (r#"{"type":"enum","name":"E","symbols":["A"],"default":"B"}"#, "default"),
        (r#"{"type":"fixed","name":"F","size":-1}"#, "size"),
        (r#"["int",{"type":"int","logicalType":"date"}]"#, "contains int twice"),
        (r#"["int",["null"]]"#, "contains another union"),
    ] {
        let Err(InvalidSchema::Malformed(why)) = try_parse(text, &[]) else { panic!("{text}") };
        assert_contains(&why, cause);
    }
}
