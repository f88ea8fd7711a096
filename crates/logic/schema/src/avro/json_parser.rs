//! Reads the JSON text of a schema or of a record.

use std::collections::HashMap;

use super::json::{Json, Members, java_double};
use crate::json_text::{self, Node, Unreadable};
use crate::types::InvalidSchema;

/// Reads a schema as Java's Avro does: comments are allowed, the last of two equal keys counts,
/// and `1.50` is the same number as `1.5`.
pub(super) fn parse_schema(text: &str) -> Result<Json, InvalidSchema> {
    parse(&without_comments(text), java_number, merge_equal_keys)
}

/// Reads a record. Numbers keep their digits, and objects keep repeated keys.
pub(super) fn parse_data(text: &str) -> Result<Json, InvalidSchema> {
    parse(text, str::to_owned, |members| members)
}

fn parse(
    text: &str,
    number: fn(&str) -> String,
    object: fn(Members) -> Members,
) -> Result<Json, InvalidSchema> {
    let parsed = json_text::parse(text, &|node| match node {
        Node::Null => Json::Null,
        Node::Bool(value) => Json::Bool(value),
        Node::Number(digits) => Json::Number(number(digits)),
        Node::String(text) => Json::String(text),
        Node::Array(items) => Json::Array(items),
        Node::Object(members) => Json::Object(object(members)),
    });
    parsed.map_err(|why| match why {
        Unreadable::TooDeep => InvalidSchema::TooLarge(format!("the text {why}")),
        Unreadable::Syntax(_) => InvalidSchema::Malformed(format!("the text {why}")),
    })
}

/// Replaces comments with spaces, which keeps the positions in errors.
fn without_comments(text: &str) -> String {
    let (mut code, mut at, mut is_in_string) = (text.as_bytes().to_vec(), 0, false);
    while at < code.len() {
        let comment = match &code[at..] {
            [b'/', b'/', ..] if !is_in_string => text[at..].find(['\n', '\r']),
            [b'/', b'*', ..] if !is_in_string => match text[at + 2..].find("*/") {
                Some(end) => Some(end + 4),
                None => break,
            },
            rest => {
                is_in_string ^= rest[0] == b'"';
                at += if rest[0] == b'\\' { 2 } else { 1 };
                continue;
            }
        };
        let end = comment.map_or(code.len(), |length| at + length);
        code[at..end].iter_mut().filter(|byte| **byte != b'\n').for_each(|byte| *byte = b' ');
        at = end;
    }
    String::from_utf8(code).expect("only whole characters were replaced")
}

/// Whether all of `text` is a JSON number.
pub(super) fn is_number(text: &str) -> bool {
    let digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let text = text.strip_prefix('-').unwrap_or(text);
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, "0"));
    digits(whole)
        && (whole == "0" || !whole.starts_with('0'))
        && digits(fraction)
        && digits(exponent.strip_prefix(['+', '-']).unwrap_or(exponent))
}

fn java_number(word: &str) -> String {
    match word.parse::<f64>() {
        Ok(number) if number.is_finite() && word.contains(['.', 'e', 'E']) => java_double(number),
        _ if word == "-0" => "0".to_owned(),
        _ => word.to_owned(),
    }
}

/// Keeps the first position and the last value of each key.
fn merge_equal_keys(members: Members) -> Members {
    let mut positions = HashMap::with_capacity(members.len());
    let mut merged = Members::with_capacity(members.len());
    for (key, value) in members {
        let position = *positions.entry(key.clone()).or_insert(merged.len());
        match merged.get_mut(position) {
            Some(member) => member.1 = value,
            None => merged.push((key, value)),
        }
    }
    merged
}
