//! Decodes a key or a value in a format that the user names, such as a big-endian integer.

use std::fmt::Write as _;
use std::str::FromStr;

use serde::Deserialize;
use serde::de::IgnoredAny;
use uuid::Uuid;

/// A format of keys or values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Decoder {
    /// UTF-8.
    Text,
    /// JSON, which is shown in one line and without `\u` escapes.
    Json,
    /// Any bytes, which are shown in hexadecimal.
    Hex,
    /// A signed big-endian integer of 1, 2, 4 or 8 bytes.
    Int,
    /// A big-endian IEEE 754 number of 4 or 8 bytes.
    Double,
    /// 16 bytes, or the text that Java's `UUIDSerializer` writes.
    Uuid,
}

/// A readable key or value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decoded {
    /// A string.
    Text(String),
    /// Any JSON value, in one line.
    Json(String),
}

/// The data is not in the decoder's format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it is not {0}")]
pub struct Undecodable(&'static str);

impl Decoded {
    /// The string or the JSON.
    pub fn text(&self) -> &str {
        let (Self::Text(text) | Self::Json(text)) = self;
        text
    }
}

impl Decoder {
    /// The names that [`Self::from_str`] accepts.
    pub const NAMES: [&str; 6] = ["text", "json", "hex", "int", "double", "uuid"];

    /// Decodes all of `data`.
    pub fn decode(self, data: &[u8]) -> Result<Decoded, Undecodable> {
        match self {
            Self::Text => match str::from_utf8(data) {
                Ok(text) => Ok(Decoded::Text(text.to_owned())),
                Err(_) => Err(Undecodable("text in UTF-8")),
            },
            Self::Json => json(data).ok_or(Undecodable("JSON")),
            Self::Hex => Ok(Decoded::Text(hex(data))),
            Self::Int => integer(data).ok_or(Undecodable("an integer of 1, 2, 4 or 8 bytes")),
            Self::Double => double(data).ok_or(Undecodable("a number of 4 or 8 bytes")),
            Self::Uuid => match Uuid::from_slice(data).or_else(|_| Uuid::try_parse_ascii(data)) {
                Ok(uuid) => Ok(Decoded::Text(uuid.to_string())),
                Err(_) => Err(Undecodable("a UUID")),
            },
        }
    }
}

impl FromStr for Decoder {
    type Err = serde::de::value::Error;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        Self::deserialize(serde::de::value::StrDeserializer::new(&name.to_ascii_lowercase()))
    }
}

/// Two digits for each byte.
pub fn hex(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(2 * bytes.len());
    for byte in bytes {
        let _ = write!(text, "{byte:02x}");
    }
    text
}

/// `text` without a byte order mark and white space before it.
pub(crate) fn json_start(text: &str) -> &str {
    text.trim_start_matches('\u{feff}').trim_ascii_start()
}

fn integer(data: &[u8]) -> Option<Decoded> {
    let (first, rest) = data.split_first()?;
    if !matches!(data.len(), 1 | 2 | 4 | 8) {
        return None;
    }

    let number = rest.iter().fold(i64::from(*first as i8), |high, low| high << 8 | i64::from(*low));
    Some(Decoded::Json(number.to_string()))
}

fn double(data: &[u8]) -> Option<Decoded> {
    let (text, is_finite) = if let Ok(bytes) = data.try_into() {
        let number = f32::from_be_bytes(bytes);
        (format!("{number:?}"), number.is_finite())
    } else {
        let number = f64::from_be_bytes(data.try_into().ok()?);
        (format!("{number:?}"), number.is_finite())
    };

    // JSON has no NaN and no infinity.
    Some(if is_finite { Decoded::Json(text) } else { Decoded::Text(text) })
}

/// Keeps the order of members and the digits of numbers, which a parsed value would lose.
fn json(data: &[u8]) -> Option<Decoded> {
    let mut rest = json_start(str::from_utf8(data).ok()?);
    serde_json::from_str::<IgnoredAny>(rest).ok()?;

    let mut line = String::with_capacity(rest.len());
    while let Some(start) = rest.find('"') {
        line.extend(rest[..start].split_ascii_whitespace());

        let (string, after) = rest[start..].split_at(string_length(&rest[start..]));
        // Half of a surrogate pair has no other form than its escape.
        match serde_json::from_str::<String>(string) {
            Ok(text) => line.push_str(&serde_json::Value::String(text).to_string()),
            Err(_) => line.push_str(string),
        }
        rest = after;
    }

    line.extend(rest.split_ascii_whitespace());
    Some(Decoded::Json(line))
}

/// The length of the valid JSON string at the start of `text`, with its quotes.
fn string_length(text: &str) -> usize {
    let bytes = text.as_bytes();
    let mut at = 1;
    while bytes[at] != b'"' {
        at += if bytes[at] == b'\\' { 2 } else { 1 };
    }
    at + 1
}
