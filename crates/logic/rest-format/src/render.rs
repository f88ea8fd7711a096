//! Writes records as JSON, and as server-sent events.
//!
//! A record always takes one line, and no content makes a response invalid.

use std::fmt::Write as _;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::value::RawValue;

use crate::Error;
use crate::body::scan_json;
use crate::cursor::Cursor;
use crate::fetched::{Data, Item};
use crate::receipt::Receipt;

/// .NET refuses a whole document that is nested more than 64 levels deep.
const DEPTH_MAX: usize = 60;
/// Tells a browser how many milliseconds to wait before it reconnects.
pub const STREAM_START: &str = "retry: 1000\n\n";
pub const KEEP_ALIVE: &str = ": keep-alive\n\n";

/// How data is shown. Data that does not fit a format falls back to the one before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Format {
    Base64,
    Text,
    #[default]
    Json,
    Schema,
}

impl Format {
    pub const ALL: [Self; 4] = [Self::Base64, Self::Text, Self::Json, Self::Schema];

    pub fn name(self) -> &'static str {
        match self {
            Self::Base64 => "base64",
            Self::Text => "text",
            Self::Json => "json",
            Self::Schema => "schema",
        }
    }

    pub(crate) fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|format| format.name().eq_ignore_ascii_case(name))
    }
}

/// What a job has besides its record.
#[derive(Clone, Copy, Debug)]
pub struct Lock {
    pub receipt: Receipt,
    pub delivery_count: i16,
    /// In milliseconds since 1970.
    pub expires_at: i64,
}

/// Writes the records of one topic.
#[derive(Clone, Copy, Debug)]
pub struct Renderer<'a> {
    /// A valid name, which needs no escaping.
    pub topic: &'a str,
    pub format: Format,
}

impl Renderer<'_> {
    /// The response to a read.
    pub fn page(self, items: &[Item], next: &Cursor) -> String {
        let mut out = String::from(r#"{"records":["#);
        for item in items {
            open_element(&mut out);
            self.members(&mut out, item);
            out.push('}');
        }
        let _ = write!(out, r#"],"cursor":"{}"}}"#, next.encode());
        out
    }

    /// The response to a lease.
    pub fn jobs(self, items: &[Item], locks: &[Lock]) -> String {
        let mut out = String::from(r#"{"jobs":["#);
        for (item, Lock { receipt, delivery_count, expires_at }) in items.iter().zip(locks) {
            open_element(&mut out);
            self.members(&mut out, item);
            let _ = write!(out, r#","receipt":"{}""#, receipt.encode());
            let _ =
                write!(out, r#","delivery_count":{delivery_count},"expires_at":{expires_at}}}"#);
        }
        out + "]}"
    }

    /// The events that take a stream from `cursor` to `next`.
    pub fn events(self, items: &[Item], mut cursor: Cursor, next: &Cursor) -> String {
        let mut out = String::new();
        for (count, item) in (1..).zip(items) {
            cursor.advance(item.partition, item.offset + 1, item.leader_epoch);
            cursor.sample(item);
            let id = if count == items.len() { next } else { &cursor };
            let _ = write!(out, "id: {}\ndata: {{", id.encode());
            self.members(&mut out, item);
            out.push_str("}\n\n");
        }
        out
    }

    fn members(self, out: &mut String, item: &Item) {
        let Item { partition, offset, timestamp, .. } = item;
        let _ = write!(out, r#""topic":"{}","partition":{partition},"#, self.topic);
        let _ = write!(out, r#""offset":{offset},"timestamp":{timestamp}"#);
        // A key such as 12345678901234567890 must not become a number.
        let plain = self.format.min(Format::Text);
        push_data(out, "key", &item.key, plain);
        push_data(out, "value", &item.value, self.format);
        out.push_str(r#","headers":["#);
        for (name, value) in &item.headers {
            open_element(out);
            out.push_str(r#""key":"#);
            push_string(out, &String::from_utf8_lossy(name));
            push_data(out, "value", value, plain);
            out.push('}');
        }
        out.push(']');
        if let Some(error) = &item.error {
            out.push_str(r#","error":"#);
            push_string(out, error);
        }
    }
}

/// Moves a stream's position without a record. Some clients ignore an event without data.
pub fn cursor_event(cursor: &Cursor) -> String {
    format!("event: cursor\nid: {0}\ndata: {0}\n\n", cursor.encode())
}

/// The last event of a stream. Browsers use the name `error` for their own event.
pub fn failure_event(error: &Error) -> String {
    format!("event: failure\ndata: {}\n\n", error.to_json())
}

fn open_element(out: &mut String) {
    out.push_str(if out.ends_with('[') { "{" } else { ",{" });
}

fn push_string(out: &mut String, text: &str) {
    out.push_str(&serde_json::to_string(text).expect("any string can be written"));
}

fn push_data(out: &mut String, name: &str, data: &Data, format: Format) {
    let Some(bytes) = data.bytes() else {
        let _ = write!(out, r#","{name}":null,"{name}_format":null"#);
        return;
    };
    let _ = write!(out, r#","{name}":"#);
    let is_decoded = matches!(data, Data::Decoded(_));
    let used = match str::from_utf8(bytes) {
        Ok(text) if (is_decoded || format >= Format::Json) && can_embed(without_bom(text)) => {
            // In valid JSON, a line break can only be white space.
            out.extend(without_bom(text).split(['\r', '\n']));
            if is_decoded { Format::Schema } else { Format::Json }
        }
        Ok(text) if format >= Format::Text => {
            push_string(out, text);
            Format::Text
        }
        _ => {
            out.push('"');
            BASE64_STANDARD.encode_string(bytes, out);
            out.push('"');
            Format::Base64
        }
    };
    let _ = write!(out, r#","{name}_format":"{}""#, used.name());
}

/// Whether `text` is JSON that the usual parsers accept.
fn can_embed(text: &str) -> bool {
    // Python refuses an integer with thousands of digits.
    const DIGITS_MAX: usize = 300;
    if serde_json::from_str::<&RawValue>(text).is_err() || has_lone_surrogate(text) {
        return false;
    }
    let mut depth = 0;
    let mut digits = 0;
    scan_json(text.as_bytes()).filter(|(_, is_in_string)| !is_in_string).all(|(byte, _)| {
        match byte {
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth -= 1,
            _ => {}
        }
        digits = if byte.is_ascii_digit() { digits + 1 } else { 0 };
        depth <= DEPTH_MAX && digits <= DIGITS_MAX
    })
}

fn without_bom(text: &str) -> &str {
    text.trim_start_matches('\u{feff}')
}

/// JavaScript writes half an emoji in this way, and jq refuses it. `json` is valid.
fn has_lone_surrogate(json: &str) -> bool {
    let mut at = 0;
    let units = std::iter::from_fn(|| {
        let (length, unit) = match json.as_bytes().get(at..)? {
            [b'\\', b'u', ..] => (6, u16::from_str_radix(json.get(at + 2..at + 6)?, 16).ok()?),
            [b'\\', ..] => (2, 0),
            _ => (1, 0),
        };
        at += length;
        Some(unit)
    });
    json.contains("\\u") && char::decode_utf16(units).any(|decoded| decoded.is_err())
}
