//! Checks that the inline commands in the documentation parse. Commands in code blocks are run by
//! `compat-tests/tests/operations/tour.rs`.

use std::fs;
use std::path::Path;

use crate::command_line::{is_command, understand};

/// The `gofka` commands with arguments that appear between backticks.
fn commands_in(document: &str) -> Vec<Vec<String>> {
    let code = document.lines().flat_map(|line| line.split('`').skip(1).step_by(2));
    let lines = code.filter(|code| code.starts_with("gofka ") && !code.contains('|'));
    lines.map(arguments).filter(|words| words.len() > 2 && is_command(&words[1])).collect()
}

/// The words that a shell passes to the command, without its redirections.
fn arguments(line: &str) -> Vec<String> {
    let words = shlex::split(line).unwrap_or_else(|| panic!("a quote is not closed: {line}"));
    words.into_iter().take_while(|word| !["<", ">"].contains(&word.as_str())).collect()
}

#[test]
fn the_commands_in_the_docs_parse() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    let mut understood = 0;
    for folder in ["docs/getting-started", "docs/guides", "docs/reference", "docs/design"] {
        for entry in fs::read_dir(root.join(folder)).unwrap() {
            let path = entry.unwrap().path();
            if path.extension().is_some_and(|extension| extension == "md") {
                for words in commands_in(&fs::read_to_string(&path).unwrap()) {
                    understand(&words)
                        .unwrap_or_else(|wrong| panic!("{}: {wrong}", path.display()));
                    understood += 1;
                }
            }
        }
    }
    assert!(understood > 10, "{understood}");
}
