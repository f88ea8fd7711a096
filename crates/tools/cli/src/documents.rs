//! Checks that the inline commands in the documentation parse. Commands in code blocks are run by
//! `compat-tests/tests/operations/tour.rs`.

use std::fs;
use std::path::Path;

use crate::command_line::{is_command, understand};

/// The `gofka` commands with arguments that appear between backticks.
fn commands_in(document: &str) -> Vec<Vec<String>> {
    let code = document.lines().flat_map(|line| line.split('`').skip(1).step_by(2));
    let lines = code.filter(|code| code.starts_with("gofka ") && !code.contains('|'));
    let words = lines.map(|line| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>());
    words.filter(|words| words.len() > 2 && is_command(&words[1])).collect()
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
