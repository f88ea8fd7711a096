//! What the parts do that are no selection of tests.

use compat_tests::setup::{self, Tool};

use crate::test::portable;
use crate::{builds, dist, fuzz, step};

/// Compiles the sets of features that no other build has.
pub(super) fn check_features() -> Result<(), String> {
    // The fuzz targets build the broker without its commands.
    let targets = ["clippy", "--package", "gofka-server", "--no-default-features"];
    step::cargo("clippy", &[&targets[..], &["--", "-D", "warnings"]].concat(), &[])?;

    fuzz::check_features()
}

/// The README and the container image use this compiler. Clippy knows which functions it lacks, but
/// not which implementations of traits.
pub(super) fn check_with_oldest_rust() -> Result<(), String> {
    Tool::OldestRust.install().map_err(|cause| format!("cannot install Rust: {cause}"))?;
    let cargo = setup::oldest_rust("cargo").display().to_string();
    let rustc = setup::oldest_rust("rustc").display().to_string();

    let target = builds::target().join("oldest-rust").display().to_string();
    let arguments = ["check", "--locked", "--workspace", "--all-targets", "--keep-going"];
    let environment = [("RUSTC", rustc.as_str()), ("CARGO_TARGET_DIR", &target)];
    step::run("oldest Rust", &cargo, &arguments, &environment)
}

/// Any user can build the packages, but only root can test the Debian package.
pub(super) fn packages() -> Result<(), String> {
    require_root()?;
    dist::run_for_host(builds::given_binary())
}

pub(super) fn simulate(command: &str, first_seed: u64, seeds: u64) -> Result<(), String> {
    xtask(&format!("{command} --seeds {first_seed}..{}", first_seed + seeds), &[])
}

pub(super) fn find_mutations() -> Result<(), String> {
    xtask("node-sim --seeds 0..5000 --mutations", &[])?;
    xtask("node-sim --mutation-tests", &[])
}

/// The fault runs need a process of their own, which starts itself again in namespaces.
pub(super) fn faults(
    arguments: &str,
    seed: u64,
    environment: &[(&str, &str)],
) -> Result<(), String> {
    xtask(&format!("faults {arguments} --seed {seed} --rounds 1"), environment)
}

/// The faults of a single node's disk and process, with the code that macOS runs.
pub(super) fn portable_faults(seed: u64) -> Result<(), String> {
    require_root()?;
    let (_, binary) = portable::build()?;
    faults("power kill full --no-kafka", seed, &[("GOFKA_BIN", &binary)])
}

/// Runs `cargo xtask` with the words of `line`.
pub(super) fn xtask(line: &str, environment: &[(&str, &str)]) -> Result<(), String> {
    let words = shlex::split(line).ok_or_else(|| format!("a quote is not closed in: {line}"))?;
    let mut arguments = vec!["xtask"];
    arguments.extend(words.iter().map(String::as_str));
    step::cargo(&format!("`cargo xtask {line}`"), &arguments, environment)
}

fn require_root() -> Result<(), String> {
    if rustix::process::geteuid().is_root() {
        return Ok(());
    }
    Err("this part mounts file systems: run it as root".to_owned())
}
