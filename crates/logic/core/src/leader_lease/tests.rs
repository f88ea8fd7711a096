//! The order in which leases end when brokers and controllers lose contact.

use std::time::Duration;

use super::times::{
    CONTROLLER_LEASE, FOLLOWER_LEASE, HEARTBEAT, LEADER_LEASE, LEASE_CHECK, MAJORITY_TIMEOUT,
    QUORUM_TIMEOUT, RARE_LEASE_CHECK, VOTER_LEASE,
};
use super::{BrokerLeases, Contact, LeaderLease, LeaseState, QuorumContact};
use crate::config::broker_key;
use crate::ids::NodeId;
use crate::time::MonotonicMs;

const BROKER: NodeId = NodeId(1);
const OTHER: NodeId = NodeId(2);

fn ms(time: Duration) -> u64 {
    time.as_millis() as u64
}

fn at(ms: u64) -> MonotonicMs {
    MonotonicMs(ms)
}

fn silent_for(ms: u64) -> QuorumContact {
    let silence = Duration::from_millis(ms);
    QuorumContact { silence, is_leader: false }
}

/// The first moment after `from` at which `is_so`.
fn first(from: u64, is_so: impl FnMut(&u64) -> bool) -> u64 {
    (from..from + 60_000).find(is_so).expect("it comes to pass")
}

/// When the lease of a broker ends whose last response that counts was given at `last`. Each
/// response is known to have arrived when the next heartbeat comes. The broker begins at `begin`,
/// which decides when it checks its lease.
fn lease_ends(begin: u64, last: u64, is_leader: bool) -> u64 {
    let mut lease = LeaderLease::new(at(begin));
    let mut check_at = begin;
    let beat = ms(HEARTBEAT);
    first(begin, |now| {
        let answered_at = last.min((now / beat * beat).saturating_sub(beat));
        let quorum = QuorumContact { is_leader, ..silent_for(now - answered_at) };
        if *now == check_at {
            let _ = lease.check(at(*now), quorum);
            check_at += ms(lease.plan_check(at(*now)));
        }
        !lease.holds(at(*now))
    })
}

/// When a controller takes from `BROKER` what it leads.
fn lost_at(leases: &BrokerLeases, contact: Option<Contact>) -> u64 {
    first(0, |now| leases.loss(BROKER, contact, Duration::ZERO, at(*now)).is_some())
}

#[test]
fn a_broker_gives_up_later_only_if_its_heartbeats_were_late_before() {
    let extra_ms = |silences: [u64; 6]| {
        let mut lease = LeaderLease::new(at(10_000));
        for (check, silence) in (1..).zip(silences) {
            let _ = lease.check(at(10_000 + 250 * check), silent_for(silence));
        }

        assert!(!lease.holds(at(11_500)));
        lease.gives_up_at().0 - lease.ends_at().0
    };

    assert_eq!(extra_ms([600, 300, 550, 800, 1_050, 1_300]), 0);
    assert!(extra_ms([900, 300, 550, 800, 1_050, 1_300]) > 2_500);

    let mut alone = LeaderLease::new(at(0));
    alone.suspend();
    assert_eq!(alone.gives_up_at(), alone.ends_at());
}

#[test]
fn a_lease_is_over_before_another_broker_can_lead() {
    let last = 10 * ms(HEARTBEAT);
    for begin in (0..1_000).step_by(10) {
        // The broker alone is cut off.
        let alone = lost_at(&BrokerLeases::new(at(0), None), Some(Contact::Heard(at(last))));
        let ends = lease_ends(begin, last, false);
        assert!(last + ms(QUORUM_TIMEOUT) <= ends && ends <= last + ms(LEADER_LEASE) + 1);
        assert!(ends < alone, "{begin}: {ends}, {alone}");

        // The broker is cut off together with its controller. The other voters have responded to
        // that controller at `last`, and elect another one as soon as they may.
        let elected = last + ms(VOTER_LEASE);
        let together = lost_at(&BrokerLeases::new(at(elected), Some(OTHER)), None);
        let ends = lease_ends(begin, last + ms(MAJORITY_TIMEOUT), false);
        assert!(ends < together, "{begin}: {ends}, {together}");

        // That controller is on the same node, and the new one has had no contact with it for long.
        let leases = BrokerLeases::new(at(elected), Some(BROKER));
        let itself = lost_at(&leases, Some(Contact::Heard(at(0))));
        let ends = lease_ends(begin, last, true);
        assert!(ends <= last + ms(CONTROLLER_LEASE) + 1 && ends < itself, "{ends}, {itself}");
    }
}

