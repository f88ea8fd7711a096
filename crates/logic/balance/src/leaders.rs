//! Makes all nodes the preferred leaders of the same number of partitions. This copies no data.
//!
//! A node can hand a partition only to another of its replicas. If none of these leads too few, a
//! chain of handovers reaches a node that does.

use std::collections::VecDeque;

use crate::layout::Layout;

/// The partitions that one node can hand to another.
#[derive(Clone, Default)]
struct Link {
    count: usize,
    /// May also contain partitions that the node no longer leads.
    partitions: Vec<usize>,
}

struct Leaders {
    /// How many partitions prefer each node.
    counts: Vec<usize>,
    /// By the leader, and then by the follower.
    links: Vec<Vec<Link>>,
}

/// Reorders replicas until no chain of handovers can narrow a difference of two or more.
pub(crate) fn even_out(layout: &mut Layout<'_>) {
    let mut leaders = Leaders::of(layout);
    let mut sources = layout.serving();
    let total: usize = sources.iter().map(|node| leaders.counts[*node]).sum();
    let average = total.div_ceil(sources.len().max(1));
    while let Some(from) = sources.iter().copied().max_by_key(|node| leaders.counts[*node]) {
        match leaders.chain(from, average) {
            Some(steps) => {
                for (leader, follower) in steps {
                    leaders.hand_over(layout, leader, follower);
                }
            }
            None => sources.retain(|node| *node != from),
        }
    }
}

impl Leaders {
    fn of(layout: &Layout<'_>) -> Self {
        let nodes = layout.nodes.len();
        let links = vec![vec![Link::default(); nodes]; nodes];
        let mut leaders = Self { counts: vec![0; nodes], links };
        for leader in layout.replicas.iter().filter_map(|replicas| replicas.first()) {
            leaders.counts[*leader] += 1;
        }
        // The last partitions are handed over first: those whose leader changes anyway, and then
        // an even sample of all sizes and topics.
        let ranked = layout.movable.iter().zip(0_u32..).map(|(&partition, rank)| {
            let leader = layout.replicas[partition].first();
            let changes = leader.is_some_and(|leader| !layout.stores(*leader, partition));
            (changes, rank.reverse_bits(), partition)
        });
        let mut ranked: Vec<_> = ranked.collect();
        ranked.sort_unstable();
        for (.., partition) in ranked {
            leaders.link(layout, partition);
        }
        leaders
    }

    fn link(&mut self, layout: &Layout<'_>, partition: usize) {
        let Some((leader, followers)) = layout.replicas[partition].split_first() else { return };
        for follower in followers {
            let link = &mut self.links[*leader][*follower];
            link.count += 1;
            link.partitions.push(partition);
        }
    }

    /// The handovers from `from` to a node that leads at least two fewer, the last one first.
    fn chain(&self, from: usize, average: usize) -> Option<Vec<(usize, usize)>> {
        let allowed = self.counts[from].checked_sub(2)?;
        let mut reached_from = vec![None; self.counts.len()];
        let (mut queue, mut best) = (VecDeque::from([from]), from);
        while let Some(node) = queue.pop_front() {
            for (next, link) in self.links[node].iter().enumerate() {
                if link.count > 0 && next != from && reached_from[next].is_none() {
                    reached_from[next] = Some(node);
                    queue.push_back(next);
                    best = if self.counts[next] < self.counts[best] { next } else { best };
                }
            }
            if self.counts[best] <= allowed && self.counts[best] < average {
                break;
            }
        }
        let step = |node: usize| Some((reached_from[node]?, node));
        let steps = std::iter::successors(step(best), |(leader, _)| step(*leader));
        (self.counts[best] <= allowed).then(|| steps.collect())
    }

    fn hand_over(&mut self, layout: &mut Layout<'_>, leader: usize, follower: usize) {
        let mut listed = std::iter::from_fn(|| self.links[leader][follower].partitions.pop());
        let partition = listed.find(|partition| layout.replicas[*partition][0] == leader);
        let partition = partition.expect("the link counts a partition");
        let replicas = &mut layout.replicas[partition];
        for other in &replicas[1..] {
            self.links[leader][*other].count -= 1;
        }
        let position = replicas.iter().position(|node| *node == follower);
        replicas[..=position.expect("the follower has a replica")].rotate_right(1);
        self.counts[leader] -= 1;
        self.counts[follower] += 1;
        self.link(layout, partition);
    }
}
