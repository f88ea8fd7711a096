//! `gofka mirror`. The tests are in `compat-tests/mirror`.

use compat_tests::setup::Tool;

use crate::pytest::{command, passes};

fn pytest(file: &str, tools: &[Tool]) {
    passes(command("mirror", tools).arg(file));
}

#[test]
fn commands_limits_and_failures() {
    pytest("test_operators.py", &[]);
}

#[test]
fn forced_and_repeated_cut_overs() {
    pytest("test_cut_over.py", &[]);
}

#[test]
fn the_producers_of_the_source_are_forgotten() {
    pytest("test_producers.py", &[]);
}

#[test]
fn the_traps_of_other_mirrors_are_avoided() {
    pytest("test_traps.py", &[Tool::Kafka]);
}

#[test]
fn the_readiness_check_finds_what_is_missing() {
    pytest("test_readiness.py", &[Tool::Kafka]);
}

#[test]
fn acls_and_hosted_sources() {
    pytest("test_access.py", &[Tool::Kafka]);
}

#[test]
fn schema_ids_keep_their_meaning() {
    pytest("test_schemas.py", &[]);
}

#[test]
fn limits_key_stores_and_read_only_copies() {
    pytest("test_limits.py", &[Tool::Kafka, Tool::Https, Tool::Node, Tool::Chromium]);
}

#[test]
fn a_secured_source_is_copied() {
    pytest("test_secured.py", &[Tool::Kafka, Tool::Https]);
}

#[test]
fn from_the_oldest_kafka() {
    pytest("test_oldest.py", &[Tool::OldestKafka]);
}

#[test]
fn from_a_loaded_cluster_while_leaders_are_killed() {
    pytest("test_move.py", &[Tool::Kafka]);
}
