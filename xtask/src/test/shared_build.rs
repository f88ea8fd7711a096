//! Checks that `cargo run`, `cargo xtask` and the tests use the same compiled libraries.

use std::process::Command;

use serde_json::Value;

use crate::builds::{self, Built};
use crate::step;

/// What `cargo run` and `cargo xtask` build.
const COMMANDS: [[&str; 3]; 2] = [["build", "--bin", "gofka"], ["build", "--package", "xtask"]];

pub(super) fn check(tests: &Built) -> Result<(), String> {
    let mut problems = Vec::new();
    for arguments in COMMANDS {
        let built = builds::compile(Command::new(step::cargo_program()).args(arguments))?;
        for library in not_shared(&built.libraries, &tests.libraries) {
            problems.push(format!("`cargo {}` compiles its own {library}", arguments.join(" ")));
        }
    }
    super::nothing(&problems).map_err(|problems| {
        format!("{problems}\nEnable the features that differ in crates/dev/features/Cargo.toml")
    })
}

/// The libraries that the tests compile in another way, which changes the hash in their file names.
fn not_shared(libraries: &[Value], of_tests: &[Value]) -> Vec<String> {
    let mut found = Vec::new();
    for library in libraries {
        let files = library["filenames"].as_array().and_then(|files| files.last());
        let is_same =
            |other: &Value| other["filenames"].as_array().and_then(|all| all.last()) == files;
        let name = library["target"]["name"].as_str().unwrap_or_default();
        let is_needed = of_tests.iter().any(|other| other["target"]["name"] == name);
        if is_needed && !of_tests.iter().any(is_same) {
            found.push(format!("{name}, with the features {}", library["features"]));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_library_with_another_hash_is_named() {
        fn library(name: &str, file: &str) -> Value {
            json!({"target": {"name": name}, "features": ["std"], "filenames": [file]})
        }
        let of_tests = [library("syn", "libsyn-1.rlib"), library("rand", "librand-1.rlib")];
        let libraries = [library("syn", "libsyn-1.rlib"), library("rand", "librand-2.rlib")];
        assert_eq!(not_shared(&libraries, &of_tests), [r#"rand, with the features ["std"]"#]);
        assert!(not_shared(&[library("xtask", "libxtask-1.rlib")], &of_tests).is_empty());
    }
}
