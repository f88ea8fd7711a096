//! Which replicas a partition waits for after an outage, and which one is elected.

use gofka_core::error::ErrorCode;
use gofka_core::ids::{BrokerEpoch, LeaderEpoch, Offset, PartitionIndex};

use super::*;
use crate::decisions::testing::{Cluster, nodes, registration};
use crate::request_types::{BrokerRegistration, FeatureRange};

fn upgraded(id: i32, incarnation: u128) -> BrokerRegistration {
    let features = [(RECOVERY_FEATURE.to_owned(), FeatureRange { min: 0, max: 2 })].into();
    BrokerRegistration { features, ..registration(id, incarnation) }
}

/// Three brokers, and the topic `a` with the replicas 2, 1 and 0.
fn cluster(settings: &[(&str, &str)]) -> Cluster {
    let mut cluster = Cluster::of_brokers(0);
    let settings = settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    cluster.fixed.0.extend(settings);
    for id in 0..3 {
        cluster.register(&upgraded(id, 1)).unwrap();
        cluster.catch_up(id);
    }
    cluster.run(|image, _| raise_recovery_feature(image));
    cluster.place("a", &[2, 1, 0]);
    cluster
}

/// The broker restarts, and claims that its directory is complete.
fn restart(cluster: &mut Cluster, id: i32) {
    let previous_epoch = Some(cluster.epoch(id));
    let incarnation = 2 + cluster.image.offset.0 as u128;
    cluster.register(&BrokerRegistration { previous_epoch, ..upgraded(id, incarnation) }).unwrap();
    cluster.catch_up(id);
}

/// A replica, its epochs with their first offsets (the newest first), its end, its high watermark.
type Log<'a> = (i32, &'a [(i32, i64)], i64, i64);

fn comparison(cluster: &Cluster, logs: &[Log<'_>]) -> LogComparison {
    let summary = |(node, epochs, end, high_watermark): &Log<'_>| ReplicaSummary {
        node: NodeId(*node),
        broker_epoch: cluster.epoch(*node),
        summary: LogSummary {
            epochs: epochs.iter().map(|(epoch, at)| (LeaderEpoch(*epoch), Offset(*at))).collect(),
            end: Offset(*end),
            high_watermark: Offset(*high_watermark),
        },
    };
    LogComparison {
        topic: cluster.image.topic("a").unwrap().id,
        index: PartitionIndex(0),
        leader_epoch: cluster.partition("a").leader_epoch,
        logs: logs.iter().map(summary).collect(),
    }
}

fn submit(cluster: &mut Cluster, comparison: LogComparison, is_forced: bool) -> Option<i32> {
    let all = [comparison];
    let elected = cluster.run(|image, env| elect_by_logs(image, env, &all, is_forced));
    let leader = cluster.partition("a").leader.map(|leader| leader.0);
    assert_eq!(elected, [leader.is_some()]);
    leader
}

fn compare(cluster: &mut Cluster, logs: &[Log<'_>], is_forced: bool) -> Option<i32> {
    let comparison = comparison(cluster, logs);
    submit(cluster, comparison, is_forced)
}

fn awaited(cluster: &Cluster) -> Vec<NodeId> {
    cluster.image.awaited_replicas(cluster.partition("a"))
}

const OLD: &[(i32, i64)] = &[(0, 0)];
const WAITS_FOR_ALL: (&str, &str) = ("recovery.replica.wait.ms", "-1");

/// The broker restarts after a clean shutdown of the process that had `epoch`.
fn restart_clean(cluster: &mut Cluster, id: i32, epoch: BrokerEpoch) {
    let registration = BrokerRegistration {
        previous_epoch: Some(epoch),
        clean_shutdown_epoch: Some(epoch),
        ..upgraded(id, 2 + cluster.image.offset.0 as u128)
    };
    cluster.register(&registration).unwrap();
    cluster.catch_up(id);
}

/// Brokers 0 and 1 hand over and stop. Broker 2 stops last, and stays down.
fn stopped_one_by_one(settings: &[(&str, &str)]) -> Cluster {
    let mut cluster = cluster(settings);
    for id in [0, 0, 1, 1] {
        cluster.end(id);
    }
    cluster.fence(2);
    restart(&mut cluster, 0);
    cluster
}

#[test]
fn two_of_the_last_in_sync_replicas_are_enough_whichever_registers_first() {
    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
        let mut cluster = cluster(&[]);
        for id in order {
            if id == 0 { cluster.fence(0) } else { restart(&mut cluster, id) }
        }
        assert_eq!(compare(&mut cluster, &[(2, OLD, 5, 0)], false), None, "{order:?}");
        let logs = [(2, OLD, 5, 0), (1, OLD, 9, 0)];
        assert_eq!(compare(&mut cluster, &logs, false), Some(1), "{order:?}");
        assert!(cluster.partition("a").unclean_epoch.is_some(), "broker 0 keeps what it truncates");
        assert_eq!(awaited(&cluster), nodes(&[0]), "until broker 2 has caught up");
    }
}

