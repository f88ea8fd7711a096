//! Shared code of the tests that generate the reference pages.
//!
//! Each of these tests has `generated_` in its name, and compares a file with the text that it
//! builds from the sources. `cargo xtask fix` runs them with `UPDATE` set, which rewrites the
//! files.

use std::fs;
use std::path::Path;

/// Fails unless the file at `path`, relative to the repository root, contains exactly `expected`.
pub fn assert_current(path: &str, expected: &str) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").join(path);
    if std::env::var_os("UPDATE").is_some() {
        fs::write(&file, expected).expect("the file can be written");
    }
    let found = fs::read_to_string(&file).unwrap_or_default();
    assert!(found == expected, "{path} is out of date: run `cargo xtask fix`");
}

/// A Markdown page of these headings, paragraphs and tables.
pub fn page(blocks: &[String]) -> String {
    let mut blocks: Vec<&str> = blocks.iter().map(|block| block.trim_end()).collect();
    blocks.push("This page is generated from the source code by `cargo xtask fix`.\n");
    blocks.join("\n\n")
}

/// A Markdown table. The cells are Markdown already.
pub fn table<const N: usize>(
    headings: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
) -> String {
    let mut lines = vec![format!("| {} |", headings.join(" | "))];
    lines.push(format!("|{}", "---|".repeat(N)));
    for row in rows {
        let cells = row.map(|cell| cell.replace('|', "\\|"));
        lines.push(format!("| {} |", cells.join(" | ")));
    }
    lines.join("\n")
}

/// A help text as one line of Markdown that ends with a full stop.
///
/// Text in backticks stays code. The name of a `gofka` command becomes a link, because other tests
/// require such code in the docs to be a complete command line.
pub fn prose(text: &str) -> String {
    let mut line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    if !line.is_empty() && !line.ends_with(['.', ':', '?']) {
        line.push('.');
    }
    let mut parts = Vec::new();
    let mut is_code = false;
    for part in line.split('`') {
        parts.push(match (is_code, part.starts_with("gofka ")) {
            (false, _) => escape(part),
            // The link check would take this for a link if it were in backticks.
            (true, false) if part.contains("](") => format!("<code>{}</code>", escape(part)),
            (true, false) => format!("`{part}`"),
            (true, true) => format!("[{}](commands.md)", escape(part)),
        });
        is_code = !is_code;
    }
    parts.concat()
}

fn escape(text: &str) -> String {
    text.replace('\\', "\\\\").replace('*', "\\*").replace('<', "\\<").replace("](", "]\\(")
}

#[test]
fn help_text_becomes_markdown() {
    assert_eq!(prose("Use * or\n `a*` <here>"), "Use \\* or `a*` \\<here>.");
    assert_eq!(prose("See `gofka user add`."), "See [gofka user add](commands.md).");
    assert_eq!(prose("`[a](b)`."), "<code>[a]\\(b)</code>.");
    let rows = [["a | b".to_owned()]];
    assert_eq!(table(["Values"], rows.into_iter()), "| Values |\n|---|\n| a \\| b |");
}
