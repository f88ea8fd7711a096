//! When followers leave the ISR: silent ones, lagging ones, and those that the ISR can do without.

use super::*;

#[test]
fn a_member_leaves_when_it_lags_and_counts_until_it_has_left() {
    let mut case = Case::new(&[1, 2, 3]);
    case.fetch(2, 10);
    case.fetch(3, 10);
    assert!(case.tick(10 * LAG_MAX).is_none(), "there is nothing to fetch");
    case.own(20);
    case.fetch(2, 20);
    let change = case.tick(1).unwrap();
    assert_eq!(ids(&change), [(1, 100), (2, 200)]);
    assert_eq!(case.leader.high_watermark(), Offset(10));
    assert!(case.tick(1).is_none(), "asked already");
    case.accept(&change);
    assert_eq!((case.isr(), case.leader.high_watermark()), (vec![1, 2], Offset(20)));
}

#[test]
fn a_follower_that_reaches_the_previous_log_end_does_not_lag() {
    let mut case = Case::new(&[1, 2]);
    let mut end = 10;
    for _ in 0..10 {
        case.fetch(2, end);
        end += 5;
        case.own(end);
        assert!(case.tick(LAG_MAX / 2).is_none());
    }
}

#[test]
fn a_stream_lags_by_time_and_not_by_the_appends_that_are_under_way() {
    // A record is appended every 100 ms, and acknowledged this many records later.
    for (under_way, leaves) in [(3, false), (50, true)] {
        let mut case = Case::new(&[1, 2, 3]);
        let has_left = (11..1_000).any(|end| {
            case.own(end);
            case.fetch(2, end);
            let offset = (end - under_way).max(10);
            let _ =
                case.try_fetch(FollowerFetch { is_streamed: true, ..fetch(3, offset) }).unwrap();
            case.tick(100).is_some()
        });
        assert_eq!(has_left, leaves, "{under_way}");
    }
}

#[test]
fn a_member_of_which_nothing_arrives_leaves_long_before_one_that_lags() {
    // Broker 3 lags, and broker 2 has stopped fetching or never fetched.
    for heard in [true, false] {
        let mut case = Case::new(&[1, 2, 3]);
        if heard {
            case.fetch(2, 10);
        }
        case.own(20);
        for second in 1..=4 {
            case.fetch(3, 10 + second);
            let change = case.tick(1000);
            assert_eq!(change.is_some(), second == 4, "{second}");
            if let Some(change) = change {
                assert_eq!(ids(&change), [(1, 100), (3, 300)]);
                case.accept(&change);
            }
        }
        assert_eq!(case.leader.high_watermark(), Offset(14), "nobody waits for it");
        assert!(case.join(2, 20).is_some());
    }
}

#[test]
fn a_leader_that_stood_still_listens_before_it_gives_anybody_up() {
    let mut case = Case::new(&[1, 2]);
    case.fetch(2, 10);
    case.own(20);
    assert!(case.tick(1000).is_none());
    assert!(case.tick(LAG_MAX / 2).is_none());
    case.fetch(2, 12);
    assert!(case.tick(1000).is_none());
}

#[test]
fn a_slow_follower_leaves_early_while_the_isr_is_large_enough() {
    let mut case = Case::new(&[1, 2, 3]);
    case.fetch(2, 10);
    case.fetch(3, 10);
    let mut early = Vec::new();
    for second in 1..30 {
        case.own(10 + 100 * second);
        // Broker 2 is slow, and 3 a little less.
        case.fetch(2, 10 + second);
        case.fetch(3, 10 + 2 * second);
        if let Some(change) = case.tick(1000) {
            early.push((second, ids(&change)));
            case.accept(&change);
        }
    }
    assert_eq!(early, [(4, vec![(1, 100), (3, 300)])], "two are waited for as long as in Kafka");
    assert_eq!(ids(&case.tick(2000).unwrap()), [(1, 100)]);
}

#[test]
fn a_follower_that_left_early_rejoins_when_it_keeps_up() {
    let mut case = Case::new(&[1, 2]);
    case.own(1_000);
    case.fetch(2, 500);
    assert_eq!(case.join(3, 600), None, "it has what is committed, and would be slow again");
    case.own(1_100);
    assert!(case.join(3, 1_000).is_some());
    let mut alone = Case::new(&[1]);
    alone.own(1_000);
    assert_eq!(alone.join(3, 600), None, "the leader alone has committed more");
}

#[test]
fn a_fetch_of_a_fenced_follower_holds_up_no_later_commit() {
    let mut case = Case::new(&[1, 2]);
    let mut fenced = members(7, &[1, 2]);
    fenced.replicas[2].may_join = false;
    let _ = case.leader.members_changed(MonotonicMs(0), &fenced);
    case.fetch(3, 10);

    let _ = case.leader.members_changed(MonotonicMs(0), &members(7, &[1, 2]));
    case.own(20);
    assert_eq!(case.fetch(2, 20), Some(20));
    assert!(case.join(3, 20).is_some());
}

#[test]
fn a_joining_follower_is_waited_for_no_longer_than_a_member() {
    for (isr, patience) in [(&[1, 2][..], 4), (&[1], 31)] {
        let mut case = Case::new(isr);
        case.fetch(3, 0);
        case.own(100);
        if isr.contains(&2) {
            case.fetch(2, 100);
        }
        // It has what there was at its last fetch, and gets little from then on.
        case.fetch(3, 10);
        case.own(200);
        if isr.contains(&2) {
            case.fetch(2, 200);
        }
        let waited = (1..60).find(|second| {
            case.fetch(3, 10 + second);
            assert_eq!(case.tick(1000), None);
            case.leader.high_watermark() == Offset(200)
        });
        assert_eq!(waited, Some(patience), "{isr:?}");
    }
}

#[test]
fn a_follower_with_slow_fetches_stays_out_of_a_large_enough_isr() {
    let mut case = Case::new(&[1, 2]);
    case.fetch(2, 10);
    case.fetch(3, 0);
    case.tick(5000);
    case.own(20);
    assert_eq!(case.join(3, 10), None);
    assert_eq!(case.fetch(2, 20), Some(20));
    assert!(case.join(3, 20).is_some());
}

#[test]
fn a_follower_that_fetches_seldom_but_in_time_joins_under_steady_writes() {
    let mut case = Case::new(&[1, 2]);
    case.fetch(3, 0);
    let mut end = 10;
    let joins = [(); 2].map(|()| {
        let fetched = end;
        for _ in 0..3 {
            end += 10;
            case.own(end);
            case.fetch(2, end);
            assert_eq!(case.tick(1000), None);
        }
        case.join(3, fetched).is_some()
    });
    assert_eq!(joins, [false, true]);
}
