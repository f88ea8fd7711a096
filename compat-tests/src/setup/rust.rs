//! The Rust driver, with krafka at the version of `clients/rust/Cargo.lock`.

use std::fs::{self, File};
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
        // It outlasts a change of the driver and the checkout, with krafka in it.
        let target = paths::cache().join("rust-build");
        fs::create_dir_all(&target)?;
        // Another checkout must not replace the driver before it is copied.
        let lock = File::create(target.join(".lock"))?;
        lock.lock()?;
        let mut build = cargo(&target);
        // Clippy compiles the driver: a run of its own would go through all of krafka again.
        build.env("RUSTC_WORKSPACE_WRAPPER", "clippy-driver");
        // Cargo compares only the times of files, and would take another checkout's driver.
        let clean = ["clean", "--locked", "--quiet", "--package", "driver"];
        run(cargo(&target).current_dir(&source).args(clean))?;
        run(build.current_dir(&source).args(["build", "--locked", "--quiet"]))?;
        fs::copy(target.join("debug/driver"), driver())?;
        Ok(())
    })
}
