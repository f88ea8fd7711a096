//! Gives all nodes about the same number of bytes, without changing their replica counts.
//!
//! Sizes change all the time. So moves start only when a node is outside a wide band around the
//! average, and continue until the nodes are inside half of that band.

use crate::candidates::{Candidates, Preference};
use crate::cluster::NodeState;
use crate::layout::Layout;

/// The average bytes of the serving nodes, and the distance from it that causes no move.
fn band(layout: &Layout<'_>) -> (u64, u64) {
    let serving = layout.serving();
    let total: u64 = serving.iter().map(|node| layout.nodes[*node].bytes).sum();
    let average = total.checked_div(serving.len() as u64).unwrap_or(0);
    (average, layout.cluster.tolerance_bytes.max(average / 5))
}

/// Whether a node differs from the average by more than the tolerance, and by more than 20 %.
pub(crate) fn is_uneven(layout: &Layout<'_>) -> bool {
    let (average, width) = band(layout);
    layout.serving().iter().any(|node| layout.nodes[*node].bytes.abs_diff(average) > width)
}

/// Moves bytes from the fullest nodes to the emptiest. Returns whether any replica has moved.
pub(crate) fn even_out(layout: &mut Layout<'_>) -> bool {
    let (average, width) = band(layout);
    let (serving, mut targets) = (layout.serving(), layout.open());
    let mut candidates = Candidates::of(layout);
    let mut exhausted = vec![vec![false; layout.nodes.len()]; layout.nodes.len()];
    let mut has_moved = false;
    loop {
        let bytes = |node: &usize| layout.nodes[*node].bytes;
        let Some(to) = targets.iter().copied().min_by_key(bytes) else { return has_moved };
        let deficit = average.saturating_sub(bytes(&to));
        let is_source = |node: &usize| {
            let surplus = bytes(node).saturating_sub(average);
            deficit > 0 && surplus > 0 && deficit.max(surplus) > width / 2 && !exhausted[to][*node]
        };
        let Some(from) = serving.iter().copied().filter(is_source).max_by_key(bytes) else {
            targets.retain(|node| *node != to);
            continue;
        };
        let wanted = deficit.min(bytes(&from) - average);
        let has_shifted = shift(layout, &mut candidates, (from, to), wanted);
        exhausted[to][from] = !has_shifted;
        has_moved |= has_shifted;
    }
}

/// Shifts about `wanted` bytes: by one move if the source has more replicas than the target, and
/// otherwise by swapping a large replica for a small one.
fn shift(
    layout: &mut Layout<'_>,
    candidates: &mut Candidates,
    (from, to): (usize, usize),
    wanted: u64,
) -> bool {
    let (source, target) = (&layout.nodes[from], &layout.nodes[to]);
    // More than this would mostly reverse the difference.
    let most = (source.bytes - target.bytes) / 4 * 3;
    let back = Preference { from: to, to: from, sizes: 0..=u64::MAX };
    let small = if source.replicas > target.replicas {
        None
    } else {
        let can_swap = source.state == NodeState::Open;
        let small = can_swap.then(|| candidates.smallest(layout, &back)).flatten();
        let Some(small) = small else { return false };
        Some(small)
    };
    let returned = small.map_or(0, |partition| layout.size(partition));
    // A swap of two similar replicas would copy much and gain little.
    let wish = Preference { from, to, sizes: (returned * 2).max(1)..=returned + most };
    let Some(large) = candidates.nearest(layout, &wish, returned + wanted) else { return false };
    layout.relocate(large, from, to);
    if let Some(small) = small {
        layout.relocate(small, to, from);
    }
    true
}
