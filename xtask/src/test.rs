//! `cargo xtask test`: everything that must hold, from the formatting to real clients.
//!
//! Called by the README's second command and by `.ci/run`. The cheap checks come first.

use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use clap::Args;
use compat_tests::process::Process;
use compat_tests::setup::Tool;

use crate::bench::guard;
use crate::{compat, root, step, tidy, unit};

/// All but its own allocator, which takes two minutes to build. What measures the broker has it.
pub(crate) const FEATURES: [&str; 3] =
    ["--no-default-features", "--features", "gofka-server/commands"];
/// It is no member of the workspace, and is formatted with it.
pub(crate) const RUST_DRIVER: &str = "compat-tests/clients/rust/src/main.rs";
const TOOLS_LIMIT: Duration = Duration::from_secs(30 * 60);

#[derive(Args, Default)]
pub(crate) struct Options {
    /// Leave out the tests with other people's clients
    #[arg(long)]
    pub(crate) no_compat: bool,
}

/// Runs every step and stops at the first that fails. The simulator's tests are judged last.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    step::cargo("format", &["fmt", "--all", "--check", "--", RUST_DRIVER], &[])?;
    tidy::run(&root())?;
    // Downloads and other projects' builds go on beside our own.
    let tools = if options.no_compat { None } else { Some(Tools::start()?) };
    let clippy = ["clippy", "--workspace", "--all-targets"];
    step::cargo("clippy", &[&clippy[..], &FEATURES, &["--", "-D", "warnings"]].concat(), &[])?;
    // Fuzz targets and benchmarks have the broker alone. With all packages and examples chosen,
    // what they need has the same features as above, and has been checked.
    let alone = ["clippy", "--workspace", "--lib", "--bins", "--examples", "--no-default-features"];
    let alone = [&alone[..], &["--", "-D", "warnings"]].concat();
    step::cargo("clippy without commands", &alone, &[])?;
    println!("== build of the unit and property tests");
    let (simulation, built): (Vec<_>, Vec<_>) =
        unit::build()?.into_iter().partition(unit::is_simulation);
    std::thread::scope(|scope| {
        let counted = scope.spawn(|| guard::run(&guard::Options::default(), &built));
        unit::run(&built).and(counted.join().expect("counting does not panic"))
    })?;
    let Some(tools) = tools else { return unit::run_niced(&simulation) };
    // The debug build is there already, and finds more: overflows, and what must not be.
    debug_build()?;
    tools.finish()?;
    compat::run(move || unit::run_niced(&simulation))
}

/// The installation of other people's tools, at work beside other steps. Dropping it ends it.
struct Tools {
    process: Process,
    begin: Instant,
}

impl Tools {
    fn start() -> Result<Self, String> {
        let build = ["build", "--bin", "setup"];
        step::cargo("setup", &[&build[..], &compat::PACKAGES].concat(), &[])?;
        let mut command = Command::new(target().join("debug/setup"));
        let process = Process::spawn(command.current_dir(root()), None)
            .map_err(|cause| format!("tools: cannot start {command:?}: {cause}"))?;
        Ok(Self { process, begin: Instant::now() })
    }

    fn finish(mut self) -> Result<(), String> {
        let status = self.process.wait(TOOLS_LIMIT).ok_or("the tools take too long to install")?;
        println!("== tools: {} s, beside other steps", self.begin.elapsed().as_secs());
        if status.success() { Ok(()) } else { Err(format!("tools failed ({status})")) }
    }
}

/// Has each client see on Apache Kafka what it is to see here.
pub(crate) fn kafka() -> Result<(), String> {
    // Kafka is asked at the versions that Gofka announces.
    debug_build()?;
    let binary = debug_binary().display().to_string();
    let environment = [("COMPAT_BROKERS", "kafka"), ("UPDATE", "1"), ("GOFKA_BIN", &binary)];
    // All clients go through restarts together, and each test of them writes about all.
    let tests = [
        ("scenarios", "2"),
        ("consumer_groups", "2"),
        ("queues", "2"),
        ("requests", "1"),
        ("rights", "1"),
        ("restarts", "1"),
        ("settings", "1"),
        ("security_tools", "1"),
        ("command_line", "2"),
    ];
    for (test, threads) in tests {
        let arguments = ["--test", test, "--", "--test-threads", threads];
        step::cargo(test, &[&["test"][..], &compat::PACKAGES, &arguments].concat(), &environment)?;
    }
    Ok(())
}

/// Runs the suites that other projects wrote.
pub(crate) fn suites() -> Result<(), String> {
    compat_alone("suites", &["test", "-p", "compat-tests", "--test", "suites"], &[])
}

/// Runs the smoke test of Kafka Streams, on one node and then on three.
pub(crate) fn streams() -> Result<(), String> {
    let test = ["test", "-p", "compat-tests", "--test", "streams_smoke"];
    compat_alone("streams", &[&test[..], &["--", "--test-threads=1", "--nocapture"]].concat(), &[])
}

/// Checks and builds the broker with the feature `gssapi`, and has clients log in by real servers.
pub(crate) fn logins() -> Result<(), String> {
    Tool::Kerberos.install().map_err(|error| error.to_string())?;
    let features = [&FEATURES[..], &["--features", "gofka-server/gssapi"]].concat();
    let clippy = [&["clippy", "--workspace"], &features[..], &["--", "-D", "warnings"]].concat();
    step::cargo("clippy with Kerberos", &clippy, &[])?;
    let build = ["build", "--workspace", "--exclude", "compat-tests", "--bin", "gofka"];
    step::cargo("binary with Kerberos", &[&build[..], &features].concat(), &[])?;
    let binary = debug_binary().display().to_string();
    let test = [&["test", "--test", "logins"], &compat::PACKAGES[..]].concat();
    step::cargo("logins", &test, &[("GOFKA_BIN", &binary)])
}

/// Runs every scenario of every client against three nodes, one of which is killed.
pub(crate) fn three_nodes() -> Result<(), String> {
    compat_alone("three nodes", &["run", "-p", "compat-tests", "--bin", "three-nodes"], &[])
}

/// Runs every scenario of every client over TLS, after a login.
pub(crate) fn secured() -> Result<(), String> {
    let test = ["test", "-p", "compat-tests", "--test", "secured_scenarios"];
    let arguments = [&test[..], &["--", "--test-threads=3"]].concat();
    compat_alone("secured", &arguments, &[("COMPAT_SCENARIOS", "all")])
}

fn compat_alone(
    name: &str,
    arguments: &[&str],
    environment: &[(&str, &str)],
) -> Result<(), String> {
    release_build()?;
    let binary = release_binary().display().to_string();
    step::cargo(name, arguments, &[environment, &[("GOFKA_BIN", &binary)]].concat())
}

fn debug_build() -> Result<(), String> {
    let build = ["build", "--workspace", "--exclude", "compat-tests", "--bins", "--examples"];
    step::cargo("binaries", &[&build[..], &FEATURES].concat(), &[])
}

pub(crate) fn release_build() -> Result<(), String> {
    let build = ["build", "--release", "-p", "gofka-server", "--bin", "gofka"];
    step::cargo("release build", &build, &[])
}

/// Where the debug build leaves the broker.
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
