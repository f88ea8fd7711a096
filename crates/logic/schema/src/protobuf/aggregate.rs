//! Formats the value of an option that is a message, such as `{ doc: "x" tags: ["PII"] }`.

use std::iter::Peekable;

use prost_reflect::prost_types::FileDescriptorProto;

use super::limits::{DEPTH_MAX, at_most, check_printed};
use super::{literal, visit};
use crate::types::InvalidSchema;

/// Formats all such values in a parsed file.
pub(super) fn format_all(file: &mut FileDescriptorProto) -> Result<(), InvalidSchema> {
    let mut bytes = 0;
    for option in visit::option_lists(file).into_iter().flatten() {
        at_most(option.name.len(), DEPTH_MAX, "parts in the name of an option")?;
        if let Some(value) = &mut option.aggregate_value {
            *value = format(value)?;
            bytes += value.len();
            check_printed(bytes)?;
        }
    }
    Ok(())
}

/// Puts each field on a line of its own. `fields` has no outer braces, and a space between tokens.
pub(super) fn format(fields: &str) -> Result<String, InvalidSchema> {
    let mut rest = fields;
    let tokens = std::iter::from_fn(|| {
        rest = rest.trim_start();
        let length = match rest.chars().next()? {
            '"' => literal::quoted_length(rest),
            _ => rest.find(' ').unwrap_or(rest.len()),
        };
        let token;
        (token, rest) = rest.split_at(length);
        Some(token)
    });
    let mut formatter = Formatter { tokens: tokens.peekable(), text: String::new() };
    formatter.items(None, 0)?;
    Ok(formatter.text)
}

struct Formatter<I: Iterator> {
    tokens: Peekable<I>,
    text: String,
}

impl<'a, I: Iterator<Item = &'a str>> Formatter<I> {
    /// Formats the fields of a message or the items of a list, up to the token `end`.
    fn items(&mut self, end: Option<&str>, depth: usize) -> Result<(), InvalidSchema> {
        let mut separator = "\n";
        while self.tokens.peek().copied() != end {
            self.text += separator;
            self.text += &"  ".repeat(depth + 1);
            if end != Some("]") {
                self.name()?;
            }
            self.value(depth + 1)?;
            self.tokens.next_if(|token| matches!(*token, "," | ";"));
            separator = ",\n";
        }
        self.tokens.next();
        if separator != "\n" {
            self.text += "\n";
            self.text += &"  ".repeat(depth);
        }
        Ok(())
    }

    fn name(&mut self) -> Result<(), InvalidSchema> {
        let mut token = self.next()?;
        if token == "[" {
            while token != "]" {
                self.text += token;
                token = self.next()?;
            }
        }
        self.text += token;
        self.text += ": ";
        self.tokens.next_if_eq(&":");
        Ok(())
    }

    fn value(&mut self, depth: usize) -> Result<(), InvalidSchema> {
        check_printed(self.text.len())?;
        let token = self.next()?;
        let (open, end, close) = match token {
            "{" => ('{', "}", '}'),
            "<" => ('{', ">", '}'),
            "[" => ('[', "]", ']'),
            _ => return self.scalar(token),
        };
        at_most(depth, DEPTH_MAX, "levels in the value of an option")?;
        self.text.push(open);
        self.items(Some(end), depth)?;
        self.text.push(close);
        Ok(())
    }

    fn scalar(&mut self, token: &'a str) -> Result<(), InvalidSchema> {
        if token.starts_with('"') {
            // Adjacent string literals are one string.
            let more = std::iter::from_fn(|| self.tokens.next_if(|next| next.starts_with('"')));
            let parts = std::iter::once(token).chain(more);
            let bytes: Vec<u8> =
                parts.flat_map(|part| literal::unescape(&part[1..part.len() - 1])).collect();
            self.text += &literal::quote(&bytes);
            return Ok(());
        }
        let mut token = token;
        if token == "-" {
            self.text += token;
            token = self.next()?;
        }
        // The parser writes all digits of a number such as 1e300.
        match token.parse::<f64>() {
            Ok(number) if token.contains('.') => self.text += &literal::float(number),
            _ => self.text += token,
        }
        Ok(())
    }

    fn next(&mut self) -> Result<&'a str, InvalidSchema> {
        let why = "the value of an option is incomplete. Write it as { name: value }";
        self.tokens.next().ok_or_else(|| InvalidSchema::Malformed(why.to_owned()))
    }
}