#[test]
fn two_replicas_are_not_enough_if_the_third_may_have_written_alone() {
    let mut cluster = cluster(&[("min.insync.replicas", "1")]);
    restart(&mut cluster, 0);
    restart(&mut cluster, 1);
    cluster.fence(2);
    assert_eq!(compare(&mut cluster, &[(1, OLD, 5, 0), (0, OLD, 5, 0)], false), None);
}

#[test]
fn a_clean_shutdown_counts_if_its_epoch_is_the_last_one() {
    let logs = [(1, OLD, 9, 9), (0, OLD, 5, 5)];
    for (settings, age, leader) in
        [(&[][..], 0, Some(1)), (&[], 1, None), (&[WAITS_FOR_ALL], 0, None)]
    {
        let mut cluster = stopped_one_by_one(settings);
        let epoch = BrokerEpoch(cluster.epoch(1).0 - age);
        restart_clean(&mut cluster, 1, epoch);
        assert_eq!(cluster.partition("a").leader, None, "the logs are compared first");
        assert_eq!(compare(&mut cluster, &logs, false), leader, "{settings:?} {age}");
    }
}

#[test]
fn a_leader_that_crashes_before_a_follower_has_caught_up_waits_for_the_absent_replica() {
    let mut cluster = stopped_one_by_one(&[]);
    let epoch = cluster.epoch(1);
    restart_clean(&mut cluster, 1, epoch);
    assert_eq!(compare(&mut cluster, &[(1, OLD, 9, 9), (0, OLD, 5, 5)], false), Some(1));
    cluster.beat(1, false);
    restart(&mut cluster, 1);
    assert_eq!(compare(&mut cluster, &[(1, OLD, 7, 7), (0, OLD, 5, 5)], false), None);
    assert_eq!(awaited(&cluster), nodes(&[2]));
}

#[test]
fn a_replica_stays_eligible_while_another_one_leads_alone() {
    let mut cluster = stopped_one_by_one(&[]);
    assert_eq!(cluster.partition("a").last_leader(), Some(NodeId(2)));
    let epoch = cluster.epoch(1);
    restart_clean(&mut cluster, 1, epoch);
    assert_eq!(compare(&mut cluster, &[(1, OLD, 9, 9)], false), Some(1));
    cluster.beat(1, false);
    assert_eq!(cluster.partition("a").elr, nodes(&[2]));
    assert_eq!(cluster.partition("a").last_leader(), None);

    cluster.end(1);
    assert_eq!(cluster.partition("a").last_leader(), Some(NodeId(1)));
    let epoch = cluster.epoch(2);
    restart_clean(&mut cluster, 2, epoch);
    assert_eq!(compare(&mut cluster, &[(2, OLD, 9, 9), (0, OLD, 5, 5)], false), Some(2));
}

#[test]
fn no_replica_stays_eligible_after_a_forced_election() {
    let mut cluster = stopped_one_by_one(&[]);
    assert_eq!(compare(&mut cluster, &[(0, OLD, 5, 5)], true), Some(0));
    assert_eq!(cluster.partition("a").elr, nodes(&[]));
}

#[test]
fn all_replicas_are_waited_for_until_the_last_broker_is_upgraded() {
    let mut cluster = cluster(&[]);
    cluster.fence(0);
    restart(&mut cluster, 1);
    let features = [(RECOVERY_FEATURE.to_owned(), FeatureRange { min: 0, max: 1 })].into();
    cluster.register(&BrokerRegistration { features, ..registration(2, 99) }).unwrap();
    cluster.catch_up(2);
    let logs = [(2, OLD, 5, 0), (1, OLD, 9, 0)];
    assert_eq!(compare(&mut cluster, &logs, false), None);
    restart(&mut cluster, 2);
    assert_eq!(compare(&mut cluster, &logs, false), Some(1));
}

#[test]
fn a_clean_restart_does_not_make_up_for_an_earlier_crash() {
    let mut cluster = stopped_one_by_one(&[]);
    restart(&mut cluster, 1);
    let epoch = cluster.epoch(1);
    restart_clean(&mut cluster, 1, epoch);
    assert_eq!(compare(&mut cluster, &[(1, OLD, 9, 9), (0, OLD, 5, 5)], false), None);
}

