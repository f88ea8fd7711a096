//! The unit and property tests of all crates but `compat-tests`, as `cargo test` would run them,
//! but two programs at a time: each waits for disks and timers most of its time. The simulator's
//! do not, and run apart.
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
    parallel::run(programs(built, 0)?, 2)?;
    step::cargo("examples in comments", &[&PACKAGES[..], &FEATURES, &["--doc"]].concat(), &[])
}

/// Whether it is a test of the simulator: no delay changes what that sees.
pub(crate) fn is_simulation(message: &Value) -> bool {
    message["manifest_path"].as_str().is_some_and(|path| path.ends_with("gofka-sim/Cargo.toml"))
}

/// Runs them with the processor time that others leave.
pub(crate) fn run_niced(built: &[Value]) -> Result<(), String> {
    parallel::run(programs(built, 19)?, 1)
}

fn programs(built: &[Value], niceness: u8) -> Result<Vec<(String, Command)>, String> {
    let programs: Option<Vec<_>> = built.iter().map(|message| program(message, niceness)).collect();
    let mut programs = programs.ok_or("cargo has not named a test program")?;
    programs.sort_by(|(one, _), (other, _)| one.cmp(other));
    Ok(programs)
}

fn program(message: &Value, niceness: u8) -> Option<(String, Command)> {
    let package = Path::new(message["manifest_path"].as_str()?).parent()?;
    let source = Path::new(message["target"]["src_path"].as_str()?);
    let name = source.strip_prefix(package.parent()?).ok()?.display().to_string();
    // The same cases each time: `cargo test` alone looks for new ones.
    let seed = std::env::var("PROPTEST_RNG_SEED").unwrap_or_else(|_| "1".to_owned());
    let mut command = Command::new("nice");
    command.args(["-n", &niceness.to_string(), message["executable"].as_str()?]);
    command.current_dir(package).env("PROPTEST_RNG_SEED", seed);
    Some((name, command))
}
