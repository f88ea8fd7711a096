//! Prometheus and promtool: the system's, or else Debian's package, unpacked below the target
//! directory. Where it is installed, a service begins to run.

use std::path::PathBuf;

use super::{SetupError, succeeds, unpack};
use crate::paths;

const PACKAGE: &str = "prometheus";

/// `prometheus` or `promtool`.
pub fn program(name: &str) -> PathBuf {
    let unpacked = home().join("usr/bin").join(name);
    if unpacked.exists() { unpacked } else { PathBuf::from(name) }
}

fn home() -> PathBuf {
    paths::tools().join(PACKAGE)
}

pub(super) fn install() -> Result<(), SetupError> {
    if ["prometheus", "promtool"].iter().all(|name| succeeds(&[name, "--version"])) {
        return Ok(());
    }
    unpack(&home(), &[PACKAGE])
}
