//! Asks the test programs of a build for their tests.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use serde_json::Value;

use crate::builds::Built;
use crate::step;

/// One test of one program.
#[derive(Clone, Debug)]
pub(super) struct Test {
    /// `PROGRAM NAME`, such as `cluster failover::a_test` or `gofka_core ids::tests::a_test`.
    pub(super) id: String,
    pub(super) program: Arc<Program>,
}

/// An executable with Rust's test harness.
#[derive(Debug)]
pub(super) struct Program {
    pub(super) executable: PathBuf,
    /// The directory of its package, in which cargo would run it.
    pub(super) directory: PathBuf,
    /// Whether it is one of the programs in `compat-tests/tests`.
    pub(super) is_black_box: bool,
}

impl Test {
    /// The name by which its program knows it.
    pub(super) fn name(&self) -> &str {
        self.id.split_once(' ').map_or(&self.id, |(_, name)| name)
    }

    /// Whether its id starts with one of `prefixes`.
    pub(super) fn is_among(&self, prefixes: &[&str]) -> bool {
        prefixes.iter().any(|prefix| self.id.starts_with(prefix))
    }
}

/// All tests of a build, in the order of their ids.
pub(super) fn list(built: &Built) -> Result<Vec<Test>, String> {
    let mut tests = Vec::new();
    for (name, program) in built.programs.iter().filter_map(test_program) {
        let mut command = Command::new(&program.executable);
        let listed = step::output(command.args(["--list", "--format=terse"]))?;
        let program = Arc::new(program);
        let test = |test| Test { id: format!("{name} {test}"), program: program.clone() };
        tests.extend(listed.lines().filter_map(|line| line.strip_suffix(": test")).map(test));
    }
    tests.sort_by(|one, other| one.id.cmp(&other.id));
    Ok(tests)
}

/// Reads cargo's message about an executable. `None` unless it is a test program.
fn test_program(message: &Value) -> Option<(&str, Program)> {
    let kind = message["target"]["kind"][0].as_str()?;
    if message["profile"]["test"] != true || kind == "bench" {
        return None;
    }
    let directory = Path::new(message["manifest_path"].as_str()?).parent()?.to_owned();
    let is_black_box = kind == "test" && directory.ends_with("compat-tests");
    let executable = message["executable"].as_str()?.into();
    Some((message["target"]["name"].as_str()?, Program { executable, directory, is_black_box }))
}
