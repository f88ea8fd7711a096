//! Tests replicated partitions: what leaders commit, and what followers append.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, NodeId, Offset};
use gofka_core::time::MonotonicMs;

use super::testing::{EPOCH, Fixture, NODE, NOW, batch};
use super::testing_pair::{BOTH, OTHER, fetch, pair};
use super::*;

fn append(partition: &Arc<Partition>, count: usize) -> Result<Appended, ErrorCode> {
    let options = AppendOptions::client(NOW, true);
    partition.append(batch(count), options).map_err(|refused| refused.error)
}

#[tokio::test]
async fn what_all_in_sync_replicas_have_is_committed_and_followers_are_told() {
    for durability in ["page-cache", "fsync"] {
        let (leader, follower) = pair(durability, &BOTH).await;
        let (here, there) = (leader.partition(0), follower.partition(0));
        let appended = append(&here, 3).unwrap();
        if durability == "fsync" {
            here.synced(Offset(3)).await.unwrap();
        }
        assert_eq!(here.high_watermark(), Offset(0), "{durability}");
        assert_eq!(fetch(&leader, &follower).await, Followed::Onward);
        assert_eq!((there.log().log_end_offset(), there.high_watermark()), (Offset(3), Offset(0)));
        fetch(&leader, &follower).await;
        here.committed(appended.commit_offset(), EPOCH).await.unwrap();
        assert_eq!((here.high_watermark(), there.high_watermark()), (Offset(3), Offset(3)));
        assert_eq!(there.log().latest_epoch(), EPOCH);
    }
}

#[tokio::test]
async fn a_follower_that_has_everything_joins() {
    let (mut leader, follower) = pair("page-cache", &[NODE]).await;
    let here = leader.partition(0);
    append(&here, 3).unwrap();
    assert_eq!(here.high_watermark(), Offset(3), "the leader alone decides");
    fetch(&leader, &follower).await;
    fetch(&leader, &follower).await;
    let (partition, change) = leader.partitions.isr_changes().next().await.remove(0);
    assert!(Arc::ptr_eq(&partition, &here));
    let isr: Vec<NodeId> = change.isr.iter().map(|(id, _)| *id).collect();
    assert_eq!(isr, BOTH);
    append(&here, 1).unwrap();
    assert_eq!(here.high_watermark(), Offset(3), "it may be a member by now");
    here.isr_altered(&change, Ok(()));
    assert_eq!(here.ask_leader(|leader| leader.isr().to_vec()), Some(vec![NODE]));
    leader.change(0, |partition| partition.isr = isr).await;
    assert_eq!(here.ask_leader(|leader| leader.isr().to_vec()), Some(BOTH.to_vec()));
}

#[tokio::test]
async fn below_the_min_isr_only_weaker_acks_can_append() {
    let (mut leader, _follower) = pair("page-cache", &[NODE]).await;
    leader.configure("t", "min.insync.replicas", "2").await;
    let here = leader.partition(0);
    assert_eq!(append(&here, 1), Err(ErrorCode::NotEnoughReplicas));
    let one = AppendOptions::client(NOW, true).with_acks(1);
    here.append(batch(1), one).unwrap();
    assert_eq!((here.log().log_end_offset(), here.high_watermark()), (Offset(1), Offset(0)));
    leader.configure("t", "min.insync.replicas", "1").await;
    assert_eq!(here.high_watermark(), Offset(1));
}

#[tokio::test]
async fn a_waiting_request_fails_at_a_failover() {
    let (mut leader, mut follower) = pair("page-cache", &BOTH).await;
    let here = leader.partition(0);
    let committed = append(&here, 1).unwrap();
    fetch(&leader, &follower).await;
    fetch(&leader, &follower).await;
    let lost = append(&here, 2).unwrap();
    let waiting = tokio::spawn({
        let here = here.clone();
        async move { here.committed(lost.commit_offset(), EPOCH).await }
    });
    let next = LeaderEpoch(EPOCH.0 + 1);
    leader
        .change(0, |partition| {
            partition.leader = Some(OTHER);
            partition.leader_epoch = next;
        })
        .await;
    assert_eq!(waiting.await.unwrap(), Err(ErrorCode::NotLeaderOrFollower));
    assert_eq!(append(&here, 1), Err(ErrorCode::NotLeaderOrFollower));
    // What was committed is, also for who hears of it late.
    assert_eq!(here.committed(committed.commit_offset(), EPOCH).await, Ok(()));

    follower.follow(&leader).await;
    let there = follower.partition(0);
    append(&there, 4).unwrap();
    for _ in 0..3 {
        fetch(&follower, &leader).await;
    }
    assert_eq!(here.log().log_end_offset(), Offset(5));
    assert_eq!(here.end_offset_for_epoch(EPOCH), (EPOCH, Offset(1)));
    assert_eq!((here.high_watermark(), there.high_watermark()), (Offset(5), Offset(5)));
    // There is something at that offset, but not that.
    let late = here.committed(lost.commit_offset(), EPOCH).await;
    assert_eq!(late, Err(ErrorCode::NotLeaderOrFollower));
}

