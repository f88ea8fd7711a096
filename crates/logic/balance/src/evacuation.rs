//! Moves replicas off nodes that are leaving the cluster, and off disks that are nearly full.

use std::cmp::Reverse;

use crate::candidates::{Candidates, Preference};
use crate::cluster::{Mobility, NodeState, Obstacle};
use crate::layout::Layout;

/// Moves each replica of a draining or lost node. Returns the partitions that cannot move.
pub(crate) fn empty_leaving_nodes(layout: &mut Layout<'_>) -> Vec<(usize, Obstacle)> {
    let is_leaving =
        |node: &usize| matches!(layout.nodes[*node].state, NodeState::Draining | NodeState::Lost);
    let mut leaving: Vec<(usize, usize)> = Vec::new();
    for (partition, replicas) in layout.replicas.iter().enumerate() {
        leaving.extend(replicas.iter().copied().filter(is_leaving).map(|node| (partition, node)));
    }
    // The partitions with the fewest possible targets choose first.
    leaving.sort_by_cached_key(|(it, _)| Reverse((layout.replicas[*it].len(), layout.size(*it))));
    let open = layout.open();
    let mut blocked = Vec::new();
    for (partition, node) in leaving {
        match target(layout, &open, partition, node) {
            Ok(target) => layout.relocate(partition, node, target),
            Err(obstacle) => blocked.push((partition, obstacle)),
        }
    }
    blocked.sort_unstable();
    blocked.dedup_by_key(|(partition, _)| *partition);
    blocked
}

/// The least loaded node, in the rack that has the fewest other replicas of `partition`.
fn target(
    layout: &Layout<'_>,
    open: &[usize],
    partition: usize,
    from: usize,
) -> Result<usize, Obstacle> {
    match layout.partition(partition).mobility {
        Mobility::Offline => return Err(Obstacle::Offline),
        Mobility::Manual if layout.nodes[from].state == NodeState::Lost => {
            return Err(Obstacle::Manual);
        }
        _ => {}
    }
    let replicas = &layout.replicas[partition];
    let mut staying = vec![0_usize; layout.rack_count];
    for node in replicas.iter().map(|node| &layout.nodes[*node]) {
        staying[node.rack] += usize::from(node.state.is_serving() || node.state == NodeState::Down);
    }
    let possible = open.iter().copied().filter(|node| layout.accepts(*node, partition));
    let best = possible.min_by_key(|node| {
        let node = &layout.nodes[*node];
        (staying[node.rack], node.replicas, node.bytes)
    });
    best.ok_or_else(|| {
        let are_all_taken = layout.serving().iter().all(|node| replicas.contains(node));
        if are_all_taken { Obstacle::TooFewNodes } else { Obstacle::NoSpace }
    })
}

/// Moves replicas off each node with excess bytes, to the nodes that store the least.
pub(crate) fn relieve_full_disks(layout: &mut Layout<'_>) {
    let mut full = layout.serving();
    full.retain(|node| layout.nodes[*node].space.excess_bytes > 0);
    if full.is_empty() {
        return;
    }
    let (mut candidates, mut open) = (Candidates::of(layout), layout.open());
    for from in full {
        while let excess @ 1.. = layout.nodes[from].space.excess_bytes {
            open.sort_by_key(|node| layout.nodes[*node].bytes);
            let found = open.iter().find_map(|&to| {
                let wish = Preference { from, to, sizes: 1..=u64::MAX };
                candidates.nearest(layout, &wish, excess).map(|partition| (to, partition))
            });
            let Some((to, partition)) = found else { break };
            layout.relocate(partition, from, to);
        }
    }
}
