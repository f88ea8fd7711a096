//! Test runs that have commands of their own, because they take long or need another broker.
//!
//! `cargo xtask test --full` runs all of them except `kafka` and `time-limits`.

use std::process::ExitCode;

use compat_tests::setup::Tool;
use compat_tests::time_limits;

use super::nextest::{Programs, Run};
use super::tally::Tally;
use super::{some_tests, summarized};
use crate::builds::{self, OWN_OPENSSL, Part, TEST_BUILD, release_binary, release_build};
use crate::step;

/// Black-box tests that run against the release build.
#[derive(Clone, Copy)]
pub(crate) struct Selection {
    pub(super) name: &'static str,
    /// A profile of `.config/nextest.toml`, which selects the tests.
    profile: &'static str,
    environment: &'static [(&'static str, &'static str)],
}

pub(crate) const SUITES: Selection =
    Selection { name: "other projects' suites", profile: "suites", environment: &[] };
pub(crate) const STREAMS: Selection =
    Selection { name: "the smoke test of Kafka Streams", profile: "streams", environment: &[] };
pub(crate) const SECURED: Selection = Selection {
    name: "all scenarios over TLS",
    profile: "secured",
    environment: &[("COMPAT_SCENARIOS", "all")],
};
pub(super) const MIXED_RELEASES: Selection =
    Selection { name: "clusters of mixed releases", profile: "mixed-releases", environment: &[] };
pub(super) const ROLLBACKS: Selection =
    Selection { name: "rollbacks of every node", profile: "rollbacks", environment: &[] };
pub(super) const OTHER_STORES: Selection =
    Selection { name: "other object stores", profile: "other-stores", environment: &[] };
/// The tests in which the commands use OpenSSL, or that look at the libraries of the binary.
pub(super) const SHIPPED_OPENSSL: Selection =
    Selection { name: "the OpenSSL that is shipped", profile: "shipped-openssl", environment: &[] };
pub(crate) const TIME_LIMITS: Selection = Selection {
    name: "time limits",
    profile: "time-limits",
    environment: &[(time_limits::VARIABLE, "1")],
};

impl Selection {
    pub(crate) fn command(self) -> ExitCode {
        summarized(|tally| {
            tally.step(self.name, || self.run(tally));
        })
    }

    pub(super) fn run(self, tally: &Tally) -> Result<(), String> {
        let binary = broker_under_test()?;
        let environment = [self.environment, &[("GOFKA_BIN", &binary)]].concat();
        run_profile(self.profile, &environment, tally)
    }
}

/// The binary that `GOFKA_BIN` names, or else the release build.
fn broker_under_test() -> Result<String, String> {
    std::env::var("GOFKA_BIN")
        .or_else(|_| release_build().map(|()| release_binary().display().to_string()))
}

fn run_profile(profile: &str, environment: &[(&str, &str)], tally: &Tally) -> Result<(), String> {
    Part::Programs.build(false)?;
    let run = Run { profile, environment, ..Run::default() };
    Programs::of(Part::Programs)?.run(run, tally).and_then(some_tests)
}

pub(crate) fn logins_command() -> ExitCode {
    summarized(|tally| {
        tally.step("Kerberos and Keycloak", || logins(tally));
    })
}

/// Builds the broker with the feature `gssapi`, and has clients authenticate with real servers.
pub(super) fn logins(tally: &Tally) -> Result<(), String> {
    Tool::Kerberos.install().map_err(|error| error.to_string())?;
    let mut cargo = step::command(step::cargo_program(), false);
    cargo.envs(TEST_BUILD).args(["build", "--workspace", OWN_OPENSSL, "--test", "hostile_bodies"]);
    super::no_warnings(&builds::compile(cargo.args(["--features", "gofka-server/gssapi"]))?)?;
    // The next build puts the usual broker back in its place.
    let binary = builds::target().join("gofka-gssapi");
    let copied = std::fs::copy(builds::debug_binary(), &binary);
    copied.map_err(|cause| format!("cannot write {}: {cause}", binary.display()))?;
    run_profile("logins", &[("GOFKA_BIN", &binary.display().to_string())], tally)
}

/// Runs every scenario of every client against three nodes, one of which is killed.
pub(crate) fn three_nodes() -> Result<(), String> {
    let binary = broker_under_test()?;
    Part::Programs.build(false)?;
    let program = builds::target().join("debug/three-nodes").display().to_string();
    step::run("three nodes", &program, &[], &[("GOFKA_BIN", &binary)])
}

/// Records what each client sees on Apache Kafka.
///
/// The tests of a module share one Apache Kafka, so `cargo test` runs them in one process.
pub(crate) fn kafka() -> Result<(), String> {
    // Kafka is asked at the versions that Gofka announces.
    Part::Programs.build(false)?;
    let binary = builds::debug_binary().display().to_string();
    let environment = [("COMPAT_BROKERS", "kafka"), ("UPDATE", "1"), ("GOFKA_BIN", &binary)];
    let environment = [&TEST_BUILD[..], &environment].concat();
    // All clients go through restarts together, and each test of them writes about all.
    let modules = [
        ("clients", "scenarios::", "2"),
        ("clients", "consumer_groups::", "2"),
        ("clients", "queues::", "2"),
        ("clients", "restarts::", "1"),
        ("protocol", "requests::", "1"),
        ("protocol", "rights::", "1"),
        ("protocol", "settings::", "1"),
        ("security", "security_tools::", "1"),
        ("operations", "command_line::", "2"),
    ];
    for (program, module, threads) in modules {
        let select = ["test", "--workspace", OWN_OPENSSL, "--test", program];
        let arguments = [&select[..], &["--", module, "--test-threads", threads]].concat();
        step::cargo(module, &arguments, &environment)?;
    }
    Ok(())
}