#[test]
fn a_crash_after_a_clean_restart_ends_the_trust() {
    let mut cluster = stopped_one_by_one(&[]);
    let epoch = cluster.epoch(1);
    restart_clean(&mut cluster, 1, epoch);
    restart(&mut cluster, 1);
    assert_eq!(compare(&mut cluster, &[(1, OLD, 9, 9), (0, OLD, 5, 5)], false), None);
}

#[test]
fn a_replica_that_has_written_alone_leads_again_after_a_restart() {
    const ALONE: (&str, &str) = ("min.insync.replicas", "1");
    for (settings, leader) in [(&[ALONE][..], Some(2)), (&[ALONE, WAITS_FOR_ALL], None)] {
        let mut cluster = cluster(settings);
        cluster.fence(0);
        cluster.fence(1);
        cluster.beat(2, false);
        restart(&mut cluster, 2);
        assert_eq!(compare(&mut cluster, &[(2, OLD, 9, 0)], false), leader);
        assert_eq!(cluster.partition("a").unclean_epoch.is_some(), leader.is_some());
    }
}

#[test]
fn the_same_election_skips_other_epochs_after_a_rollback() {
    let mut cluster = cluster(&[]);
    cluster.fence(0);
    restart(&mut cluster, 1);
    restart(&mut cluster, 2);
    let backup = cluster.image.clone();
    let epochs = [(); 2].map(|()| {
        cluster.image = backup.clone();
        compare(&mut cluster, &[(2, OLD, 5, 0), (1, OLD, 9, 0)], false);
        cluster.partition("a").leader_epoch
    });
    assert_ne!(epochs[0], epochs[1]);
}

#[test]
fn a_restarted_replica_waits_for_the_others_and_the_longest_log_wins() {
    for durability in ["auto", "fsync", "page-cache"] {
        let mut cluster = cluster(&[("durability", durability)]);
        cluster.end(1);
        cluster.end(1);
        restart(&mut cluster, 1);
        restart(&mut cluster, 2);
        cluster.fence(0);
        assert_eq!(cluster.partition("a").leader, None, "{durability}");
        assert_eq!(awaited(&cluster), nodes(&[0]));
        let logs = [(2, OLD, 100, 100), (1, OLD, 100, 100), (0, OLD, 200, 0)];
        assert_eq!(compare(&mut cluster, &logs, false), None, "broker 0 is fenced");
        restart(&mut cluster, 0);
        assert_eq!(cluster.image.collector_of(cluster.partition("a")), Some(NodeId(2)));
        assert_eq!(compare(&mut cluster, &logs[..2], false), None, "broker 1 was out of sync");
        assert_eq!(compare(&mut cluster, &logs, false), Some(0));
        assert_eq!(cluster.partition("a").unclean_epoch, None);
    }
}

#[test]
fn a_replica_is_forgotten_only_when_a_running_leader_has_confirmed_its_isr() {
    for is_confirmed in [false, true] {
        let mut cluster = cluster(&[WAITS_FOR_ALL]);
        cluster.fence(0);
        if is_confirmed {
            cluster.beat(2, false);
        }
        restart(&mut cluster, 1);
        restart(&mut cluster, 2);
        assert_eq!(awaited(&cluster), nodes(if is_confirmed { &[] } else { &[0] }));
        let elected = compare(&mut cluster, &[(2, OLD, 5, 0), (1, OLD, 5, 0)], false);
        assert_eq!(elected, is_confirmed.then_some(2));
    }
}

#[test]
fn a_replica_whose_process_has_not_ended_leads_at_once() {
    let mut cluster = cluster(&[]);
    restart(&mut cluster, 2);
    assert_eq!(cluster.partition("a").leader, Some(NodeId(1)));
    cluster.fence(0);
    restart(&mut cluster, 1);
    assert_eq!(cluster.partition("a").leader, None);
    cluster.catch_up(0);
    assert_eq!(cluster.partition("a").leader, Some(NodeId(0)));
}

#[test]
fn the_only_replica_needs_no_comparison() {
    let mut cluster = cluster(&[]);
    cluster.place("single", &[0]);
    restart(&mut cluster, 0);
    assert_eq!(cluster.state("single"), "0 in 2, isr 0");
}

