//! The faults in which all nodes of a cluster are down at the same time.

use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;

use super::damage::Damage;
use super::fault::{known, served};
use super::test_bed::{TOPIC, TestBed};
use super::{NODES, kill_all};
use crate::broker::Broker;
use crate::faults::load::Load;
use crate::process::eventually;
use crate::raw::{self, Client, Producer};
use crate::user::as_owner;

/// The time in which two nodes could elect a leader without the third one.
const HEAD_START: Duration = Duration::from_secs(3);
/// How many producer ids a broker gets from the controller at once.
const PRODUCER_ID_BLOCK: usize = 1_000;

/// The disk of `node` is damaged, and the only other node that has all records starts last.
pub(super) fn with_damage(
    test_bed: &mut TestBed,
    load: &mut Load,
    damage: Damage,
    node: usize,
) -> Result<(), String> {
    let bystander = (node + 1) % NODES;
    damage.prepare(&mut test_bed.cluster.nodes[node]);
    test_bed.cluster.wait_until_whole();
    test_bed.in_sync()?;
    test_bed.fault_begins();
    let nodes = &mut test_bed.cluster.nodes;
    nodes[bystander].stop();
    served(load)?;
    kill_all(nodes);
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

/// Only `last` has the newest metadata. The others continue without it, from a snapshot that no
/// running node knows to be old. The cluster forgets a block of producer ids and a reassignment.
pub(super) fn roll_back(
    test_bed: &mut TestBed,
    load: &mut Load,
    last: usize,
) -> Result<(), String> {
    let (bystander, restored) = ((last + 1) % NODES, (last + 2) % NODES);
    let moved = format!("moved-{}", test_bed.faults.len());
    let create = format!("topic create {moved} --partitions 1 --replication-factor 1");
    as_owner(&test_bed.cluster.nodes[restored], &create);
    move_and_write(&test_bed.cluster.nodes[restored], restored, &moved)?;

    test_bed.fault_begins();
    let cluster = &mut test_bed.cluster;
    cluster.nodes[bystander].kill();
    served(load)?;
    Damage::RunningSnapshot.prepare(&mut cluster.nodes[restored]);
    // At least one whole block of these is assigned after the snapshot.
    let forgotten = producer_ids(&cluster.nodes[restored], 2 * PRODUCER_ID_BLOCK);
    move_and_write(&cluster.nodes[last], last, &moved)?;
    served(load)?;
    kill_all(&mut cluster.nodes);
    Damage::RunningSnapshot.apply(&mut cluster.nodes[restored], TOPIC);
    cluster.nodes[bystander].launch();
    cluster.nodes[restored].resume();
    let new = producer_ids(&cluster.nodes[restored], PRODUCER_ID_BLOCK);
    test_bed.start_again();
    if let Some(id) = new.intersection(&forgotten).next() {
        return Err(format!("the producer id {id} was given twice"));
    }
    let output = test_bed.cluster.nodes[last].output();
    let is_reported = output.lines().any(|line| line.contains("ERROR") && line.contains(&moved));
    if is_reported { Ok(()) } else { Err(format!("the lost record of {moved} is not reported")) }
}

fn producer_ids(node: &Broker, count: usize) -> BTreeSet<i64> {
    let mut client = Client::connect(node.address());
    (0..count).map(|_| Producer::new(&mut client, None).id).collect()
}

/// Moves the only replica of `topic` to `node`, and writes one record there.
fn move_and_write(node: &Broker, id: usize, topic: &str) -> Result<(), String> {
    as_owner(node, &format!("partition move {topic} --replicas {id} --wait"));
    let mut client = Client::connect(node.address());
    known("the moved leader", || (client.send(topic, 0, &[b"record"]).0 == raw::NONE).then_some(()))
}
