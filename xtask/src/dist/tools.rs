//! The tools that build and test the packages. Those from PyPI are installed below the target
//! directory, at the versions of `xtask/packages/requirements.txt`. The others are the system's.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::platform::{Platform, System};
use crate::{builds, root, step, venv};

/// The programs that every platform needs, and where to get them.
const PROGRAMS: [(&str, &str); 7] = [
    ("git", "the package git"),
    ("make", "the package build-essential"),
    ("node", "Node.js 18 or later"),
    ("npm", "Node.js 18 or later, with npm"),
    ("python3", "Python 3.10 or later, with the package python3-venv"),
    ("shasum", "the package perl"),
    ("tar", "the package tar"),
];

/// The directory with the programs from PyPI, and their `python`.
pub(super) fn directory() -> PathBuf {
    home().join("bin")
}

pub(super) fn program(name: &str) -> PathBuf {
    directory().join(name)
}

fn home() -> PathBuf {
    builds::target().join("tools/dist")
}

/// Checks the system's programs, and installs the others unless they are there.
pub(super) fn install() -> Result<(), String> {
    for (program, source) in PROGRAMS {
        require(program, source)?;
    }
    venv::install(&home(), &root().join("xtask/packages/requirements.txt"))
}

/// Checks the programs that inspect and run the binary of a platform.
pub(super) fn require_for(platform: &Platform) -> Result<(), String> {
    if platform.system == System::Linux {
        require("readelf", "the package binutils")?;
    }
    let Some([qemu, _, libraries]) = platform.emulator() else { return Ok(()) };
    require(&qemu, "the package qemu-user")?;
    if Path::new(&libraries).join("lib/libc.so.6").exists() {
        return Ok(());
    }
    let architecture = if platform.architecture == "aarch64" { "arm64" } else { "amd64" };
    Err(format!("{libraries} has no C library: install the package libc6-{architecture}-cross"))
}

/// Fails unless `program` runs. `source` says what to install.
pub(super) fn require(program: &str, source: &str) -> Result<(), String> {
    let found = step::quietly(Command::new(program).arg("--version"));
    found.map_err(|_| format!("{program} is missing: install {source}"))
}

/// Runs a tool, and shows its output only if it fails.
pub(super) fn run(command: &mut Command) -> Result<(), String> {
    step::quietly(command).map_err(|output| format!("{command:?} failed:\n{output}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_tool_is_named_with_what_to_install() {
        let error = require("gofka-no-such-tool", "the package x").unwrap_err();
        assert_eq!(error, "gofka-no-such-tool is missing: install the package x");
        assert_eq!(require("git", "the package git"), Ok(()));
    }
}
