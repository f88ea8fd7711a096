//! Selections of black-box tests that take long or need another broker than the test build.
//!
//! Most are parts of the gate or the search. Some have a command of their own.

use std::process::ExitCode;
use std::time::Duration;

use compat_tests::setup::Tool;
use compat_tests::time_limits;

use super::execute::Conditions;
use super::listing::{self, Test};
use super::tally::Tally;
use super::{schedule, summarized, tiers};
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
    /// Whether its tests read `COMPAT_SEED`.
    pub(super) is_seeded: bool,
    broker: Broker,
}

#[derive(Clone, Copy)]
enum Broker {
    /// The binary that `GOFKA_BIN` names, or else the release build.
    Release,
    /// The binary that `GOFKA_BIN` names, or else a build with its own OpenSSL.
    Packaged,
    /// The test build with this feature, which needs these tools.
    Feature(&'static str, &'static [Tool]),
}

/// The selections of the gate, in the order in which they start. Those that often wait come first,
/// because they run beside the fault runs.
pub(super) const GATE: [Selection; 19] = [
    OLD_DATA,
    SHIPPED_OPENSSL,
    MIXED_RELEASES,
    OTHER_STORES,
    OLDEST_PYTHON,
    HTTP,
    KAFKAJS_CHAOS,
    CLIENTS,
    MIRROR,
    TEST_BROKER,
    WITH_KAFKA,
    KAFKA_TOOLS,
    KEYCLOAK,
    CONNECT,
    FLINK,
    SPRING,
    STREAMS,
    SUITES,
    DOCKER,
];

/// The selections of the search, each with an estimate of its minutes.
pub(super) const SEARCH: [(Selection, u64); 11] = [
    (SOAK, 122),
    (CHAOS, 25),
    (ROLLBACKS, 10),
    (DAMAGE, 10),
    (RECOVERY, 8),
    (RESTORES, 4),
    (SECURED, 12),
    (LOGINS, 8),
    (JEMALLOC, 5),
    (SPARK, 3),
    (PYTHON_FRAMEWORKS, 2),
];

pub(super) fn of_all_parts() -> impl Iterator<Item = Selection> {
    GATE.into_iter().chain(SEARCH.map(|(selection, _)| selection))
}

const OLD_DATA: Selection =
    Selection { slots: 2, ..Selection::new("old-data", &["storage fixtures::"]) };
const CLIENTS: Selection =
    Selection { slots: 2, ..Selection::new("clients", &["clients scenarios::"]) };
const KEYCLOAK: Selection = Selection::new("keycloak", &["security logins::keycloak::"]);
const JEMALLOC: Selection = Selection {
    slots: 3,
    broker: Broker::Feature("jemalloc", &[]),
    ..Selection::new("jemalloc", tiers::FIRST)
};
pub(crate) const SUITES: Selection = Selection::new("suites", &["clients suites::"]);
pub(crate) const STREAMS: Selection = Selection::new("streams", &["clients streams_smoke::"]);
const CONNECT: Selection = Selection::new("connect", &["clients connect::"]);
const FLINK: Selection = Selection::new("flink", &["clients frameworks::flink_"]);
const SPRING: Selection = Selection::new("spring", &["clients frameworks::spring_"]);
const SPARK: Selection = Selection::new("spark", &["clients frameworks::spark_"]);
const PYTHON_FRAMEWORKS: Selection =
    Selection::new("python-frameworks", &["clients frameworks::python_"]);
/// It runs for two hours.
const SOAK: Selection =
    Selection { limit: LIMIT.saturating_mul(3), ..Selection::new("soak", &["clients soak::"]) };
const MIRROR: Selection = Selection { slots: 2, ..Selection::new("mirror", &["clients mirror::"]) };
const TEST_BROKER: Selection = Selection {
    slots: 2,
    ..Selection::new("test-broker", &["clients dev::the_java_client_", "clients dev::the_junit_"])
};
const WITH_KAFKA: Selection = Selection {
    slots: 2,
    ..Selection::new(
        "with-kafka",
        &[
            "clients python_package::the_package_works_with_apache_kafka_",
            "operations moving::",
            "storage files::gofka_serves_",
            "storage there_and_back::",
        ],
    )
};
const KAFKA_TOOLS: Selection =
    Selection::new("kafka-tools", &["operations command_line::kafka_tools::kafkas_own_"]);
