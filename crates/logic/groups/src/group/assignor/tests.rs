//! Tests of the assignors' guarantees, on examples and on arbitrary groups.

use gofka_core::ids::{PartitionIndex, TopicId, Uuid};
use proptest::prelude::*;

use super::*;
use crate::group::types::cluster::FixedCluster;
use crate::group::types::ids::TopicIdPartition;

const RACKS: [&str; 3] = ["a", "b", "c"];

/// A member's rack and topics.
type MemberSpec = (Option<&'static str>, BTreeSet<usize>);

fn shapes(counts: &[usize]) -> Vec<TopicShape> {
    let shape = |(id, partitions)| TopicShape { id: TopicId(Uuid::from_u128(id)), partitions };
    (0..).zip(counts.iter().copied()).map(shape).collect()
}

fn partitions(topic: TopicShape) -> impl Iterator<Item = TopicIdPartition> {
    let indexes = (0..).map(PartitionIndex).take(topic.partitions);
    indexes.map(move |index| TopicIdPartition { topic: topic.id, index })
}

/// Partition `n` of each topic is in one rack, chosen round-robin.
fn rack_of(partition: TopicIdPartition) -> &'static str {
    RACKS[usize::try_from(partition.index.0).unwrap() % RACKS.len()]
}

fn assign(
    by: Assignor,
    wishes: &[MemberSpec],
    counts: &[usize],
    before: &[Assignment],
) -> Vec<Assignment> {
    let (topics, nothing) = (shapes(counts), Assignment::new());
    let all = topics.iter().flat_map(|topic| partitions(*topic));
    let racks = all.map(|it| (it, vec![rack_of(it).to_owned()])).collect();
    let candidate = |(at, (rack, topics)): (usize, &MemberSpec)| Candidate {
        instance: None,
        rack: *rack,
        topics: topics.clone(),
        before: before.get(at).unwrap_or(&nothing),
    };
    let members: Vec<Candidate<'_>> = wishes.iter().enumerate().map(candidate).collect();
    by.assign(&members, &topics, &FixedCluster { racks, ..FixedCluster::default() })
}

fn alike(members: usize, topics: usize) -> Vec<MemberSpec> {
    vec![(None, (0..topics).collect()); members]
}

fn indexes(target: &Assignment) -> Vec<i32> {
    target.iter().map(|partition| partition.index.0).collect()
}

#[test]
fn ranges_are_cut_as_kafka_cuts_them() {
    let targets = assign(Assignor::Range, &alike(3, 2), &[4, 4], &[]);
    let found: Vec<Vec<i32>> = targets.iter().map(indexes).collect();
    assert_eq!(found, [vec![0, 1, 0, 1], vec![2, 2], vec![3, 3]]);
}

#[test]
fn static_members_get_the_first_ranges_by_their_names() {
    let (names, before) = (["z", "y"].map(InstanceId::new), &Assignment::new());
    let member = |instance| Candidate { instance, rack: None, topics: [0].into(), before };
    let members = [member(None), member(Some(&names[0])), member(Some(&names[1]))];
    let targets = Assignor::Range.assign(&members, &shapes(&[3]), &FixedCluster::default());
    assert_eq!(targets.iter().map(indexes).collect::<Vec<_>>(), [[2], [1], [0]]);
}

#[test]
fn each_topic_is_spread_over_the_members() {
    let first = assign(Assignor::Uniform, &alike(1, 2), &[4, 4], &[]);
    for before in [&[][..], &first] {
        for target in assign(Assignor::Uniform, &alike(2, 2), &[4, 4], before) {
            let topics: BTreeSet<TopicId> = target.iter().map(|it| it.topic).collect();
            assert_eq!((target.len(), topics.len()), (4, 2));
        }
    }
}

#[test]
fn members_read_in_their_own_racks() {
    let wishes: Vec<MemberSpec> =
        RACKS.iter().rev().map(|rack| (Some(*rack), [0, 1].into())).collect();
    for by in [Assignor::Uniform, Assignor::Range] {
        let before = assign(by, &alike(3, 2), &[9, 9], &[]);
        for ((rack, _), target) in wishes.iter().zip(assign(by, &wishes, &[9, 9], &before)) {
            assert_eq!(target.len(), 6);
            assert!(target.iter().all(|partition| Some(rack_of(*partition)) == *rack), "{by:?}");
        }
    }
}

#[test]
fn five_thousand_members_share_fifty_thousand_partitions() {
    let targets = assign(Assignor::Uniform, &alike(5_000, 10), &[5_000; 10], &[]);
    assert!(targets.iter().all(|target| target.len() == 10));
}

fn wishes() -> impl Strategy<Value = Vec<MemberSpec>> {
    let rack = proptest::option::of(proptest::sample::select(&RACKS[..]));
    proptest::collection::vec((rack, proptest::collection::btree_set(0..4_usize, 0..=4)), 1..8)
}

proptest! {
    #[test]
    fn each_partition_goes_to_one_subscriber_and_stays_there(
        (earlier, wishes) in (wishes(), wishes()),
        counts in proptest::collection::vec(0..12_usize, 4),
        by in proptest::sample::select(&[Assignor::Uniform, Assignor::Range][..]),
    ) {
        let before = assign(by, &earlier, &counts, &[]);
        let targets = assign(by, &wishes, &counts, &before);
        for (number, topic) in shapes(&counts).into_iter().enumerate() {
            let subscribers = || wishes.iter().zip(&targets).filter(|it| it.0.1.contains(&number));
            let least = subscribers().map(|(_, target)| target.len()).min();
            for partition in partitions(topic) {
                let owners = targets.iter().filter(|target| target.contains(&partition));
                prop_assert_eq!(owners.count(), usize::from(least.is_some()));
                let Some(least) = least else { continue };
                let owner = subscribers().find(|(_, target)| target.contains(&partition));
                let load = owner.expect("a subscriber has it").1.len();
                prop_assert!(by == Assignor::Range || load <= least + 1);
            }
        }
        prop_assert_eq!(&assign(by, &wishes, &counts, &targets), &targets);
    }

    #[test]
    fn only_the_partitions_of_a_new_member_move(
        members in 1..9_usize,
        counts in proptest::collection::vec(0..30_usize, 3),
    ) {
        let before = assign(Assignor::Uniform, &alike(members, 3), &counts, &[]);
        let after = assign(Assignor::Uniform, &alike(members + 1, 3), &counts, &before);
        prop_assert!(before.iter().zip(&after).all(|(before, after)| after.is_subset(before)));
        prop_assert_eq!(after[members].len(), counts.iter().sum::<usize>() / (members + 1));
        let again = assign(Assignor::Uniform, &alike(members, 3), &counts, &after);
        prop_assert!(after.iter().zip(&again).all(|(after, again)| after.is_subset(again)));
    }
}
