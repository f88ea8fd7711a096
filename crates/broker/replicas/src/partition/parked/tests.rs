//! A follower's session with one partition, at its leader.

use std::time::Duration;

use gofka_core::fetch_session::{FetchTarget, SessionPartitionState, SessionRequest, TopicKey};
use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex, TopicName};
use gofka_core::replica::FollowerFetch;

use super::*;
use crate::partition::testing::{Fixture, NODE, NOW, batch};
use crate::partition::testing_pair::{BOTH, OTHER, fetch, pair};
use crate::partition::{AppendOptions, FetchSessionTable, FollowerSession, housekeeping};

const WAIT: Duration = Duration::from_millis(500);

struct Followed {
    leader: Fixture,
    table: FetchSessionTable,
    id: i32,
    epoch: i32,
}

fn key() -> PartitionKey {
    PartitionKey { topic: TopicKey::Name(TopicName::new("t")), partition: PartitionIndex(0) }
}

impl Followed {
    /// Two records are committed, and the partition was parked at time 0.
    async fn parked() -> Self {
        let (leader, follower) = pair("page-cache", &BOTH).await;
        leader.partition(0).append(batch(2), AppendOptions::client(NOW, true)).unwrap();
        fetch(&leader, &follower).await;
        fetch(&leader, &follower).await;
        let mut it = Self { leader, table: FetchSessionTable::new(10), id: 0, epoch: 0 };
        let first = SessionRequest { targets: vec![(key(), it.target())], ..Default::default() };
        let mut planned = vec![it.fetch_with(first, 0).0];
        planned.extend((0..5).map(|_| it.fetch(0).0));
        assert_eq!(planned, [1, 1, 1, 1, 1, 0]);
        it
    }

    fn target(&self) -> FetchTarget {
        FetchTarget {
            offset: Offset(2),
            max_bytes: 1000,
            current_leader_epoch: self.leader.partition(0).leader_epoch(),
            last_fetched_epoch: LeaderEpoch::NONE,
            log_start: Offset(0),
            known_high_watermark: Some(Offset(2)),
        }
    }

    fn fetch(&mut self, now: u64) -> (usize, FollowerSession) {
        let (planned, session) = self.fetch_with(SessionRequest::default(), now);
        (planned, session.expect("the session goes on"))
    }

    /// How many partitions are in the plan of a fetch, which is answered without news.
    fn fetch_with(&mut self, says: SessionRequest, now: u64) -> (usize, Option<FollowerSession>) {
        let says = SessionRequest { id: self.id, epoch: self.epoch, ..says };
        let now = MonotonicMs(now);
        let (plan, session) = self.table.begin_following(now, says, OTHER, WAIT).unwrap();
        let news = SessionPartitionState {
            high_watermark: Offset(2),
            log_start_offset: Offset(0),
            has_records: false,
            always: false,
            is_error: false,
        };
        let answer = self.table.finish(now, &plan, &vec![news; plan.targets.len()]);
        (self.id, self.epoch) = (answer.session_id, self.epoch + 1);
        if let Some(session) = &session {
            let partition = self.leader.partition(0);
            self.table.park(session, plan.targets.iter().map(|(key, _)| (key, &partition)));
        }
        (plan.targets.len(), session)
    }

    fn is_followed_since(&self, time: u64) -> bool {
        let partition = self.leader.partition(0);
        partition.ask_leader(|leader| leader.is_followed(MonotonicMs(time))).unwrap()
    }

    fn append(&self) {
        self.leader.partition(0).append(batch(1), AppendOptions::client(NOW, true)).unwrap();
    }
}

#[tokio::test]
async fn an_append_brings_a_partition_into_the_fetch_that_waits() {
    let mut it = Followed::parked().await;
    let (_, session) = it.fetch(1);
    let mut changed = std::pin::pin!(session.kept.parked.wait_for_change());
    assert!(futures_util::poll!(&mut changed).is_pending());
    it.append();
    assert!(futures_util::poll!(&mut changed).is_ready());
    assert_eq!(it.table.unpark(&session), [(key(), it.target())]);
    assert_eq!(it.fetch(2).0, 1, "it stays in the session");
}

