//! The values of expressions, and how they compare.
//!
//! A string is read as the number that it holds, because keys, headers and Protobuf's 64-bit
//! integers are strings.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::BTreeMap;

use crate::number::Number;

/// A longer string holds no number, because it may be compared with each element of a list.
const NUMBER_BYTES_MAX: usize = 80;

#[derive(Clone, Debug)]
pub(crate) enum Value<'a> {
    Null,
    Bool(bool),
    Number(Number),
    Text(Cow<'a, str>),
    Bytes(Cow<'a, [u8]>),
    List(Vec<Self>),
    Object(BTreeMap<Cow<'a, str>, Self>),
}

impl<'a> Value<'a> {
    pub(crate) fn integer(integer: impl Into<i128>) -> Self {
        Self::Number(Number::Integer(integer.into()))
    }

    pub(crate) fn text_or_bytes(bytes: &'a [u8]) -> Self {
        str::from_utf8(bytes).map_or(Self::Bytes(bytes.into()), |text| Self::Text(text.into()))
    }

    pub(crate) fn type_name(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Bool(_) => "boolean",
            Self::Number(_) => "number",
            Self::Text(_) => "string",
            Self::Bytes(_) => "binary value",
            Self::List(_) => "list",
            Self::Object(_) => "JSON object",
        }
    }

    /// The number that this is, or that it holds as a string.
    pub(crate) fn as_number(&self) -> Option<Number> {
        match self {
            Self::Number(number) => Some(*number),
            Self::Text(text) if text.len() <= NUMBER_BYTES_MAX => Number::from_string(text),
            _ => None,
        }
    }

    pub(crate) fn equals(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Null, Self::Null) => true,
            (Self::Text(left), Self::Text(right)) => left == right,
            (Self::List(left), Self::List(right)) => {
                left.len() == right.len() && left.iter().zip(right).all(|(a, b)| a.equals(b))
            }
            (Self::Object(left), Self::Object(right)) => {
                left.len() == right.len()
                    && left.iter().zip(right).all(|(a, b)| a.0 == b.0 && a.1.equals(b.1))
            }
            _ => self.compare(other) == Some(Ordering::Equal),
        }
    }

    pub(crate) fn compare(&self, other: &Self) -> Option<Ordering> {
        if let Some((left, right)) = self.as_number().zip(other.as_number()) {
            return left.compare(right);
        }

        match (self, other) {
            (Self::Bool(left), Self::Bool(right)) => Some(left.cmp(right)),
            (Self::Text(left), Self::Text(right)) => Some(left.cmp(right)),
            (Self::Bytes(left), Self::Bytes(right)) => Some(left.cmp(right)),
            // Bytes that happen to be UTF-8 have become a string.
            (Self::Text(left), Self::Bytes(right)) => Some(left.as_bytes().cmp(right)),
            (Self::Bytes(left), Self::Text(right)) => Some((**left).cmp(right.as_bytes())),
            _ => None,
        }
    }
}
