//! The assignment of replicas while a plan is made, and the rules that every move has to keep.
//!
//! Nodes, racks and partitions are positions in vectors here, not IDs.

use std::collections::BTreeMap;

use crate::cluster::{Cluster, DiskSpace, Mobility, Move, NodeState, Partition, Scope};

/// A node, with the replicas that the plan has assigned to it so far.
#[derive(Debug)]
pub(crate) struct Load {
    pub(crate) id: i32,
    pub(crate) rack: usize,
    pub(crate) state: NodeState,
    pub(crate) space: DiskSpace,
    pub(crate) replicas: usize,
    pub(crate) bytes: u64,
}

/// The plan so far.
#[derive(Debug)]
pub(crate) struct Layout<'a> {
    pub(crate) cluster: &'a Cluster,
    pub(crate) nodes: Vec<Load>,
    pub(crate) rack_count: usize,
    /// The nodes of each partition, the preferred leader first.
    pub(crate) replicas: Vec<Vec<usize>>,
    /// The partitions that may be balanced, from the smallest to the largest.
    pub(crate) movable: Vec<usize>,
    /// The partitions whose replicas have moved, in the order of their first moves.
    moved: Vec<usize>,
    has_moved: Vec<bool>,
}

impl<'a> Layout<'a> {
    pub(crate) fn of(cluster: &'a Cluster) -> Self {
        let mut racks: BTreeMap<Option<&str>, usize> = BTreeMap::new();
        let mut rack_of = |name| {
            let next = racks.len();
            *racks.entry(name).or_insert(next)
        };
        let load = |id, rack, state, space| Load { id, rack, state, space, replicas: 0, bytes: 0 };
        let known = cluster.nodes.iter();
        let mut nodes: Vec<Load> =
            known.map(|it| load(it.id, rack_of(it.rack.as_deref()), it.state, it.space)).collect();
        let mut positions: BTreeMap<i32, usize> = nodes.iter().map(|it| it.id).zip(0..).collect();
        let mut replicas = Vec::with_capacity(cluster.partitions.len());
        for partition in &cluster.partitions {
            let placed = partition.replicas.iter().map(|id| {
                let node = *positions.entry(*id).or_insert_with(|| {
                    nodes.push(load(*id, rack_of(None), NodeState::Lost, DiskSpace::default()));
                    nodes.len() - 1
                });
                nodes[node].replicas += 1;
                nodes[node].bytes += partition.bytes;
                node
            });
            replicas.push(placed.collect());
        }
        let (rack_count, has_moved) = (racks.len(), vec![false; replicas.len()]);
        let (movable, moved) = (Vec::new(), Vec::new());
        Self { cluster, nodes, rack_count, replicas, movable, moved, has_moved }
    }

    /// Fills in `movable`. To be called when the leaving nodes have been emptied.
    pub(crate) fn find_movable(&mut self) {
        let is_movable = |partition: &usize| {
            self.partition(*partition).mobility == Mobility::Free
                && (self.cluster.scope == Scope::AllNodes || self.has_moved[*partition])
                && self.replicas[*partition].iter().all(|it| self.nodes[*it].state.is_serving())
        };
        let movable = (0..self.replicas.len()).filter(is_movable);
        let mut movable: Vec<(u64, usize)> = movable.map(|it| (self.size(it), it)).collect();
        movable.sort_unstable();
        self.movable = movable.into_iter().map(|(_, partition)| partition).collect();
    }

    pub(crate) fn partition(&self, partition: usize) -> &'a Partition {
        &self.cluster.partitions[partition]
    }

    pub(crate) fn size(&self, partition: usize) -> u64 {
        self.partition(partition).bytes
    }

    /// The nodes that are online and stay in the cluster.
    pub(crate) fn serving(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|node| self.nodes[*node].state.is_serving()).collect()
    }

    /// The nodes that accept replicas.
    pub(crate) fn open(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|node| self.nodes[*node].state == NodeState::Open).collect()
    }

    /// Whether `node` had a replica of `partition` before the plan.
    pub(crate) fn stores(&self, node: usize, partition: usize) -> bool {
        self.partition(partition).replicas.contains(&self.nodes[node].id)
    }

    /// Whether the open `node` can get a replica of `partition`.
    pub(crate) fn accepts(&self, node: usize, partition: usize) -> bool {
        self.size(partition) <= self.nodes[node].space.largest_replica()
            && !self.replicas[partition].contains(&node)
    }

    /// How many replicas of `partition` are in `rack`.
    pub(crate) fn in_rack(&self, partition: usize, rack: usize) -> usize {
        self.replicas[partition].iter().filter(|node| self.nodes[**node].rack == rack).count()
    }

    /// Whether `partition` is spread over the racks at least as well after a move between these.
    pub(crate) fn keeps_racks(&self, partition: usize, from_rack: usize, to_rack: usize) -> bool {
        from_rack == to_rack
            || self.in_rack(partition, to_rack) < self.in_rack(partition, from_rack)
    }

    /// Moves a replica. The new node takes the old one's position in the list of replicas.
    pub(crate) fn relocate(&mut self, partition: usize, from: usize, to: usize) {
        let size = self.size(partition);
        let (was_stored, is_stored) = (self.stores(from, partition), self.stores(to, partition));
        let replica = self.replicas[partition].iter_mut().find(|node| **node == from);
        *replica.expect("the source has a replica") = to;
        let source = &mut self.nodes[from];
        source.replicas -= 1;
        source.bytes -= size;
        source.space.excess_bytes = source.space.excess_bytes.saturating_sub(size);
        // A stored replica frees its space only when the move has finished.
        source.space.free_bytes += if was_stored { 0 } else { size };
        let target = &mut self.nodes[to];
        target.replicas += 1;
        target.bytes += size;
        target.space.free_bytes -= if is_stored { 0 } else { size };
        if !std::mem::replace(&mut self.has_moved[partition], true) {
            self.moved.push(partition);
        }
    }

    /// The differences from the cluster: moves of replicas first, then changes of leaders.
    pub(crate) fn into_moves(self) -> Vec<Move> {
        let others = (0..self.replicas.len()).filter(|partition| !self.has_moved[*partition]);
        let mut moves = Vec::new();
        for partition in self.moved.iter().copied().chain(others) {
            let before = &self.partition(partition).replicas;
            let after = self.replicas[partition].iter().map(|node| self.nodes[*node].id);
            let is_same = after.clone().next() == before.first().copied()
                && after.clone().all(|id| before.contains(&id));
            if !is_same {
                moves.push(Move { partition, to: after.collect() });
            }
        }
        moves
    }
}