/// As when a replica has moved away.
#[tokio::test]
async fn a_waiting_request_survives_a_new_epoch_of_the_same_leader() {
    let (mut leader, mut follower) = pair("page-cache", &BOTH).await;
    let here = leader.partition(0);
    let appended = append(&here, 1).unwrap();
    let waiting = tokio::spawn({
        let here = here.clone();
        async move { here.committed(appended.commit_offset(), EPOCH).await }
    });
    let next = LeaderEpoch(EPOCH.0 + 1);
    leader.change(0, |partition| partition.leader_epoch = next).await;
    follower.follow(&leader).await;
    for _ in 0..3 {
        fetch(&leader, &follower).await;
    }
    assert_eq!(waiting.await.unwrap(), Ok(()));
}

#[tokio::test]
async fn a_reassigned_replica_is_deleted() {
    let (mut leader, _follower) = pair("page-cache", &BOTH).await;
    let here = leader.partition(0);
    let appended = append(&here, 1).unwrap();
    let waiting = tokio::spawn({
        let here = here.clone();
        async move { here.committed(appended.commit_offset(), EPOCH).await }
    });
    leader
        .change(0, |partition| {
            partition.leader = Some(OTHER);
            partition.leader_epoch = LeaderEpoch(EPOCH.0 + 1);
            partition.replicas = vec![OTHER];
            partition.isr = vec![OTHER];
        })
        .await;
    assert_eq!(waiting.await.unwrap(), Err(ErrorCode::NotLeaderOrFollower));
    assert!(leader.partitions.dirs().get(here.name()).is_none());
    let found = leader.partitions.get(here.name()).err();
    assert_eq!(found, Some(ErrorCode::NotLeaderOrFollower));
}

#[tokio::test]
async fn an_isolated_leader_refuses_clients() {
    let (leader, follower) = pair("page-cache", &BOTH).await;
    let here = leader.partition(0);
    let appended = append(&here, 1).unwrap();
    let waiting = tokio::spawn({
        let here = here.clone();
        async move { here.committed_or_isolated(appended.commit_offset(), EPOCH).await }
    });
    let begin = MonotonicMs(0);
    here.tell_lease(Some(begin));
    assert!(!here.status().is_isolated(), "its follower was heard");
    let later = MonotonicMs(600_000);
    here.tell_lease(None);
    assert!(!here.status().is_isolated(), "the controller is heard");
    here.tell_lease(Some(later));
    assert_eq!(waiting.await.unwrap(), Err(ErrorCode::NotLeaderOrFollower));
    assert_eq!(append(&here, 1), Err(ErrorCode::NotLeaderOrFollower));
    here.tell_lease(None);
    append(&here, 1).unwrap();
    fetch(&leader, &follower).await;
    fetch(&leader, &follower).await;
    assert_eq!(here.high_watermark(), Offset(2));
}

#[tokio::test]
async fn a_restart_knows_what_was_committed_and_no_more() {
    let (leader, follower) = pair("page-cache", &BOTH).await;
    append(&leader.partition(0), 2).unwrap();
    fetch(&leader, &follower).await;
    fetch(&leader, &follower).await;
    append(&leader.partition(0), 2).unwrap();
    let leader = leader.restart().await;
    let here = leader.partition(0);
    assert_eq!((here.high_watermark(), here.log().log_end_offset()), (Offset(2), Offset(4)));
    fetch(&leader, &follower).await;
    fetch(&leader, &follower).await;
    assert_eq!(here.high_watermark(), Offset(4));
}

#[tokio::test]
async fn a_follower_starts_over_where_the_leaders_log_begins() {
    let (leader, follower) = pair("page-cache", &[NODE]).await;
    let here = leader.partition(0);
    append(&here, 2).unwrap();
    fetch(&leader, &follower).await;
    for _ in 0..3 {
        append(&here, 4).unwrap();
    }
    // In the middle of a batch, which is given as a whole.
    here.log().set_log_start_offset(Offset(8)).unwrap();
    for _ in 0..3 {
        assert_eq!(fetch(&leader, &follower).await, Followed::Onward);
    }
    let there = follower.partition(0);
    let ends = (there.log().log_start_offset(), there.log().log_end_offset());
    assert_eq!((ends, there.high_watermark()), ((Offset(8), Offset(14)), Offset(14)));
}