#[tokio::test]
async fn an_append_between_two_fetches_brings_it_into_the_second() {
    let mut it = Followed::parked().await;
    it.append();
    assert_eq!(it.fetch(1).0, 1);
}

#[tokio::test]
async fn a_partition_that_changes_while_being_parked_is_reported_at_once() {
    let mut it = Followed::parked().await;
    it.append();
    // The answers here tell nothing of that, so that it is parked again and again.
    let planned: Vec<usize> = (1..10).map(|now| it.fetch(now).0).collect();
    assert_eq!(planned, [1; 9]);
}

#[tokio::test]
async fn the_leader_hears_of_each_fetch_of_the_session() {
    let mut it = Followed::parked().await;
    for now in [200, 210, 60_000] {
        assert_eq!(it.fetch(now).0, 0);
        assert!(it.is_followed_since(now) && !it.is_followed_since(now + 1));
    }
}

#[tokio::test]
async fn an_abandoned_fetch_leaves_its_changes_to_the_next() {
    let mut it = Followed::parked().await;
    let (_, given_up) = it.fetch(1);
    it.append();
    it.table.unpark(&given_up);
    assert!(it.is_followed_since(1) && !it.is_followed_since(2));
    assert_eq!(it.fetch(2).0, 1);
}

#[tokio::test]
async fn deleted_records_end_the_parking() {
    let mut it = Followed::parked().await;
    it.leader.partition(0).trimming(|log| log.set_log_start_offset(Offset(1))).unwrap();
    assert_eq!(it.fetch(1).0, 1);
}

#[tokio::test]
async fn retention_ends_the_parking_also_where_the_cleaner_does_it() {
    for work in [housekeeping::apply_retention, housekeeping::compact] {
        let mut it = Followed::parked().await;
        it.leader.partition(0).log().roll().unwrap();
        it.leader.configure("t", "cleanup.policy", "compact,delete").await;
        it.leader.configure("t", "retention.bytes", "0").await;
        assert_eq!(it.fetch(1).0, 0);
        work(&it.leader.partitions);
        assert_eq!(it.fetch(2).0, 1);
    }
}

#[tokio::test]
async fn a_late_fetch_outside_of_the_session_ends_the_parking() {
    let mut it = Followed::parked().await;
    let (partition, log_start) = (it.leader.partition(0), Offset(0));
    let late = FollowerFetch {
        replica: OTHER,
        broker_epoch: 200.into(),
        offset: Offset(2),
        log_start,
        is_streamed: false,
    };
    partition.fetched(MonotonicMs(0), partition.leader_epoch(), late).unwrap();
    assert_eq!(it.fetch(1).0, 1);
}

#[tokio::test]
async fn a_follower_outside_of_the_in_sync_replicas_is_not_parked() {
    let mut it = Followed::parked().await;
    it.leader.change(0, |partition| partition.isr = vec![NODE]).await;
    let planned: Vec<usize> = (1..10).map(|now| it.fetch(now).0).collect();
    assert_eq!(planned, [1; 9]);
}

#[tokio::test]
async fn another_epoch_ends_the_parking() {
    let mut it = Followed::parked().await;
    it.leader.change(0, |partition| partition.leader_epoch.0 += 1).await;
    assert_eq!(it.fetch(1).0, 1);
}

#[tokio::test]
async fn a_partition_that_is_named_or_forgotten_is_parked_no_more() {
    let mut it = Followed::parked().await;
    let named = SessionRequest { targets: vec![(key(), it.target())], ..Default::default() };
    let (planned, session) = it.fetch_with(named, 1);
    assert!(planned == 1 && session.unwrap().kept.parked.is_empty());

    let mut it = Followed::parked().await;
    let forgotten = SessionRequest { forgotten: vec![key()], ..Default::default() };
    let (planned, session) = it.fetch_with(forgotten, 500);
    assert!(planned == 0 && session.is_none());
    assert!(!it.is_followed_since(1), "who has let go of it does not follow it");
}
