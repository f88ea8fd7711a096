//! QEMU, and a Debian guest for it that has a Docker engine and Testcontainers for Python.

use std::path::PathBuf;
use std::process::Command;

use super::{SetupError, once, run, system};
use crate::paths;

/// The directory with the guest's kernel and disk.
pub fn directory() -> PathBuf {
    paths::tools().join("docker-guest")
}

pub(super) fn install() -> Result<(), SetupError> {
    for program in ["qemu-system-x86_64", "mmdebstrap", "mkfs.ext4", "python3"] {
        system(program)?;
    }
    let sources = paths::root().join("compat-tests/image/guest");
    let manifests = ["create.sh", "init.sh", "requirements.txt"].map(|name| sources.join(name));
    once(&directory(), &manifests, || run(Command::new(sources.join("create.sh")).arg(directory())))
}
