//! The Rust driver, with krafka at the version of `clients/rust/Cargo.lock`.

use std::fs;
use std::path::PathBuf;

use super::{SetupError, cargo, once, run};
use crate::paths;

/// The compiled driver.
pub fn driver() -> PathBuf {
    paths::tools().join("rust/driver")
}

pub(super) fn install() -> Result<(), SetupError> {
    let source = paths::clients().join("rust");
    let mut inputs = paths::files(&source.join("src"), "rs")?;
    inputs.extend([source.join("Cargo.toml"), source.join("Cargo.lock")]);
    once(&paths::tools().join("rust"), &inputs, || {
        // It outlasts a change of the driver, with krafka in it.
        let target = paths::tools().join("rust-build");
        let mut build = cargo(&target);
        // Clippy compiles the driver: a run of its own would go through all of krafka again.
        build.env("RUSTC_WORKSPACE_WRAPPER", "clippy-driver");
        run(build.current_dir(&source).args(["build", "--locked", "--quiet"]))?;
        fs::copy(target.join("debug/driver"), driver())?;
        Ok(())
    })
}
