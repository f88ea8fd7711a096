//! cargo-deny, which checks the licences, versions and sources of the dependencies.
//!
//! conda-forge has it prebuilt. Where no program for conda packages is installed, cargo compiles it
//! once, which takes some minutes.

use std::path::PathBuf;
use std::process::Command;

use super::conda::Package;
use super::{SetupError, cargo, once, run};
use crate::paths;

/// The name of the program, of its crate and of its conda package.
const NAME: &str = "cargo-deny";
/// `deny.toml` is written for this version.
const VERSION: &str = "0.19.0";

/// The program: the one in `PATH` if it has the right version, or else our own.
pub fn program() -> PathBuf {
    if is_in_path() { PathBuf::from(NAME) } else { home().join("prefix/bin").join(NAME) }
}

fn is_in_path() -> bool {
    let printed = Command::new(NAME).arg("--version").output();
    printed.is_ok_and(|it| {
        String::from_utf8_lossy(&it.stdout).split_whitespace().nth(1) == Some(VERSION)
    })
}

fn home() -> PathBuf {
    paths::tools().join(format!("{NAME}-{VERSION}"))
}

pub(super) fn install() -> Result<(), SetupError> {
    if is_in_path() { Ok(()) } else { once(&home(), &[], download_or_compile) }
}

fn download_or_compile() -> Result<(), SetupError> {
    let prefix = home().join("prefix");
    match (Package { name: NAME, version: VERSION }).download(&prefix) {
        Ok(()) => return Ok(()),
        Err(error) => eprintln!("{error}"),
    }
    eprintln!("Compiling {NAME} {VERSION} instead.");
    let build = tempfile::tempdir_in(home())?;
    let mut install = cargo(build.path());
    install.args(["install", "--quiet", "--locked", "--debug", "--version", VERSION, NAME]);
    run(install.env("CARGO_PROFILE_DEV_DEBUG", "0").arg("--root").arg(&prefix))
}
