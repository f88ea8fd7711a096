//! `cargo xtask check`: the quick checks after a change. `cargo xtask fix` repairs what it can.

use std::fs;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::process::Command;

use compat_tests::setup::{self, Tool};

use crate::{builds, root, step, tidy};

/// The driver is not a member of the workspace, but is formatted with it.
const RUST_DRIVER: &str = "compat-tests/clients/rust/src/main.rs";

/// The same targets as in `deny.toml`.
const TARGETS: [&str; 3] =
    ["x86_64-unknown-linux-gnu", "aarch64-unknown-linux-gnu", "aarch64-apple-darwin"];

/// The generated pages, and the sources that they are generated from.
const PAGES_AND_SOURCES: &[&str] = &[
    "config/gofka.toml",
    "docs/reference",
    "crates/dev/pages/src",
    // Settings.
    "crates/logic/core/src/config",
    "crates/broker/config/src/reference.rs",
    "crates/broker/config/src/reference",
    "crates/broker/config/src/unsupported.rs",
    // Protocol support.
    "crates/broker/api/src/table.rs",
    "crates/broker/api/src/support.rs",
    // Commands.
    "crates/tools/cli/src",
    "gofka-server/src/cli",
    // Metrics.
    "crates/broker/node/src/metrics",
    // HTTP routes.
    "crates/tools/console/src/lib.rs",
    "gofka-server/src/http",
];

/// Runs every check, even after one has failed.
pub(crate) fn run() -> Result<(), String> {
    let results = [format(), tidy::run(&root()), dependencies(), clippy(&[]), pages()];
    let failures: Vec<String> = results.into_iter().filter_map(Result::err).collect();
    if failures.is_empty() { Ok(()) } else { Err(failures.join("\n")) }
}

pub(crate) fn format() -> Result<(), String> {
    let mut cargo = step::command(step::cargo_program(), false);
    let checked = step::quietly(cargo.args(["fmt", "--all", "--check", "--", RUST_DRIVER]));
    checked.map_err(|changes| format!("{changes}the code is not formatted: run `cargo xtask fix`"))
}

/// Lints all code, tests included. `flags` can select features.
pub(crate) fn clippy(flags: &[&str]) -> Result<(), String> {
    let all = ["clippy", "--quiet", "--workspace", "--all-targets"];
    step::cargo("clippy", &[&all, flags, &["--", "-D", "warnings"]].concat(), &[])
}

/// Checks the licences, duplicate versions and sources of the dependencies against `deny.toml`.
///
/// cargo-deny would download the crates of every platform. So cargo lists and downloads those for
/// ours, and cargo-deny reads that list offline. It logs "failed to fetch crates" for the others,
/// which does not affect its result.
pub(crate) fn dependencies() -> Result<(), String> {
    Tool::CargoDeny.install().map_err(|cause| format!("cannot install cargo-deny: {cause}"))?;
    let mut cargo = Command::new(step::cargo_program());
    cargo.args(["metadata", "--quiet", "--locked", "--all-features", "--format-version=1"]);
    cargo.args(TARGETS.map(|target| format!("--filter-platform={target}")));
    let list = builds::target().join("dependencies.json");
    fs::write(&list, step::output(&mut cargo)?)
        .map_err(|cause| format!("cannot write {}: {cause}", list.display()))?;

    let mut deny = step::command(setup::cargo_deny(), false);
    deny.args(["--frozen", "check", "--deny=warnings", "--metadata-path"]).arg(&list);
    let checked = step::quietly(deny.args(["licenses", "bans", "sources"]));
    checked.map_err(|report| format!("{report}cargo-deny failed: its rules are in deny.toml"))
}

pub(crate) fn fix() -> Result<(), String> {
    step::cargo("format", &["fmt", "--all", "--", RUST_DRIVER], &[])?;
    // The tests that compare a generated page with its sources rewrite the page when told to.
    test_pages(&[("UPDATE", "1")])
}

/// Tests the generated pages, unless they and their sources are as they were when they last passed.
/// These tests need a build of the broker's unit tests, which most changes can do without.
fn pages() -> Result<(), String> {
    let mut hasher = DefaultHasher::new();
    for source in PAGES_AND_SOURCES {
        let files = tidy::tracked_files(&root(), source)?;
        for file in files {
            file.text.hash(&mut hasher);
        }
    }
    let (stamp, hash) = (builds::target().join("pages-checked"), hasher.finish().to_string());
    if fs::read_to_string(&stamp).is_ok_and(|checked| checked == hash) {
        return Ok(());
    }
    test_pages(&[])?;
    fs::write(&stamp, hash).map_err(|cause| format!("cannot write {}: {cause}", stamp.display()))
}

fn test_pages(environment: &[(&str, &str)]) -> Result<(), String> {
    let arguments = ["test", "--quiet", "--workspace", "--lib", "generated_"];
    step::cargo("generated pages", &arguments, environment)
}
