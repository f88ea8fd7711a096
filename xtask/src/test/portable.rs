//! The parts of the search that test the code that macOS runs, through the feature `portable`.

use std::time::Duration;

use super::execute::Conditions;
use super::listing::{self, Test};
use super::schedule;
use super::tally::Tally;
use super::tiers::Tier;
use crate::builds::{self, Built};

/// Catches a test that hangs.
const LIMIT: Duration = Duration::from_secs(30 * 60);
/// How many tests run at a time.
const SLOTS: usize = 3;

/// The beginnings of the ids of the tests that reach code which differs between systems.
pub(super) const TESTS: &[&str] = &[
    "cluster failover::",
    "cluster faults::",
    "cluster outages::",
    "cluster rollback::",
    "gofka_assembly ",
    "gofka_cli platform::",
    "gofka_raft decisions::topics_tests::",
    "gofka_server broker::",
    "gofka_listeners net::",
    "gofka_node platform::",
    "gofka_storage ",
    "protocol ",
    "security first_user::",
    "storage ",
];

/// The tests of what the portable code does not offer (docs/design/adr/0031).
pub(super) const LINUX_ONLY: &[&str] = &[
    // Without `sendfile`, clients that do not read can use up the memory for responses.
    "protocol hostile_answers::unread_responses_hold_",
    // The page cache has no id.
    "storage directories::a_service_that_is_killed_finds_",
];

/// Runs [`TESTS`], except for [`LINUX_ONLY`] and those that have another part.
pub(super) fn run(tally: &Tally) -> Result<(), String> {
    let (built, binary) = build()?;
    let all = listing::list(&built)?;
    let is_chosen = |test: &&Test| {
        test.is_among(TESTS) && !test.is_among(LINUX_ONLY) && Tier::of(test) != Tier::Full
    };
    let tests: Vec<&Test> = all.iter().filter(is_chosen).collect();
    let environment = &[("GOFKA_BIN", binary.as_str())];
    schedule::run(&tests, SLOTS, Conditions { environment, limit: LIMIT }, tally)
}

/// The test build with the feature, which clippy must accept, and the path of its broker.
pub(super) fn build() -> Result<(Built, String), String> {
    let built = builds::portable_tests()?;
    crate::check::clippy(&["--features", "gofka-server/portable"])?;
    Ok((built, builds::keep_debug_binary("portable")?))
}
