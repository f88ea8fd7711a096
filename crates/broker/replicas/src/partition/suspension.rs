//! Suspends the replicas of a stalled disk, so that they refuse requests and stop following.
//!
//! Called by the server's watchdog; `gofka_core::disk_stall` decides. Nothing here takes a lock
//! that a thread could hold while it waits for a disk.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use gofka_core::disk_stall::{DiskState, ReplicaOnDisk, SUSPECT_WAIT};
use gofka_core::handover::Handover;
use gofka_core::ids::{PartitionIndex, TopicId};
use gofka_raft::MetadataImage;

use super::partitions::Partitions;
use super::replica::Partition;

/// What remains to be done after [`Partitions::update_suspensions`].
#[derive(Debug, Default)]
pub struct Suspensions {
    /// The suspended replicas that the controller must take out of their ISRs.
    pub in_sync: Vec<(TopicId, PartitionIndex)>,
    /// The replicas that were just suspended. Their waiting requests must be woken.
    pub new: Vec<Arc<Partition>>,
}

impl Partition {
    /// Whether this replica refuses requests because a disk is stalled.
    pub fn is_suspended(&self) -> bool {
        self.status().is_suspended()
    }
}

impl Partitions {
    /// Suspends and resumes replicas by the state of each log directory. `image` is the latest
    /// metadata, which may not be applied. If the broker `is_blocked`, no replica can be relied on.
    /// A replica is suspended only if `handover` accepts another in-sync replica.
    pub fn update_suspensions(
        &self,
        image: &MetadataImage,
        disks: &[DiskState],
        is_blocked: bool,
        handover: &Handover,
    ) -> Suspensions {
        let node = self.node();
        let mut suspensions = Suspensions::default();
        let mut has_suspended = false;
        for partition in self.snapshot().here() {
            let name = partition.name();
            let Some(known) = image.partition(name.topic.as_str(), name.partition) else {
                continue;
            };
            let config = partition.config();
            let others = known.isr.iter().filter(|id| **id != node && image.is_live(**id));
            let own_disk = disks[self.dirs().number_of(partition.log())];
            let replica = ReplicaOnDisk {
                disk: if is_blocked { DiskState::Stalled } else { own_disk },
                needs_disk: is_blocked || !partition.counts_unsynced(&config),
                is_suspended: partition.is_suspended(),
                others_in_sync: others.count(),
                min_insync_replicas: (config.min_insync_replicas as usize).min(known.copies()),
            };
            let has_successor = known.isr.iter().any(|id| handover.accepts(*id));
            if replica.must_suspend() && (replica.is_suspended || has_successor) {
                partition.leadership.runner().set_suspended(true);
                if !replica.is_suspended {
                    suspensions.new.push(partition.clone());
                }
                if known.isr.contains(&node) {
                    suspensions.in_sync.push(partition.id());
                }
            } else if replica.is_suspended && partition.leader_epoch() >= known.leader_epoch {
                // In an earlier epoch, the replica would still act as the leader.
                partition.leadership.runner().set_suspended(false);
            }
            has_suspended |= partition.is_suspended();
        }
        self.suspended_flag().store(has_suspended, Ordering::Relaxed);
        suspensions
    }

    /// Whether any replica is suspended.
    pub fn has_suspended(&self) -> bool {
        self.suspended_flag().load(Ordering::Relaxed)
    }

    /// Whether `partition` must not remove followers from its ISR, because the fault may be here.
    /// Until the watchdog has judged another disk, that one may be blocking the followers.
    pub(super) fn must_keep_isr(&self, partition: &Partition) -> bool {
        let own = self.dirs().number_of(partition.log());
        let mut disks = self.dirs().pending_io().iter().enumerate();
        partition.is_suspended()
            || disks.any(|(dir, io)| io.wait() >= SUSPECT_WAIT && (dir == own || !io.is_stalled()))
    }
}

#[cfg(test)]
mod tests {
    use gofka_core::error::ErrorCode;
    use gofka_core::ids::{LeaderEpoch, Offset};

    use super::*;
    use crate::partition::testing::{EPOCH, NODE, NOW, batch};
    use crate::partition::testing_pair::{BOTH, OTHER, fetch, pair};
    use crate::partition::{AppendOptions, Followed};

    const STALLED: &[DiskState] = &[DiskState::Stalled];
    const WORKING: &[DiskState] = &[DiskState::Working];

    fn to_any() -> Handover {
        Handover::To(BOTH.to_vec())
    }

    fn append(partition: &Arc<Partition>) -> Result<(), ErrorCode> {
        let options = AppendOptions::client(NOW, true).with_acks(1);
        partition.append(batch(1), options).map(drop).map_err(|refused| refused.error)
    }

    #[tokio::test]
    async fn a_suspended_leader_refuses_requests_until_it_has_applied_its_failover() {
        let (mut leader, mut follower) = pair("fsync", &BOTH).await;
        let partition = leader.partition(0);
        append(&partition).unwrap();
        let suspensions =
            leader.partitions.update_suspensions(&leader.image, STALLED, false, &to_any());
        assert_eq!(suspensions.in_sync, [partition.id()]);
        assert_eq!(append(&partition), Err(ErrorCode::NotLeaderOrFollower));
        assert_eq!(partition.is_committed(Offset(1), EPOCH), Err(ErrorCode::NotLeaderOrFollower));

        let failover = follower.change(0, |image| {
            image.leader = Some(OTHER);
            image.leader_epoch = LeaderEpoch(EPOCH.0 + 1);
        });
        failover.await;
        leader.partitions.update_suspensions(&follower.image, WORKING, false, &to_any());
        assert_eq!(append(&partition), Err(ErrorCode::NotLeaderOrFollower));
        leader.follow(&follower).await;
        leader.partitions.update_suspensions(&follower.image, WORKING, false, &to_any());
        assert!(!leader.partitions.has_suspended());
    }

    #[tokio::test]
    async fn a_leader_without_a_healthier_follower_keeps_leading() {
        let (leader, _follower) = pair("fsync", &BOTH).await;
        for handover in [Handover::Useless, Handover::Later, Handover::To(Vec::new())] {
            leader.partitions.update_suspensions(&leader.image, STALLED, true, &handover);
            append(&leader.partition(0)).unwrap();
        }
    }

    #[tokio::test]
    async fn the_last_in_sync_replica_keeps_leading() {
        let (leader, _follower) = pair("fsync", &[NODE]).await;
        assert!(
            leader
                .partitions
                .update_suspensions(&leader.image, STALLED, true, &to_any())
                .new
                .is_empty()
        );
        append(&leader.partition(0)).unwrap();
    }

    #[tokio::test]
    async fn a_suspended_follower_does_not_touch_its_disk() {
        let (leader, follower) = pair("fsync", &BOTH).await;
        append(&leader.partition(0)).unwrap();
        for (disks, followed, end) in
            [(STALLED, Followed::Later, 0), (WORKING, Followed::Onward, 1)]
        {
            follower.partitions.update_suspensions(&follower.image, disks, false, &to_any());
            assert_eq!(fetch(&leader, &follower).await, followed);
            assert_eq!(follower.partition(0).log().log_end_offset(), Offset(end));
        }
    }

    #[tokio::test]
    async fn a_leader_that_waits_for_its_disk_keeps_its_isr() {
        let (leader, _follower) = pair("fsync", &BOTH).await;
        assert!(!leader.partitions.must_keep_isr(&leader.partition(0)));
        leader.partitions.dirs().pending_io()[0].publish(SUSPECT_WAIT, false);
        assert!(leader.partitions.must_keep_isr(&leader.partition(0)));
    }
}
