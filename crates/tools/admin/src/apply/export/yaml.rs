//! Writes the lists of an export as YAML.

use std::fmt::Write as _;

use serde_json::Value;

use super::Item;

/// Words that some YAML parsers do not read as text.
const KEYWORDS: [&str; 9] = ["null", "true", "false", "yes", "no", "on", "off", "y", "n"];

/// An empty list is left out.
pub(super) fn list(name: &str, items: &[Item]) -> String {
    let mut text = if items.is_empty() { String::new() } else { format!("{name}:\n") };
    for item in items {
        for (index, (field, value)) in item.iter().enumerate() {
            let _ = write!(text, "  {} {field}:", if index == 0 { '-' } else { ' ' });
            if let Some(members) = value.as_object().filter(|members| !members.is_empty()) {
                for (key, member) in members {
                    let _ = write!(text, "\n      {}: {}", scalar(key), inline(member));
                }
            } else {
                let _ = write!(text, " {}", inline(value));
            }
            text.push('\n');
        }
    }
    text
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
