//! What a leader decides, event by event. Broker 1 leads; 2 and 3 follow; the epoch starts at 10.

use super::*;
use crate::error::ErrorCode;
use crate::ids::{LeaderEpoch, Offset};
use crate::time::MonotonicMs;
use std::time::Duration;

mod lagging;
mod parked;

const EPOCH: LeaderEpoch = LeaderEpoch(5);
const LAG_MAX: u64 = 30_000;

fn rules(min_insync_replicas: usize) -> LeaderRules {
    LeaderRules { min_insync_replicas, lag_max: Duration::from_millis(LAG_MAX) }
}

/// Brokers 1 to 3, registered as 100 times their id.
fn members(epoch: i32, isr: &[i32]) -> Members {
    let replica = |id: i32| Replica {
        id: NodeId(id),
        in_isr: isr.contains(&id),
        broker_epoch: BrokerEpoch(i64::from(id) * 100),
        may_join: true,
        is_slow: false,
    };
    Members {
        epoch: PartitionEpoch(epoch),
        replicas: [1, 2, 3].map(replica).to_vec(),
        copies: 3,
        others_are_eligible: false,
    }
}

struct Case {
    leader: Leader,
    now: u64,
}

impl Case {
    /// With 8 as the high watermark, and a log that ends at 10.
    fn new(isr: &[i32]) -> Self {
        let term =
            Term { leader: NodeId(1), epoch: EPOCH, start: Offset(10), high_watermark: Offset(8) };
        let leader = Leader::new(MonotonicMs(0), term, &members(7, isr), rules(1));
        let mut case = Self { leader, now: 0 };
        case.own(10);
        case
    }

    fn own(&mut self, end: i64) -> i64 {
        let step = self.leader.own_progress(Offset(end), Offset(end));
        self.check(&step);
        self.leader.high_watermark().0
    }

    fn try_fetch(&mut self, fetch: FollowerFetch) -> Result<Step, ErrorCode> {
        let step = self.leader.fetched(MonotonicMs(self.now), fetch)?;
        self.check(&step);
        Ok(step)
    }

    /// The high watermark, where it has risen.
    fn fetch(&mut self, replica: i32, offset: i64) -> Option<i64> {
        let step = self.try_fetch(fetch(replica, offset)).unwrap();
        assert_eq!(step.isr_change, None);
        step.high_watermark.map(|raised| raised.0)
    }

    /// Returns the ISR change that the leader requests.
    fn join(&mut self, replica: i32, offset: i64) -> Option<IsrChange> {
        self.try_fetch(fetch(replica, offset)).unwrap().isr_change
    }

    fn tick(&mut self, after: u64) -> Option<IsrChange> {
        self.now += after;
        let step = self.leader.tick(MonotonicMs(self.now));
        self.check(&step);
        step.isr_change
    }

    fn check(&self, step: &Step) {
        if let Some(raised) = step.high_watermark {
            assert_eq!(raised, self.leader.high_watermark());
        }
    }

    fn accept(&mut self, change: &IsrChange) {
        let step = self.leader.altered(change, Ok(()));
        self.check(&step);
        let isr: Vec<i32> = change.isr.iter().map(|(id, _)| id.0).collect();
        let members = members(change.partition_epoch.0 + 1, &isr);
        let step = self.leader.members_changed(MonotonicMs(self.now), &members);
        self.check(&step);
    }

    fn isr(&self) -> Vec<i32> {
        self.leader.isr().iter().map(|id| id.0).collect()
    }
}

fn fetch(replica: i32, offset: i64) -> FollowerFetch {
    FollowerFetch {
        replica: NodeId(replica),
        broker_epoch: BrokerEpoch(i64::from(replica) * 100),
        offset: Offset(offset),
        log_start: Offset(0),
        is_streamed: false,
    }
}

fn ids(change: &IsrChange) -> Vec<(i32, i64)> {
    change.isr.iter().map(|(id, epoch)| (id.0, epoch.0)).collect()
}

