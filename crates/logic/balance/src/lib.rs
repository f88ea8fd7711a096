//! Plans which replicas and leaders to move, so that a cluster is balanced (ADR 22).
//!
//! [`plan`] is a pure function. The brokers call it for their balancer, and `gofka cluster balance`
//! calls it for an Apache Kafka cluster.
//!
//! The goals, from the most important to the least, are:
//! 1. No replica is on a node that is leaving, and no disk is nearly full (`evacuation.rs`).
//! 2. The replicas of a partition are in as many racks as possible (`racks.rs`).
//! 3. The nodes have the same number of replicas (`replica_counts.rs`).
//! 4. The nodes store about the same number of bytes (`disk_use.rs`).
//! 5. The nodes are the preferred leaders of the same number of partitions (`leaders.rs`).
//!
//! Each step improves one goal and harms no goal above it. Planning therefore ends, and the next
//! plan for the same data does not undo this one.

mod candidates;
mod cluster;
mod disk_use;
mod evacuation;
mod layout;
mod leaders;
mod messages;
mod racks;
mod replica_counts;
#[cfg(test)]
mod tests;

pub use cluster::{
    Cluster, DiskSpace, Mobility, Move, Node, NodeState, Obstacle, Partition, Plan, Scope,
};
pub use messages::{NodeLoad, PlannedMove, Preview, Request, Response, RunState, Status};

/// The moves that balance `cluster`.
///
/// A plan never counts on disk space that its own moves will free. If disks are nearly full, plan
/// again after the moves, until the plan is empty.
pub fn plan(cluster: &Cluster) -> Plan {
    let mut layout = layout::Layout::of(cluster);
    let blocked = evacuation::empty_leaving_nodes(&mut layout);
    layout.find_movable();
    if cluster.scope == Scope::LeavingNodes {
        while replica_counts::even_out(&mut layout) {}
    } else {
        evacuation::relieve_full_disks(&mut layout);
        let mut are_disks_uneven = false;
        loop {
            let mut has_changed = racks::spread(&mut layout);
            has_changed |= replica_counts::even_out(&mut layout);
            are_disks_uneven = are_disks_uneven || disk_use::is_uneven(&layout);
            has_changed |= are_disks_uneven && disk_use::even_out(&mut layout);
            if !has_changed {
                break;
            }
        }
    }
    leaders::even_out(&mut layout);
    Plan { moves: layout.into_moves(), blocked }
}
