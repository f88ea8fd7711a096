//! Reads the file of a schema, for `gofka schema` and `gofka apply`.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use gofka_core::config::encoding;
use gofka_core::user_messages;
use gofka_schema::Format;
use gofka_schema::limits::TEXT_BYTES_MAX;
use serde_json::Value;

use super::Definition;
use super::sample::is_sample;
use crate::{Result, fail};

/// Splits `SUBJECT[@VERSION]`.
pub fn split_version(text: &str) -> (&str, Option<i32>) {
    match text.rsplit_once('@') {
        Some((subject, word)) if word.eq_ignore_ascii_case("latest") => (subject, None),
        Some((subject, number)) if number.parse::<i32>().is_ok() => (subject, number.parse().ok()),
        _ => (text, None),
    }
}

pub fn format_named(name: &str) -> Result<Format, &'static str> {
    Format::from_name(name).ok_or("the format must be avro, protobuf or json")
}

/// The path `-` means standard input.
pub fn text_of(path: &Path) -> Result<String> {
    let failed = |error| user_messages::plain(&error);
    let input: Box<dyn Read> = if path.as_os_str() == "-" {
        Box::new(io::stdin())
    } else {
        Box::new(File::open(path).map_err(failed)?)
    };
    let mut bytes = Vec::new();
    if input.take(TEXT_BYTES_MAX as u64 + 1).read_to_end(&mut bytes).map_err(failed)?
        > TEXT_BYTES_MAX
    {
        return fail!("a schema may have at most {} MiB", TEXT_BYTES_MAX >> 20);
    }
    let text = encoding::text(&bytes);
    // Windows-1252 has letters where Latin-1 has control characters, and UTF-32 has zero bytes.
    if str::from_utf8(&bytes).is_err()
        && text.contains(|character| matches!(character, '\0' | '\u{80}'..='\u{9f}' | '\u{fffd}'))
    {
        return Err("the text is not UTF-8, UTF-16 or Latin-1; save the file as UTF-8".into());
    }
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

/// The content of a registry's response such as `{"schema": "...", "id": 1}`.
pub fn saved_response(text: &str) -> Option<Definition> {
    serde_json::from_str(text).ok().filter(|_| is_sample(text))
}

pub fn format_of(path: &Path, text: &str) -> Option<Format> {
    let is_named =
        |json: Value| ["record", "enum", "fixed"].iter().any(|kind| json["type"] == *kind);
    let is_avro = || serde_json::from_str(text).is_ok_and(is_named);
    match path.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase().as_str() {
        "avsc" | "avro" => Some(Format::Avro),
        "proto" => Some(Format::Protobuf),
        // JSON Schema has no such types.
        "json" if is_avro() => Some(Format::Avro),
        "json" => Some(Format::Json),
        _ => None,
    }
}
