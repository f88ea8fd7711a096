//! Tests of Protobuf schemas.
//!
//! Each `.base64` file holds the `FileDescriptorProto` that protoc made from the `.proto` file.

mod compatibility;
mod limits;
mod properties;
mod records;
mod text;

use gofka_schema::{Format, Import, InvalidSchema, Schema};

/// Files that use most of the language, as text and as descriptors.
const SAMPLES: [(&str, &str); 2] = [
    (include_str!("orders.proto"), include_str!("orders.base64")),
    (include_str!("legacy.proto"), include_str!("legacy.base64")),
];

fn try_parse(text: &str, imports: &[(&str, &str)]) -> Result<Schema, InvalidSchema> {
    let imports: Vec<_> = imports.iter().map(|&(name, text)| Import { name, text }).collect();
    Schema::parse(Format::Protobuf, text, &imports)
}

#[track_caller]
fn parse(text: &str) -> Schema {
    try_parse(text, &[]).expect(text)
}

fn proto3(body: &str) -> String {
    format!("syntax = \"proto3\"; {body}")
}

/// Checks what `Schema` documents about its texts.
#[track_caller]
fn check_texts(schema: &Schema) {
    let again = parse(&schema.text());
    assert_eq!(again.text(), schema.text());
    assert_eq!(again.identity(), schema.identity());
    assert_eq!(parse(&schema.serialized().unwrap()).identity(), schema.identity());
    let normalized = parse(&schema.normalized());
    assert_eq!(normalized.normalized(), schema.normalized());
    assert_eq!(normalized.identity(), schema.normalized());
}
