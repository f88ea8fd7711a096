//! Nodes that know each other by name form a cluster although names were stale or missing at first.

use std::time::Duration;

use compat_tests::broker::Broker;
use compat_tests::cluster::NODES;
use compat_tests::faults::namespace;
use compat_tests::recovery::poll;
use compat_tests::recovery::test_bed::{Layout, STALE_NAMES, TestBed};
use compat_tests::setup::Tool;

const LIMIT: Duration = Duration::from_secs(400);

fn layout() -> Layout {
    Layout { uses_names: true, ..Layout::default() }
}

fn check_move(hosts: [usize; NODES]) {
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Kcat], LIMIT);
    }
    let mut bed = TestBed::start(layout());
    let mut writer = bed.create_topic("before", NODES);
    bed.move_nodes(hosts);
    writer.reconnect(&bed.cluster.nodes);
    bed.wait_for_write(&writer);
    bed.cluster.wait_until_whole();
    bed.make_victim_lead("before", NODES);
    bed.assert_nothing_lost(&writer);

    // Every node must be able to replicate from every other node.
    for leader in 0..NODES {
        bed.victim = leader;
        let writer = bed.create_topic(&format!("after-{leader}"), NODES);
        bed.make_victim_lead(&writer.topic, NODES);
    }
}

#[test]
fn two_nodes_swap_their_addresses() {
    check_move([1, 0, 2]);
}

#[test]
fn all_nodes_move_and_one_gets_the_old_address_of_another() {
    check_move([3, 0, 4]);
}

#[test]
fn a_joining_node_waits_until_the_leader_can_resolve_its_name() {
    if !namespace::is_private() {
        return namespace::test_again(&[], LIMIT);
    }
    let mut bed = TestBed::prepare(layout());
    bed.names.publish(&bed.cluster.nodes, &bed.addresses()[..2]);
    bed.cluster.nodes[..2].iter_mut().for_each(Broker::launch);
    bed.cluster.nodes[..2].iter_mut().for_each(Broker::wait_until_it_answers);

    let joining = &mut bed.cluster.nodes[2];
    joining.launch();
    let has_exited = poll(STALE_NAMES, || !joining.is_running());
    assert!(!has_exited, "the joining node has exited:\n{}", joining.output());

    bed.correct_names();
    bed.cluster.nodes[2].wait_until_it_answers();
    bed.cluster.grow();
    bed.create_topic("after", NODES);
}
