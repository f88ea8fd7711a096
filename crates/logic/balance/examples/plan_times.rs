//! Measures the planner on 100,000 partitions and 100 nodes, for `cargo xtask compare --only plan`.
//!
//! Prints one line for each case: its name, and the seconds that its plan took.

use std::time::Instant;

use gofka_balance::{Cluster, DiskSpace, Mobility, Move, Node, NodeState, Partition, plan};

const NODES: usize = 100;
/// Each partition has one replica in each rack.
const RACKS: usize = 3;
const TOPICS: usize = 1_000;
const PARTITIONS_PER_TOPIC: usize = 100;
/// The default of `replica.balancing.tolerance.bytes`.
const TOLERANCE_BYTES: u64 = 1 << 30;
/// A little less than one node's share of the replicas.
const REPLICAS_PER_NODE_MIN: usize = 2_500;
/// A cluster must be balanced after this many plans.
const PLANS_MAX: usize = 10;

fn main() {
    for (name, added) in [("join", 1), ("half", NODES / 2)] {
        let mut cluster = balanced(NODES - added);
        cluster.nodes.extend((NODES - added..NODES).map(node));
        measure(name, &cluster, added * REPLICAS_PER_NODE_MIN);
    }
    let mut cluster = balanced(NODES);
    measure("balanced", &cluster, 0);
    cluster.nodes[0].state = NodeState::Draining;
    measure("drain", &cluster, REPLICAS_PER_NODE_MIN);
}

/// Prints the time of one plan, which has to copy at least `copies_min` replicas.
#[expect(clippy::disallowed_methods, reason = "a benchmark reads the clock")]
fn measure(name: &str, cluster: &Cluster, copies_min: usize) {
    let begin = Instant::now();
    let planned = plan(cluster);
    let seconds = begin.elapsed().as_secs_f64();
    let added = |one: &Move| {
        let before = &cluster.partitions[one.partition].replicas;
        one.to.iter().filter(|id| !before.contains(id)).count()
    };
    let copies: usize = planned.moves.iter().map(added).sum();
    assert!(copies >= copies_min, "the plan for {name} copies only {copies} replicas");
    assert!(planned.blocked.is_empty(), "the plan for {name} leaves replicas on a draining node");
    println!("{name} {seconds}");
}

fn node(id: usize) -> Node {
    let rack = Some(format!("rack-{}", id % RACKS));
    Node { id: id as i32, rack, state: NodeState::Open, space: DiskSpace::UNLIMITED }
}

/// A cluster of `nodes` nodes whose plan is empty.
fn balanced(nodes: usize) -> Cluster {
    let mut cluster = Cluster {
        nodes: (0..nodes).map(node).collect(),
        topics: (0..TOPICS).map(|topic| format!("topic-{topic}")).collect(),
        partitions: (0..TOPICS * PARTITIONS_PER_TOPIC).map(|at| partition(at, nodes)).collect(),
        tolerance_bytes: TOLERANCE_BYTES,
        ..Cluster::default()
    };
    for _ in 0..PLANS_MAX {
        let moves = plan(&cluster).moves;
        if moves.is_empty() {
            return cluster;
        }
        for one in moves {
            cluster.partitions[one.partition].replicas = one.to;
        }
    }
    panic!("{nodes} nodes are not balanced after {PLANS_MAX} plans");
}

/// The partition at `position`. The average partition size of a topic is between 1 MiB and 8 GiB,
/// and each partition differs from that average by up to half.
fn partition(position: usize, nodes: usize) -> Partition {
    let (topic, index) = (position / PARTITIONS_PER_TOPIC, position % PARTITIONS_PER_TOPIC);
    let replica = |order: usize| {
        let rack = (position + order) % RACKS;
        let nodes_in_rack = (nodes - rack).div_ceil(RACKS);
        // Each topic combines the nodes of the racks differently.
        (rack + RACKS * ((position + topic * rack) % nodes_in_rack)) as i32
    };
    let average: u64 = 1 << (20 + topic % 14);
    Partition {
        topic,
        index: index as i32,
        replicas: (0..RACKS).map(replica).collect(),
        bytes: average / 100 * (50 + (position * 37 % 101) as u64),
        mobility: Mobility::Free,
    }
}
