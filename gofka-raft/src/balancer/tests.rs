//! The driver and the controller's decisions together, on metadata without brokers.

use std::collections::{BTreeMap, BTreeSet};

use gofka_balance::DiskSpace;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, PartitionIndex, TopicPartition};
use gofka_core::time::MonotonicMs;

use super::*;
use crate::decisions::testing::{Cluster, nodes, topic};
use crate::decisions::{Environment, alter_reassignments, change_balancer, create_balancer};
use crate::image::PartitionImage;
use crate::request_types::{BalancerChange, NewTopic, Reassignment};

struct TestBed {
    cluster: Cluster,
    driver: Driver,
    absences: Absences,
    now: MonotonicMs,
    full: Option<NodeId>,
    /// The size of each partition.
    bytes: u64,
}

impl TestBed {
    /// A new cluster of three brokers, with twelve partitions in `orders`.
    fn new(settings: &[(&str, &str)]) -> Self {
        let mut cluster = Cluster::of_brokers(0);
        cluster.fixed.0.extend(settings.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())));
        cluster.run(create_balancer);
        (0..3).for_each(|id| cluster.join(id));
        assert!(!cluster.image.balancer().is_running, "there is nothing to balance yet");
        cluster.create(&[NewTopic { partitions: Some(12), ..topic("orders") }]).remove(0).unwrap();
        let (driver, absences) = (Driver::default(), Absences::default());
        Self { cluster, driver, absences, now: MonotonicMs(0), full: None, bytes: 1 << 20 }
    }

    fn change(&mut self, change: &BalancerChange) -> usize {
        self.cluster.run(|image, environment| change_balancer(image, environment, change)).unwrap()
    }

    fn reports(&self) -> BTreeMap<NodeId, DiskReport> {
        let report = |node| {
            if self.full == Some(node) {
                let without_space = [("orders".to_owned(), (0..12).collect())].into();
                DiskReport { without_space, ..DiskReport::default() }
            } else {
                let sizes = [("orders".to_owned(), (0..12).map(|it| (it, self.bytes)).collect())];
                DiskReport {
                    space: DiskSpace::UNLIMITED,
                    sizes: sizes.into(),
                    ..DiskReport::default()
                }
            }
        };
        self.cluster.image.live_brokers().map(|it| (it.id, report(it.id))).collect()
    }

    /// Lets the driver work until it waits.
    fn drive(&mut self) {
        for _ in 0..100 {
            let image = self.cluster.image.clone();
            self.absences.note(&image, self.now);
            let settings = Settings::of(&image.broker_layers(NodeId(0), &self.cluster.fixed));
            let lost = self.absences.lost(&settings, self.now);
            let situation = Situation { image: &image, state: image.balancer(), settings, lost };
            let reports = self.reports();
            let change = match self.driver.next(&situation, self.now) {
                Step::Idle | Step::Wait(_) => {
                    let reversal = self.driver.avoid_full_disks(&situation, &reports);
                    if reversal.is_none() {
                        return;
                    }
                    reversal
                }
                Step::Change(change) => Some(change),
                Step::Survey => {
                    let survey = situation.survey(Goal::Current, &reports);
                    self.driver.take_plan(&situation, &survey, self.now)
                }
            };
            if let Some(change) = change {
                let started = self.change(&change);
                self.driver.note_result(&change, started, self.now);
            }
        }
        panic!("the driver does not come to rest");
    }

    fn partitions(&self) -> Vec<PartitionImage> {
        self.cluster.image.topic("orders").unwrap().partitions.to_vec()
    }

    fn moving(&self) -> usize {
        self.partitions().iter().filter(|it| it.is_reassigning()).count()
    }

    /// Lets all moves finish, and drives again, until nothing moves. Returns the number of moves.
    fn settle(&mut self) -> usize {
        let mut copies = 0;
        self.drive();
        while self.moving() > 0 {
            assert!(self.moving() <= 4, "only a few partitions move at a time");
            for (index, mut now) in (0..).map(PartitionIndex).zip(self.partitions()) {
                copies += now.adding.len();
                if now.is_reassigning() {
                    now.replicas.retain(|node| self.cluster.image.is_live(*node));
                    set_isr(&mut self.cluster, index, &now.replicas);
                }
            }
            self.drive();
        }
        copies
    }

    /// The replicas and the leaders of each broker.
    fn loads(&self) -> Vec<(usize, usize)> {
        let all = self.partitions();
        let load = |node: &NodeId| {
            let replicas = all.iter().filter(|it| it.replicas.contains(node)).count();
            (replicas, all.iter().filter(|it| it.leader == Some(*node)).count())
        };
        self.cluster.image.brokers.keys().map(load).collect()
    }

    fn reassign(&mut self, index: i32, replicas: Option<Vec<NodeId>>) {
        let wanted = [Reassignment { partition: TopicPartition::new("orders", index), replicas }];
        let alter = |image: &_, environment: Environment<'_>| {
            alter_reassignments(image, environment, &wanted, true)
        };
        self.cluster.run(alter).remove(0).unwrap();
    }
}

