//! cargo-nextest, which runs each test in a process of its own.
//!
//! conda-forge has it prebuilt. Where no program for conda packages is installed, cargo compiles it
//! once, which takes some minutes.

use std::path::PathBuf;
use std::process::Command;

use super::system::succeeds;
use super::{SetupError, cargo, once, run};
use crate::paths;

/// `cargo xtask test` reads an output format that nextest may change, so the version is exact.
const VERSION: &str = "0.9.132";
const PROGRAM: &str = "cargo-nextest";

/// The program: the one in `PATH` if it has the right version, or else our own.
pub fn program() -> PathBuf {
    if is_in_path() { PathBuf::from(PROGRAM) } else { home().join("prefix/bin").join(PROGRAM) }
}

fn is_in_path() -> bool {
    let printed = Command::new(PROGRAM).arg("--version").output();
    printed.is_ok_and(|it| {
        String::from_utf8_lossy(&it.stdout).split_whitespace().nth(1) == Some(VERSION)
    })
}

fn home() -> PathBuf {
    paths::tools().join(format!("nextest-{VERSION}"))
}

pub(super) fn install() -> Result<(), SetupError> {
    if is_in_path() {
        return Ok(());
    }
    once(&home(), &[], || {
        let prefix = home().join("prefix");
        let conda =
            ["micromamba", "mamba", "conda"].into_iter().find(|it| succeeds(&[it, "--version"]));
        if let Some(conda) = conda {
            let mut create = Command::new(conda);
            create.args(["create", "--yes", "--quiet", "--override-channels", "-c", "conda-forge"]);
            match run(create.arg("--prefix").arg(&prefix).arg(format!("{PROGRAM}={VERSION}"))) {
                Ok(()) => return Ok(()),
                Err(error) => eprintln!("{error}"),
            }
        }
        eprintln!("Compiling {PROGRAM} {VERSION}. With micromamba in PATH, it is downloaded.");
        let build = tempfile::tempdir_in(home())?;
        let mut install = cargo(build.path());
        install.args(["install", "--quiet", "--locked", "--debug", "--version", VERSION, PROGRAM]);
        run(install.env("CARGO_PROFILE_DEV_DEBUG", "0").arg("--root").arg(&prefix))
    })
}
