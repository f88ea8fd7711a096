//! Programs that add a command to cargo: cargo-nextest and cargo-deny.
//!
//! conda-forge has them prebuilt. Where no program for conda packages is installed, cargo compiles
//! each once, which takes some minutes.

use std::path::PathBuf;
use std::process::Command;

use super::conda::Package;
use super::{SetupError, cargo, once, run};
use crate::paths;

/// `cargo xtask test` reads an output format that nextest may change, so the version is exact.
pub(super) const NEXTEST: Plugin = Plugin { name: "cargo-nextest", version: "0.9.132" };
/// `deny.toml` is written for this version.
pub(super) const DENY: Plugin = Plugin { name: "cargo-deny", version: "0.19.0" };

/// cargo-nextest, which runs each test in a process of its own.
pub fn nextest() -> PathBuf {
    NEXTEST.program()
}

/// cargo-deny, which checks the licences, versions and sources of the dependencies.
pub fn cargo_deny() -> PathBuf {
    DENY.program()
}

pub(super) struct Plugin {
    /// The name of the program, of its crate and of its conda package.
    name: &'static str,
    version: &'static str,
}

impl Plugin {
    /// The program: the one in `PATH` if it has the right version, or else our own.
    fn program(&self) -> PathBuf {
        if self.is_in_path() {
            PathBuf::from(self.name)
        } else {
            self.home().join("prefix/bin").join(self.name)
        }
    }

    fn is_in_path(&self) -> bool {
        let printed = Command::new(self.name).arg("--version").output();
        printed.is_ok_and(|it| {
            String::from_utf8_lossy(&it.stdout).split_whitespace().nth(1) == Some(self.version)
        })
    }

    fn home(&self) -> PathBuf {
        paths::tools().join(format!("{}-{}", self.name, self.version))
    }

    pub(super) fn install(&self) -> Result<(), SetupError> {
        if self.is_in_path() {
            return Ok(());
        }
        once(&self.home(), &[], || self.download_or_compile())
    }

    fn download_or_compile(&self) -> Result<(), SetupError> {
        let Self { name, version } = *self;
        let prefix = self.home().join("prefix");
        match (Package { name, version }).download(&prefix) {
            Ok(()) => return Ok(()),
            Err(error) => eprintln!("{error}"),
        }
        eprintln!("Compiling {name} {version} instead.");
        let build = tempfile::tempdir_in(self.home())?;
        let mut install = cargo(build.path());
        install.args(["install", "--quiet", "--locked", "--debug", "--version", version, name]);
        run(install.env("CARGO_PROFILE_DEV_DEBUG", "0").arg("--root").arg(&prefix))
    }
}