pub(crate) const SECURED: Selection = Selection {
    slots: 3,
    environment: &[("COMPAT_SCENARIOS", "all")],
    ..Selection::new("secured", &["security secured_scenarios::"])
};
pub(crate) const LOGINS: Selection = Selection {
    slots: 2,
    broker: Broker::Feature("gssapi", &[Tool::Kerberos]),
    ..Selection::new("logins", &["security logins::"])
};
const MIXED_RELEASES: Selection = Selection {
    slots: 2,
    ..Selection::new(
        "mixed-releases",
        &[
            "cluster mixed_releases::",
            "clients rest::earlier_releases_",
            "cluster rollback_matrix::a_cluster_that_is_half_upgraded_",
        ],
    )
};
const ROLLBACKS: Selection =
    Selection { slots: 3, ..Selection::new("rollbacks", &["cluster rollback_matrix::"]) };
const DAMAGE: Selection = Selection {
    slots: 4,
    is_seeded: true,
    ..Selection::new("damage", &["cluster damage::matrix::all_"])
};
const RECOVERY: Selection =
    Selection { slots: 2, ..Selection::new("recovery", &["cluster recovery_matrix::"]) };
const RESTORES: Selection = Selection::new(
    "restores",
    &[
        "storage restore::copiers::an_offline_partition_",
        "storage restore::copiers::kafka_streams_",
    ],
);
const CHAOS: Selection = Selection {
    is_seeded: true,
    ..Selection::new("chaos", &["clients dev::chaos_tells_bugs_from_their_fixes_with_twenty_"])
};
/// Two of the first twenty seeds have made an application with KafkaJS hang.
const KAFKAJS_CHAOS: Selection = Selection {
    environment: &[("PYTEST_ADDOPTS", "-k 'kept or retries'")],
    ..Selection::new("kafkajs-chaos", CHAOS.tests)
};
const HTTP: Selection = Selection::new("http", &["clients http::peers_"]);
const DOCKER: Selection = Selection::new("docker", &["operations packages::docker::"]);
const OTHER_STORES: Selection = Selection::new("other-stores", &["storage other_stores::"]);
const OLDEST_PYTHON: Selection =
    Selection::new("oldest-python", &["clients python_package::the_wheel_works_with_the_oldest_"]);
/// The tests in which the commands use OpenSSL, or that look at the libraries of the binary.
const SHIPPED_OPENSSL: Selection = Selection {
    slots: 3,
    broker: Broker::Packaged,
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
            "cluster late_requests::a_late_marker_",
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
        Self {
            name,
            tests,
            slots: 1,
            limit: LIMIT,
            environment: &[],
            is_seeded: false,
            broker: Broker::Release,
        }
    }

    pub(crate) fn command(self) -> ExitCode {
        summarized(self.name, |tally| {
            tally.group(self.name, || self.run(&[], tally));
        })
    }

    pub(super) fn compiles_broker(self) -> bool {
        matches!(self.broker, Broker::Feature(..))
    }

    pub(super) fn run(self, environment: &[(&str, &str)], tally: &Tally) -> Result<(), String> {
        let binary = self.broker.build()?;
        let environment = &[self.environment, environment, &[("GOFKA_BIN", &binary)]].concat();

        let all = listing::list(&builds::tests()?)?;
        let tests: Vec<&Test> = all.iter().filter(|test| test.is_among(self.tests)).collect();
        schedule::run(&tests, self.slots, Conditions { environment, limit: self.limit }, tally)
    }
}

impl Broker {
    /// Returns the path of the binary.
    fn build(self) -> Result<String, String> {
        let path = match (self, builds::given_binary()) {
            (Self::Feature(feature, tools), _) => return build_with(feature, tools),
            (_, Some(given)) => given,
            (Self::Release, None) => release_build().map(|()| release_binary())?,
            (Self::Packaged, None) => builds::dist_build()?,
        };
        Ok(path.display().to_string())
    }
}

fn build_with(feature: &str, tools: &[Tool]) -> Result<String, String> {
    super::install(tools)?;

    let flag = format!("--features=gofka-server/{feature}");
    step::cargo(&format!("build with {feature}"), &["build", "--bin", "gofka", &flag], &[])?;
    check::clippy(&[&flag])?;
    builds::keep_debug_binary(feature)
}

/// Runs every scenario of every client against three nodes, one of which is killed.
pub(crate) fn three_nodes() -> Result<(), String> {
    let binary = Broker::Release.build()?;
    builds::tests()?;
    let program = builds::target().join("debug/three-nodes").display().to_string();
    step::run("three nodes", &program, &[], &[("GOFKA_BIN", &binary)])
}
