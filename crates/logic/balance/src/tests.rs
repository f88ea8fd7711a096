//! Properties of plans for random clusters, and examples.

use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

const GB: u64 = 1 << 30;

fn node(id: i32, rack: Option<u8>, state: NodeState) -> Node {
    Node { id, rack: rack.map(|it| format!("rack-{it}")), state, space: DiskSpace::UNLIMITED }
}

/// Nodes `0..nodes`, and topics of (partitions, replication factor, bytes) on the first `used`.
fn cluster(nodes: i32, used: i32, topics: &[(i32, i32, u64)]) -> Cluster {
    let nodes = (0..nodes).map(|id| node(id, None, NodeState::Open)).collect();
    let mut cluster = Cluster { nodes, tolerance_bytes: GB, ..Cluster::default() };
    for (topic, &(partitions, factor, bytes)) in topics.iter().enumerate() {
        cluster.topics.push(format!("topic{topic}"));
        for index in 0..partitions {
            let first = cluster.partitions.len() as i32;
            let replicas = (0..factor).map(|offset| (first + offset) % used).collect();
            let mobility = Mobility::Free;
            cluster.partitions.push(Partition { topic, index, replicas, bytes, mobility });
        }
    }
    cluster
}

fn after(cluster: &Cluster, plan: &Plan) -> Cluster {
    let mut after = cluster.clone();
    for one in &plan.moves {
        after.partitions[one.partition].replicas.clone_from(&one.to);
    }
    after
}

fn loads(cluster: &Cluster, of: fn(&NodeLoad) -> [u64; 2]) -> Vec<u64> {
    Plan::default().preview(cluster).nodes.iter().map(|node| of(node)[0]).collect()
}

fn spread(values: &[u64]) -> u64 {
    values.iter().max().unwrap() - values.iter().min().unwrap()
}

fn state_of(cluster: &Cluster, id: i32) -> NodeState {
    cluster.nodes[id as usize].state
}

fn racks_of(cluster: &Cluster, replicas: &[i32]) -> usize {
    replicas.iter().map(|id| &cluster.nodes[*id as usize].rack).collect::<BTreeSet<_>>().len()
}

/// Replicas are crowded on the first nodes, and sizes differ by orders of magnitude.
fn random_cluster(
    racks: impl Strategy<Value = Option<u8>>,
    states: impl Strategy<Value = NodeState>,
    mobility: impl Strategy<Value = Mobility>,
) -> impl Strategy<Value = Cluster> {
    let size = prop_oneof![Just(0), 0..GB, 0..100 * GB];
    let partition = (prop::collection::vec(any::<u8>(), 1..=4), size, mobility);
    let nodes = prop::collection::vec((racks, states), 1..9);
    (nodes, prop::collection::vec(partition, 0..60), 1..9_u8).prop_map(|(nodes, all, used)| {
        let mut cluster = cluster(0, 0, &[(0, 0, 0)]);
        let used = used.min(nodes.len() as u8);
        cluster.nodes = (0..).zip(nodes).map(|(id, (rack, state))| node(id, rack, state)).collect();
        for (index, (picks, bytes, mobility)) in (0..).zip(all) {
            let mut replicas: Vec<i32> = picks.iter().map(|pick| i32::from(pick % used)).collect();
            let mut seen = BTreeSet::new();
            replicas.retain(|id| seen.insert(*id));
            cluster.partitions.push(Partition { topic: 0, index, replicas, bytes, mobility });
        }
        cluster
    })
}

fn plain_cluster() -> impl Strategy<Value = Cluster> {
    random_cluster(Just(None), Just(NodeState::Open), Just(Mobility::Free))
}

fn any_cluster() -> impl Strategy<Value = Cluster> {
    use {Mobility as M, NodeState as N};
    let states = [N::Closed, N::Down, N::Lost, N::Draining];
    let states = prop_oneof![3 => Just(N::Open), 1 => prop::sample::select(states.to_vec())];
    let others = prop::sample::select(vec![M::Reassigning, M::Manual, M::Offline]);
    let mobility = prop_oneof![5 => Just(M::Free), 1 => others];
    let racks = prop::option::weighted(0.95, 0..4_u8);
    let scope = prop_oneof![3 => Just(Scope::AllNodes), 1 => Just(Scope::LeavingNodes)];
    (random_cluster(racks, states, mobility), scope)
        .prop_map(|(cluster, scope)| Cluster { scope, ..cluster })
}

