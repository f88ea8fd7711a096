//! Writes the lists of an export as YAML.

use std::fmt::Write as _;

use serde_json::Value;

/// The fields of one entry, in their order.
pub(super) type Item = Vec<(&'static str, Value)>;

/// Words that some YAML parsers do not read as text.
const KEYWORDS: [&str; 9] = ["null", "true", "false", "yes", "no", "on", "off", "y", "n"];

/// An empty list is left out.
pub(super) fn list(name: &str, items: &[Item]) -> String {
    let mut text = if items.is_empty() { String::new() } else { format!("{name}:\n") };
    for item in items {
        for (index, (field, value)) in item.iter().enumerate() {
            write_field(&mut text, if index == 0 { "  - " } else { "    " }, field, value);
        }
    }
    text
}

/// An empty table is left out.
pub(super) fn table(name: &str, item: &Item) -> String {
    let mut text = if item.is_empty() { String::new() } else { format!("{name}:\n") };
    for (field, value) in item {
        write_field(&mut text, "  ", field, value);
    }
    text
}

fn write_field(text: &mut String, prefix: &str, field: &str, value: &Value) {
    let _ = write!(text, "{prefix}{field}:");
    if let Some(members) = value.as_object().filter(|members| !members.is_empty()) {
        let indentation = " ".repeat(prefix.len() + 2);
        for (key, member) in members {
            let _ = write!(text, "\n{indentation}{}: {}", scalar(key), inline(member));
        }
    } else {
        let _ = write!(text, " {}", inline(value));
    }
    text.push('\n');
}

fn inline(value: &Value) -> String {
    match value {
        Value::String(text) => scalar(text),
        Value::Array(items) => {
            format!("[{}]", items.iter().map(inline).collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}

fn scalar(text: &str) -> String {
    let is_word = text.starts_with(|first: char| first.is_ascii_alphabetic())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-/".contains(&byte))
        && !KEYWORDS.iter().any(|keyword| keyword.eq_ignore_ascii_case(text));
    if is_word || text.parse::<i32>().is_ok_and(|number| number.to_string() == text) {
        return text.to_owned();
    }
    if !text.contains(needs_escape) {
        return format!("'{}'", text.replace('\'', "''"));
    }
    let mut quoted = String::new();
    for character in Value::from(text).to_string().chars() {
        if needs_escape(character) {
            let _ = write!(quoted, "\\u{:04x}", u32::from(character));
        } else {
            quoted.push(character);
        }
    }
    quoted
}

fn needs_escape(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}')
}
