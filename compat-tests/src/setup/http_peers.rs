//! The programs that the tests in `compat-tests/http` point at the REST API. Debian's packages are
//! only unpacked, because installing them would start services and replace the system's syslog.

use std::process::Command;
use std::{fs, slice};

use super::python::install_environment;
use super::{SetupError, npm, once, run, unpack};
use crate::paths;

const PACKAGES: [&str; 4] =
    ["nginx", "prometheus-alertmanager", "syslog-ng-core", "syslog-ng-mod-http"];

pub(super) fn install() -> Result<(), SetupError> {
    let home = paths::tools().join("http-peers");
    let source = paths::root().join("compat-tests/http");

    let plan = installation_plan()?;
    let missing = plan.lines().filter_map(|line| line.strip_prefix("Inst ")?.split(' ').next());
    unpack(&home.join("debian"), &missing.collect::<Vec<_>>())?;

    let node = home.join("node");
    let manifest = source.join("package.json");
    once(&node, slice::from_ref(&manifest), || {
        fs::copy(&manifest, node.join("package.json"))?;
        npm(&node, "install")
    })?;

    install_environment(&home.join("python"), &source.join("requirements.txt"))
}

/// What apt would install: the packages, and the libraries that this system lacks for them.
fn installation_plan() -> Result<String, SetupError> {
    // Only root can refresh the index, and an old one may do.
    let _stale = run(Command::new("apt-get").args(["update", "-qq"]));
    let mut apt = Command::new("apt-get");
    apt.args(["install", "--simulate", "--reinstall", "--no-install-recommends"]).args(PACKAGES);
    match apt.output() {
        Ok(plan) if plan.status.success() => Ok(String::from_utf8_lossy(&plan.stdout).into_owned()),
        _ => Err(SetupError::Missing(PACKAGES.join(" "))),
    }
}
