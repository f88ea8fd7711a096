//! Reads the JSON text of a schema or of a record.

use std::collections::HashMap;

use super::json::{Json, Members, java_double};
use crate::limits::NESTING_MAX;
use crate::types::InvalidSchema;

/// Reads a schema as Java's Avro does: comments are allowed, the last of two equal keys counts,
/// and `1.50` is the same number as `1.5`.
pub(super) fn parse_schema(text: &str) -> Result<Json, InvalidSchema> {
    Parser { text, at: 0, is_schema: true }.document()
}

/// Reads a record. Numbers keep their digits, and objects keep repeated keys.
pub(super) fn parse_data(text: &str) -> Result<Json, InvalidSchema> {
    Parser { text, at: 0, is_schema: false }.document()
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

struct Parser<'a> {
    text: &'a str,
    at: usize,
    is_schema: bool,
}

impl<'a> Parser<'a> {
    fn document(mut self) -> Result<Json, InvalidSchema> {
        self.text = self.text.trim_start_matches('\u{feff}');
        let value = self.value(0)?;
        if self.rest().is_empty() { Ok(value) } else { Err(self.expected("the end of the text")) }
    }

    /// Skips whitespace and comments, and returns what follows them.
    fn rest(&mut self) -> &'a str {
        loop {
            let rest = self.text[self.at..].trim_ascii_start();
            self.at = self.text.len() - rest.len();
            let comment_length = match rest.as_bytes() {
                [b'/', b'/', ..] if self.is_schema => rest.find(['\n', '\r']).or(Some(rest.len())),
                [b'/', b'*', ..] if self.is_schema => rest[2..].find("*/").map(|end| end + 4),
                _ => None,
            };
            let Some(length) = comment_length else { return rest };
            self.at += length;
        }
    }

    fn take(&mut self, token: char) -> bool {
        let found = self.rest().starts_with(token);
        self.at += usize::from(found);
        found
    }

    fn expected(&self, what: &str) -> InvalidSchema {
        let before = &self.text[..self.at];
        let line = before.matches('\n').count() + 1;
        let column = before.chars().rev().take_while(|character| *character != '\n').count() + 1;
        InvalidSchema::Malformed(format!(
            "the text is not valid JSON: expected {what} at line {line}, column {column}"
        ))
    }

    fn value(&mut self, depth: usize) -> Result<Json, InvalidSchema> {
        match self.rest().as_bytes().first() {
            Some(b'[' | b'{') if depth == NESTING_MAX => Err(InvalidSchema::TooLarge(format!(
                "the JSON is nested deeper than the limit of {NESTING_MAX} levels"
            ))),
            Some(b'[') => self.list(']', |parser| parser.value(depth + 1)).map(Json::Array),
            Some(b'{') => {
                let members = self.list('}', |parser| parser.member(depth + 1))?;
                Ok(Json::Object(if self.is_schema { merge_equal_keys(members) } else { members }))
            }
            Some(b'"') => self.string().map(Json::String),
            _ => self.literal(),
        }
    }

    fn list<T>(
        &mut self,
        close: char,
        entry: impl Fn(&mut Self) -> Result<T, InvalidSchema>,
    ) -> Result<Vec<T>, InvalidSchema> {
        self.at += 1;
        let mut entries = Vec::new();
        while !self.take(close) {
            if !entries.is_empty() && !self.take(',') {
                return Err(self.expected(&format!("',' or '{close}'")));
            }
            entries.push(entry(self)?);
        }
        entries.shrink_to_fit();
        Ok(entries)
    }

    fn member(&mut self, depth: usize) -> Result<(String, Json), InvalidSchema> {
        let key = self.string()?;
        if !self.take(':') {
            return Err(self.expected("':'"));
        }
        Ok((key, self.value(depth)?))
    }

    fn string(&mut self) -> Result<String, InvalidSchema> {
        let rest = self.rest();
        if !rest.starts_with('"') {
            return Err(self.expected("a key in double quotes"));
        }
        let mut strings = serde_json::Deserializer::from_str(rest).into_iter::<String>();
        let Some(Ok(string)) = strings.next() else {
            return Err(self.expected("a closed string with valid escapes and no line break"));
        };
        self.at += strings.byte_offset();
        Ok(string)
    }

    fn literal(&mut self) -> Result<Json, InvalidSchema> {
        let rest = self.rest();
        let is_part = |byte: &u8| byte.is_ascii_alphanumeric() || b"+-.".contains(byte);
        let word = &rest[..rest.bytes().take_while(is_part).count()];
        let value = match word {
            "null" => Json::Null,
            "true" => Json::Bool(true),
            "false" => Json::Bool(false),
            _ if !is_number(word) => return Err(self.expected("a value")),
            _ if self.is_schema => Json::Number(java_number(word)),
            _ => Json::Number(word.to_owned()),
        };
        self.at += word.len();
        Ok(value)
    }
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
