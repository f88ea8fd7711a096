//! Tests of Avro schemas and records.

mod compatibility;
mod data;
mod generate;
mod limits;
mod parsing;
mod properties;

use gofka_schema::{Direction, Format, Import, InvalidSchema, Schema};

fn try_parse(text: &str, imports: &[&str]) -> Result<Schema, InvalidSchema> {
    let imports: Vec<_> = imports.iter().map(|text| Import { name: "other", text }).collect();
    Schema::parse(Format::Avro, text, &imports)
}

#[track_caller]
fn parse(text: &str) -> Schema {
    try_parse(text, &[]).unwrap_or_else(|error| panic!("{text}: {error}"))
}

/// The text of a record with these fields, each of which is a name and the rest of the field.
fn record<N: AsRef<str>, T: AsRef<str>>(name: &str, fields: &[(N, T)]) -> String {
    let field = |(name, rest): &(N, T)| {
        format!(r#"{{"name":"{}","type":{}}}"#, name.as_ref(), rest.as_ref())
    };
    let fields: Vec<_> = fields.iter().map(field).collect();
    format!(r#"{{"type":"record","name":"{name}","fields":[{}]}}"#, fields.join(","))
}

/// Why `new` cannot read the data of `old`.
fn reasons(new: &Schema, old: &Schema) -> Vec<String> {
    new.incompatibilities(old, Direction::Backward).iter().map(ToString::to_string).collect()
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "`{text}` lacks `{part}`");
}
