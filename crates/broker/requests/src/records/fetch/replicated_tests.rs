//! Fetch from replicated partitions: by followers, and by consumers from followers.

use gofka_core::ids::{BrokerEpoch, NodeId, Offset};
use gofka_core::time::MonotonicMs;
use gofka_replicas::partition::AppendOptions;
use gofka_replicas::partition::testing::{Fixture, NODE, NOW, batch};
use gofka_replicas::partition::testing_pair::{BOTH, OTHER, fetch as replicate, pair};
use kafka_protocol::messages::fetch_request::FetchPartition;

use super::plan::session_request;
use super::tests::{at_once, count_records, request, target};
use super::*;

const NOON: MonotonicMs = MonotonicMs(0);
const REGISTERED: BrokerEpoch = BrokerEpoch(200);

fn append(fixture: &Fixture, count: usize) {
    fixture.partition(0).append(batch(count), AppendOptions::client(NOW, true)).unwrap();
}

/// A fetch of partition 0 by `follower`, or by a consumer of the newest version.
fn fetch(
    fixture: &Fixture,
    partition: FetchPartition,
    follower: Option<(NodeId, BrokerEpoch)>,
) -> Arc<Fetch> {
    let request = request("t", vec![partition]);
    let limits = Limits::of(&request, 55 << 20, Duration::ZERO);
    let sessions = FetchSessionTable::new(10);
    let plan = sessions.begin(NOON, session_request(request, 18)).unwrap();
    let mut sources = resolve(&fixture.partitions.snapshot(), &plan.targets, |_| true);
    let mut held_back = Vec::new();
    let limits = match follower {
        Some(follower) => {
            follower::note(NOON, follower, &plan.targets, &mut sources);
            let partitions = &fixture.partitions;
            held_back = follower::held_back(partitions, follower.0, &sources);
            limits.for_follower()
        }
        None => limits.for_consumer(18),
    };
    let memory = MemoryBudget::new(256 << 20);
    let follower = follower.map(|(id, _)| id);
    let (session, selector) = (None, None);
    Arc::new(Fetch { plan, sources, held_back, limits, follower, session, selector, memory })
}

fn at(offset: i64, known: i64) -> FetchPartition {
    target(0, offset).with_high_watermark(known)
}

#[tokio::test]
async fn a_follower_gets_what_is_not_committed_and_commits_it_by_asking_on() {
    let (leader, _) = pair("page-cache", &BOTH).await;
    append(&leader, 3);
    let first = at_once(&fetch(&leader, at(0, 0), Some((OTHER, REGISTERED))));
    assert_eq!((count_records(&first.all[0]), first.all[0].high_watermark), (3, Offset(0)));
    let next = fetch(&leader, at(3, 0), Some((OTHER, REGISTERED)));
    let reads = at_once(&next);
    assert_eq!(reads.all[0].high_watermark, Offset(3), "this fetch has committed them");
    assert!(!next.is_enough(&reads), "more records might come");
    let waited = tokio::time::timeout(Duration::from_secs(30), next.wait(reads)).await;
    assert_eq!(waited.expect("a commit is told soon").all[0].high_watermark, Offset(3));
}

#[tokio::test]
async fn a_follower_that_knows_all_waits_for_records() {
    let (leader, _) = pair("page-cache", &BOTH).await;
    append(&leader, 1);
    let fetch = fetch(&leader, at(1, 1), Some((OTHER, REGISTERED)));
    let waiting = fetch.wait(at_once(&fetch));
    tokio::pin!(waiting);
    assert!(futures_util::poll!(&mut waiting).is_pending());
    append(&leader, 2);
    assert_eq!(count_records(&waiting.await.all[0]), 2);
}

#[tokio::test]
async fn a_fetch_from_a_non_follower_fails_at_once() {
    let (leader, _) = pair("page-cache", &BOTH).await;
    for (who, expected) in [
        ((NodeId(9), REGISTERED), ErrorCode::UnknownLeaderEpoch),
        ((OTHER, BrokerEpoch(199)), ErrorCode::NotLeaderOrFollower),
    ] {
        let fetch = fetch(&leader, at(0, 0), Some(who));
        let reads = at_once(&fetch);
        assert!(reads.all[0].error == expected && fetch.is_enough(&reads), "{expected}");
    }
    let mut unknown = at_once(&fetch(&leader, at(7, 0), Some((OTHER, REGISTERED))));
    let out = unknown.all.remove(0);
    assert_eq!((out.error, out.log_start_offset), (ErrorCode::OffsetOutOfRange, Offset(0)));
}

#[tokio::test]
async fn consumers_read_from_followers_what_is_committed() {
    let (leader, follower) = pair("page-cache", &BOTH).await;
    append(&leader, 2);
    replicate(&leader, &follower).await;
    replicate(&leader, &follower).await;
    append(&leader, 5);
    replicate(&leader, &follower).await;
    let committed = at_once(&fetch(&follower, target(0, 0), None));
    assert_eq!((committed.all[0].error, count_records(&committed.all[0])), (ErrorCode::None, 2));
    let beyond = at_once(&fetch(&follower, target(0, 9), None));
    assert_eq!(beyond.all[0].error, ErrorCode::OffsetOutOfRange, "the leader has to be asked");
    let old = super::tests::fetch_at(&follower, 10, request("t", vec![target(0, 0)]));
    assert_eq!(at_once(&old).all[0].error, ErrorCode::NotLeaderOrFollower);
}

#[tokio::test]
async fn a_consumer_is_redirected_to_a_replica_in_its_rack_that_has_its_offset() {
    let (leader, follower) = pair("page-cache", &BOTH).await;
    append(&leader, 4);
    replicate(&leader, &follower).await;
    replicate(&leader, &follower).await;
    append(&leader, 1);
    for (selector, offset, expected) in
        [(OTHER, 2, Some(OTHER)), (OTHER, 5, None), (NodeId(3), 2, None), (NODE, 2, None)]
    {
        let mut fetch = fetch(&leader, target(0, offset), None);
        Arc::get_mut(&mut fetch).unwrap().selector = Some(ReplicaSelector::at(&[selector]));
        let reads = at_once(&fetch);
        assert_eq!(reads.all[0].preferred_replica, expected, "{selector} {offset}");
        assert!(expected.is_none() || reads.all[0].records.is_empty() && fetch.is_enough(&reads));
    }
}

#[tokio::test]
async fn a_follower_that_is_not_in_sync_is_held_back_by_the_throttle() {
    let cases: [(&'static [NodeId], usize); 2] = [(&[NODE], 0), (&BOTH, 3)];
    for (isr, expected) in cases {
        let (mut leader, _) = pair("page-cache", isr).await;
        append(&leader, 3);
        leader.configure("t", "leader.replication.throttled.replicas", "0:1").await;
        leader.configure_cluster("leader.replication.throttled.rate", "1000").await;
        let ask = || at_once(&fetch(&leader, at(0, 0), Some((OTHER, REGISTERED))));
        assert_eq!(count_records(&ask().all[0]), 3, "nothing was given yet");
        leader.partitions.give(1_000_000);
        let reads = ask();
        assert_eq!((count_records(&reads.all[0]), reads.all[0].error), (expected, ErrorCode::None));
        let remembered = fetch(&leader, at(0, 0), Some((OTHER, REGISTERED)));
        assert!(remembered.plan.targets[0].1.max_bytes > 0, "the session knows what was asked for");
    }
}
