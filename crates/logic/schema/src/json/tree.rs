//! JSON that keeps the order of keys and the digits of numbers, which `serde_json::Value` loses.

use serde_json::{Number, Value};

use crate::json_text::{self, Node, Unreadable};
use crate::limits::TOTAL_BYTES_MAX;

#[derive(Debug)]
pub(super) enum Json {
    Null,
    Bool(bool),
    /// A number as it was written.
    Number(Box<str>),
    String(Box<str>),
    Array(Box<[Json]>),
    Object(Object),
}

#[derive(Debug)]
pub(super) struct Object {
    members: Box<[(Box<str>, Json)]>,
    /// The positions in `members`, in the order of their keys.
    sorted: Box<[usize]>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    Compact,
    /// Compact, with sorted keys.
    Sorted,
    /// Sorted, with one spelling for each number. Equal values get equal texts.
    Canonical,
    Indented,
}

impl Object {
    /// A repeated key keeps its first position and its last value, as in most JSON libraries.
    fn new(mut members: Vec<(Box<str>, Json)>) -> Self {
        let mut sorted: Vec<usize> = (0..members.len()).collect();
        sorted.sort_by_key(|&position| &members[position].0);
        let mut repeated = vec![false; members.len()];
        for pair in sorted.windows(2).rev() {
            if members[pair[0]].0 == members[pair[1]].0 {
                members.swap(pair[0], pair[1]);
                repeated[pair[1]] = true;
            }
        }
        if repeated.contains(&true) {
            let kept = members.into_iter().zip(repeated).filter(|(_, repeated)| !repeated);
            return Self::new(kept.map(|(member, _)| member).collect());
        }
        Self { members: members.into(), sorted: sorted.into() }
    }

    pub(super) fn get(&self, key: &str) -> Option<&Json> {
        let found = self.sorted.binary_search_by_key(&key, |&position| &self.members[position].0);
        Some(&self.members[self.sorted[found.ok()?]].1)
    }

    pub(super) fn members(&self) -> impl Iterator<Item = (&str, &Json)> {
        self.members.iter().map(|(key, value)| (&**key, value))
    }
}

impl Json {
    pub(super) fn parse(text: &str) -> Result<Self, Unreadable> {
        json_text::parse(text, &|node| match node {
            Node::Null => Self::Null,
            Node::Bool(value) => Self::Bool(value),
            Node::Number(digits) => Self::Number(digits.into()),
            Node::String(text) => Self::String(text.into()),
            Node::Array(items) => Self::Array(items.into()),
            Node::Object(members) => Self::Object(Object::new(
                members.into_iter().map(|it| (it.0.into(), it.1)).collect(),
            )),
        })
    }

    pub(super) fn get(&self, key: &str) -> Option<&Self> {
        match self {
            Self::Object(object) => object.get(key),
            _ => None,
        }
    }

    pub(super) fn as_str(&self) -> Option<&str> {
        match self {
            Self::String(text) => Some(text),
            _ => None,
        }
    }

    /// Converts to the type that the validator reads. A number beyond 64 bits is rounded.
    pub(super) fn to_value(&self) -> Value {
        match self {
            Self::Null => Value::Null,
            Self::Bool(value) => Value::Bool(*value),
            Self::Number(digits) => number(digits),
            Self::String(text) => Value::from(&**text),
            Self::Array(items) => items.iter().map(Self::to_value).collect(),
            Self::Object(object) => {
                object.members().map(|(key, value)| (key, value.to_value())).collect()
            }
        }
    }

    pub(super) fn print(&self, layout: Layout) -> String {
        let mut text = String::new();
        self.print_to(&mut text, layout, 0);
        text
    }

    fn print_to(&self, text: &mut String, layout: Layout, depth: usize) {
        let (brackets, entries): (_, Vec<(Option<&str>, &Self)>) = match self {
            Self::Array(items) => (['[', ']'], items.iter().map(|item| (None, item)).collect()),
            Self::Object(object) if matches!(layout, Layout::Sorted | Layout::Canonical) => {
                let members = object.sorted.iter().map(|&position| &object.members[position]);
                (['{', '}'], members.map(|(key, value)| (Some(&**key), value)).collect())
            }
            Self::Object(object) => {
                (['{', '}'], object.members().map(|(key, value)| (Some(key), value)).collect())
            }
            Self::Number(digits) if layout != Layout::Canonical => return text.push_str(digits),
            _ => return text.push_str(&self.to_value().to_string()),
        };
        let break_line = |text: &mut String, depth: usize| {
            // Indentation could make a deep and wide schema a hundred times larger.
            if layout == Layout::Indented && !entries.is_empty() && text.len() < TOTAL_BYTES_MAX {
                text.push('\n');
                text.push_str(&"  ".repeat(depth));
            }
        };
        text.push(brackets[0]);
        for (position, (key, value)) in entries.iter().enumerate() {
            if position > 0 {
                text.push(',');
            }
            break_line(text, depth + 1);
            if let Some(key) = key {
                text.push_str(&Value::from(*key).to_string());
                text.push_str(if layout == Layout::Indented { ": " } else { ":" });
            }
            value.print_to(text, layout, depth + 1);
        }
        break_line(text, depth);
        text.push(brackets[1]);
    }
}

/// The value of a number. JSON Schema counts `1.0` as the integer 1.
fn number(digits: &str) -> Value {
    if let Some(integer) = digits.parse().ok().and_then(Number::from_i128) {
        return Value::Number(integer);
    }
    let float = digits.parse::<f64>().unwrap_or_default().clamp(f64::MIN, f64::MAX);
    match Number::from_i128(float as i128) {
        Some(integer) if float.fract() == 0.0 => Value::Number(integer),
        _ => Value::from(float),
    }
}
