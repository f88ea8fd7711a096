//! The Go programs: the driver of all three Go clients, the sender of raw requests, the clients of
//! the fault tests, timed producers, clients that authenticate, the reader of Grafana's dashboards,
//! and the schema registry client.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::{SetupError, once, run, system};
use crate::paths;

/// The compiled driver.
pub fn driver() -> PathBuf {
    paths::tools().join("go/driver")
}

/// The program that sends raw requests.
pub fn requests() -> PathBuf {
    paths::tools().join("go/requests")
}

/// The clients of the tests of faults.
pub fn faults() -> PathBuf {
    paths::tools().join("go/faults")
}

/// The producers under the clock.
pub fn bench() -> PathBuf {
    paths::tools().join("go/bench")
}

/// The program that reads Grafana's dashboards.
pub fn dashboards() -> PathBuf {
    paths::tools().join("go/dashboards")
}

/// The program that authenticates with a password.
pub fn secured() -> PathBuf {
    paths::tools().join("go/secured")
}

/// The program that issues tokens, and authenticates with them.
pub fn oauth() -> PathBuf {
    paths::tools().join("go/oauth")
}

/// The program that uses franz-go's schema registry client.
pub fn serializers() -> PathBuf {
    paths::tools().join("go/serializers")
}

/// franz-go, steered through standard input.
pub fn agent() -> PathBuf {
    paths::tools().join("go/agent")
}

/// A consumer with a bug that chaos must find.
pub fn shipping() -> PathBuf {
    paths::tools().join("go/shipping")
}

pub(super) fn install() -> Result<(), SetupError> {
    let source = paths::clients().join("go");
    let mut inputs = paths::files(&source, "go")?;
    for package in ["requests", "faults", "bench", "dashboards", "secured", "oauth", "serializers"]
    {
        inputs.extend(paths::files(&source.join(package), "go")?);
    }
    inputs.extend(paths::files(&source.join("login"), "go")?);
    inputs.extend(paths::files(&source.join("agent"), "go")?);
    inputs.extend(paths::files(&source.join("shipping"), "go")?);
    inputs.extend([source.join("go.mod"), source.join("go.sum")]);
    once(&paths::tools().join("go"), &inputs, || {
        let programs = [
            (driver(), "."),
            (agent(), "./agent"),
            (shipping(), "./shipping"),
            (requests(), "./requests"),
            (faults(), "./faults"),
            (bench(), "./bench"),
            (dashboards(), "./dashboards"),
            (secured(), "./secured"),
            (oauth(), "./oauth"),
            (serializers(), "./serializers"),
        ];
        programs.iter().try_for_each(|(program, package)| build(program, package))
    })
}

/// Compiles a package of `clients/go`.
pub(super) fn build(program: &Path, package: &str) -> Result<(), SetupError> {
    system("go")?;
    // Grafana's types are many, and compile in half the time so.
    let build = ["build", "-gcflags=github.com/grafana/...=-N -l", "-o"];
    let source = paths::clients().join("go");
    run(Command::new("go").current_dir(source).args(build).arg(program).arg(package))
}
