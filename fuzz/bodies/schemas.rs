//! Any text as an Avro, Protobuf or JSON schema, and any bytes as a record of it. The stored and
//! the normalized text of a schema are stable, and what is encoded can be decoded.
//!
//! The first byte selects the format. The schema ends at the first zero byte, and the rest is used
//! both as a record's data and as JSON.

use gofka_schema::{Direction, Format, Schema};

/// A schema of each format, with one of its records as JSON.
const SEEDS: [(Format, &str, &str); 3] = [
    (
        Format::Json,
        r##"{"type":"object","required":["a"],"additionalProperties":false,"properties":{
            "a":{"type":"integer","minimum":1,"multipleOf":2},"b":{"$ref":"#/definitions/b"},
            "c":{"type":"array","items":{"oneOf":[{"enum":[1,null]},{"$ref":"#"}]},"maxItems":9}},
            "definitions":{"b":{"allOf":[{"pattern":"^x+$"},{"not":{"const":"y"}}]}}}"##,
        r#"{"a":4,"b":"xx","c":[null,{"a":2}]}"#,
    ),
    (
        Format::Protobuf,
        r#"syntax = "proto3"; package p; import "google/protobuf/timestamp.proto";
            option java_package = "q";
            message M { sint64 a = 1 [deprecated = true]; map<string, M> b = 2; repeated E c = 3;
            oneof o { bytes d = 4; google.protobuf.Timestamp e = 5; } optional double f = 6;
            reserved 8 to 9, 100; enum E { X = 0; Y = 1; } }"#,
        r#"{"a":"-5","b":{"k":{"d":"AQI="}},"c":["Y"],"e":"2020-01-02T03:04:05Z","f":1.5}"#,
    ),
    (
        Format::Avro,
        r#"{"type":"record","name":"R","namespace":"n","aliases":["Q"],"fields":[
            {"name":"a","type":["null","R"],"default":null},
            {"name":"b","type":{"type":"map","values":{"type":"array","items":"double"}}},
            {"name":"c","type":{"type":"enum","name":"E","symbols":["X","Y"]},"default":"X"},
            {"name":"d","type":{"type":"bytes","logicalType":"decimal","precision":5,"scale":2}},
            {"name":"e","type":{"type":"int","logicalType":"date"}},
            {"name":"f","type":{"type":"fixed","name":"F","size":2}}]}"#,
        r#"{"b":{"k":[1.5]},"c":"Y","d":12.5,"e":"2020-01-02","f":"ab"}"#,
    ),
];

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for (index, (format, text, json)) in (0..).zip(SEEDS) {
        let schema = Schema::parse(format, text, &[]).expect("a seed is valid");
        let data = schema.encode(json, None).expect("a seed is valid");
        for text in [text.to_owned()].into_iter().chain(schema.serialized()) {
            for record in [json.as_bytes(), &data] {
                seeds.push([&[index], text.as_bytes(), &[0], record].concat());
            }
        }
    }
    seeds
}

/// One input.
pub(crate) fn run(data: &[u8]) {
    let Some((index, rest)) = data.split_first() else { return };
    let (format, seed, _) = SEEDS[usize::from(*index) % SEEDS.len()];
    let mut parts = rest.splitn(2, |byte| *byte == 0);
    let [text, record] = [(); 2].map(|()| parts.next().unwrap_or_default());
    let check = || {
        let Ok(schema) = Schema::parse(format, &String::from_utf8_lossy(text), &[]) else { return };
        check_texts(&schema);
        let seed = Schema::parse(format, seed, &[]).expect("a seed is valid");
        for direction in [Direction::Backward, Direction::Forward] {
            schema.incompatibilities(&seed, direction);
        }
        check_record(&schema, record);
    };
    gofka_schema::on_large_stack(check).expect("no schema panics");
}

fn check_texts(schema: &Schema) {
    let parse = |text: &str| Schema::parse(schema.format(), text, &[]).expect(text);
    let (text, normalized) = (schema.text(), schema.normalized());
    assert_eq!(parse(&text).text(), text);
    assert_eq!(parse(&normalized).normalized(), normalized);
    for other in [schema.readable()].into_iter().chain(schema.serialized()) {
        assert_eq!(parse(&other).identity(), schema.identity());
    }
}

fn check_record(schema: &Schema, record: &[u8]) {
    if let Ok(json) = schema.decode(record) {
        assert!(!json.contains('\n'), "{json}");
    }
    if let Ok(data) = schema.encode(&String::from_utf8_lossy(record), None) {
        schema.decode(&data).expect("what is encoded can be decoded");
    }
}
