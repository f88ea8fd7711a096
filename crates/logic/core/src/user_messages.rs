//! Messages for people, from the broker and the commands: lines on stderr, lists and error texts.
//!
//! This is the crate's only output. No state machine prints.

use std::io::{self, Write as _};
use std::process::ExitCode;

/// Prints a line on stderr, and ignores a closed stderr.
pub fn say(line: &str) {
    let _ = writeln!(io::stderr(), "{line}");
}

/// Prints the problems on stderr, one per line, and returns exit code 1.
pub fn fail(problems: &[String]) -> ExitCode {
    for line in problems.iter().flat_map(|problem| problem.lines()) {
        say(&format!("gofka: {line}"));
    }
    ExitCode::from(1)
}

/// Lists the first `shown` names and counts the others, as in `a, b and 3 more`.
pub fn short_list(names: impl IntoIterator<Item = impl ToString>, shown: usize) -> String {
    let mut names = names.into_iter();
    let first: Vec<String> = names.by_ref().take(shown).map(|name| name.to_string()).collect();
    match names.count() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

/// An error of the operating system in words alone.
pub fn plain(error: &io::Error) -> String {
    let text = error.to_string();
    match text.find(" (os error ") {
        Some(end) => text[..end].to_owned(),
        None => text,
    }
}
