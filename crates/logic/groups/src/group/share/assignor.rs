//! The assignor `simple`: every partition has a member, and every member has a partition.
//!
//! Topics with the same subscribers form a pool. If a pool has more members than partitions,
//! members share partitions as needed. A pool's partitions are balanced across its members, which
//! keep their current partitions as far as the balance allows.
//!
//! A broker that joins for its HTTP workers gets all partitions, and takes none from other members.

use std::collections::{BTreeMap, BTreeSet};

use gofka_core::ids::TopicName;
use gofka_core::security::REST_CLIENT_ID;

use crate::collect_tree::CollectTree as _;
use crate::group::durable::share::Member;
use crate::group::types::ids::{Assignment, TopicIdPartition};

/// Returns the target assignment of each member, in member order.
pub(super) fn assign(
    members: &[&Member],
    topics: &BTreeMap<&TopicName, Vec<TopicIdPartition>>,
) -> Vec<Assignment> {
    let mut targets = vec![Assignment::new(); members.len()];
    let mut pools: BTreeMap<Vec<usize>, Assignment> = BTreeMap::new();
    for (name, partitions) in topics.iter().filter(|(_, partitions)| !partitions.is_empty()) {
        let subscribes = |at: &usize| members[*at].subscription.topics.contains(*name);
        let mut subscribers = Vec::new();
        for at in (0..members.len()).filter(subscribes) {
            if &*members[at].subscription.client_id == REST_CLIENT_ID {
                targets[at].extend(partitions);
            } else {
                subscribers.push(at);
            }
        }
        pools.entry(subscribers).or_default().extend(partitions);
    }
    for (subscribers, partitions) in pools.iter().filter(|(it, _)| !it.is_empty()) {
        let before: Vec<_> = subscribers.iter().map(|at| &members[*at].target).collect();
        for (at, mut given) in subscribers.iter().zip(spread(&before, partitions)) {
            targets[*at].append(&mut given);
        }
    }
    targets
}

/// Spreads the partitions of one pool over members whose previous assignments are `before`.
fn spread(before: &[&Assignment], partitions: &Assignment) -> Vec<Assignment> {
    let readers = before.len().div_ceil(partitions.len());
    let places = readers * partitions.len();
    let (each, mut spare) = (places / before.len(), places % before.len());
    let mut free: BTreeMap<_, usize> = partitions.iter().map(|it| (*it, readers)).collect_tree();
    let mut given = vec![Assignment::new(); before.len()];
    for (own, before) in given.iter_mut().zip(before) {
        for partition in *before {
            let has_room = own.len() < each || (own.len() == each && spare > 0);
            let Some(left) = free.get_mut(partition).filter(|left| **left > 0 && has_room) else {
                continue;
            };
            spare -= usize::from(own.len() == each);
            *left -= 1;
            own.insert(*partition);
        }
    }
    let mut by_load: BTreeSet<_> = given.iter().map(Assignment::len).zip(0_usize..).collect_tree();
    for (partition, left) in free {
        for _ in 0..left {
            let next = by_load.iter().copied().find(|(_, at)| !given[*at].contains(&partition));
            let Some((load, at)) = next else { break };
            by_load.remove(&(load, at));
            by_load.insert((load + 1, at));
            given[at].insert(partition);
        }
    }
    given
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::TopicId;

    use super::*;

    #[test]
    fn all_have_work_as_members_come_and_nothing_moves_without_a_reason() {
        for count in 1..9 {
            let partition = |at: i32| TopicIdPartition { topic: TopicId::NONE, index: at.into() };
            let partitions: Assignment = (0..count).map(partition).collect();
            let mut given: Vec<Assignment> = Vec::new();
            for members in 1..20_usize {
                given.push(Assignment::new());
                given = spread(&given.iter().collect::<Vec<_>>(), &partitions);
                for partition in &partitions {
                    let readers = given.iter().filter(|own| own.contains(partition)).count();
                    assert_eq!(readers, members.div_ceil(partitions.len()));
                }
                let loads: BTreeSet<usize> = given.iter().map(Assignment::len).collect();
                let (least, most) = (loads.first().unwrap(), loads.last().unwrap());
                assert!(*least >= 1 && most - least <= 1, "{count} {members}: {loads:?}");
                assert_eq!(spread(&given.iter().collect::<Vec<_>>(), &partitions), given);
            }
        }
    }
}
