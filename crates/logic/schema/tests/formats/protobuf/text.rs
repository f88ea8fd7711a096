//! Parsing and printing, descriptors, and imports.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use gofka_schema::InvalidSchema;
use prost::Message as _;
use prost_reflect::prost_types::FileDescriptorProto;

use super::{SAMPLES, check_texts, parse, proto3, try_parse};

fn descriptor(base64: &str) -> FileDescriptorProto {
    FileDescriptorProto::decode(&*BASE64_STANDARD.decode(base64.replace('\n', "")).unwrap())
        .unwrap()
}

#[track_caller]
fn assert_malformed(text: &str, imports: &[(&str, &str)], expected: &str) {
    match try_parse(text, imports) {
        Err(InvalidSchema::Malformed(why)) => assert!(why.contains(expected), "{why}"),
        other => panic!("{text}: {:?}", other.map(|schema| schema.text())),
    }
}

#[test]
fn the_text_has_confluents_layout() {
    let money = proto3("package m; message Money {}");
    let order = proto3("package m; import 'money.proto'; message Order { m.Money price = 1; }");
    assert_eq!(
        try_parse(&order, &[("money.proto", &money)]).unwrap().text(),
        "syntax = \"proto3\";\npackage m;\n\nimport \"money.proto\";\n\n\
         message Order {\n  m.Money price = 1;\n}\n"
    );
    assert_eq!(parse(SAMPLES[0].0).text(), include_str!("orders.formatted.proto"));
}

#[test]
fn a_text_and_its_descriptor_from_protoc_are_one_schema() {
    for (text, base64) in SAMPLES {
        let (from_text, from_descriptor) = (parse(text), parse(base64));
        assert_eq!(from_text.identity(), from_descriptor.identity());
        check_texts(&from_text);
        check_texts(&from_descriptor);
        let windows = format!("\u{feff}\r\n{}", text.replace('\n', "\r\n\r\n"));
        assert_eq!(parse(&windows).text(), from_text.text());
    }
}

#[test]
fn every_form_keeps_the_positions_of_messages() {
    for (text, base64) in SAMPLES {
        let positions = |base64: &str| -> Vec<Vec<String>> {
            let messages = descriptor(base64).message_type.into_iter();
            let names = messages.map(|m| m.nested_type.into_iter().map(|n| n.name).chain([m.name]));
            names.map(|names| names.flatten().collect()).collect()
        };
        for form in [parse(text).text(), parse(text).normalized(), parse(base64).text()] {
            assert_eq!(positions(&parse(&form).serialized().unwrap()), positions(base64), "{form}");
        }
    }
}

#[test]
fn options_and_defaults_are_part_of_the_identity() {
    let changes = [
        (0, "\"PII\"", "\"PIN\""),
        (0, "\"SKU\"", "\"Sku\""),
        (0, "packed = false", "packed = true"),
        (0, "optional int64", "int64"),
        (0, "(stream Order)", "(Order)"),
        (1, "\\377", "\\376"),
        (1, "0.1", "0.2"),
        (1, "[more]: -3", "[more]: 3"),
        (1, "import public", "import"),
        (1, "300, 1000", "301, 1000"),
    ];
    for (sample, from, to) in changes {
        let text = SAMPLES[sample].0;
        assert_ne!(parse(&text.replace(from, to)).normalized(), parse(text).normalized(), "{from}");
    }
}

#[test]
fn normalizing_ignores_the_order_of_fields_but_not_of_messages() {
    let [a, b, c] = [
        "message A { map<int32, B> m = 1; map<bool, B> n = 2; int32 x = 3; } message B {}",
        "message A { int32 x = 3; map<bool, .B> n = 2; map<int32, B> m = 1; } message B {}",
        "message B {} message A { map<int32, B> m = 1; map<bool, B> n = 2; int32 x = 3; }",
    ]
    .map(|body| parse(&proto3(body)));
    assert_ne!(a.identity(), b.identity());
    assert_eq!(a.normalized(), b.normalized());
    assert_ne!(a.normalized(), c.normalized());
}

#[test]
fn texts_that_confluent_makes_from_descriptors_are_accepted() {
    let start = "package io.confluent.demo; import 'confluent/meta.proto'; message A {";
    let option = "[(confluent.field_meta) = { params [{ key: 'a', value: 'b' }] }]";
    let entry = "message MEntry { option map_entry = true; string key = 1; int32 value = 2; }";
    let explicit = parse(&proto3(&format!("{start} repeated A.MEntry m = 1 {option}; {entry} }}")));
    let map = parse(&proto3(&format!("{start} map<string, int32> m = 1 {option}; }}")));
    assert_eq!(explicit.identity(), map.identity());
    check_texts(&explicit);
}

