//! `gofka-python` as its users get it: built from `clients/python`, and installed from its wheel
//! for the oldest Python that it supports and for the newest that this machine has.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use super::{SetupError, once, run, succeeds};
use crate::paths;

/// Python 3.9, as `requires-python` says in the package's manifest.
const OLDEST: u32 = 9;
/// No Python has got so far.
const MINORS_END: u32 = 40;

/// The package's directory.
pub fn source() -> PathBuf {
    paths::root().join("clients/python")
}

/// The interpreter of Python 3.9 that has the package, if this machine has that Python.
pub fn oldest_interpreter() -> Option<PathBuf> {
    python(OLDEST).map(|_| interpreter(&environment(&OLDEST.to_string())))
}

/// The newest interpreter that has the package.
pub fn newest_interpreter() -> PathBuf {
    interpreter(&environment(&newest().unwrap_or(OLDEST).to_string()))
}

/// The interpreter of the environment that the README's commands create.
pub fn readme_interpreter() -> PathBuf {
    interpreter(&environment("readme"))
}

/// Installs the package from the checkout, with the system's Python.
pub(super) fn install_as_in_readme() -> Result<(), SetupError> {
    let environment = environment("readme");
    once(&environment, &sources()?, || {
        create(Path::new("python3"), &environment, &source().display().to_string())
    })
}

pub(super) fn install() -> Result<(), SetupError> {
    let newest = newest().unwrap_or(OLDEST);
    let wheel = build(newest)?;
    for minor in python(OLDEST).map(|_| OLDEST).into_iter().chain([newest]) {
        let environment = environment(&minor.to_string());
        // Whenever the package has changed, its environments are rebuilt.
        once(&environment, std::slice::from_ref(&wheel), || {
            create(&required(minor)?, &environment, &format!("{}[test]", wheel.display()))
        })?;
    }
    Ok(())
}

/// Builds the source distribution and, from that, the wheel.
fn build(minor: u32) -> Result<PathBuf, SetupError> {
    let builder = environment("builder");
    once(&builder, &[source().join("pyproject.toml")], || {
        create(&required(minor)?, &builder, "hatchling==1.33.0")
    })?;
    let built = environment("dist");
    once(&built, &sources()?, || {
        let mut hatchling = Command::new(interpreter(&builder));
        hatchling.current_dir(source()).args(["-m", "hatchling", "build", "-t", "sdist", "-d"]);
        run(hatchling.arg(&built))?;
        let mut pip = Command::new(interpreter(&builder));
        pip.args(["-m", "pip", "wheel", "-q", "--disable-pip-version-check", "--no-deps"]);
        run(pip.args(["--no-build-isolation", "-w"]).arg(&built).args(paths::files(&built, "gz")?))
    })?;
    Ok(paths::files(&built, "whl")?.remove(0))
}

/// The files that the package is built from.
fn sources() -> Result<Vec<PathBuf>, SetupError> {
    let mut sources = paths::files(&source().join("src/gofka"), "py")?;
    sources.extend(paths::files(&source().join("src/pytest_gofka"), "py")?);
    sources.extend(["pyproject.toml", "README.md"].map(|name| source().join(name)));
    Ok(sources)
}

fn required(minor: u32) -> Result<PathBuf, SetupError> {
    python(minor).ok_or_else(|| SetupError::NoPython(format!("3.{minor}")))
}

/// Makes an environment of `python` with one package and what that needs.
fn create(python: &Path, environment: &Path, package: &str) -> Result<(), SetupError> {
    run(Command::new(python).args(["-m", "venv"]).arg(environment))?;
    let mut pip = Command::new(interpreter(environment));
    pip.args(["-m", "pip", "install", "-q", "--disable-pip-version-check", package]);
    run(&mut pip)
}

fn environment(name: &str) -> PathBuf {
    paths::tools().join("python-package").join(name)
}

fn interpreter(environment: &Path) -> PathBuf {
    environment.join("bin/python")
}

fn newest() -> Option<u32> {
    (OLDEST..MINORS_END).rev().find(|minor| python(*minor).is_some())
}

/// Python 3.`minor`, from the path or from pyenv, which has most of its own elsewhere.
fn python(minor: u32) -> Option<PathBuf> {
    let name = format!("python3.{minor}");
    if succeeds(&[&name, "--version"]) {
        return Some(PathBuf::from(name));
    }
    let pyenv = env::var_os("PYENV_ROOT").map(PathBuf::from);
    let pyenv = pyenv.or_else(|| Some(env::home_dir()?.join(".pyenv")))?;
    let versions = fs::read_dir(pyenv.join("versions")).ok()?;
    let mut programs = versions.flatten().map(|version| version.path().join("bin").join(&name));
    programs.find(|program| program.exists())
}