/// Checks one move against the rules that hold for every plan.
fn check_move(cluster: &Cluster, one: &Move) {
    let Partition { replicas, mobility, .. } = &cluster.partitions[one.partition];
    assert_eq!(one.to.iter().collect::<BTreeSet<_>>().len(), replicas.len());
    for added in one.to.iter().filter(|id| !replicas.contains(id)) {
        assert_eq!(state_of(cluster, *added), NodeState::Open);
    }
    let is_leaving = |state| matches!(state, NodeState::Draining | NodeState::Lost);
    let removed = replicas.iter().filter(|id| !one.to.contains(id));
    let removed: Vec<NodeState> = removed.map(|id| state_of(cluster, *id)).collect();
    let only_leaves = !removed.is_empty() && removed.iter().copied().all(is_leaving);
    match mobility {
        Mobility::Offline => panic!("an offline partition has moved"),
        Mobility::Manual => assert!(only_leaves && !removed.contains(&NodeState::Lost)),
        Mobility::Reassigning => assert!(only_leaves),
        Mobility::Free => assert!(only_leaves || cluster.scope == Scope::AllNodes),
    }
    assert!(!removed.contains(&NodeState::Down));
    let mut staying = replicas.clone();
    staying.retain(|id| !is_leaving(state_of(cluster, *id)));
    assert!(racks_of(cluster, &one.to) >= racks_of(cluster, &staying));
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 1_000,
        rng_seed: RngSeed::Fixed(45),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn every_move_keeps_the_rules(cluster in any_cluster()) {
        let plan = plan(&cluster);
        for one in &plan.moves {
            check_move(&cluster, one);
        }
        for (position, partition) in after(&cluster, &plan).partitions.iter().enumerate() {
            let mut states = partition.replicas.iter().map(|id| state_of(&cluster, *id));
            let stays = states.any(|it| matches!(it, NodeState::Draining | NodeState::Lost));
            assert_eq!(stays, plan.blocked.iter().any(|(blocked, _)| *blocked == position));
        }
    }

    #[test]
    fn the_next_plan_is_empty(cluster in any_cluster()) {
        assert_eq!(plan(&after(&cluster, &plan(&cluster))).moves, []);
    }

    #[test]
    fn replica_counts_become_even_with_the_fewest_moves(mut cluster in plain_cluster()) {
        cluster.tolerance_bytes = u64::MAX;
        let plan = plan(&cluster);
        assert!(spread(&loads(&after(&cluster, &plan), |it| it.replicas)) <= 1);
        let mut before = loads(&cluster, |it| it.replicas);
        before.sort_unstable_by(|one, other| other.cmp(one));
        let (total, nodes) = (before.iter().sum::<u64>(), before.len() as u64);
        let kept = |rank: u64| total / nodes + u64::from(rank < total % nodes);
        let fewest: u64 = (0..).zip(&before).map(|(at, has)| has.saturating_sub(kept(at))).sum();
        let added = |one: &Move| {
            let from = &cluster.partitions[one.partition].replicas;
            one.to.iter().filter(|id| !from.contains(id)).count() as u64
        };
        assert_eq!(plan.moves.iter().map(added).sum::<u64>(), fewest);
    }

    #[test]
    fn evening_out_disks_keeps_the_counts_even(cluster in plain_cluster()) {
        assert!(spread(&loads(&after(&cluster, &plan(&cluster)), |it| it.replicas)) <= 1);
    }

    #[test]
    fn leaders_become_even(used in 3..12, new in 0..9, partitions in 0..200, factor in 1..=3) {
        let before = cluster(used + new, used, &[(partitions, factor, GB)]);
        assert!(spread(&loads(&after(&before, &plan(&before)), |it| it.leaders)) <= 1);
    }

    #[test]
    fn partitions_end_up_in_as_many_racks_as_possible(
        cluster in random_cluster(
            (0..4_u8).prop_map(Some),
            Just(NodeState::Open),
            Just(Mobility::Free),
        )
    ) {
        let all: Vec<i32> = cluster.nodes.iter().map(|node| node.id).collect();
        for Partition { replicas, .. } in &after(&cluster, &plan(&cluster)).partitions {
            assert_eq!(racks_of(&cluster, replicas), replicas.len().min(racks_of(&cluster, &all)));
        }
    }

    #[test]
    fn plans_end_and_overfill_no_small_disk(
        mut cluster in any_cluster(),
        free in prop::collection::vec(0..150 * GB, 8),
    ) {
        let stored = |cluster: &Cluster| loads(cluster, |it| it.bytes);
        let capacities: Vec<u64> = stored(&cluster).iter().zip(&free).map(|(a, b)| a + b).collect();
        let states: Vec<NodeState> = cluster.nodes.iter().map(|node| node.state).collect();
        for round in 0.. {
            assert!(round < 20, "the plans do not converge");
            for (at, bytes) in stored(&cluster).into_iter().enumerate() {
                let space = DiskSpace::of_directory(bytes, capacities[at] - bytes);
                let is_full = states[at] == NodeState::Open && space.free_bytes == 0;
                cluster.nodes[at].space = space;
                cluster.nodes[at].state = if is_full { NodeState::Closed } else { states[at] };
            }
            let plan = plan(&cluster);
            if plan.moves.is_empty() {
                break;
            }
            for node in &cluster.nodes {
                let added = plan.moves.iter().filter(|one| one.to.contains(&node.id));
                let added = added.map(|one| &cluster.partitions[one.partition]);
                let added = added.filter(|partition| !partition.replicas.contains(&node.id));
                assert!(added.map(|it| it.bytes).sum::<u64>() <= node.space.free_bytes);
            }
            cluster = after(&cluster, &plan);
        }
    }
}

