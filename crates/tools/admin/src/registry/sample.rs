//! Recognizes a sample record that is mistaken for a JSON Schema.

use gofka_schema::Format;
use serde_json::Value;

/// A JSON Schema has one of these keywords at its top, or one that begins with `$`.
const KEYWORDS: [&str; 14] = [
    "additionalProperties",
    "allOf",
    "anyOf",
    "const",
    "definitions",
    "enum",
    "if",
    "not",
    "oneOf",
    "patternProperties",
    "properties",
    "propertyNames",
    "required",
    "type",
];
const SAMPLE: &str = "this looks like a sample record, which as a JSON Schema would accept \
                      everything; if it is a schema, add \"type\" or \"$schema\" to it";

/// Refuses a record that is mistaken for a JSON Schema.
pub fn check_not_sample(format: Format, text: &str) -> Result<(), &'static str> {
    if format == Format::Json && is_sample(text) { Err(SAMPLE) } else { Ok(()) }
}

/// Whether `text` is an object that says nothing as a JSON Schema, and so accepts every record.
pub fn is_sample(text: &str) -> bool {
    let Ok(Value::Object(members)) = serde_json::from_str(text) else { return false };
    let is_keyword = |name: &String| name.starts_with('$') || KEYWORDS.contains(&name.as_str());
    !members.is_empty() && !members.keys().any(is_keyword)
}