#[test]
fn the_descriptor_has_defaults_that_other_runtimes_can_read() {
    let file = descriptor(&parse(SAMPLES[1].0).serialized().unwrap());
    let defaults = file.message_type[0].field.iter().filter_map(|f| f.default_value.as_deref());
    let expected = [r#"\001a\377\""#, "0.1", "1e300", "-inf", "SMALL", "é\n"];
    assert_eq!(defaults.collect::<Vec<_>>(), expected);
}

#[test]
fn a_single_extension_number_can_have_options() {
    let schema = parse("message A { extensions 5, 7 [verification = UNVERIFIED]; }");
    assert!(schema.text().contains("extensions 7 [verification = UNVERIFIED];"));
    check_texts(&schema);
}

#[test]
fn imports_can_be_descriptors_and_public() {
    let leaf = parse(&proto3("message Leaf { int32 id = 1; }")).serialized().unwrap();
    let forward = |to| format!("import public '{to}';");
    let imports = [("d", &*leaf), ("c", &forward("d")), ("b", &forward("c")), ("a", &forward("b"))];
    let schema = try_parse(&proto3("import 'a'; message M { Leaf leaf = 1; }"), &imports).unwrap();
    assert_eq!(schema.decode(&[0, 10, 2, 8, 7]).unwrap(), r#"{"leaf":{"id":7}}"#);
    let file = descriptor(&schema.serialized().unwrap());
    assert_eq!(file.dependency, ["a"]);
    assert_eq!(file.message_type[0].field[0].type_name(), ".Leaf");
}

#[test]
fn a_reference_takes_precedence_over_a_built_in_file() {
    let text = proto3("import 'google/type/date.proto'; message M { google.type.Date d = 1; }");
    let own = proto3("package google.type; message Date { int32 days = 1; }");
    let data = [0, 10, 2, 8, 7];
    assert_eq!(parse(&text).decode(&data).unwrap(), r#"{"d":{"year":7,"month":0,"day":0}}"#);
    let schema = try_parse(&text, &[("google/type/date.proto", &own)]).unwrap();
    assert_eq!(schema.decode(&data).unwrap(), r#"{"d":{"days":7}}"#);
}

#[test]
fn the_files_that_serializers_do_not_register_are_built_in() {
    let google = "calendar_period color date datetime dayofweek decimal expr fraction interval \
                  latlng localized_text money month phone_number postal_address quaternion \
                  timeofday";
    let others = ["confluent/types/decimal", "confluent/type/variant", "google/protobuf/api"];
    let names = google.split(' ').map(|n| format!("google/type/{n}")).chain(others.map(From::from));
    let imports: String = names.map(|name| ["import '", &name, ".proto';"].concat()).collect();
    let schema =
        parse(&proto3(&format!("{imports} message M {{ confluent.type.Decimal d = 1; }}")));
    let json = r#"{"d":{"value":"AQ==","precision":0,"scale":2}}"#;
    assert_eq!(schema.decode(&[0, 10, 5, 10, 1, 1, 24, 2]).unwrap(), json);
}

#[test]
fn an_error_names_its_cause() {
    let options = "import 'google/protobuf/descriptor.proto'; extend google.protobuf.FileOptions";
    let clash = format!("{options} {{ optional int32 a = 5000; optional string b = 5000; }}");
    for (text, expected) in [
        (" \n", "empty"),
        ("edition = \"2023\"; message A {}", "editions are not supported"),
        ("message A {\n optional int32 a = 1 }", "line 2, column 23: expected ';'"),
        ("message A {\n\n optional B b = 1; }", "line 3: name 'B' is not defined"),
        ("import 'Cargo.toml';", "\"Cargo.toml\" is not built in"),
        ("option (unknown) = 1;", "unknown"),
        ("message A { reserved 'a'; optional int32 a = 1; }", "A.a has a reserved name"),
        ("message A { reserved 1 to 5, 5; }", "overlap"),
        ("message A { option map_entry = true; }", "not a valid map entry"),
        ("package google.protobuf; message FileOptions { optional bool a = 1; }", "differs"),
        (&clash, "b has the number of another extension"),
        ("/* message A {}", "no closing"),
        ("nonsense", "neither .proto text nor"),
    ] {
        assert_malformed(text, &[], expected);
    }
    assert_malformed("import 'a';", &[("a", "import 'a';")], "imports itself");
    assert_malformed("import 'a';", &[("a", "message {}")], "in \"a\": line 1");
}

#[test]
fn a_descriptor_cannot_put_other_text_into_the_schema() {
    let mut file = descriptor(&parse("message A {}").serialized().unwrap());
    file.message_type[0].name = Some("A {} message B".to_owned());
    assert_malformed(&BASE64_STANDARD.encode(file.encode_to_vec()), &[], "is invalid");
    file.syntax = Some("editions".to_owned());
    assert_malformed(&BASE64_STANDARD.encode(file.encode_to_vec()), &[], "editions");
}
