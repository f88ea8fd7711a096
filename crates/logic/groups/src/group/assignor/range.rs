//! The `range` assignor: each topic's partitions are split into ranges for its subscribers. Static
//! members come first, sorted by instance ID, so that they get the same ranges again.
//!
//! Topics with the same partition count and subscribers are split the same way, even with rack
//! awareness: partitions with the same number stay together.

use std::collections::BTreeMap;

use gofka_core::ids::{PartitionIndex, TopicId};

use super::placement::{Item, PoolMember, place};
use super::{Candidate, Subscribed};
use crate::group::types::cluster::ClusterView;
use crate::group::types::ids::{Assignment, TopicIdPartition};

pub(super) fn assign(
    members: &[Candidate<'_>],
    topics: Subscribed,
    cluster: &dyn ClusterView,
) -> Vec<Assignment> {
    let mut pools: BTreeMap<(usize, Vec<usize>), Vec<TopicId>> = BTreeMap::new();
    for (topic, subscribers) in topics {
        pools.entry((topic.partitions, subscribers)).or_default().push(topic.id);
    }
    let mut targets = vec![Assignment::new(); members.len()];
    for ((count, mut subscribers), topics) in pools {
        subscribers.sort_by_key(|it| (members[*it].instance.is_none(), members[*it].instance));
        let (each, more) = (count / subscribers.len(), count % subscribers.len());
        let taker = |(at, member): (usize, &usize)| PoolMember {
            rack: members[*member].rack,
            quota: each + usize::from(at < more),
        };
        let takers: Vec<PoolMember<'_>> = subscribers.iter().enumerate().map(taker).collect();
        let has_racks = takers.iter().any(|taker| taker.rack.is_some());
        let ranges =
            takers.iter().enumerate().flat_map(|(at, it)| std::iter::repeat_n(at, it.quota));
        let item = |(rank, favourite)| Item {
            favourite: Some(favourite),
            rank,
            racks: if has_racks { common_racks(&topics, rank, cluster) } else { Vec::new() },
        };
        let items: Vec<Item<'_>> = (0..).zip(ranges).map(item).collect();
        for (index, taker) in (0..).map(PartitionIndex).zip(place(takers, &items)) {
            let partitions = topics.iter().map(|topic| TopicIdPartition { topic: *topic, index });
            targets[subscribers[taker]].extend(partitions);
        }
    }
    targets
}

/// The racks that have this partition of all `topics`.
fn common_racks<'a>(topics: &[TopicId], index: i32, cluster: &'a dyn ClusterView) -> Vec<&'a str> {
    let index = PartitionIndex(index);
    let racks = topics.iter().map(|topic| cluster.racks(TopicIdPartition { topic: *topic, index }));
    let both = |mut common: Vec<&'a str>, next: Vec<&'a str>| {
        common.retain(|rack| next.contains(rack));
        common
    };
    racks.reduce(both).unwrap_or_default()
}