#[test]
fn the_high_watermark_is_what_all_in_sync_replicas_keep() {
    let mut case = Case::new(&[1, 2, 3]);
    case.own(20);
    assert_eq!(case.fetch(2, 15), None, "nothing was heard of 3");
    assert_eq!(case.fetch(3, 12), Some(12));
    assert_eq!(case.fetch(3, 20), Some(15));
    assert_eq!(case.fetch(2, 20), Some(20));
    assert_eq!(case.own(30), 20);
}

#[test]
fn records_that_the_leader_has_not_stored_safely_are_not_committed() {
    let mut case = Case::new(&[1, 2]);
    let _ = case.leader.own_progress(Offset(12), Offset(20));
    case.fetch(2, 20);
    assert_eq!(case.leader.high_watermark(), Offset(12));
    assert_eq!(case.own(20), 20);
}

#[test]
fn a_follower_joins_with_the_high_watermark_and_the_start_of_the_epoch() {
    let mut case = Case::new(&[1]);
    assert_eq!(case.leader.high_watermark(), Offset(10), "the leader alone decides");
    case.own(15);
    for (offset, joins) in [(9, false), (12, false), (14, false), (15, true)] {
        assert_eq!(case.join(2, offset).is_some(), joins, "{offset}");
    }
    // The high watermark may be below what an earlier leader has committed.
    let mut case = Case::new(&[1, 3]);
    assert!(case.join(2, 9).is_none());
    assert!(case.join(2, 10).is_some());
}

#[test]
fn the_high_watermark_waits_for_a_follower_that_is_about_to_join() {
    let mut case = Case::new(&[1]);
    case.fetch(2, 4);
    assert_eq!(case.own(15), 15, "it never had everything");
    let change = case.join(2, 15).unwrap();
    assert_eq!(ids(&change), [(1, 100), (2, 200)]);
    assert_eq!((change.leader_epoch, change.partition_epoch.0), (EPOCH, 7));
    assert_eq!(case.own(20), 15, "it may be a member by now");
    let no = case.leader.altered(&change, Err(ErrorCode::IneligibleReplica));
    assert_eq!(no, Step::default(), "it still follows closely");
    assert_eq!(case.fetch(2, 18), Some(18));
    assert!(case.join(2, 20).is_none(), "the controller has just said no");
    case.tick(1000);
    let change = case.join(2, 20).unwrap();
    case.accept(&change);
    assert_eq!(case.isr(), [1, 2]);
    assert_eq!(case.own(25), 20);
}

#[test]
fn a_broker_that_is_fenced_holds_nothing_up() {
    let mut case = Case::new(&[1]);
    let change = case.join(2, 10).unwrap();
    let _ = case.leader.altered(&change, Err(ErrorCode::IneligibleReplica));
    assert_eq!(case.own(15), 10);
    let mut later = members(7, &[1]);
    later.replicas[1].may_join = false;
    let step = case.leader.members_changed(MonotonicMs(10), &later);
    assert_eq!(step.high_watermark, Some(Offset(15)));
    case.tick(1000);
    assert!(case.join(2, 15).is_none());
    later.replicas[1].may_join = true;
    let _ = case.leader.members_changed(MonotonicMs(20), &later);
    assert!(case.join(2, 15).is_some());
}

#[test]
fn a_member_that_the_controller_takes_out_holds_nothing_up() {
    let mut case = Case::new(&[1, 2, 3]);
    for replica in [2, 3] {
        let _ = case.try_fetch(fetch(replica, 10)).unwrap();
    }
    assert_eq!(case.own(12), 10);
    let _ = case.try_fetch(fetch(2, 12)).unwrap();
    assert_eq!(case.leader.high_watermark(), Offset(10), "3 is in sync");
    let step = case.leader.members_changed(MonotonicMs(case.now), &members(8, &[1, 2]));
    assert_eq!(step.high_watermark, Some(Offset(12)));
}

