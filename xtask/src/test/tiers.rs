//! Which test is in which tier. Each test is in exactly one.
//!
//! The tables list the beginnings of test ids (`listing::Test::id`).

use super::listing::Test;
use super::schedule::{BACKGROUND, HEAVY, LONG};
use super::{portable, selections};

/// The black-box tests of the first tier. They work for any user, and need no other tool than the
/// Python clients.
pub(super) const FIRST: &[&str] = &[
    "clients scenarios::confluent_kafka_",
    "cluster failover::confluent_kafka_",
    "operations readme::",
    "protocol hostile::",
    "protocol hostile_answers::",
    "storage fixtures::old_buckets_",
    "storage fixtures::old_directories_",
];

/// The other tests are in the first tier, except for these, which each take over 6 s of CPU time.
const CI: &[&str] = &[
    "formats protobuf::limits::a_small_record_cannot_decode_to_unlimited_json",
    "formats protobuf::properties::mutated_",
    "gofka_core record::builder::tests::records_come_back_as_they_went_in",
    "gofka_groups group::tests::consumer::random::no_partition_has_two_readers_",
    "gofka_groups group::tests::streams::no_task_runs_twice_",
    "gofka_groups share::tests::many_waiting::a_million_",
    "gofka_groups share::tests::many_waiting::waiting_records_between_",
    "gofka_groups share::tests::random::no_record_is_lost_",
    "gofka_config kafka_tests::settings_match_kafkas_",
    "gofka_listeners net::hostile_tests::every_array_",
    "gofka_storage damage::tests::every_file::a",
    "gofka_storage tests::flipped::a_flipped_bit_",
    "gofka_storage tests::holes::no_bit_of_any_batchs_offset_",
    "gofka_tls tests::cas_that_sign_each_other_",
    "hostile_bodies no_body_harms",
    "nodes more_",
    "objects model::",
    "rest_api compaction::compaction_changes_no_response_",
    "worlds more_",
    "worlds no_accepted_command_",
];

/// The tests that only the gate or the search runs.
const FULL: &[&str] = &[
    "clients dev::chaos_tells_bugs_from_their_fixes_with_twenty_",
    "clients dev::the_java_client_",
    "clients dev::the_junit_",
    "clients connect::",
    "clients frameworks::",
    "clients http::peers_",
    "clients mirror::acls_",
    "clients mirror::from_",
    "clients mirror::limits_",
    "clients mirror::schema_ids_",
    "clients mirror::the_readiness_",
    "clients mirror::the_traps_",
    "clients python_package::the_package_works_with_apache_kafka_",
    "clients python_package::the_wheel_works_with_the_oldest_",
    "clients rest::earlier_releases_",
    "clients scenarios::older_kafka_clients_",
    "clients soak::",
    "clients streams_smoke::",
    "clients suites::",
    "cluster damage::matrix::all_",
    "cluster mixed_releases::",
    "cluster recovery_matrix::",
    "cluster rollback_matrix::",
    "operations command_line::kafka_tools::kafkas_own_",
    "operations moving::",
    "operations packages::docker::",
    "operations packages::the_binary_needs_only_what_the_image_has",
    "security logins::",
    "storage files::gofka_serves_",
    "storage other_stores::",
    "storage restore::copiers::an_offline_partition_",
    "storage restore::copiers::kafka_streams_",
    "storage there_and_back::",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tier {
    /// `cargo xtask test`
    First,
    /// `cargo xtask test --ci`
    Ci,
    /// `cargo xtask test --gate` or `--search`
    Full,
}

impl Tier {
    pub(super) fn of(test: &Test) -> Self {
        let is_first =
            if test.program.is_black_box { test.is_among(FIRST) } else { !test.is_among(CI) };
        if is_first {
            Self::First
        } else if test.is_among(FULL) {
            Self::Full
        } else {
            Self::Ci
        }
    }
}

/// Fails if a table names a test that does not exist, or if no part of the long tests runs one of
/// its tests. A renamed test would otherwise change its tier without notice.
pub(super) fn check(tests: &[Test]) -> Result<(), String> {
    let tables = [
        FIRST,
        CI,
        FULL,
        HEAVY,
        LONG,
        BACKGROUND,
        selections::TIME_LIMITS.tests,
        portable::TESTS,
        portable::LINUX_ONLY,
    ];
    let prefixes =
        tables.into_iter().chain(selections::of_all_parts().map(|it| it.tests)).flatten();
    let unused = prefixes.filter(|prefix| !tests.iter().any(|test| test.is_among(&[prefix])));
    let mut problems: Vec<String> =
        unused.map(|prefix| format!("no test starts with \"{prefix}\"")).collect();
    let is_run = |test: &Test| selections::of_all_parts().any(|it| test.is_among(it.tests));
    let left_out = tests.iter().filter(|test| Tier::of(test) == Tier::Full && !is_run(test));
    problems
        .extend(left_out.map(|test| format!("no part of the gate or the search runs {}", test.id)));
    super::nothing(&problems).map_err(|it| format!("{it}\nCorrect the tables in xtask/src/test"))
}
