//! A parsed value with its line, and typed access to the fields of a table.

use std::collections::BTreeMap;
use std::str::FromStr;

use gofka_core::config::nearest;

use crate::apply::{Line, at_line};
use crate::{Error, Result};

/// Has no `Debug`, because it may contain passwords.
#[derive(Clone)]
pub(crate) struct Node {
    pub(crate) line: Line,
    pub(crate) value: Value,
}

#[derive(Clone)]
pub(crate) enum Value {
    Null,
    Bool(bool),
    /// In JSON's notation, with all its digits.
    Number(String),
    Text(String),
    List(Vec<Node>),
    Table(Vec<(String, Node)>),
}

/// The offsets of a text's line breaks.
pub(super) struct Lines(Vec<usize>);

impl Lines {
    pub(super) fn new(text: &str) -> Self {
        Self(text.match_indices('\n').map(|(offset, _)| offset).collect())
    }

    pub(super) fn at(&self, offset: usize) -> usize {
        self.0.partition_point(|end| *end < offset) + 1
    }
}

impl Node {
    pub(crate) fn error(&self, why: impl Into<Error>) -> Error {
        at_line(self.line, why)
    }

    /// Names the file of this value and of all values in it.
    pub(crate) fn set_file(&mut self, file: &'static str) {
        self.line.file = file;
        match &mut self.value {
            Value::List(items) => items.iter_mut().for_each(|item| item.set_file(file)),
            Value::Table(members) => members.iter_mut().for_each(|(_, node)| node.set_file(file)),
            _ => {}
        }
    }

    /// A single value as text. `name` is its field, for the error.
    pub(crate) fn text(&self, name: &str) -> Result<String> {
        match &self.value {
            Value::Text(text) | Value::Number(text) => Ok(text.clone()),
            Value::Bool(value) => Ok(value.to_string()),
            Value::Null => Err(self.error(format!("{name} has no value"))),
            _ => Err(self.error(format!("{name} must be a single value, not a list or a table"))),
        }
    }

    pub(crate) fn members(&self, name: &str) -> Result<&[(String, Node)]> {
        match &self.value {
            Value::Table(members) => Ok(members),
            _ => Err(self.error(format!("{name} must be a table of names and values"))),
        }
    }

    /// This table, which may have only the `known` fields.
    pub(crate) fn fields(&self, what: &str, known: &[&'static str]) -> Result<Fields<'_>> {
        let members = self.members(what)?;
        for (index, (name, node)) in members.iter().enumerate() {
            if !known.contains(&name.as_str()) {
                let advice = match nearest(name, known.iter().copied()) {
                    Some(similar) => format!("did you mean {similar}?"),
                    None => format!("the fields are {}", known.join(", ")),
                };
                return Err(node.error(format!("{what} has an unknown field; {advice}")));
            }
            if members[..index].iter().any(|(earlier, _)| earlier == name) {
                return Err(node.error(format!("the field {name} is given twice")));
            }
        }
        Ok(Fields { line: self.line, members })
    }

    /// One line of JSON with sorted keys.
    pub(crate) fn to_json(&self) -> String {
        match &self.value {
            Value::Null => "null".to_owned(),
            Value::Bool(value) => value.to_string(),
            Value::Number(text) => shortest(text),
            Value::Text(text) => serde_json::json!(text).to_string(),
            Value::List(items) => {
                format!("[{}]", items.iter().map(Self::to_json).collect::<Vec<_>>().join(","))
            }
            Value::Table(members) => {
                let mut sorted = BTreeMap::new();
                for (name, node) in members {
                    sorted.insert(name, format!("{}:{}", serde_json::json!(name), node.to_json()));
                }
                format!("{{{}}}", sorted.into_values().collect::<Vec<_>>().join(","))
            }
        }
    }
}

/// The usual notation of a number, such as 1.5 for 1.50, unless that would round it.
fn shortest(number: &str) -> String {
    fn digits(number: &str) -> String {
        let mantissa = number.split(['e', 'E']).next().unwrap_or_default();
        mantissa.replace(['-', '.'], "").trim_matches('0').to_owned()
    }
    let usual = number.parse::<serde_json::Number>().ok().map(|parsed| parsed.to_string());
    usual
        .filter(|usual| number.contains(['.', 'e', 'E']) && digits(usual) == digits(number))
        .unwrap_or_else(|| number.to_owned())
}

/// `text`, or its digits if it is a whole number as Helm prints it, such as `6.048e+08`.
pub(crate) fn without_exponent(text: String) -> String {
    match text.parse::<f64>() {
        // Helm rounds the largest `i64` up by one, and the cast takes that back.
        Ok(number)
            if text.contains("e+") && number.fract() == 0.0 && number.abs() <= i64::MAX as f64 =>
        {
            (number as i64).to_string()
        }
        _ => text,
    }
}

/// A table with known fields. A field that is null counts as absent.
pub(crate) struct Fields<'a> {
    line: Line,
    members: &'a [(String, Node)],
}

impl<'a> Fields<'a> {
    pub(crate) fn get(&self, name: &str) -> Option<&'a Node> {
        let (_, node) = self.members.iter().find(|(field, _)| field == name)?;
        (!matches!(node.value, Value::Null)).then_some(node)
    }

    /// Whether the field is there, but has no value.
    pub(crate) fn is_null(&self, name: &str) -> bool {
        self.members.iter().any(|(field, _)| field == name) && self.get(name).is_none()
    }

    pub(crate) fn text(&self, name: &str) -> Result<Option<String>> {
        self.get(name).map(|node| node.text(name)).transpose()
    }

    pub(crate) fn required(&self, name: &str) -> Result<String> {
        let text = self.text(name)?.filter(|text| !text.is_empty());
        text.ok_or_else(|| at_line(self.line, format!("the field {name} is missing or empty")))
    }

    pub(crate) fn parsed<T>(&self, name: &str, parse: fn(&str) -> Result<T>) -> Result<Option<T>> {
        let Some(node) = self.get(name) else { return Ok(None) };
        let parsed = parse(&node.text(name)?);
        parsed.map(Some).map_err(|error| node.error(error.after(format_args!("{name}: "))))
    }

    pub(crate) fn count<T: FromStr + Default + Ord>(&self, name: &str) -> Result<Option<T>> {
        self.parsed(name, |text| {
            let count = text.parse().ok().filter(|count| *count > T::default());
            Ok(count.ok_or("expected a whole number above 0 and within Kafka's limit")?)
        })
    }

    pub(crate) fn flag(&self, name: &str) -> Result<bool> {
        let flag = self.parsed(name, |text| Ok(text.parse().or(Err("expected true or false"))?));
        Ok(flag?.unwrap_or(false))
    }

    pub(crate) fn list(&self, name: &str) -> Result<&'a [Node]> {
        match self.get(name) {
            None => Ok(&[]),
            Some(Node { value: Value::List(items), .. }) => Ok(items),
            Some(node) => Err(node.error(format!("{name} must be a list"))),
        }
    }

    /// A list of names, or one name. As in flags, a comma separates names too.
    pub(crate) fn names(&self, name: &str) -> Result<Vec<String>> {
        let items = match self.get(name) {
            Some(node @ Node { value: Value::Text(_), .. }) => std::slice::from_ref(node),
            _ => self.list(name)?,
        };
        let mut names = Vec::new();
        for item in items {
            names.extend(item.text(name)?.split(',').map(|part| part.trim().to_owned()));
        }
        Ok(names)
    }
}