#[test]
fn a_summary_of_an_earlier_process_or_epoch_does_not_count() {
    let mut cluster = cluster(&[WAITS_FOR_ALL]);
    for id in 0..3 {
        restart(&mut cluster, id);
    }
    let logs = [(2, OLD, 5, 0), (1, OLD, 9, 0), (0, OLD, 5, 0)];
    let outdated = comparison(&cluster, &logs);
    restart(&mut cluster, 1);
    assert_eq!(submit(&mut cluster, outdated, false), None);
    let earlier = LogComparison { leader_epoch: LeaderEpoch(0), ..comparison(&cluster, &logs) };
    assert_eq!(submit(&mut cluster, earlier, true), None);
    assert_eq!(compare(&mut cluster, &logs, false), Some(1));
}

#[test]
fn of_diverged_logs_the_committed_one_wins_then_the_eligible_one_then_the_newer_one() {
    const NEW: &[(i32, i64)] = &[(1, 5), (0, 0)];
    // Broker 0 leaves the ISR first, so brokers 1 and 2 have all acknowledged records.
    for (logs, leader, is_unclean) in [
        ([(0, NEW, 6, 0), (1, OLD, 9, 0), (2, OLD, 9, 0)], 2, false),
        ([(0, NEW, 6, 6), (1, OLD, 9, 0), (2, OLD, 9, 0)], 0, false),
        ([(0, OLD, 5, 0), (1, NEW, 6, 0), (2, OLD, 9, 0)], 1, true),
        ([(0, OLD, 5, 0), (1, NEW, 6, 0), (2, OLD, 9, 6)], 2, false),
        ([(0, NEW, 6, 0), (1, OLD, 5, 0), (2, OLD, 5, 0)], 0, false),
        ([(0, NEW, 9, 0), (1, NEW, 8, 0), (2, OLD, 7, 0)], 0, true),
        ([(0, NEW, 9, 0), (1, OLD, 7, 0), (2, NEW, 8, 0)], 0, true),
    ] {
        let mut cluster = cluster(&[]);
        for id in 0..3 {
            restart(&mut cluster, id);
        }
        assert_eq!(compare(&mut cluster, &logs, false), Some(leader), "{logs:?}");
        assert_eq!(cluster.partition("a").unclean_epoch.is_some(), is_unclean, "{logs:?}");
    }
}

#[test]
fn a_forced_election_takes_the_longest_log_and_waits_for_no_replica_afterwards() {
    let mut cluster = cluster(&[]);
    cluster.fence(0);
    restart(&mut cluster, 1);
    restart(&mut cluster, 2);
    let before = cluster.partition("a").leader_epoch;
    assert_eq!(compare(&mut cluster, &[(2, OLD, 5, 0), (1, OLD, 9, 0)], true), Some(1));
    let after = cluster.partition("a");
    assert!((1_001..=10_000).contains(&(after.leader_epoch.0 - before.0)), "{after:?}");
    assert_eq!(after.unclean_epoch, Some(after.leader_epoch));
    restart(&mut cluster, 1);
    assert_eq!(awaited(&cluster), []);
}

#[test]
fn with_one_replica_in_sync_the_one_before_it_is_compared_too() {
    let alone = || {
        let mut cluster = cluster(&[("min.insync.replicas", "1")]);
        cluster.alter_isr("a", &[2, 1]).unwrap();
        cluster.fence(1);
        cluster
    };
    let mut cluster = alone();
    restart(&mut cluster, 2);
    assert_eq!(awaited(&cluster), nodes(&[1]));
    restart(&mut cluster, 1);
    assert_eq!(compare(&mut cluster, &[(2, OLD, 5, 0), (1, OLD, 9, 0)], false), Some(1));

    let mut cluster = alone();
    restart(&mut cluster, 1);
    let missing = vec![(cluster.image.topic("a").unwrap().id, PartitionIndex(0))];
    cluster.register(&BrokerRegistration { missing, ..upgraded(2, 99) }).unwrap();
    cluster.catch_up(2);
    let logs = [(2, &[][..], 0, 0), (1, OLD, 9, 0)];
    assert_eq!(compare(&mut cluster, &logs, false), None, "the disk may not be mounted");
    assert_eq!(compare(&mut cluster, &logs, true), Some(1));
}

#[test]
fn the_feature_waits_for_the_last_broker_and_then_keeps_earlier_releases_out() {
    let mut cluster = Cluster::of_brokers(2);
    for (id, is_on) in [(0, false), (1, true)] {
        cluster.register(&upgraded(id, 2)).unwrap();
        cluster.run(|image, _| raise_recovery_feature(image));
        assert_eq!(cluster.image.compares_logs(), is_on);
    }
    let refused = cluster.register(&registration(2, 1)).unwrap_err();
    assert_eq!(refused.code, ErrorCode::UnsupportedVersion);
}
