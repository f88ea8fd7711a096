//! Records as JSON, in the form that `gofka consume` writes and `gofka produce` reads.

use std::borrow::Cow;
use std::fmt;

use gofka_filter::hex;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;

/// A record as a JSON object. Data that is not UTF-8 is written as `{"hex": "00ff"}`.
#[derive(Serialize, Deserialize, Debug, Default)]
#[serde(deny_unknown_fields, default)]
pub struct Record<'a> {
    pub topic: Option<Cow<'a, str>>,
    pub partition: Option<i32>,
    pub offset: Option<i64>,
    /// In ms since 1970.
    pub timestamp: Option<i64>,
    pub key: Option<Data<'a>>,
    pub value: Option<Data<'a>>,
    /// A list of pairs, because a header name can repeat.
    pub headers: Vec<(Cow<'a, str>, Option<Data<'a>>)>,
}

/// Bytes that are text, mostly.
#[derive(Debug, PartialEq, Eq)]
pub struct Data<'a>(pub Cow<'a, [u8]>);

impl<'a> Data<'a> {
    pub fn of(bytes: &'a [u8]) -> Self {
        Self(bytes.into())
    }
}

impl Serialize for Data<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match std::str::from_utf8(&self.0) {
            Ok(text) => serializer.serialize_str(text),
            Err(_) => serializer.collect_map([("hex", hex(&self.0))]),
        }
    }
}

impl<'de> Deserialize<'de> for Data<'_> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged, expecting = "expected text or {\"hex\": \"00ff\"}")]
        enum Form {
            Text(String),
            Binary { hex: String },
        }
        let bytes = match Form::deserialize(deserializer)? {
            Form::Text(text) => text.into_bytes(),
            Form::Binary { hex } => from_hex(&hex)
                .ok_or_else(|| serde::de::Error::custom(format!("{hex} is not hexadecimal")))?,
        };
        Ok(Self(bytes.into()))
    }
}

/// The bytes that pairs of hexadecimal digits stand for.
pub fn from_hex(digits: &str) -> Option<Vec<u8>> {
    let pairs = digits.as_bytes().chunks(2).map(|pair| {
        let pair = std::str::from_utf8(pair).ok().filter(|pair| pair.len() == 2)?;
        u8::from_str_radix(pair, 16).ok()
    });
    pairs.collect()
}

/// The members of an object, in their order and with repeated names.
pub struct Members<'a>(pub Vec<(String, &'a RawValue)>);

impl<'de> Deserialize<'de> for Members<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Members<'de> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some(member) = map.next_entry()? {
            self.0.push(member);
        }
        Ok(self)
    }
}
