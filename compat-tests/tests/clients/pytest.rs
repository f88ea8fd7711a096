//! Runs pytest in the environment that has gofka-python.

use std::process::Command;

use compat_tests::paths;
use compat_tests::setup::{self, Tool};

/// Installs `tools`, and returns the command for the tests in `directory`, below `compat-tests`.
pub(crate) fn command(directory: &str, tools: &[Tool]) -> Command {
    Tool::PythonPackage.ensure();
    for tool in tools {
        tool.ensure();
    }
    let mut python = Command::new(setup::newest_python());
    python.current_dir(paths::root().join("compat-tests").join(directory));
    python.env("GOFKA_BIN", paths::gofka()).env("COMPAT_TOOLS", paths::tools());
    python.args(["-B", "-m", "pytest", "-q", "-p", "no:cacheprovider"]);
    python
}

/// Runs that command with a temporary directory of its own, and fails if a test does.
pub(crate) fn passes(command: &mut Command) {
    let scratch = tempfile::tempdir().expect("a directory");
    compat_tests::process::passes(command.arg("--basetemp").arg(scratch.path().join("pytest")));
}
