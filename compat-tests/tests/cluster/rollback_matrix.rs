//! The outage of `rollback.rs` for every damage, node, durability mode and start order.
//!
//! These tests are in the search, because they form more than 100 clusters.

use compat_tests::cluster::damage::Damage;
use compat_tests::cluster::outage::{Nodes, RECORDS, TOPIC};
use compat_tests::setup::{RELEASE_0_2, RELEASE_0_3, released};

const MODES: [&str; 3] = ["auto", "fsync", "page-cache"];
const RESTORES: [Damage; 2] = [Damage::RunningSnapshot, Damage::StoppedCopy];
/// The orders in which the victim, the bystander and the third node start.
const ORDERS: [[usize; 3]; 6] = [[0, 1, 2], [1, 0, 2], [0, 2, 1], [2, 0, 1], [1, 2, 0], [2, 1, 0]];

/// The victim, the bystander and the third one of the three nodes from `first` on.
fn roles(first: usize, turn: usize) -> [usize; 3] {
    [0, 1, 2].map(|role| first + (turn + role) % 3)
}

/// Runs one outage among the nodes of `roles`. All other nodes start before them.
fn survive(controllers: usize, mode: &str, damage: Damage, roles: [usize; 3], order: [usize; 3]) {
    println!("{mode}, {} of node {}, start order {order:?}", damage.name(), roles[0]);
    let mut nodes = Nodes::prepare(controllers, 3, &[("durability", mode)]).form();
    nodes.strike(damage, roles[0], roles[1]);
    let [first, second, third] = order.map(|role| roles[role]);
    let others: Vec<usize> = (0..nodes.all.len()).filter(|id| !roles.contains(id)).collect();
    nodes.start(&others);
    if first < controllers || controllers == 0 {
        // One voter alone does nothing.
        nodes.start_and_settle(&[first, second]);
    } else {
        nodes.start_and_settle(&[first]);
        nodes.start_and_settle(&[second]);
    }
    nodes.start(&[third]);
    nodes.assert_records(TOPIC, 2 * RECORDS);
}

/// Every mode with every start order. The victim changes, so that each node has each mode.
fn combined_nodes(damage: Damage) {
    for mode in MODES {
        for (turn, order) in ORDERS.into_iter().enumerate() {
            survive(0, mode, damage, roles(0, turn), order);
        }
    }
}

fn dedicated_controllers(first: usize, damages: &[Damage]) {
    for (shift, damage) in damages.iter().enumerate() {
        for (turn, order) in ORDERS.into_iter().enumerate() {
            survive(3, MODES[(turn + shift) % 3], *damage, roles(first, turn), order);
        }
    }
}

#[test]
fn a_running_snapshot() {
    combined_nodes(Damage::RunningSnapshot);
}

#[test]
fn a_stopped_copy() {
    combined_nodes(Damage::StoppedCopy);
}

#[test]
fn a_corrupt_tail() {
    combined_nodes(Damage::CorruptTail);
}

#[test]
fn an_emptied_directory() {
    combined_nodes(Damage::Emptied);
}

#[test]
fn a_broker_beside_dedicated_controllers() {
    dedicated_controllers(3, &Damage::ALL);
}

#[test]
fn a_dedicated_controller() {
    dedicated_controllers(0, &[&RESTORES[..], &[Damage::Emptied]].concat());
}

/// Logs are compared only after the last node is upgraded. Until then a damaged node is safe while
/// the other nodes keep running.
#[test]
fn a_cluster_that_is_half_upgraded_from_0_2() {
    half_upgraded(RELEASE_0_2);
}

#[test]
fn a_cluster_that_is_half_upgraded_from_0_3() {
    half_upgraded(RELEASE_0_3);
}

fn half_upgraded(release: &str) {
    let earlier = released(release).unwrap_or_else(|error| panic!("{error}"));
    for damage in Damage::ALL {
        let mut nodes = Nodes::prepare(0, 3, &[]);
        nodes.all[0].run_program(&earlier);
        let mut nodes = nodes.form();
        for victim in [0, 1] {
            println!("{} of node {victim}", damage.name());
            nodes.copy(damage, victim);
            nodes.write();
            nodes.all[victim].kill();
            damage.apply(&mut nodes.all[victim], TOPIC);
            nodes.until_in_sync(TOPIC);
            nodes.start(&[victim]);
            nodes.assert_records(TOPIC, nodes.written);
        }
        nodes.all[0].stop();
        nodes.all[0].run_program(&compat_tests::paths::gofka());
        nodes.all[0].resume();
        nodes.strike(damage, 2, 1);
        nodes.start_and_settle(&[1, 2]);
        nodes.start(&[0]);
        nodes.assert_records(TOPIC, nodes.written);
    }
}
