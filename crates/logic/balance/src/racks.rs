//! Spreads the replicas of each partition over as many racks as possible.

use crate::layout::Layout;

/// Moves replicas out of racks that have at least two more of a partition than another rack has.
/// Returns whether any replica has moved.
pub(crate) fn spread(layout: &mut Layout<'_>) -> bool {
    // A node without a rack would count as a rack of its own, and get a replica of everything.
    let mut nodes = layout.cluster.nodes.iter();
    if layout.rack_count < 2 || nodes.any(|node| node.state.is_serving() && node.rack.is_none()) {
        return false;
    }
    let mut open_by_rack = vec![Vec::new(); layout.rack_count];
    for node in layout.open() {
        open_by_rack[layout.nodes[node].rack].push(node);
    }
    let mut has_moved = false;
    for position in (0..layout.movable.len()).rev() {
        let partition = layout.movable[position];
        while let Some((from, to)) = improvement(layout, &open_by_rack, partition) {
            layout.relocate(partition, from, to);
            has_moved = true;
        }
    }
    has_moved
}

/// A move from the rack with the most replicas of `partition` to one that has too few.
fn improvement(
    layout: &Layout<'_>,
    open_by_rack: &[Vec<usize>],
    partition: usize,
) -> Option<(usize, usize)> {
    let rank = |node: &usize| {
        let node = &layout.nodes[*node];
        (layout.in_rack(partition, node.rack), node.replicas, node.bytes)
    };
    let from = layout.replicas[partition].iter().copied().max_by_key(rank)?;
    let allowed = layout.in_rack(partition, layout.nodes[from].rack).checked_sub(2)?;
    let racks = (0..layout.rack_count).filter(|rack| layout.in_rack(partition, *rack) <= allowed);
    let targets = racks.flat_map(|rack| &open_by_rack[rack]).copied();
    Some((from, targets.filter(|node| layout.accepts(*node, partition)).min_by_key(rank)?))
}