#[test]
fn a_new_node_gets_its_share_of_each_topic_and_nothing_else_moves() {
    let topics = [(50, 3, 0), (40, 3, GB), (40, 3, GB), (40, 3, 10 * GB), (40, 3, 100 * GB)];
    let before = cluster(4, 3, &topics);
    let plan = plan(&before);
    let after = after(&before, &plan);
    let bytes = loads(&after, |it| it.bytes);
    assert_eq!(plan.bytes(&before), bytes[3]);
    let average = bytes.iter().sum::<u64>() / 4;
    assert!(bytes.iter().all(|it| it.abs_diff(average) <= average / 20), "{bytes:?}");
    for (topic, (partitions, ..)) in topics.into_iter().enumerate() {
        let of_topic = after.partitions.iter().filter(|it| it.topic == topic);
        let moved = of_topic.filter(|it| it.replicas.contains(&3)).count() as i32;
        assert!((moved - partitions * 3 / 4).abs() <= 5, "topic {topic}: {moved}");
    }
}

#[test]
fn empty_partitions_do_not_stand_in_for_data() {
    let before = cluster(4, 3, &[(50, 3, 0), (12, 3, 1 << 20)]);
    assert_eq!(loads(&after(&before, &plan(&before)), |it| it.bytes), [9 << 20; 4]);
}

#[test]
fn draining_copies_only_the_bytes_of_that_node() {
    let mut before = cluster(4, 4, &[(30, 3, GB), (21, 2, GB), (9, 1, GB)]);
    before.nodes[3].state = NodeState::Draining;
    let plan = plan(&before);
    assert_eq!(plan.bytes(&before), loads(&before, |it| it.bytes)[3]);
    let after = after(&before, &plan);
    assert_eq!(loads(&after, |it| it.replicas), [47, 47, 47, 0]);
    assert_eq!(loads(&after, |it| it.leaders), [20, 20, 20, 0]);
}

#[test]
fn uneven_disks_swap_replicas_only_beyond_the_tolerance() {
    let mut before = cluster(2, 2, &[(8, 1, 0)]);
    for partition in before.partitions.iter_mut().filter(|it| it.replicas == [0]) {
        partition.bytes = GB / 2;
    }
    assert_eq!(plan(&before).moves, []);
    before.tolerance_bytes = GB / 2;
    let after = after(&before, &plan(&before));
    assert_eq!(loads(&after, |it| it.bytes), [GB, GB]);
    assert_eq!(loads(&after, |it| it.replicas), [4, 4]);
}

#[test]
fn a_nearly_full_disk_gives_up_replicas() {
    let mut before = cluster(2, 2, &[(38, 1, GB)]);
    before.nodes[0].state = NodeState::Closed;
    before.nodes[0].space = DiskSpace::of_directory(19 * GB, GB);
    assert_eq!(loads(&after(&before, &plan(&before)), |it| it.replicas), [16, 22]);
}

#[test]
fn all_disks_of_a_node_count_but_a_replica_has_to_fit_on_one() {
    let mut before = cluster(2, 1, &[(30, 1, GB), (1, 1, 9 * GB)]);
    before.nodes[0].state = NodeState::Draining;
    before.nodes[1].space = DiskSpace::of_node(&[DiskSpace::of_directory(0, 10 * GB); 10]).unwrap();
    assert_eq!(plan(&before).blocked, [(30, Obstacle::NoSpace)]);
}

#[test]
fn large_clusters_become_even_within_each_rack() {
    let mut before = cluster(30, 18, &[(600, 3, GB), (200, 1, GB)]);
    for node in &mut before.nodes {
        node.rack = Some(format!("rack-{}", node.id % 3));
    }
    let after = after(&before, &plan(&before));
    assert!(spread(&loads(&after, |it| it.replicas)) <= 1);
    assert!(after.partitions.iter().all(|it| racks_of(&after, &it.replicas) == it.replicas.len()));
}

#[test]
fn obstacles_name_their_partitions() {
    let mut before = cluster(3, 3, &[(50, 3, 0), (2, 3, 0), (3, 1, 0)]);
    before.nodes[0].state = NodeState::Draining;
    before.partitions[54].mobility = Mobility::Offline;
    let sentences = plan(&before).obstacles(&before);
    assert!(sentences[0].contains("in-sync replica of topic2-2:"), "{sentences:?}");
    let names = "factor of topic0-0 and 49 more of its topic, topic1-0, topic1-1:";
    assert!(sentences[1].contains(names), "{sentences:?}");
}
