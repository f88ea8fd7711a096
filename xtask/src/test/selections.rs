//! Selections of black-box tests that take long or need another broker than the test build.
//!
//! Most are parts of the full tier. Some have a command of their own.

use std::process::ExitCode;
use std::time::Duration;

use compat_tests::setup::Tool;
use compat_tests::time_limits;

use super::execute::Conditions;
use super::listing::{self, Test};
use super::tally::Tally;
use super::{schedule, summarized};
use crate::builds::{self, release_binary, release_build};
use crate::{check, step};

/// Catches a test that hangs. The first test of a selection may also have to compile its tools.
const LIMIT: Duration = Duration::from_secs(60 * 60);

/// Black-box tests that run against another binary than the test build.
#[derive(Clone, Copy)]
pub(crate) struct Selection {
    pub(super) name: &'static str,
    /// The beginnings of the ids of its tests.
    pub(super) tests: &'static [&'static str],
    /// How many of them run at a time.
    slots: usize,
    /// How long each of them may take.
    limit: Duration,
    environment: &'static [(&'static str, &'static str)],
    /// Builds the broker, and returns its path.
    broker: fn() -> Result<String, String>,
}

/// The selections that are parts of the full tier, in the order in which they run.
pub(super) const PARTS: [Selection; 18] = [
    SHIPPED_OPENSSL,
    MIXED_RELEASES,
    ROLLBACKS,
    RECOVERY,
    OTHER_STORES,
    OLDEST_PYTHON,
    SECURED,
    STREAMS,
    CONNECT,
    HTTP,
    RESTORES,
    MIRROR,
    KAFKA_TOOLS,
    CHAOS,
    DOCKER,
    SUITES,
    SOAK,
    LOGINS,
];

pub(crate) const SUITES: Selection = Selection::new("suites", &["clients suites::"]);
pub(crate) const STREAMS: Selection = Selection::new("streams", &["clients streams_smoke::"]);
const CONNECT: Selection = Selection::new("connect", &["clients connect::"]);
/// It runs for two hours.
const SOAK: Selection =
    Selection { limit: LIMIT.saturating_mul(3), ..Selection::new("soak", &["clients soak::"]) };
const MIRROR: Selection = Selection::new("mirror", &["clients mirror::from_"]);
const KAFKA_TOOLS: Selection =
    Selection::new("kafka-tools", &["operations command_line::kafka_tools::kafkas_own_"]);
pub(crate) const SECURED: Selection = Selection {
    slots: 3,
    environment: &[("COMPAT_SCENARIOS", "all")],
    ..Selection::new("secured", &["security secured_scenarios::"])
};
pub(crate) const LOGINS: Selection = Selection {
    slots: 2,
    broker: with_kerberos,
    ..Selection::new("logins", &["security logins::"])
};
const MIXED_RELEASES: Selection = Selection {
    slots: 2,
    ..Selection::new(
        "mixed-releases",
        &["cluster mixed_releases::", "clients rest::a_broker_of_release_"],
    )
};
const ROLLBACKS: Selection =
    Selection { slots: 3, ..Selection::new("rollbacks", &["cluster rollback_matrix::"]) };
const RECOVERY: Selection =
    Selection { slots: 2, ..Selection::new("recovery", &["cluster recovery_matrix::"]) };
const RESTORES: Selection = Selection::new(
    "restores",
    &[
        "storage restore::copiers::an_offline_partition_",
        "storage restore::copiers::kafka_streams_",
    ],
);
const CHAOS: Selection =
    Selection::new("chaos", &["clients dev::chaos_tells_bugs_from_their_fixes_with_twenty_"]);
const HTTP: Selection = Selection::new("http", &["clients http::peers_"]);
const DOCKER: Selection = Selection::new("docker", &["operations packages::docker::"]);
const OTHER_STORES: Selection = Selection::new("other-stores", &["storage other_stores::"]);
const OLDEST_PYTHON: Selection =
    Selection::new("oldest-python", &["clients python_package::the_wheel_works_with_the_oldest_"]);
/// The tests in which the commands use OpenSSL, or that look at the libraries of the binary.
const SHIPPED_OPENSSL: Selection = Selection {
    slots: 3,
    broker: packaged,
    ..Selection::new(
        "shipped-openssl",
        &[
            "operations command_line::secured::",
            "operations command_line::users::",
            "operations packages::the_binary_needs_only_what_the_image_has",
        ],
    )
};
/// A benchmark.
pub(crate) const TIME_LIMITS: Selection = Selection {
    environment: &[(time_limits::VARIABLE, "1")],
    ..Selection::new(
        "time-limits",
        &[
            "cluster faults::",
            "cluster mixed_releases::upgrade_",
            "operations process::sigterm",
            "protocol hostile::",
            "protocol hostile_answers::",
            "storage power_loss::",
        ],
    )
};

impl Selection {
    /// Tests that run one at a time against the release build.
    const fn new(name: &'static str, tests: &'static [&'static str]) -> Self {
        Self { name, tests, slots: 1, limit: LIMIT, environment: &[], broker: release }
    }

    pub(crate) fn command(self) -> ExitCode {
        summarized(self.name, |tally| {
            tally.step(self.name, || self.run(tally));
        })
    }

    pub(super) fn run(self, tally: &Tally) -> Result<(), String> {
        let binary = (self.broker)()?;
        let environment = &[self.environment, &[("GOFKA_BIN", &binary)]].concat();
        let all = listing::list(&builds::tests()?)?;
        let tests: Vec<&Test> = all.iter().filter(|test| test.is_among(self.tests)).collect();
        schedule::run(&tests, self.slots, Conditions { environment, limit: self.limit }, tally)
    }
}

/// The binary that `GOFKA_BIN` names, or else the release build.
fn release() -> Result<String, String> {
    std::env::var("GOFKA_BIN")
        .or_else(|_| release_build().map(|()| release_binary().display().to_string()))
}

/// The binary that `GOFKA_BIN` names, or else a build with its own OpenSSL.
fn packaged() -> Result<String, String> {
    std::env::var("GOFKA_BIN").or_else(|_| Ok(builds::dist_build()?.display().to_string()))
}

/// The test build of the broker with the feature `gssapi`.
fn with_kerberos() -> Result<String, String> {
    Tool::Kerberos.install().map_err(|error| error.to_string())?;
    let features = "--features=gofka-server/gssapi";
    step::cargo("build with Kerberos", &["build", "--bin", "gofka", features], &[])?;
    check::clippy(&[features])?;
    // The next build puts the usual broker back in its place.
    let binary = builds::target().join("gofka-gssapi");
    let copied = std::fs::copy(builds::debug_binary(), &binary);
    copied.map_err(|cause| format!("cannot write {}: {cause}", binary.display()))?;
    Ok(binary.display().to_string())
}

/// Runs every scenario of every client against three nodes, one of which is killed.
pub(crate) fn three_nodes() -> Result<(), String> {
    let binary = release()?;
    builds::tests()?;
    let program = builds::target().join("debug/three-nodes").display().to_string();
    step::run("three nodes", &program, &[], &[("GOFKA_BIN", &binary)])
}