#[test]
fn nothing_is_committed_with_too_few_in_sync() {
    let mut case = Case::new(&[1]);
    let _ = case.leader.rules_changed(rules(2), Offset(10));
    assert!(case.leader.is_under_min_isr());
    assert_eq!(case.own(20), 10);
    let change = case.join(2, 20).unwrap();
    assert_eq!(case.leader.high_watermark(), Offset(10));
    case.accept(&change);
    assert!(!case.leader.is_under_min_isr());
    assert_eq!(case.leader.high_watermark(), Offset(20));
    let _ = case.leader.rules_changed(rules(9), Offset(20));
    assert!(case.leader.is_under_min_isr());
    for (id, offset) in [(2, 30), (3, 30)] {
        case.own(30);
        if let Some(change) = case.join(id, offset) {
            case.accept(&change);
        }
    }
    assert_eq!(case.leader.high_watermark(), Offset(30), "more than there are are not needed");
}

#[test]
fn unsynced_records_do_not_count_once_one_replica_is_enough() {
    let mut case = Case::new(&[1]);
    let _ = case.leader.rules_changed(rules(2), Offset(10));
    case.own(20);
    let _ = case.leader.rules_changed(rules(1), Offset(12));
    assert_eq!(case.leader.high_watermark(), Offset(12));
}

#[test]
fn nothing_is_committed_that_an_eligible_leader_would_miss() {
    let mut case = Case::new(&[1, 2]);
    case.fetch(2, 10);
    case.own(20);
    case.now += 2 * LAG_MAX;
    let change = case.tick(0).unwrap();
    let step = case.leader.altered(&change, Ok(()));
    assert_eq!(step, Step::default(), "nobody knows yet who may lead besides");
    let with = |epoch, others_are_eligible| Members { others_are_eligible, ..members(epoch, &[1]) };
    let _ = case.leader.members_changed(MonotonicMs(case.now), &with(8, true));
    assert!(case.leader.is_under_min_isr(), "the controller asks for more than this leader");
    assert_eq!(case.own(30), 10);
    let _ = case.leader.members_changed(MonotonicMs(case.now), &with(9, false));
    assert_eq!(case.own(30), 30);
}

#[test]
fn replicas_that_are_being_added_are_not_required() {
    let mut case = Case::new(&[1]);
    let _ = case.leader.rules_changed(rules(2), Offset(10));
    assert!(case.leader.is_under_min_isr());
    let _ = case.leader.members_changed(MonotonicMs(0), &Members { copies: 1, ..members(8, &[1]) });
    assert_eq!(case.own(20), 20);
}

#[test]
fn an_unknown_outcome_keeps_both_possibilities_until_newer_metadata() {
    let mut case = Case::new(&[1]);
    case.own(20);
    let change = case.join(2, 20).unwrap();
    let _ = case.leader.altered(&change, Err(ErrorCode::RequestTimedOut));
    // Lagging by now, it would not be waited for, but it may be a member.
    case.now += 2 * LAG_MAX;
    assert_eq!(case.tick(0), Some(change), "whoever waits for it must not wait for ever");
    assert_eq!(case.own(30), 20);
    let _ = case.leader.members_changed(MonotonicMs(case.now), &members(7, &[1]));
    assert_eq!(case.leader.high_watermark(), Offset(20), "that was known before");
    let _ = case.leader.members_changed(MonotonicMs(case.now), &members(8, &[1]));
    assert_eq!(case.leader.high_watermark(), Offset(30));
}

#[test]
fn an_answer_to_an_earlier_question_changes_nothing() {
    let mut case = Case::new(&[1]);
    let first = case.join(2, 10).unwrap();
    let _ = case.leader.members_changed(MonotonicMs(0), &members(9, &[1, 3]));
    let second = case.join(2, 10).unwrap();
    assert_eq!(ids(&second), [(1, 100), (3, -1), (2, 200)]);
    case.accept(&first);
    assert_eq!(case.isr(), [1, 3]);
    case.accept(&second);
    assert_eq!(case.isr(), [1, 2, 3]);
    let _ = case.leader.members_changed(MonotonicMs(0), &members(9, &[1, 3]));
    assert_eq!(case.isr(), [1, 2, 3], "older than the last");
}