/// A heartbeat that was sent before a process was paused, and is read afterwards, shows only the
/// responses before the pause.
#[test]
fn a_process_that_stood_still_has_no_lease_until_it_has_asked_for_the_metadata() {
    for (stood_still, is_over) in [(400, false), (800, false), (1_100, true), (9_000, true)] {
        let mut lease = LeaderLease::new(at(0));
        assert_eq!(lease.check(at(1_000), silent_for(200)), LeaseState::Renewed);
        let awake = 1_000 + stood_still;
        assert_eq!(lease.holds(at(awake)), !is_over, "{stood_still}");
        let state = lease.check(at(awake), silent_for(200 + stood_still));
        let heard_again = lease.check(at(awake + 200), silent_for(200));
        if !is_over {
            assert_ne!(state, LeaseState::Doubtful);
            assert_eq!(heard_again, LeaseState::Renewed);
            continue;
        }
        assert_eq!(heard_again, LeaseState::Doubtful, "{stood_still}");
        assert!(!lease.holds(at(awake + 200)));
        let refreshed = |lease: &mut LeaderLease, asked_at| {
            lease.refreshed(at(asked_at), at(awake + 250), silent_for(250));
            lease.holds(at(awake + 250))
        };
        assert!(!refreshed(&mut lease, awake - 1), "what was asked before says nothing");
        assert!(refreshed(&mut lease, awake + 200));
        assert_eq!(lease.check(at(awake + 300), silent_for(300)), LeaseState::Renewed);
    }
}

#[test]
fn an_answer_that_comes_after_another_standstill_ends_no_doubt() {
    let mut lease = LeaderLease::new(at(0));
    let _ = lease.check(at(5_000), silent_for(5_000));
    assert_eq!(lease.check(at(5_200), silent_for(200)), LeaseState::Doubtful);
    lease.refreshed(at(5_200), at(8_000), silent_for(0));
    assert!(!lease.holds(at(8_000)));
    lease.refreshed(at(8_000), at(8_010), silent_for(10));
    assert!(lease.holds(at(8_010)));
}

#[test]
fn fetches_that_are_read_right_after_a_stall_do_not_count() {
    let mut lease = LeaderLease::new(at(0));
    for now in (250..=2_000).step_by(250) {
        let _ = lease.check(at(now), silent_for(now));
    }
    assert_eq!(lease.followed_since(at(2_000)), Some(at(750)));
    lease.note_stall(at(2_000));
    assert_eq!(lease.followed_since(at(2_100)), Some(at(2_250)));
}

#[test]
fn nothing_renews_a_lease_while_no_controller_is_reachable() {
    let mut lease = LeaderLease::new(at(0));
    for now in (1_500..20_000).step_by(250) {
        assert_eq!(lease.check(at(now), silent_for(now)), LeaseState::CutOff);
        assert!(!lease.holds(at(now)));
    }
}

#[test]
fn a_lease_has_no_end_while_there_is_no_other_broker() {
    let mut lease = LeaderLease::new(at(0));
    lease.suspend();
    assert!(lease.holds(at(1_000_000)));
    lease.resume(at(1_000_000));
    assert!(lease.holds(at(1_001_000)) && !lease.holds(at(1_002_000)));
    assert_eq!(lease.check(at(1_000_500), silent_for(100)), LeaseState::Renewed);
}

#[test]
fn a_lease_is_checked_more_often_while_it_can_be_lost() {
    for (silence, expected) in [
        (0, RARE_LEASE_CHECK),
        (749, RARE_LEASE_CHECK),
        (750, LEASE_CHECK),
        (5_000, LEASE_CHECK),
        (u64::MAX, LEASE_CHECK),
    ] {
        let mut lease = LeaderLease::new(at(0));
        assert_eq!(lease.check(at(1_000), silent_for(silence)), LeaseState::Renewed);
        assert_eq!(lease.plan_check(at(1_000)), expected, "{silence}");
    }
    let mut lease = LeaderLease::new(at(0));
    assert_eq!(lease.check(at(2_000), silent_for(0)), LeaseState::Doubtful);
    assert_eq!(lease.plan_check(at(2_000)), LEASE_CHECK, "the metadata may be old");
}

