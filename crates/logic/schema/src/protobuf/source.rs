//! Parses .proto text, after a scan that enforces the limits which the parser does not have.

use prost_reflect::prost_types::FileDescriptorProto;

use super::limits::{DEPTH_MAX, ELEMENTS_MAX, NAME_BYTES_MAX, at_most};
use super::literal;
use crate::limits::{NESTING_MAX, TEXT_BYTES_MAX};
use crate::types::InvalidSchema;

/// The error for a file that starts with `edition = ...`.
pub(super) fn editions_error() -> InvalidSchema {
    let why = "Protobuf editions are not supported. Use syntax = \"proto2\" or \"proto3\"";
    InvalidSchema::Malformed(why.to_owned())
}

/// The file as it is written: type names are not resolved, and options are not interpreted.
pub(super) fn parse(text: &str) -> Result<FileDescriptorProto, InvalidSchema> {
    let text = without_comments(text.trim_start_matches('\u{feff}'))?;
    if text.trim().is_empty() {
        return Err(InvalidSchema::Malformed("the schema is empty".to_owned()));
    }
    if text.trim_start().starts_with("edition") {
        return Err(editions_error());
    }
    match protox::file::File::from_source("", &literal::escape_unicode(&text)) {
        Ok(file) => Ok(file.into()),
        Err(error) if is_too_deep(&error) => Err(InvalidSchema::TooLarge(format!(
            "the schema exceeds the limit of {DEPTH_MAX} levels of nested messages"
        ))),
        Err(error) => {
            // Only the debug format has the position, as in `:3:14: expected ';'`.
            let located = format!("{error:?}");
            let why = match located.splitn(4, ':').collect::<Vec<_>>()[..] {
                ["", line, column, why] => format!("line {line}, column {column}:{why}"),
                _ => error.to_string(),
            };
            Err(InvalidSchema::Malformed(why))
        }
    }
}

/// Whether the parser has reached its limit on nesting.
fn is_too_deep(error: &protox::Error) -> bool {
    // Third-party error text: protox
    error.to_string().contains("recursion limit")
}

/// Replaces comments with spaces, which keeps the positions in errors, and checks the limits.
pub(super) fn without_comments(text: &str) -> Result<String, InvalidSchema> {
    let mut code = String::with_capacity(text.len());
    let mut counts = Counts::default();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let comment = comment_length(rest)?;
        let length = match first {
            '"' | '\'' => literal::quoted_length(rest),
            _ => comment.unwrap_or(first.len_utf8()),
        };
        let (piece, after) = rest.split_at(length);
        if comment.is_some() {
            code.extend(piece.chars().map(|c| if c == '\n' { c } else { ' ' }));
        } else {
            counts.add(first, length)?;
            if first == '[' {
                complete_range(&mut code);
            }
            code.push_str(piece);
        }
        rest = after;
    }
    Ok(code)
}

/// Turns `extensions 5` before options into `extensions 5 to 5`, which the parser needs there.
fn complete_range(code: &mut String) {
    let statement = code.trim_end();
    let before = statement.trim_end_matches(|c: char| c.is_ascii_digit());
    let number = &statement[before.len()..];
    let is_first =
        before.ends_with(char::is_whitespace) && before.trim_end().ends_with("extensions");
    if !number.is_empty() && (is_first || before.trim_end().ends_with(',')) {
        let end = format!(" to {number} ");
        code.push_str(&end);
    }
}

/// The length of the comment at the start of `text`. Option values can have comments with `#`.
fn comment_length(text: &str) -> Result<Option<usize>, InvalidSchema> {
    if text.starts_with("//") || text.starts_with('#') {
        return Ok(Some(text.find('\n').unwrap_or(text.len())));
    }
    let Some(comment) = text.strip_prefix("/*") else { return Ok(None) };
    let unclosed = || InvalidSchema::Malformed("a comment has no closing */".to_owned());
    Ok(Some(comment.find("*/").ok_or_else(unclosed)? + "/**/".len()))
}

#[derive(Default)]
struct Counts {
    depth: usize,
    elements: usize,
    /// The length of the names since the last punctuation.
    name_bytes: usize,
    /// The commas in this statement before its options.
    commas: usize,
    open_brackets: usize,
    /// The parser copies the options in `extensions 1, 2, 3 [...]` for each range.
    copied_bytes: usize,
}

impl Counts {
    fn add(&mut self, first: char, length: usize) -> Result<(), InvalidSchema> {
        if first.is_ascii_alphanumeric() || matches!(first, '_' | '.') {
            self.name_bytes += 1;
        } else if !first.is_whitespace() {
            self.name_bytes = 0;
        }
        match first {
            '{' | '<' | '[' => self.depth += 1,
            '}' | '>' | ']' => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
        self.elements += usize::from(matches!(first, ';' | ',' | '{'));
        match first {
            '[' => self.open_brackets += 1,
            ']' => self.open_brackets = self.open_brackets.saturating_sub(1),
            _ if self.open_brackets > 0 => {
                self.copied_bytes += length * self.commas.saturating_sub(1);
            }
            ',' => self.commas += 1,
            ';' | ':' | '{' | '}' => self.commas = 0,
            _ => {}
        }
        at_most(self.depth, NESTING_MAX, "levels of nesting")?;
        at_most(self.elements, ELEMENTS_MAX, "statements and list items")?;
        at_most(self.name_bytes, 4 * NAME_BYTES_MAX, "bytes in the names of one statement")?;
        at_most(self.copied_bytes, TEXT_BYTES_MAX / 4, "bytes in options of extension ranges")
    }
}
