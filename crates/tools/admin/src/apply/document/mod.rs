//! Parses YAML, TOML and JSON into one kind of tree.
//!
//! **Invariant:** no error quotes the text, because any part of it may be a password.

mod json;
mod node;
mod toml;
mod yaml;

use crate::Result;
pub(super) use node::{Fields, Node, Value, without_exponent};

/// The first line with content decides the syntax, so the file may have any name, or be a pipe.
pub(super) fn parse(text: &str) -> Result<Node> {
    let after_brace = text.trim_start().strip_prefix('{');
    if after_brace.is_some_and(|rest| rest.trim_start().starts_with(['"', '}'])) {
        return json::parse(text);
    }
    let mut lines = text.lines().map(str::trim);
    let first = lines.find(|line| !line.is_empty() && !line.starts_with('#')).unwrap_or_default();
    let is_toml = first.starts_with('[') || first.matches(['=', ':', '#']).next() == Some("=");
    if is_toml { toml::parse(text) } else { yaml::parse(text) }
}