/// Changes the ISR of a partition of `orders`. That may end a move, and so replace the leader.
fn set_isr(cluster: &mut Cluster, index: PartitionIndex, isr: &[NodeId]) {
    if let Err(error) = cluster.alter_isr_of("orders", index, isr) {
        assert_eq!(error.code, ErrorCode::NewLeaderElected);
    }
}

const START: BalancerChange = BalancerChange::Start { include_manual: false };

#[test]
fn a_new_node_gets_its_share_even_if_the_driver_changes() {
    let mut bed = TestBed::new(&[]);
    bed.cluster.join(3);
    bed.drive();
    assert_eq!(bed.moving(), 4);
    bed.driver = Driver::default();
    assert_eq!(bed.settle(), 9);
    assert_eq!(bed.loads(), [(9, 3); 4]);
    assert!(!bed.cluster.image.balancer().is_running);
}

#[test]
fn an_upgraded_cluster_moves_replicas_only_on_request() {
    let mut bed = TestBed::new(&[]);
    bed.cluster = Cluster::of_brokers(3);
    bed.cluster.create(&[NewTopic { partitions: Some(12), ..topic("orders") }]).remove(0).unwrap();
    bed.cluster.run(create_balancer);
    bed.cluster.join(3);
    assert_eq!(bed.settle(), 0);
    assert!(!bed.cluster.image.balancer().is_running);
    bed.change(&START);
    assert_eq!(bed.settle(), 9);
}

#[test]
fn a_pause_starts_no_move_and_cancelling_reverts_the_started_ones() {
    let mut bed = TestBed::new(&[]);
    bed.cluster.join(3);
    bed.drive();
    bed.change(&BalancerChange::SetPaused(true));
    assert_eq!(bed.settle(), 4);
    bed.change(&BalancerChange::SetPaused(false));
    bed.drive();
    assert_eq!(bed.moving(), 4);
    bed.change(&BalancerChange::Cancel);
    assert_eq!(bed.settle(), 0);
    assert_eq!(bed.loads()[3].0, 4);
}

#[test]
fn manual_placement_is_kept_until_the_operator_includes_it() {
    let mut bed = TestBed::new(&[]);
    for (index, now) in (0..).zip(bed.partitions()) {
        bed.reassign(index, Some(now.replicas));
    }
    bed.cluster.join(3);
    assert_eq!(bed.settle(), 0);
    bed.change(&BalancerChange::Start { include_manual: true });
    assert_eq!(bed.settle(), 9);
}

#[test]
fn a_cancelled_move_is_not_repeated_and_a_new_replication_factor_is_not_manual() {
    let mut bed = TestBed::new(&[]);
    let id = bed.cluster.image.topic("orders").unwrap().id;
    let two = bed.partitions()[0].replicas[..2].to_vec();
    bed.reassign(0, Some(two));
    assert_eq!(bed.cluster.image.manual_partitions(id), BTreeSet::new());
    bed.cluster.join(3);
    bed.drive();
    let index = bed.partitions().iter().position(PartitionImage::is_reassigning).unwrap();
    bed.reassign(index as i32, None);
    bed.settle();
    assert!(!bed.partitions()[index].replicas.contains(&NodeId(3)));
    assert_eq!(bed.loads()[3].0, 8);
}