#[tokio::test]
async fn a_partition_gets_more_replicas_and_fewer_while_it_is_written() {
    let mut leader = Fixture::start("auto").await;
    leader.register(&BOTH).await;
    leader.create("t", 1, 1).await;
    leader.configure("t", "min.insync.replicas", "2").await;
    let here = leader.partition(0);
    append(&here, 1).unwrap();
    leader
        .change(0, |partition| {
            partition.replicas = BOTH.to_vec();
            partition.adding = vec![OTHER];
        })
        .await;
    let follower = leader.join(OTHER).await;
    let appended = append(&here, 1).unwrap();
    here.committed(appended.commit_offset(), EPOCH).await.unwrap();
    assert_eq!(here.log().synced_offset(), Offset(2), "there is one copy yet");
    fetch(&leader, &follower).await;
    fetch(&leader, &follower).await;
    leader
        .change(0, |partition| {
            partition.isr = BOTH.to_vec();
            partition.adding = Vec::new();
        })
        .await;
    append(&here, 1).unwrap();
    fetch(&leader, &follower).await;
    fetch(&leader, &follower).await;
    assert_eq!(here.high_watermark(), Offset(3));
    assert_eq!(here.config().durability, gofka_core::config::Durability::PageCache);
    leader
        .change(0, |partition| {
            partition.replicas = vec![NODE];
            partition.isr = vec![NODE];
        })
        .await;
    let appended = append(&here, 1).unwrap();
    here.committed(appended.commit_offset(), EPOCH).await.unwrap();
    assert_eq!(here.log().synced_offset(), Offset(4));
}

#[tokio::test]
async fn a_follower_hears_of_appends_and_of_commits() {
    let (leader, follower) = pair("page-cache", &BOTH).await;
    let here = leader.partition(0);
    let watch = |seen| {
        let operation = Delayed::new(1);
        assert!(here.watch(&operation, Isolation::Everything, Offset(seen)));
        operation
    };
    let operation = watch(0);
    append(&here, 1).unwrap();
    assert!(operation.is_done());
    fetch(&leader, &follower).await;
    let operation = watch(1);
    fetch(&leader, &follower).await;
    tokio::time::timeout(Duration::from_secs(60), operation.completed()).await.unwrap();
    let late = Delayed::new(1);
    assert!(!here.watch(&late, Isolation::Everything, Offset(0)));
}

#[tokio::test]
async fn a_reader_hears_of_what_was_appended_before_it_asked() {
    let (leader, follower) = pair("page-cache", &BOTH).await;
    let here = leader.partition(0);
    append(&here, 1).unwrap();
    fetch(&leader, &follower).await;
    append(&here, 1).unwrap();
    fetch(&leader, &follower).await;
    assert_eq!(here.high_watermark(), Offset(1));
    let operation = Delayed::new(1);
    assert!(here.watch(&operation, Isolation::ReadUncommitted, Offset(1)));
    fetch(&leader, &follower).await;
    assert_eq!((here.high_watermark(), operation.is_done()), (Offset(2), true));
}

#[tokio::test]
async fn what_is_removed_is_gone_when_followers_have_removed_it_too() {
    let (leader, follower) = pair("page-cache", &BOTH).await;
    let here = leader.partition(0);
    (0..3).for_each(|_| {
        append(&here, 1).unwrap();
    });
    fetch(&leader, &follower).await;
    fetch(&leader, &follower).await;
    here.log().set_log_start_offset(Offset(2)).unwrap();
    let removed = tokio::spawn({
        let here = here.clone();
        async move { here.removed(Offset(2)).await }
    });
    assert_eq!(here.low_watermark(), Offset(0));
    fetch(&leader, &follower).await;
    assert_eq!(follower.partition(0).log().log_start_offset(), Offset(2));
    fetch(&leader, &follower).await;
    assert_eq!((removed.await.unwrap(), here.low_watermark()), (Ok(()), Offset(2)));
}

#[tokio::test]
async fn added_replicas_are_throttled_and_in_sync_ones_are_not() {
    let (mut leader, mut follower) = pair("page-cache", &[NODE]).await;
    let limit = |follower: &Fixture| {
        let image = follower.image.partition("t", 0.into()).unwrap();
        follower.partition(0).copy_limit(image)
    };
    assert_eq!(limit(&follower), None, "it was there before");
    leader.change(0, |partition| partition.adding = vec![OTHER]).await;
    follower.follow(&leader).await;
    assert_eq!(limit(&follower), Some(ReplicationLimit::Growth));
    leader.configure("t", "follower.replication.throttled.replicas", "0:2").await;
    leader.configure_cluster("follower.replication.throttled.rate", "1000").await;
    follower.follow(&leader).await;
    assert_eq!(limit(&follower), Some(ReplicationLimit::Throttle));
    assert!(follower.partitions.take(1_000, ReplicationLimit::Growth) < Duration::from_millis(1));
    assert!(follower.partitions.take(60_000, ReplicationLimit::Throttle) > Duration::from_secs(50));
    leader.change(0, |partition| partition.isr = BOTH.to_vec()).await;
    follower.follow(&leader).await;
    assert_eq!(limit(&follower), None);
}
