//! Parses JSON one level at a time, which keeps the place and the digits of each value.

use serde_json::value::RawValue;

use super::node::{Lines, Node, Value};
use crate::Result;
use crate::apply::at_line;
use crate::record_json::Members;

pub(super) fn parse(text: &str) -> Result<Node> {
    // The first pass finds all errors, and limits the depth.
    let root = serde_json::from_str::<serde_json::Value>(text)
        .and_then(|_| convert(text.trim(), text, &Lines::new(text)));
    root.map_err(|error| at_line(error.line(), format!("this is not valid JSON: {error}")))
}

/// `json` is a part of `whole`.
fn convert(json: &str, whole: &str, lines: &Lines) -> serde_json::Result<Node> {
    let value = match json.as_bytes().first() {
        Some(b'{') => {
            let mut members = Vec::new();
            for (name, member) in serde_json::from_str::<Members<'_>>(json)?.0 {
                members.push((name, convert(member.get(), whole, lines)?));
            }
            Value::Table(members)
        }
        Some(b'[') => {
            let mut items = Vec::new();
            for item in serde_json::from_str::<Vec<&RawValue>>(json)? {
                items.push(convert(item.get(), whole, lines)?);
            }
            Value::List(items)
        }
        Some(b'"') => Value::Text(serde_json::from_str(json)?),
        Some(b't' | b'f') => Value::Bool(json == "true"),
        Some(b'n') => Value::Null,
        _ => Value::Number(json.to_owned()),
    };
    let line = lines.at(json.as_ptr().addr() - whole.as_ptr().addr());
    Ok(Node { line: line.into(), value })
}
