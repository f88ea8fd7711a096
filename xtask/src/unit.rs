//! The unit and property tests of all crates but `compat-tests`, as `cargo test` would run them,
//! but two programs at a time: each waits for disks and timers most of its time.
//!
//! Called by `cargo xtask test`; the guard of instruction counts takes its program from here.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::test::FEATURES;
use crate::{parallel, step};

const PACKAGES: [&str; 4] = ["test", "--workspace", "--exclude", "compat-tests"];

/// Builds them, and gives cargo's message about each program.
pub(crate) fn build() -> Result<Vec<Value>, String> {
    let mut built = step::programs(&[&PACKAGES[..], &FEATURES, &["--no-run"]].concat())?;
    built.retain(|message| message["profile"]["test"] == true);
    Ok(built)
}

/// Runs those that were `built`, and the examples in comments.
pub(crate) fn run(built: &[Value]) -> Result<(), String> {
    let programs: Option<Vec<_>> = built.iter().map(program).collect();
    let mut programs = programs.ok_or("cargo has not named a test program")?;
    programs.sort_by(|(one, _), (other, _)| one.cmp(other));
    parallel::run(programs, 2)?;
    step::cargo("examples in comments", &[&PACKAGES[..], &FEATURES, &["--doc"]].concat(), &[])
}

fn program(message: &Value) -> Option<(String, Command)> {
    let package = Path::new(message["manifest_path"].as_str()?).parent()?;
    let source = Path::new(message["target"]["src_path"].as_str()?);
    let name = source.strip_prefix(package.parent()?).ok()?.display().to_string();
    // The same cases each time: `cargo test` alone looks for new ones.
    let seed = std::env::var("PROPTEST_RNG_SEED").unwrap_or_else(|_| "1".to_owned());
    let mut command = Command::new(message["executable"].as_str()?);
    command.current_dir(package).env("PROPTEST_RNG_SEED", seed);
    Some((name, command))
}
