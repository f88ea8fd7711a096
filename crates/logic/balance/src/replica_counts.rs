//! Gives all nodes the same number of replicas.
//!
//! Each move goes from the node with the most replicas to the node with the fewest, so no plan can
//! reach even counts with fewer moves. The choice of the replica evens out the disks at no cost.

use crate::candidates::{Candidates, Preference};
use crate::layout::{Layout, Load};

/// The last moves of a node take exactly the size that it lacks.
const EXACT_MOVES: f64 = 2.0;
/// The multiples of this number are spread evenly between 0 and 1.
const GOLDEN_RATIO: f64 = 0.618_033_988_749_895;

/// What each node should end up with.
struct Average {
    replicas: f64,
    bytes: f64,
}

/// Moves replicas while two nodes differ by two or more. Returns whether any replica has moved.
pub(crate) fn even_out(layout: &mut Layout<'_>) -> bool {
    let (serving, mut targets) = (layout.serving(), layout.open());
    let mean = |of: fn(&Load) -> f64| {
        serving.iter().map(|node| of(&layout.nodes[*node])).sum::<f64>() / serving.len() as f64
    };
    let average =
        Average { replicas: mean(|node| node.replicas as f64), bytes: mean(|it| it.bytes as f64) };
    let mut candidates = None;
    // For each target: the sources that have no replica for it.
    let mut exhausted = vec![vec![false; layout.nodes.len()]; layout.nodes.len()];
    let mut moves = 0_u32;
    loop {
        let load = |node: &usize| (layout.nodes[*node].replicas, layout.nodes[*node].bytes);
        let Some(to) = targets.iter().copied().min_by_key(load) else { return moves > 0 };
        let is_source = |node: &usize| load(node).0 >= load(&to).0 + 2 && !exhausted[to][*node];
        let Some(from) = serving.iter().copied().filter(is_source).max_by_key(load) else {
            targets.retain(|node| *node != to);
            continue;
        };
        let candidates = candidates.get_or_insert_with(|| Candidates::of(layout));
        let wish = Preference { from, to, sizes: 0..=u64::MAX };
        let fraction = (f64::from(moves + 1) * GOLDEN_RATIO).fract();
        let start = |list: &[usize]| position(layout, &wish, &average, list, fraction);
        match candidates.find(layout, &wish, start) {
            Some(partition) => {
                layout.relocate(partition, from, to);
                moves += 1;
            }
            None => exhausted[to][from] = true,
        }
    }
}

/// Where to take a replica from `list`, which is sorted by size and then by topic.
///
/// Always taking the ideal size would move whole topics. So `fraction` samples the larger replicas
/// while the nodes are behind on bytes, and the smaller ones otherwise. Each topic then gives up
/// about its share.
fn position(
    layout: &Layout<'_>,
    wish: &Preference,
    average: &Average,
    list: &[usize],
    fraction: f64,
) -> usize {
    let (source, target) = (&layout.nodes[wish.from], &layout.nodes[wish.to]);
    let source_moves = (source.replicas as f64 - average.replicas).max(1.0);
    let target_moves = (average.replicas - target.replicas as f64).max(1.0);
    let surplus = source.bytes as f64 - average.bytes;
    let deficit = average.bytes - target.bytes as f64;
    // The node with fewer moves left has more weight, because it cannot correct a miss later.
    let ideal = (surplus / source_moves * target_moves + deficit / target_moves * source_moves)
        / (source_moves + target_moves);
    let size = |at: usize| layout.size(list[at]);
    let ideal = (ideal.max(0.0) as u64).clamp(size(0), size(list.len() - 1));
    let first = list.partition_point(|it| layout.size(*it) < ideal);
    let sample = |start: usize, end: usize| start + ((end - start) as f64 * fraction) as usize;
    let sampled = if ideal > source.bytes / source.replicas as u64 {
        sample(first, list.len())
    } else {
        sample(0, list.partition_point(|it| layout.size(*it) <= ideal))
    };
    let overshoots = size(sampled) > ideal && size(sampled) as f64 > deficit.min(surplus);
    if source_moves.min(target_moves) > EXACT_MOVES && !overshoots {
        return sampled;
    }
    let is_smaller_nearer = first > 0 && ideal - size(first - 1) < size(first) - ideal;
    first - usize::from(is_smaller_nearer)
}
