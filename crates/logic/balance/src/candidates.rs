//! Finds the replica to move between two nodes, without looking at all replicas of the source.
//!
//! One pass of a goal builds this index and then uses it. A replica that a node receives during the
//! pass is a candidate only in the next pass.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use crate::cluster::Scope;
use crate::layout::Layout;

/// Up to this many nodes, a target often has a replica already. Above it, mostly racks rule one
/// out.
const SMALL_CLUSTER: usize = 16;

/// The movable replicas of each node.
pub(crate) struct Candidates {
    nodes: Vec<Lists>,
    /// By the source, and by the target (in a small cluster) or its rack.
    searches: BTreeMap<(usize, usize), Search>,
}

/// Two lists that are sorted by size: the replicas that the plan has put on a node, which can move
/// elsewhere without copying more, and the replicas that the node stores already.
type Lists = [Vec<usize>; 2];

/// The searches from one source for one target. When they have skipped many partitions, they get
/// lists without the unsuitable ones.
#[derive(Default)]
struct Search {
    narrowed: Option<Lists>,
    skipped: usize,
}

/// Which replica is wanted.
pub(crate) struct Preference {
    pub(crate) from: usize,
    pub(crate) to: usize,
    /// The sizes that are acceptable.
    pub(crate) sizes: RangeInclusive<u64>,
}

impl Candidates {
    pub(crate) fn of(layout: &Layout<'_>) -> Self {
        let mut nodes = vec![Lists::default(); layout.nodes.len()];
        for &partition in &layout.movable {
            for &node in &layout.replicas[partition] {
                if !layout.stores(node, partition) {
                    nodes[node][0].push(partition);
                } else if layout.cluster.scope == Scope::AllNodes {
                    nodes[node][1].push(partition);
                }
            }
        }
        Self { nodes, searches: BTreeMap::new() }
    }

    /// A replica whose size is close to `bytes`.
    pub(crate) fn nearest(
        &mut self,
        layout: &Layout<'_>,
        wish: &Preference,
        bytes: u64,
    ) -> Option<usize> {
        self.find(layout, wish, |list| list.partition_point(|it| layout.size(*it) < bytes))
    }

    /// The smallest replica, whether it is planned or stored.
    pub(crate) fn smallest(&mut self, layout: &Layout<'_>, wish: &Preference) -> Option<usize> {
        let first = self.nearest(layout, wish, 0)?;
        let Some(smaller) = layout.size(first).checked_sub(1) else { return Some(first) };
        let wish = Preference { sizes: *wish.sizes.start()..=smaller, ..*wish };
        self.nearest(layout, &wish, 0).or(Some(first))
    }

    /// A replica near the position that `start` chooses in a list that is sorted by size. Planned
    /// replicas come before stored ones.
    pub(crate) fn find(
        &mut self,
        layout: &Layout<'_>,
        wish: &Preference,
        start: impl Fn(&[usize]) -> usize,
    ) -> Option<usize> {
        let (from_rack, to_rack) = (layout.nodes[wish.from].rack, layout.nodes[wish.to].rack);
        let is_small = layout.nodes.len() <= SMALL_CLUSTER;
        let is_suitable = |partition: &usize| {
            let replicas = &layout.replicas[*partition];
            replicas.contains(&wish.from)
                && !(is_small && replicas.contains(&wish.to))
                && layout.keeps_racks(*partition, from_rack, to_rack)
        };
        let key = (wish.from, if is_small { wish.to } else { to_rack });
        let Search { narrowed, skipped } = self.searches.entry(key).or_default();
        let lists = narrowed.as_ref().unwrap_or(&self.nodes[wish.from]);
        let largest = layout.nodes[wish.to].space.largest_replica().min(*wish.sizes.end());
        let found = lists.iter().find_map(|list| {
            let list = &list[..list.partition_point(|it| layout.size(*it) <= largest)];
            let list = &list[list.partition_point(|it| layout.size(*it) < *wish.sizes.start())..];
            if list.is_empty() {
                return None;
            }
            around(list, start(list)).find(|partition| {
                let is_suitable = is_suitable(partition);
                *skipped += usize::from(!is_suitable);
                is_suitable && layout.accepts(wish.to, *partition)
            })
        });
        if *skipped * 2 > lists[0].len() + lists[1].len() {
            let suitable = |list: &Vec<usize>| list.iter().copied().filter(is_suitable).collect();
            (*narrowed, *skipped) = (Some(lists.each_ref().map(suitable)), 0);
        }
        found
    }
}

/// The items of `list`, by their distance from the position `start`.
fn around(list: &[usize], start: usize) -> impl Iterator<Item = usize> {
    let (below, above) = list.split_at(start.min(list.len()));
    let steps = 0..below.len().max(above.len());
    let pair = move |step: usize| [above.get(step), below.iter().nth_back(step)];
    steps.flat_map(pair).flatten().copied()
}
