//! Puts names and paths from schemas and records into messages, on one line of limited length.

const NAME_CHARS_MAX: usize = 200;
const PATH_BYTES_MAX: usize = 1000;
const LISTED_MAX: usize = 20;

/// The path of the whole record.
pub(super) const ROOT: &str = "$";

/// The start of a text that may be long.
pub(super) fn shortened(text: &str) -> String {
    match text.char_indices().nth(NAME_CHARS_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

/// The start of a text, as a JSON string.
pub(super) fn quoted(text: &str) -> String {
    serde_json::Value::from(shortened(text)).to_string()
}

/// The first items of a list, and the number of the others.
pub(super) fn listed(items: &[&str]) -> String {
    let shown: Vec<_> = items.iter().take(LISTED_MAX).map(|item| shortened(item)).collect();
    match items.len() - shown.len() {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

/// The step from an object to its property: `.name`, or `["first name"]`.
pub(super) fn property_step(name: &str) -> String {
    let short = shortened(name);
    let plain = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '$' | '@');
    if !short.is_empty() && short.chars().all(plain) {
        format!(".{short}")
    } else {
        format!("[{}]", quoted(name))
    }
}

/// Appends a step to a path. A very long path loses its start.
pub(super) fn joined(path: &str, step: &str) -> String {
    let path = format!("{path}{step}");
    let excess = path.len().saturating_sub(PATH_BYTES_MAX);
    match (excess..path.len()).find(|&start| path.is_char_boundary(start)) {
        Some(start) if start > 0 => format!("...{}", &path[start..]),
        _ => path,
    }
}
