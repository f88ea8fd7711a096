//! JSON Schema.

mod compatibility;
mod generated;
mod limits;
mod parsing;
mod records;

use gofka_schema::{Direction, Format, Import, InvalidSchema, Schema};
use serde_json::Value;

fn parse_with(text: &str, imports: &[(&str, &str)]) -> Result<Schema, InvalidSchema> {
    let imports: Vec<_> = imports.iter().map(|&(name, text)| Import { name, text }).collect();
    Schema::parse(Format::Json, text, &imports)
}

fn schema(value: &Value) -> Schema {
    parse_with(&value.to_string(), &[]).unwrap_or_else(|error| panic!("{value}: {error}"))
}

fn incompatibilities(old: &Value, new: &Value, direction: Direction) -> Vec<String> {
    let found = schema(new).incompatibilities(&schema(old), direction);
    found.iter().map(ToString::to_string).collect()
}

fn accepts(schema: &Schema, record: &str) -> bool {
    schema.encode(record, None).is_ok()
}

fn encode_error(schema: &Schema, record: &str) -> String {
    schema.encode(record, None).unwrap_err().0
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in {text:?}");
}
