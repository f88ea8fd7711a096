//! A log without its manifest learns from the other replicas where it should start.

use compat_tests::damage_report::false_alarms;
use compat_tests::raw::NONE;

use super::harm::remove;
use super::nodes::{Nodes, until_ok};
use super::orders::{self, TOPIC, lines, read, remove_segment, write};
use super::repairs::assert_repaired;

const MANIFEST: &str = ".gofka_manifest";

/// Three nodes whose topic has Kafka's default retention.
fn cluster() -> Nodes {
    let nodes = orders::start(3, &[]);
    assert_eq!(nodes.client().alter(TOPIC, &[("retention.ms", "604800000")]), NONE);
    nodes
}

fn remove_first_segment_and_manifest(nodes: &Nodes) {
    remove_segment(&nodes.files(0, TOPIC, "log")[0]);
    remove(&nodes.directory(0, TOPIC).join(MANIFEST));
}

#[test]
fn a_follower_gets_a_first_segment_back_that_was_lost_with_the_manifest() {
    let mut nodes = cluster();
    nodes.all[0].stop();
    remove_first_segment_and_manifest(&nodes);

    assert_repaired(&mut nodes, 3, 60);
}

#[test]
fn a_leader_gets_it_back_and_does_not_pass_its_start_to_the_followers() {
    let mut nodes = cluster();
    // The last node to stop is the first leader.
    for node in [2, 1, 0] {
        nodes.all[node].stop();
    }
    remove_first_segment_and_manifest(&nodes);

    assert_repaired(&mut nodes, 3, 60);
}

#[test]
fn deleted_records_are_no_damage_in_logs_without_manifests() {
    let mut nodes = cluster();
    assert_eq!(nodes.client().delete_records(TOPIC, 0, 30), NONE);
    nodes.stop();
    for node in 0..3 {
        remove(&nodes.directory(node, TOPIC).join(MANIFEST));
    }

    nodes.resume();
    write(&nodes, 60..61);
    assert_eq!(read(&nodes), lines(30..61));

    until_ok(|| nodes.check_health());
    assert_eq!(nodes.all.iter().flat_map(false_alarms).collect::<Vec<_>>(), Vec::<String>::new());
}