#[test]
fn followers_count_without_a_lease_if_they_fetch_while_the_process_runs() {
    let mut lease = LeaderLease::new(at(10_000));
    assert_eq!(lease.followed_since(at(10_000)), None);
    let check = |lease: &mut LeaderLease, now: u64| {
        let quorum = silent_for(now - 9_000);
        let _ = lease.check(at(now), quorum);
        lease.plan_check(at(now));
        lease.followed_since(at(now))
    };
    for now in (10_250..11_500).step_by(250) {
        assert_eq!(check(&mut lease, now), None, "{now}");
    }
    assert_eq!(check(&mut lease, 11_500), Some(at(10_250)));
    // The next check is due at 11,750.
    assert_eq!(lease.followed_since(at(12_150)), Some(at(10_900)));
    assert_eq!(lease.followed_since(at(12_151)), Some(at(12_401)), "nothing that has come counts");
    assert!(!lease.is_waking(at(11_500)));
    assert_eq!(check(&mut lease, 15_000), Some(at(15_250)));
    assert!(lease.is_waking(at(15_499)) && !lease.is_waking(at(15_500)));
    assert_eq!(check(&mut lease, 15_250), Some(at(15_250)));
    for now in (15_500..17_000).step_by(250) {
        check(&mut lease, now);
    }
    assert_eq!(check(&mut lease, 17_000), Some(at(15_750)));
}

/// Kafka's setting can be changed; with the default, a live follower fetches in time.
#[test]
fn followers_with_nothing_to_fetch_ask_within_their_lease() {
    let wait = broker_key("replica.fetch.wait.max.ms").and_then(|key| key.default);
    let wait = wait.and_then(|wait| wait.parse().ok()).map(Duration::from_millis);
    assert!(wait.is_some_and(|wait| 2 * wait < FOLLOWER_LEASE));
}

#[test]
fn the_silence_that_has_ended_the_last_term_counts_in_the_next_one() {
    // Broker 1 led before; this controller leads since 10,000.
    let leases = BrokerLeases::new(MonotonicMs(10_000), Some(NodeId(1)));
    let heard = |ms| Contact::Heard(at(ms));
    let check = |broker, contact, lost_at: u64| {
        let is_lost =
            |now| leases.loss(NodeId(broker), contact, Duration::ZERO, MonotonicMs(now)).is_some();
        assert!(!is_lost(lost_at - 1) && is_lost(lost_at), "{broker} {contact:?}");
    };
    check(2, None, 11_501);
    check(2, Some(heard(3_000)), 11_501);
    check(2, Some(heard(10_200)), 11_701);
    check(1, Some(heard(8_900)), 10_401);
    check(1, Some(heard(8_000)), 10_301);
    check(1, Some(heard(10_200)), 11_701);
    check(1, None, 11_501);
    let gone = |ms| Some(Contact::Gone(at(ms)));
    assert!(leases.loss(NodeId(2), gone(9_990), Duration::MAX / 2, MonotonicMs(10_000)).is_some());
    check(2, gone(5_000), 10_301);
}

#[test]
fn a_paused_controller_fences_no_broker_at_once() {
    let mut leases = BrokerLeases::new(MonotonicMs(0), None);
    leases.note_check(at(500), true);
    let is_lost = |leases: &BrokerLeases, now| {
        leases.loss(NodeId(2), Some(Contact::Heard(at(10_000))), Duration::ZERO, at(now)).is_some()
    };
    assert!(is_lost(&leases, 15_000));
    leases.note_check(at(15_000), true);
    assert!(!is_lost(&leases, 16_500));
    assert!(is_lost(&leases, 16_501));
}

#[test]
fn a_controller_that_pauses_again_and_again_still_finds_a_lost_broker() {
    let mut leases = BrokerLeases::new(at(0), None);
    let is_lost = |leases: &BrokerLeases, heard, now| {
        leases.loss(BROKER, Some(Contact::Heard(at(heard))), Duration::ZERO, at(now)).is_some()
    };

    for check in 1..20 {
        let now = check * 2_000;
        leases.note_check(at(now), true);

        assert_eq!(is_lost(&leases, 0, now), check > 15, "check {check}");
        assert!(!is_lost(&leases, now - 2_000, now));
    }
}

#[test]
fn the_time_without_a_majority_counts_against_no_broker() {
    let mut leases = BrokerLeases::new(at(0), None);
    for now in (100..=5_000).step_by(100) {
        leases.note_check(at(now), now <= 1_000);
    }

    assert_eq!(lost_at(&leases, Some(Contact::Heard(at(0)))), 5_501);
}