#[test]
fn fetches_of_strangers_and_of_earlier_processes_are_refused() {
    let mut case = Case::new(&[1]);
    let stranger = case.try_fetch(fetch(9, 10));
    assert_eq!(stranger, Err(ErrorCode::UnknownLeaderEpoch));
    let earlier = FollowerFetch { broker_epoch: BrokerEpoch(199), ..fetch(2, 10) };
    assert_eq!(case.try_fetch(earlier), Err(ErrorCode::NotLeaderOrFollower));
    // One that the metadata does not know yet is served, and joins when it does.
    let later = FollowerFetch { broker_epoch: BrokerEpoch(201), ..fetch(2, 10) };
    assert_eq!(case.try_fetch(later), Ok(Step::default()));
    let mut next = members(8, &[1]);
    next.replicas[1].broker_epoch = BrokerEpoch(201);
    let _ = case.leader.members_changed(MonotonicMs(0), &next);
    assert!(case.try_fetch(later).unwrap().isr_change.is_some());
}

#[test]
fn replicas_come_and_go_with_the_metadata() {
    let mut case = Case::new(&[1, 2]);
    case.fetch(2, 10);
    let mut fewer = members(8, &[1, 2]);
    fewer.replicas.truncate(2);
    let _ = case.leader.members_changed(MonotonicMs(0), &fewer);
    assert_eq!(case.own(15), 10, "what is known of 2 stays known");
    assert_eq!(case.fetch(2, 15), Some(15));
    assert_eq!(case.try_fetch(fetch(3, 15)), Err(ErrorCode::UnknownLeaderEpoch));
}

#[test]
fn followers_report_their_log_start_and_their_readable_offsets() {
    let mut case = Case::new(&[1, 2]);
    assert_eq!(case.leader.low_watermark(Offset(5)), Offset::NONE);
    for (id, offset, log_start) in [(2, 10, 3), (3, 9, 4)] {
        let fetch = FollowerFetch { log_start: Offset(log_start), ..fetch(id, offset) };
        assert_eq!(case.try_fetch(fetch).unwrap().isr_change, None);
    }
    assert_eq!(case.leader.low_watermark(Offset(5)), Offset(3));
    let holders =
        |offset| case.leader.holders(Offset(offset)).map(|(id, _)| id.0).collect::<Vec<_>>();
    assert_eq!(
        (holders(2), holders(3), holders(10), holders(11)),
        (vec![], vec![2], vec![2], vec![])
    );
}

#[test]
fn a_leader_knows_whether_all_in_sync_replicas_follow() {
    let mut case = Case::new(&[1, 2]);
    let is_followed =
        |case: &Case, now: u64| case.leader.is_followed(MonotonicMs(now.saturating_sub(1500)));
    assert!(is_followed(&case, 1500) && !is_followed(&case, 1501));
    case.now = 1000;
    case.fetch(2, 10);
    assert!(is_followed(&case, 2500) && !is_followed(&case, 2501));
    let mut alone = Case::new(&[1]);
    assert!(is_followed(&alone, 1_000_000), "it has nobody to wait for");
    let members = Members { others_are_eligible: true, ..members(8, &[1]) };
    let _ = alone.leader.members_changed(MonotonicMs(0), &members);
    assert!(!is_followed(&alone, 0), "another may lead by now");
}

#[test]
fn a_slow_follower_joins_only_an_isr_that_needs_it_and_delays_no_commit() {
    let with_slow_third = |isr: &[i32]| {
        let (mut case, mut members) = (Case::new(isr), members(7, isr));
        members.replicas[2].is_slow = true;
        let _ = case.leader.members_changed(MonotonicMs(0), &members);
        case
    };
    let mut case = with_slow_third(&[1, 2]);
    assert_eq!(case.fetch(2, 10), Some(10));
    assert_eq!(case.join(3, 10), None);
    case.own(12);
    assert_eq!(case.fetch(2, 12), Some(12));
    assert!(with_slow_third(&[1]).join(3, 10).is_some());
}
