//! Describes a group change: which member caused it, and which partitions move.
//!
//! Called when the coordinator computes a new target assignment, for the events that `gofka group
//! explain` prints.

use std::collections::{BTreeMap, BTreeSet};

use gofka_core::ids::TopicPartition;

use super::types::cluster::ClusterView;
use super::types::ids::{Assignment, MemberId};
use super::types::record::Subscription;
use super::types::reply::Move;

/// The maximum number of moved partitions that are listed by name for one assignment.
pub(super) const MOVES_TOLD: usize = 64;

/// A readable description of a member, because client-generated member IDs are meaningless.
pub(super) fn who(id: &MemberId, subscription: &Subscription) -> String {
    format!("{id}; client {} at {}", subscription.client_id, subscription.client_host)
}

/// The members that lose and gain each item, comparing each member's first set with its second.
pub(super) fn changes<'a, T: Ord + 'a>(
    members: impl Iterator<Item = (&'a MemberId, &'a BTreeSet<T>, &'a BTreeSet<T>)>,
) -> BTreeMap<&'a T, [Vec<&'a MemberId>; 2]> {
    let mut changes: BTreeMap<_, [Vec<_>; 2]> = BTreeMap::new();
    for (id, before, now) in members {
        for (side, (these, others)) in [(before, now), (now, before)].into_iter().enumerate() {
            for item in these.difference(others) {
                changes.entry(item).or_default()[side].push(id);
            }
        }
    }
    changes
}

/// Compares each member's first assignment with its second. Returns the number of moves and the
/// first of them. If a partition has several consumers, those that lose it are paired with those
/// that gain it.
pub(super) fn moves<'a>(
    cluster: &dyn ClusterView,
    members: impl Iterator<Item = (&'a MemberId, &'a Assignment, &'a Assignment)>,
) -> (usize, Vec<Move>) {
    let changes = changes(members);
    let pairs = changes.iter().flat_map(|(partition, [from, to])| {
        (0..from.len().max(to.len())).map(move |at| (partition, from.get(at), to.get(at)))
    });
    let told = pairs.clone().filter_map(|(partition, from, to)| {
        let topic = cluster.topic_name(partition.topic)?.clone();
        let partition = TopicPartition { topic, partition: partition.index };
        Some(Move { partition, from: from.copied().cloned(), to: to.copied().cloned() })
    });
    (pairs.count(), told.take(MOVES_TOLD).collect())
}
