//! The `uniform` assignor: no member has two more partitions than another member that could take
//! one of them. A partition moves only for balance, or to a member in one of its racks.

use std::collections::{BTreeMap, BTreeSet};

use gofka_core::ids::PartitionIndex;

use super::placement::{Item, PoolMember, place};
use super::{Candidate, Subscribed};
use crate::collect_tree::CollectTree as _;
use crate::group::types::cluster::ClusterView;
use crate::group::types::ids::{Assignment, TopicIdPartition};

/// Pools that share members are balanced in rounds. Few are needed; this bounds the work.
const ROUNDS_MAX: usize = 64;

/// The partitions of all topics that have the same subscribers.
struct Pool {
    subscribers: Vec<usize>,
    /// Each partition with its previous owner, as an index into `subscribers`.
    partitions: Vec<(TopicIdPartition, Option<usize>)>,
    /// How many each subscriber gets.
    quotas: Vec<usize>,
}

pub(super) fn assign(
    members: &[Candidate<'_>],
    topics: Subscribed,
    cluster: &dyn ClusterView,
) -> Vec<Assignment> {
    let mut pools = pools(members, topics);
    let mut loads = vec![0; members.len()];
    for pool in &pools {
        for (member, quota) in pool.subscribers.iter().zip(&pool.quotas) {
            loads[*member] += quota;
        }
    }
    for _ in 0..ROUNDS_MAX {
        let changed = pools.iter_mut().map(|pool| pool.balance(&mut loads));
        if changed.filter(|changed| *changed).count() == 0 {
            break;
        }
    }
    let mut targets = vec![Assignment::new(); members.len()];
    for Pool { subscribers, partitions, quotas } in pools {
        let taker =
            |(member, quota): (&usize, usize)| PoolMember { rack: members[*member].rack, quota };
        let takers: Vec<PoolMember<'_>> = subscribers.iter().zip(quotas).map(taker).collect();
        let has_racks = takers.iter().any(|taker| taker.rack.is_some());
        let item = |(partition, favourite): &(TopicIdPartition, Option<usize>)| Item {
            favourite: *favourite,
            rank: partition.index.0,
            racks: if has_racks { cluster.racks(*partition) } else { Vec::new() },
        };
        let items: Vec<Item<'_>> = partitions.iter().map(item).collect();
        for ((partition, _), taker) in partitions.iter().zip(place(takers, &items)) {
            targets[subscribers[taker]].insert(*partition);
        }
    }
    targets
}

/// Builds the pools, those with the fewest subscribers first. Each quota starts as the number of
/// the pool's partitions that the member already has.
fn pools(members: &[Candidate<'_>], topics: Subscribed) -> Vec<Pool> {
    let owners: BTreeMap<TopicIdPartition, usize> = (members.iter().enumerate())
        .flat_map(|(number, member)| member.before.iter().map(move |it| (*it, number)))
        .collect_tree();
    let mut by_subscribers: BTreeMap<Vec<usize>, Vec<TopicIdPartition>> = BTreeMap::new();
    for (topic, subscribers) in topics {
        let indexes = (0..).map(PartitionIndex).take(topic.partitions);
        let partitions = indexes.map(|index| TopicIdPartition { topic: topic.id, index });
        by_subscribers.entry(subscribers).or_default().extend(partitions);
    }
    let pool = |(subscribers, partitions): (Vec<usize>, Vec<TopicIdPartition>)| {
        let owner = |it| subscribers.binary_search(owners.get(&it)?).ok();
        let partitions: Vec<_> = partitions.into_iter().map(|it| (it, owner(it))).collect();
        let mut quotas = vec![0; subscribers.len()];
        for owner in partitions.iter().filter_map(|(_, owner)| *owner) {
            quotas[owner] += 1;
        }
        Pool { subscribers, partitions, quotas }
    };
    let mut pools: Vec<Pool> = by_subscribers.into_iter().map(pool).collect();
    pools.sort_by_key(|pool| pool.subscribers.len());
    pools
}

impl Pool {
    /// Gives unowned partitions to the members with the lowest `loads`, then moves partitions to
    /// them from the members with the highest. Returns whether anything changed.
    fn balance(&mut self, loads: &mut [usize]) -> bool {
        let Self { subscribers, partitions, quotas } = self;
        let mut unowned = partitions.len() - quotas.iter().sum::<usize>();
        let mut all: BTreeSet<(usize, usize)> =
            subscribers.iter().enumerate().map(|(at, member)| (loads[*member], at)).collect_tree();
        let mut owners: BTreeSet<(usize, usize)> =
            all.iter().copied().filter(|(_, at)| quotas[*at] > 0).collect_tree();
        let mut is_changed = false;
        while let Some((lowest, taker)) = all.first().copied() {
            let giver = owners.last().filter(|(load, _)| unowned == 0 && *load > lowest + 1);
            let giver = giver.map(|(_, at)| (*at, -1));
            if giver.is_none() && unowned == 0 {
                break;
            }
            unowned = unowned.saturating_sub(1);
            for (at, change) in giver.into_iter().chain([(taker, 1)]) {
                let load = &mut loads[subscribers[at]];
                all.remove(&(*load, at));
                owners.remove(&(*load, at));
                *load = load.saturating_add_signed(change);
                quotas[at] = quotas[at].saturating_add_signed(change);
                all.insert((*load, at));
                if quotas[at] > 0 {
                    owners.insert((*load, at));
                }
            }
            is_changed = true;
        }
        is_changed
    }
}
