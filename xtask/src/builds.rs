//! The builds that xtask's commands share, and where cargo leaves their binaries.

use std::io::{BufRead as _, BufReader};
use std::path::PathBuf;
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::{root, step};

/// The environment of the test build.
pub(crate) const TEST_BUILD: [(&str, &str); 2] = [
    // Clippy compiles the project's own crates, so one pass gives both the lints and the tests.
    ("RUSTC_WORKSPACE_WRAPPER", "clippy-driver"),
    // The system's OpenSSL saves minutes. The full tier tests the one that is shipped.
    ("OPENSSL_NO_VENDOR", "1"),
];

/// Gives the test build an `openssl-sys` of its own. Otherwise it and a plain `cargo build`, which
/// compiles OpenSSL, would replace each other's again and again.
pub(crate) const OWN_OPENSSL: &str =
    "--config=profile.dev.package.openssl-sys.debug-assertions=false";

/// A part of the test build. Both parts select the whole workspace, so that every dependency is
/// compiled once, with the features that are shipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    /// The binaries, the examples, the micro-benchmarks, and the tests in `tests` directories.
    Programs,
    /// The tests beside the code.
    UnitTests,
}

impl Part {
    /// The arguments of `cargo test` and of nextest that select the tests of this part.
    pub(crate) fn tests(self) -> &'static [&'static str] {
        match self {
            Self::Programs => &["--workspace", OWN_OPENSSL, "--test", "*"],
            // Unit tests compile their whole crate again, and would take longer to optimize than
            // to run.
            Self::UnitTests => &[
                "--workspace",
                OWN_OPENSSL,
                "--lib",
                "--bin",
                "xtask",
                "--config=profile.dev.opt-level=0",
            ],
        }
    }

    /// Compiles this part, with the lowest priority if `is_background`.
    pub(crate) fn build(self, is_background: bool) -> Result<Built, String> {
        let command: &[&str] = match self {
            Self::Programs => &["build", "--bins", "--examples", "--bench", "micro"],
            Self::UnitTests => &["test", "--no-run"],
        };
        let mut cargo = step::command(step::cargo_program(), is_background);
        cargo.envs(TEST_BUILD).args(command).args(self.tests());
        compile(cargo.args(is_background.then_some("--quiet")))
    }
}

/// What a successful build has produced.
pub(crate) struct Built {
    /// Cargo's message about each executable.
    pub(crate) programs: Vec<Value>,
    /// The warnings of the compiler and of clippy, as they are shown to people.
    pub(crate) warnings: Vec<String>,
}

/// Runs a command of cargo's that builds something.
pub(crate) fn compile(cargo: &mut Command) -> Result<Built, String> {
    cargo.arg("--message-format=json").current_dir(root()).stdout(Stdio::piped());
    let mut child = cargo.spawn().map_err(|cause| format!("cannot start cargo: {cause}"))?;
    let mut built = Built { programs: Vec::new(), warnings: Vec::new() };
    for line in BufReader::new(child.stdout.take().expect("a pipe")).lines().map_while(Result::ok) {
        let message: Value = serde_json::from_str(&line).unwrap_or_default();
        match message["message"]["rendered"].as_str() {
            Some(text) if message["message"]["level"] == "warning" => {
                built.warnings.push(text.to_owned());
            }
            Some(text) => eprint!("{text}"),
            None if message["executable"].is_string() => built.programs.push(message),
            None => {}
        }
    }
    let status = child.wait().map_err(|cause| format!("cannot wait for cargo: {cause}"))?;
    if status.success() { Ok(built) } else { Err(format!("the build failed ({status})")) }
}

/// Builds the broker as the README's first command does.
pub(crate) fn release_build() -> Result<(), String> {
    step::cargo("release build", &["build", "--release", "--bin", "gofka"], &[])
}

/// Where the test build leaves the broker.
pub(crate) fn debug_binary() -> PathBuf {
    target().join("debug/gofka")
}

/// Where the release build leaves the broker.
pub(crate) fn release_binary() -> PathBuf {
    target().join("release/gofka")
}

/// Cargo's target directory.
pub(crate) fn target() -> PathBuf {
    let named = std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    root().join(named)
}
