//! Evaluates an expression for one record after another.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Instant;

use crate::compile::{PARTS, Program, compile};
use crate::decoder::{Decoded, json_start};
use crate::evaluate::{Evaluation, Outcome};
use crate::fields::Fields;
use crate::json::{self, JsonError};
use crate::mistake::Mistake;
use crate::skipped::Skipped;
use crate::value::Value;

/// A record with more headers is skipped, so a caller need pass only one more than this.
pub const HEADERS_MAX: usize = 10_000;

/// A key or a value, as far as its format is known.
#[derive(Clone, Copy, Debug)]
pub enum Data<'a> {
    /// The record has none.
    Null,
    /// A JSON object or array if it is one, else a string if it is UTF-8, else bytes.
    Bytes(&'a [u8]),
    /// The result of a schema or of a [`Decoder`](crate::Decoder).
    Decoded(&'a Decoded),
    /// The schema or the decoder has refused it, for this reason.
    Undecodable(&'a str),
}

/// What an expression sees.
#[derive(Clone, Copy, Debug)]
pub struct Record<'a> {
    /// The topic's name.
    pub topic: &'a str,
    /// The partition's index.
    pub partition: i32,
    /// The record's offset.
    pub offset: i64,
    /// In ms since 1970, or -1.
    pub timestamp: i64,
    /// It is ignored unless [`Filter::reads`] says otherwise.
    pub key: Data<'a>,
    /// Likewise.
    pub value: Data<'a>,
    /// Likewise. Of several with one name, the last counts.
    pub headers: &'a [(&'a [u8], Option<&'a [u8]>)],
}

/// A checked expression, and the count of the records that it had no result for.
pub struct Filter {
    program: Program,
    clock: fn() -> Instant,
    skipped: Skipped,
}

impl Filter {
    /// Parses and checks an expression, which can take 4 MiB of stack in an unoptimized build.
    /// `clock` limits the time of its loops.
    pub fn new(text: &str, clock: fn() -> Instant) -> Result<Self, Mistake> {
        Ok(Self { program: compile(text)?, clock, skipped: Skipped::default() })
    }

    /// Whether the expression uses this part of a record, such as `key`.
    pub fn reads(&self, part: &str) -> bool {
        self.program.fields.member(part).is_some()
    }

    /// The records so far for which the expression was neither true nor false.
    pub fn skipped(&self) -> &Skipped {
        &self.skipped
    }

    /// Whether the expression is true for `record`.
    pub fn matches(&mut self, record: &Record<'_>) -> bool {
        let parts = PARTS.map(|name| match self.program.fields.member(name) {
            Some(fields) => part(record, name, fields),
            None => Ok(Value::Null),
        });

        let result = Evaluation::new(&parts, self.clock).test(&self.program.root);
        result.unwrap_or_else(|reason| {
            self.skipped.add(&reason);
            false
        })
    }
}

fn part<'a>(record: &Record<'a>, name: &str, fields: &Fields) -> Outcome<Value<'a>> {
    match name {
        "key" => convert(record.key, fields).map_err(|problem| format!("the key {problem}")),
        "value" => convert(record.value, fields).map_err(|problem| format!("the value {problem}")),
        "headers" => headers(record, fields),
        "topic" => Ok(Value::Text(record.topic.into())),
        "partition" => Ok(Value::integer(record.partition)),
        "offset" => Ok(Value::integer(record.offset)),
        _ => Ok(Value::integer(record.timestamp)),
    }
}

fn headers<'a>(record: &Record<'a>, fields: &Fields) -> Outcome<Value<'a>> {
    if record.headers.len() > HEADERS_MAX {
        return Err(format!("there are more than {HEADERS_MAX} headers"));
    }

    let mut headers = BTreeMap::new();
    for (name, value) in record.headers {
        let name = String::from_utf8_lossy(name);
        if fields.member(&name).is_some() {
            headers.insert(name, value.map_or(Value::Null, Value::text_or_bytes));
        }
    }
    Ok(Value::Object(headers))
}

/// The error continues "the value".
fn convert<'a>(data: Data<'a>, fields: &Fields) -> Result<Value<'a>, String> {
    let plain = match data {
        Data::Undecodable(why) => return Err(format!("cannot be decoded: {why}")),
        Data::Null if !fields.is_whole => return Err("is null".to_owned()),
        Data::Null => Value::Null,
        Data::Decoded(decoded) => Value::Text(decoded.text().into()),
        Data::Bytes(bytes) => Value::text_or_bytes(bytes),
    };
    let json = match (data, &plain) {
        (Data::Decoded(Decoded::Json(json)), _) => Some(json.as_str()),
        (Data::Bytes(_), Value::Text(Cow::Borrowed(text))) => {
            Some(json_start(text)).filter(|text| text.starts_with(['{', '[']))
        }
        _ => None,
    };

    match json.map(|json| json::convert(json, fields)) {
        Some(Ok(value)) => Ok(value),
        Some(Err(JsonError::TooLarge)) => Err("has too many fields or levels".to_owned()),
        Some(Err(JsonError::Invalid)) | None if fields.is_whole => Ok(plain),
        Some(Err(JsonError::Invalid)) | None => Err("is not a JSON object".to_owned()),
    }
}
