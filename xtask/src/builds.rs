//! The builds that xtask's commands share, and where cargo leaves their binaries.

use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::{root, step};

const ALL_TESTS: [&str; 6] = ["test", "--no-run", "--lib", "--test", "*", "--exclude=gofka-bench"];

/// Compiles all tests, and the binaries that they run.
pub(crate) fn tests() -> Result<Built, String> {
    test_build(&ALL_TESTS)
}

/// The same with an unoptimized `gofka-sim`: a few seeds take less time than optimizing it.
pub(crate) fn first_tier_tests() -> Result<Built, String> {
    test_build(&[&ALL_TESTS[..], &["--config=profile.dev.package.gofka-sim.opt-level=0"]].concat())
}

/// All tests, with the code that macOS runs in place of Linux's.
pub(crate) fn portable_tests() -> Result<Built, String> {
    test_build(&[&ALL_TESTS[..], &["--features", "gofka-server/portable"]].concat())
}

/// Compiles the examples and the micro-benchmarks, which the first tier does not need.
pub(crate) fn examples_and_benchmarks() -> Result<Built, String> {
    test_build(&["build", "--examples", "--bench", "micro"])
}

/// Compiles the unit tests of one crate, and no crate that depends on it.
pub(crate) fn unit_tests(package: &str) -> Result<Built, String> {
    let mut cargo = Command::new(step::cargo_program());
    cargo.args(["test", "--no-run", "--lib", "--package", package]);
    // Cargo enables the features that the selected packages need. This one needs those of
    // `cargo run`, and has no library that `--lib` would build.
    compile(cargo.args(["--package=gofka-bench", "--features=gofka-bench/whole-broker"]))
}

/// Compiles the unit tests of the benchmarks, which belong to the CI tier.
pub(crate) fn benchmark_tests() -> Result<Built, String> {
    test_build(&["test", "--no-run", "--bin", "gofka-bench"])
}

/// Every test build selects the whole workspace, so that each dependency is compiled once, with the
/// features that are shipped.
fn test_build(arguments: &[&str]) -> Result<Built, String> {
    let mut cargo = Command::new(step::cargo_program());
    compile(cargo.args(arguments).arg("--workspace"))
}

/// What a successful build has produced.
pub struct Built {
    /// Cargo's message about each executable.
    pub programs: Vec<Value>,
    /// Cargo's message about each library, whether it was compiled now or earlier.
    pub(crate) libraries: Vec<Value>,
}

/// Runs a command of cargo's that builds something.
pub fn compile(cargo: &mut Command) -> Result<Built, String> {
    cargo.arg("--message-format=json").current_dir(root()).stdout(Stdio::piped());
    let mut child = cargo.spawn().map_err(|cause| format!("cannot start cargo: {cause}"))?;
    let mut built = Built { programs: Vec::new(), libraries: Vec::new() };
    for line in BufReader::new(child.stdout.take().expect("a pipe")).lines().map_while(Result::ok) {
        let message: Value = serde_json::from_str(&line).unwrap_or_default();
        match message["message"]["rendered"].as_str() {
            Some(text) => eprint!("{text}"),
            None if message["executable"].is_string() => built.programs.push(message),
            None if matches!(message["target"]["kind"][0].as_str(), Some("lib" | "proc-macro")) => {
                built.libraries.push(message);
            }
            None => {}
        }
    }
    let status = child.wait().map_err(|cause| format!("cannot wait for cargo: {cause}"))?;
    if status.success() { Ok(built) } else { Err(format!("the build failed ({status})")) }
}

/// Builds the broker for production.
pub fn release_build() -> Result<(), String> {
    step::cargo("release build", &["build", "--release", "--bin", "gofka"], &[])
}

/// The commit that a package names in `gofka --version`. Empty if it is unknown.
pub(crate) fn source_commit() -> Result<String, String> {
    match std::env::var("SOURCE_COMMIT") {
        Ok(commit) if !commit.trim().is_empty() => Ok(commit),
        // Sources that were unpacked inside another repository must not get its commit.
        _ if !root().join(".git").exists() => Ok(String::new()),
        _ => Ok(step::output(Command::new("git").args(["rev-parse", "HEAD"]))?.trim().to_owned()),
    }
}

/// The environment of a build for other machines: it has its own OpenSSL, and names its commit.
pub(crate) fn package_environment(commit: &str) -> Vec<(&str, &str)> {
    vec![("OPENSSL_NO_VENDOR", "0"), ("SOURCE_COMMIT", commit)]
}

/// Builds the broker as it is packaged, with this machine's C compiler, and returns its path.
pub(crate) fn dist_build() -> Result<PathBuf, String> {
    let arguments = ["build", "--profile", "dist", "--bin", "gofka"];
    let commit = source_commit()?;
    step::cargo("dist build", &arguments, &package_environment(&commit))?;
    let binary = target().join("dist/gofka");
    check_names_commit(&binary, &commit)?;
    Ok(binary)
}

/// Searches the file for the text of `--version`, because it may be for another processor.
pub(crate) fn check_names_commit(binary: &Path, commit: &str) -> Result<(), String> {
    let path = binary.display();
    let bytes = std::fs::read(binary).map_err(|cause| format!("cannot read {path}: {cause}"))?;
    let version = format!("{} ({:.8})", env!("CARGO_PKG_VERSION"), commit.trim());
    if commit.is_empty() || String::from_utf8_lossy(&bytes).contains(&version) {
        return Ok(());
    }
    Err(format!("{path} lacks the version {version}: check gofka-server/build.rs"))
}

/// The binary that `GOFKA_BIN` names. Tests run in other directories, so the path is absolute.
pub(crate) fn given_binary() -> Option<PathBuf> {
    std::path::absolute(std::env::var_os("GOFKA_BIN")?).ok()
}

/// Copies the broker of a test build with a feature, because the next build replaces it.
pub(crate) fn keep_debug_binary(feature: &str) -> Result<String, String> {
    let directory = target().join("tested").join(feature);
    let binary = directory.join("gofka");
    std::fs::create_dir_all(directory)
        .and_then(|()| std::fs::copy(debug_binary(), &binary))
        .map_err(|cause| format!("cannot write {}: {cause}", binary.display()))?;
    Ok(binary.display().to_string())
}

/// Where the test build leaves the broker.
pub(crate) fn debug_binary() -> PathBuf {
    target().join("debug/gofka")
}

/// Where the release build leaves the broker.
pub fn release_binary() -> PathBuf {
    target().join("release/gofka")
}

/// Cargo's target directory.
pub(crate) fn target() -> PathBuf {
    let named = std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    root().join(named)
}

/// The absolute path of the binary for a benchmark: `named`, `GOFKA_BIN`, or a new release build.
pub fn measured_binary(named: Option<PathBuf>) -> Result<PathBuf, String> {
    let named = named.or_else(|| std::env::var_os("GOFKA_BIN").map(PathBuf::from));
    if named.is_none() {
        release_build()?;
    }

    let path = named.unwrap_or_else(release_binary);
    path.canonicalize().map_err(|cause| format!("{}: {cause}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_binary_without_its_commit_is_refused() {
        let binary = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&binary, concat!("\0", env!("CARGO_PKG_VERSION"), " (0123abcd)")).unwrap();
        assert_eq!(check_names_commit(binary.path(), "0123abcdef"), Ok(()));
        assert!(check_names_commit(binary.path(), "fedcba3210").is_err());
    }
}
