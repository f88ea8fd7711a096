//! The faults in which all nodes of a cluster are down at the same time.

use std::fs;
use std::time::Duration;

use super::NODES;
use super::damage::Damage;
use super::fault::served;
use super::test_bed::{TOPIC, TestBed};
use crate::broker::Broker;
use crate::faults::load::Load;
use crate::process::eventually;
use crate::user::as_owner;

/// The time in which two nodes could elect a leader without the third one.
const HEAD_START: Duration = Duration::from_secs(3);

/// The disk of `node` is damaged, and the only other node that has all records starts last.
pub(super) fn with_damage(
    test_bed: &mut TestBed,
    load: &mut Load,
    damage: Damage,
    node: usize,
) -> Result<(), String> {
    let (bystander, last) = ((node + 1) % NODES, (node + 2) % NODES);
    damage.prepare(&mut test_bed.cluster.nodes[node]);
    test_bed.cluster.wait_until_whole();
    test_bed.in_sync()?;
    test_bed.fault_begins();
    let nodes = &mut test_bed.cluster.nodes;
    nodes[bystander].stop();
    served(load)?;
    nodes[last].pause();
    nodes[node].kill();
    nodes[last].kill();
    damage.apply(&mut nodes[node], TOPIC);
    nodes[node].launch();
    nodes[bystander].launch();
    eventually(HEAD_START, || false);
    test_bed.start_again();
    Ok(())
}

/// All nodes end, and the clients must be served again while `absent` stays down.
pub(super) fn without_one(
    test_bed: &mut TestBed,
    load: &mut Load,
    absent: usize,
    is_clean: bool,
) -> Result<(), String> {
    let others = [1, 2].map(|turn| (absent + turn) % NODES);
    test_bed.fault_begins();
    let nodes = &mut test_bed.cluster.nodes;
    if is_clean {
        for node in others.into_iter().chain([absent]) {
            nodes[node].stop();
        }
    } else {
        kill_all(nodes);
        Damage::CorruptTail.apply(&mut nodes[others[0]], TOPIC);
    }
    for node in others {
        if !is_clean {
            nodes[node].set("recovery.replica.wait.ms", "3000");
        }
        nodes[node].launch();
    }
    served(load)?;
    test_bed.start_again();
    Ok(())
}

/// Nothing may be lost, although the cluster has synced only in the background until just before.
pub(super) fn after_switch_to_fsync(test_bed: &mut TestBed, load: &mut Load) -> Result<(), String> {
    as_owner(&test_bed.cluster.nodes[0], "config set --brokers durability=fsync");
    served(load)?;
    test_bed.fault_begins();
    test_bed.lose_power(&[0, 1, 2])?;
    test_bed.start_again();
    as_owner(&test_bed.cluster.nodes[0], "config set --brokers durability=auto");
    Ok(())
}

/// The first node must wait for its peers. A cluster of its own would take the clients' records.
pub(super) fn empty_first_node(test_bed: &mut TestBed) -> Result<(), String> {
    test_bed.fault_begins();
    let nodes = &mut test_bed.cluster.nodes;
    let addresses = nodes.iter().map(Broker::node_address);
    let peers: Vec<String> = addresses.map(|it| format!("{}:{}", it.host, it.raft_port)).collect();
    kill_all(nodes);
    fs::remove_dir_all(nodes[0].data_dir()).map_err(|error| error.to_string())?;
    nodes[0].set("peers", &peers.join(","));
    nodes[0].launch();
    eventually(HEAD_START, || false);
    test_bed.start_again();
    Ok(())
}

/// No node gets the time to notice that another one is gone.
fn kill_all(nodes: &mut [Broker]) {
    let mut running: Vec<_> = nodes.iter_mut().filter(|node| node.pid().is_some()).collect();
    for node in &running {
        node.pause();
    }
    for node in &mut running {
        node.kill();
    }
}