#[test]
fn a_draining_node_loses_its_replicas_and_gets_no_new_ones() {
    let mut bed = TestBed::new(&[]);
    bed.cluster.join(3);
    bed.settle();
    bed.change(&BalancerChange::Drain(NodeId(0)));
    assert_eq!(bed.settle(), 9);
    assert_eq!(bed.loads(), [(0, 0), (12, 4), (12, 4), (12, 4)]);
    bed.cluster.create(&[NewTopic { partitions: Some(8), ..topic("new") }]).remove(0).unwrap();
    assert!(!bed.cluster.image.has_replicas_on(NodeId(0)));
}

#[test]
fn a_drain_finds_another_target_when_its_target_goes_down() {
    let mut bed = TestBed::new(&[("replica.balancing", "off")]);
    (3..5).for_each(|id| bed.cluster.join(id));
    bed.change(&BalancerChange::Drain(NodeId(0)));
    bed.drive();
    bed.cluster.fence(3);
    bed.settle();
    let replicas: Vec<usize> = bed.loads().iter().map(|load| load.0).collect();
    assert_eq!(replicas, [0, 12, 12, 0, 12]);
}

#[test]
fn only_continuous_balancing_rebuilds_the_replicas_of_a_lost_node() {
    for (mode, rebuilt) in [("on-join", 0), ("continuous", 9)] {
        let mut bed = TestBed::new(&[("replica.balancing", mode)]);
        bed.cluster.join(3);
        bed.settle();
        bed.cluster.fence(1);
        assert_eq!(bed.settle(), 0);
        bed.now = MonotonicMs(899_000);
        assert_eq!(bed.settle(), 0);
        bed.now = MonotonicMs(900_000);
        assert_eq!(bed.settle(), rebuilt);
    }
}

#[test]
fn a_move_keeps_its_old_replica_while_min_insync_replicas_needs_it() {
    let mut cluster = Cluster::of_brokers(4);
    cluster.place("orders", &[0, 1, 2]);
    let replicas = Some(nodes(&[3, 1, 2]));
    let wanted = [Reassignment { partition: TopicPartition::new("orders", 0), replicas }];
    cluster.run(|image, environment| alter_reassignments(image, environment, &wanted, false));
    cluster.alter_isr("orders", &[0, 3]).unwrap();
    assert_eq!(cluster.partition("orders").isr, nodes(&[0, 3]));
    set_isr(&mut cluster, PartitionIndex(0), &nodes(&[0, 1, 3]));
    assert_eq!(cluster.partition("orders").replicas, nodes(&[3, 1, 2]));
}

#[test]
fn a_decommission_names_a_full_target_and_chooses_another_one() {
    let mut bed = TestBed::new(&[("replica.balancing", "off")]);
    (3..5).for_each(|id| bed.cluster.join(id));
    bed.change(&BalancerChange::Drain(NodeId(0)));
    bed.drive();
    assert!(bed.partitions().iter().any(|it| it.adding == [NodeId(3)]));
    bed.full = Some(NodeId(3));

    let image = bed.cluster.image.clone();
    let settings = Settings::of(&image.broker_layers(NodeId(0), &bed.cluster.fixed));
    let situation =
        Situation { image: &image, state: image.balancer(), settings, lost: BTreeSet::new() };
    let blocked = situation.survey(Goal::Current, &bed.reports()).blocked();
    assert!(blocked.concat().contains("the disk of node 3 is full"), "{blocked:?}");

    bed.settle();
    let replicas: Vec<usize> = bed.loads().into_iter().map(|(replicas, _)| replicas).collect();
    assert_eq!(replicas, [0, 12, 12, 0, 12]);
}

#[test]
fn small_partitions_share_a_move() {
    for (bytes, moving) in [(5 << 20, 1), (1 << 20, 1), (300_000, 3), (0, 9)] {
        let mut bed =
            TestBed { bytes, ..TestBed::new(&[("replica.balancing.concurrent.moves", "1")]) };
        bed.cluster.join(3);
        bed.drive();
        assert_eq!(bed.moving(), moving, "{bytes} bytes");
    }
}
