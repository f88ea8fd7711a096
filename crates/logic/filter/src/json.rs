//! Converts the needed fields of a JSON text to values, which borrow its strings.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use serde::de::{Error as _, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer as _};
use serde_json::value::RawValue;

use crate::fields::Fields;
use crate::number::Number;
use crate::value::Value;

/// Each level is read once more than the one above it.
const LEVELS_MAX: usize = 32;
/// The needed values of one text. Each takes about 100 bytes.
const VALUES_MAX: usize = 250_000;

/// Why a text gives no value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JsonError {
    Invalid,
    TooLarge,
}

pub(crate) fn convert<'a>(text: &'a str, fields: &Fields) -> Result<Value<'a>, JsonError> {
    let mut size = Size::default();
    let converted = Converter { fields, level: 0, size: &mut size }.convert(text.trim_ascii());

    converted.map_err(|_| if size.is_exceeded { JsonError::TooLarge } else { JsonError::Invalid })
}

#[derive(Default)]
struct Size {
    values: usize,
    is_exceeded: bool,
}

/// A string that is copied only if it has escapes.
#[derive(Deserialize)]
struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

struct Converter<'s> {
    fields: &'s Fields,
    level: usize,
    size: &'s mut Size,
}

impl Converter<'_> {
    fn convert(self, text: &str) -> serde_json::Result<Value<'_>> {
        self.size.values += 1;
        if self.size.values > VALUES_MAX || self.level > LEVELS_MAX {
            self.size.is_exceeded = true;
            return Err(serde_json::Error::custom("too large"));
        }

        Ok(match text {
            "null" => Value::Null,
            "true" | "false" => Value::Bool(text == "true"),
            _ if text.starts_with('"') => {
                let Text(string) = serde_json::from_str(text)?;
                Value::Text(string)
            }
            _ if text.starts_with(['{', '[']) => {
                let mut parser = serde_json::Deserializer::from_str(text);
                let value = parser.deserialize_any(self)?;
                parser.end()?;
                value
            }
            _ => match Number::parse(text) {
                // A double would lose digits of an integer beyond 128 bits.
                Some(Number::Double(_)) if !text.contains(['.', 'e', 'E']) => {
                    Value::Text(text.into())
                }
                Some(number) => Value::Number(number),
                None => return Err(serde_json::Error::custom("invalid number")),
            },
        })
    }

    fn inner<'s>(&'s mut self, fields: &'s Fields) -> Converter<'s> {
        Converter { fields, level: self.level + 1, size: self.size }
    }
}

impl<'a> Visitor<'a> for Converter<'_> {
    type Value = Value<'a>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object or an array")
    }

    fn visit_map<A: MapAccess<'a>>(mut self, mut object: A) -> Result<Value<'a>, A::Error> {
        let fields = self.fields;
        let mut members = BTreeMap::new();

        while let Some((Text(name), json)) = object.next_entry::<_, &RawValue>()? {
            if let Some(fields) = fields.member(&name) {
                let value = self.inner(fields).convert(json.get()).map_err(A::Error::custom)?;
                members.insert(name, value);
            }
        }
        Ok(Value::Object(members))
    }

    fn visit_seq<A: SeqAccess<'a>>(mut self, mut array: A) -> Result<Value<'a>, A::Error> {
        let fields = self.fields;
        let mut elements = Vec::new();

        while let Some(json) = array.next_element::<&RawValue>()? {
            elements.push(self.inner(fields).convert(json.get()).map_err(A::Error::custom)?);
        }
        Ok(Value::List(elements))
    }
}
