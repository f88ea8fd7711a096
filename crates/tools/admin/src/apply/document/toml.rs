//! Parses TOML. Dates and times become their text.

use toml::de::{DeTable, DeValue};

use super::node::{Lines, Node, Value};
use crate::Result;
use crate::apply::at_line;

pub(super) fn parse(text: &str) -> Result<Node> {
    let lines = Lines::new(text);
    // The library's full message would quote the line.
    let root = DeTable::parse(text).map_err(|error| {
        let line = lines.at(error.span().map_or(0, |span| span.start));
        at_line(line, format!("this is not valid TOML: {}", error.message()))
    })?;
    convert(&DeValue::Table(root.into_inner()), 0, &lines)
}

fn convert(value: &DeValue<'_>, offset: usize, lines: &Lines) -> Result<Node> {
    let line = lines.at(offset);
    let value = match value {
        DeValue::String(text) => Value::Text(text.to_string()),
        DeValue::Datetime(time) => Value::Text(time.to_string()),
        DeValue::Boolean(value) => Value::Bool(*value),
        DeValue::Integer(number) => {
            let number = i128::from_str_radix(number.as_str(), number.radix());
            let why = "the number is invalid or too large; put it in quotes";
            Value::Number(number.map_err(|_| at_line(line, why))?.to_string())
        }
        // JSON has neither inf nor nan.
        DeValue::Float(number) if number.as_str().contains('n') => Value::Null,
        DeValue::Float(number) => Value::Number(number.as_str().trim_start_matches('+').to_owned()),
        DeValue::Array(array) => {
            let items = array.iter().map(|item| convert(item.get_ref(), item.span().start, lines));
            Value::List(items.collect::<Result<_>>()?)
        }
        DeValue::Table(table) => {
            let mut members = Vec::new();
            for (name, member) in table {
                let node = convert(member.get_ref(), name.span().start, lines)?;
                members.push((name.get_ref().to_string(), node));
            }
            Value::Table(members)
        }
    };
    Ok(Node { line: line.into(), value })
}
