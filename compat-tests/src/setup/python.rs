//! A Python environment with the three clients at the versions of `requirements.txt`.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::{SetupError, once, run, system};
use crate::paths;

/// The environment's interpreter.
pub fn interpreter() -> PathBuf {
    paths::tools().join("venv/bin/python")
}

pub(super) fn install() -> Result<(), SetupError> {
    let requirements = paths::clients().join("python/requirements.txt");
    install_environment(&paths::tools().join("venv"), &requirements)
}

/// Creates a virtual environment with the packages of `requirements`, unless it is current.
pub(super) fn install_environment(
    environment: &Path,
    requirements: &Path,
) -> Result<(), SetupError> {
    once(environment, &[requirements.to_owned()], || {
        system("python3")?;
        run(Command::new("python3").args(["-m", "venv"]).arg(environment))?;

        run(Command::new(environment.join("bin/python"))
            .args(["-m", "pip", "install", "-q", "--disable-pip-version-check", "-r"])
            .arg(requirements))
    })
}

/// The environment's interpreter, with kafka-python 2.0.2 in place of the current release.
pub fn with_old_kafka_python() -> Command {
    let mut command = Command::new(interpreter());
    command.env("PYTHONPATH", old_packages()).arg("-B");
    command
}

pub(super) fn install_old() -> Result<(), SetupError> {
    install()?;
    let requirements = paths::clients().join("python/requirements-old.txt");
    once(&old_packages(), std::slice::from_ref(&requirements), || {
        run(Command::new(interpreter())
            .args(["-m", "pip", "install", "-q", "--disable-pip-version-check", "-r"])
            .arg(&requirements)
            .arg("--target")
            .arg(old_packages()))
    })
}

fn old_packages() -> PathBuf {
    paths::tools().join("old-kafka-python")
}
