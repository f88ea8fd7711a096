//! No product code decides on the text of an error message, so rewording one changes no behaviour.
//!
//! The check goes by names, and misses a message in a variable such as `text`. If a third-party
//! library gives nothing but text, put [`EXCEPTION`] and the library's name above the line.

use super::SourceFile;

const EXCEPTION: &str = "// Third-party error text: ";

const COMPARISONS: [&str; 7] = [
    ".contains(\"",
    ".starts_with(",
    ".ends_with(",
    ".strip_prefix(",
    ".strip_suffix(",
    " == \"",
    " != \"",
];

/// The last word in the name of a variable, field or method that has an error or its message.
const ERROR_NAMES: [&str; 8] =
    ["why", "error", "err", "e", "problem", "message", "reason", "cause"];

/// Calls that return the same text.
const ADAPTERS: [&str; 5] =
    [".as_str()", ".trim()", ".to_lowercase()", ".as_deref()", ".unwrap_or_default()"];

pub(super) fn check(files: &[SourceFile]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files.iter().filter(|file| is_product(file)) {
        let mut is_excepted = false;
        for (number, line) in joined_lines(&file.text) {
            if line.starts_with("//") {
                is_excepted |= line.starts_with(EXCEPTION);
            } else if !std::mem::take(&mut is_excepted) && compares_error_text(&line) {
                complaints.push(format!(
                    "{}:{number}: decides on the text of an error; use a typed error, or, if a \
                     library gives only text, write `{EXCEPTION}LIBRARY` above",
                    file.path
                ));
            }
        }
    }
    complaints
}

fn is_product(file: &SourceFile) -> bool {
    let path = &file.path;
    let is_test = file.is_test() || path.contains("_tests/");
    file.has_extension("rs") && super::is_in_product(path) && !is_test
}

/// The numbered lines before the module of unit tests. A chain of calls is one line.
fn joined_lines(text: &str) -> Vec<(usize, String)> {
    let mut lines: Vec<(usize, String)> = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        let opens_module = line.starts_with("mod ") && line.ends_with('{');
        match (lines.last_mut(), line.trim()) {
            (Some((_, last)), _) if opens_module && last == "#[cfg(test)]" => break,
            (Some((_, last)), line) if line.starts_with('.') => last.push_str(line),
            (_, line) => lines.push((number, line.to_owned())),
        }
    }
    lines
}

fn compares_error_text(line: &str) -> bool {
    let mut comparisons = COMPARISONS.iter().flat_map(|text| line.match_indices(text));
    comparisons.any(|(at, _)| ends_with_error_text(&line[..at]))
}

fn ends_with_error_text(mut code: &str) -> bool {
    while let Some(shorter) = ADAPTERS.iter().find_map(|call| code.strip_suffix(call)) {
        code = shorter;
    }
    let is_error = |word: &str| ERROR_NAMES.contains(&word);
    let is_separator = |c: char| !c.is_alphanumeric();
    let formatted = code.strip_suffix(')').and_then(|code| code.rsplit_once("format!("));
    if let Some((_, arguments)) = formatted.filter(|(_, arguments)| !arguments.contains(')')) {
        return arguments.split(is_separator).any(is_error);
    }
    let last_word = code.trim_end_matches("()").rsplit(is_separator).next();
    code.ends_with(".to_string()") || last_word.is_some_and(is_error)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(path: &str, text: &str) -> Vec<String> {
        let complaints = check(&[SourceFile { path: path.into(), text: text.into() }]);
        complaints.iter().map(|it| it.split(':').nth(1).unwrap().to_owned()).collect()
    }

    fn lines(text: &str) -> Vec<String> {
        found("crates/tools/cli/src/a.rs", text)
    }

    #[test]
    fn comparisons_of_an_errors_text_are_found() {
        for code in [
            r#"if why.contains("Alter permission") {"#,
            r#"Err(failed) if failed.to_string().contains("limit") => {"#,
            r#"format!("{error:#}").ends_with(SUFFIX)"#,
            r#"format!("{:?}", e).starts_with("Io")"#,
            r#"cause == "Success""#,
            r#"error.message() != "none""#,
            "response.error_message.as_deref().unwrap_or_default().strip_prefix(PREFIX)",
            "problem\n    .to_lowercase()\n    .strip_suffix(')')",
        ] {
            assert_eq!(lines(code), ["1"], "{code}");
        }
    }

    #[test]
    fn other_comparisons_pass() {
        for code in [
            r#"name.starts_with("__")"#,
            r#"mirror.contains("a") || error.path.ends_with(".log")"#,
            r#"message.full_name().strip_prefix("google.")"#,
            "RETRIABLE.contains(&error) || error == Error::Timeout",
            r#"format!("{host}:{port}") == "a:1""#,
            r#"// why.contains("a")"#,
        ] {
            assert!(lines(code).is_empty(), "{code}");
        }
    }

    #[test]
    fn an_exception_covers_the_next_line_only() {
        let code = "why.contains(\"a\");\n";
        assert_eq!(lines(&format!("{EXCEPTION}protox\n// has no kinds.\n{code}{code}")), ["4"]);
        assert_eq!(lines(&format!("{EXCEPTION}\n{code}")), ["2"]);
    }

    #[test]
    fn tests_are_exempt() {
        let code = "why.contains(\"a\");\n";
        assert!(lines(&format!("#[cfg(test)]\nmod tests {{\n{code}")).is_empty());
        assert_eq!(lines(&format!("#[cfg(test)]\nmod tests;\n{code}")), ["3"]);
        for path in [
            "crates/tools/cli/tests/a.rs",
            "crates/tools/cli/src/a_tests/b.rs",
            "compat-tests/src/a.rs",
        ] {
            assert!(found(path, code).is_empty(), "{path}");
        }
    }
}
