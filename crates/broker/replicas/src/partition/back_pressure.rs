//! A partition's part in its [`Backlog`]. Called by Produce, by appends and by housekeeping.

use std::sync::{Arc, Weak};

use gofka_core::config::Durability;
use gofka_core::time::MonotonicMs;

use super::backlog::{Awaited, Backlog, Member, Membership};
use super::replica::Partition;

impl Partition {
    /// The backlog that a client's batch has to wait for, if any.
    pub fn full_backlog(self: &Arc<Self>) -> Option<Arc<Backlog>> {
        if !self.shared.backlogs.is_enabled() {
            return None;
        }

        self.with_membership(|membership| {
            let backlog = membership.full_backlog()?;
            self.can_commit().then(|| backlog.clone())
        })
    }

    /// Counts a client's append that has to wait for followers or for a sync.
    pub(super) fn add_to_backlog(self: &Arc<Self>, bytes: u64) {
        if self.shared.backlogs.is_enabled() {
            self.with_membership(|membership| membership.add(bytes));
        }
    }

    /// Notes that a stream has sent a piece of one of its batches.
    pub(crate) fn note_piece(&self, bytes: usize) {
        if let Some(membership) = &*self.backlog.load() {
            membership.note_piece(bytes);
        }
    }

    /// A number that changes while its followers take records.
    pub(super) fn progress(&self) -> i64 {
        let pieces = self.backlog.load().as_ref().map_or(0, |membership| membership.piece_bytes());
        self.high_watermark().0.wrapping_add(pieces)
    }

    /// Whether its followers lag only because their links are full. They then stay in the ISR for
    /// up to `replica.lag.time.max.ms`, because nothing would hold the producers back without them.
    pub(super) fn has_busy_followers(&self, now: MonotonicMs) -> bool {
        let Some(membership) = &*self.backlog.load() else { return false };

        membership.is_busy(now)
            && self.uncommitted_bytes() > 0
            && membership.unchanged_for(self.high_watermark(), now) < self.shared.replica_lag_max
    }

    fn with_membership<T>(self: &Arc<Self>, work: impl FnOnce(&Arc<Membership>) -> T) -> T {
        match &*self.backlog.load() {
            Some(membership) => work(membership),
            None => work(&self.join_backlog()),
        }
    }

    #[cold]
    fn join_backlog(self: &Arc<Self>) -> Arc<Membership> {
        let mut isr = self.ask_leader(|leader| leader.isr().to_vec()).unwrap_or_default();
        isr.sort_unstable();
        let is_synced = self.config.load().durability == Durability::Fsync;
        let dir = is_synced.then(|| self.shared.dirs.of(&self.log));

        let partition: Weak<Self> = Arc::downgrade(self);
        let membership = self.shared.backlogs.join(Awaited { isr, dir }, partition);
        self.backlog.store(Some(membership.clone()));
        membership
    }

    /// To be called when the records may wait for something else from now on. Uncommitted bytes
    /// move along, because they would otherwise count as committed, and raise the limit.
    pub(super) fn change_backlog(self: &Arc<Self>) {
        let Some(old) = self.backlog.load_full() else { return };

        match self.uncommitted_bytes() {
            0 => self.backlog.store(None),
            bytes => old.move_to(&self.join_backlog(), bytes),
        }
    }

    /// Otherwise no producer waits, so that it gets its error and can go to another leader.
    fn can_commit(&self) -> bool {
        let status = self.status();
        let is_serving = status.leads() && status.check_serving().is_ok();

        is_serving && !status.is_isolated() && !status.is_under_min_isr()
    }
}

impl Member for Partition {
    fn uncommitted_bytes(&self) -> i64 {
        if self.can_commit() && self.high_watermark() < self.log.log_end_offset() {
            self.leadership.unannounced_bytes().cast_signed()
        } else {
            0
        }
    }

    fn waits_for_disk(&self) -> bool {
        self.has_waited_for_sync(self.high_watermark().plus(1))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use gofka_core::ids::NodeId;
    use gofka_node::metrics::Resource;
    use gofka_node::transport::Usage;

    use super::*;
    use crate::partition::testing::{Fixture, NODE, NOW, batch};
    use crate::partition::testing_pair::{BOTH, fetch, pair};
    use crate::partition::{Allowance, AppendOptions};

    /// Writes with `acks=1` until the allowance of an idle leader is used up.
    fn fill(partition: &Arc<Partition>) -> Arc<Backlog> {
        for _ in 0..100_000 {
            if let Some(backlog) = partition.full_backlog() {
                return backlog;
            }
            append(partition);
        }
        panic!("the backlog has no limit");
    }

    fn append(partition: &Arc<Partition>) {
        partition.append(batch(100), AppendOptions::client(NOW, true).with_acks(1)).unwrap();
    }

    #[tokio::test]
    async fn no_producer_waits_at_a_leader_that_is_cut_off() {
        let (leader, _follower) = pair("page-cache", &BOTH).await;
        let partition = leader.partition(0);
        let backlog = fill(&partition);

        partition.tell_lease(Some(MonotonicMs(u64::MAX)));

        assert!(partition.full_backlog().is_none());
        assert!(backlog.wait(&Usage::default(), 100).now_or_never().is_some());
    }

    #[tokio::test]
    async fn a_producer_waits_until_the_follower_has_fetched() {
        let (leader, follower) = pair("page-cache", &BOTH).await;
        let partition = leader.partition(0);
        let backlog = fill(&partition);

        let usage = Usage::default();
        let mut waiting = Box::pin(backlog.wait(&usage, 100));
        assert!((&mut waiting).now_or_never().is_none());
        assert_eq!(backlog.bottleneck(), Resource::Replication);
        assert!(partition.has_busy_followers(MonotonicMs(0)));

        while partition.uncommitted_bytes() > 0 {
            fetch(&leader, &follower).await;
        }
        drop(waiting.await);
        assert!(partition.full_backlog().is_none());
    }

    #[tokio::test]
    async fn small_batches_pass_a_full_backlog_until_all_shares_are_used() {
        let (leader, _follower) = pair("page-cache", &BOTH).await;
        let partition = leader.partition(0);
        let backlog = fill(&partition);

        // Each has its own connection.
        let bytes = batch(100).len();
        let mut passed = 0;
        while backlog.lets_pass(&Allowance::default(), bytes) {
            append(&partition);
            passed += bytes;
        }

        assert!((50_000..80_000).contains(&passed), "{passed}");
        assert!(backlog.lets_pass(&Allowance::default(), 100));
    }

    #[tokio::test]
    async fn followers_are_busy_while_they_take_pieces() {
        let (leader, _follower) = pair("page-cache", &BOTH).await;
        let partition = leader.partition(0);
        partition.append(batch(5_000), AppendOptions::client(NOW, true).with_acks(1)).unwrap();
        assert!(!partition.has_busy_followers(MonotonicMs(0)));

        partition.note_piece(32 << 10);
        assert!(partition.has_busy_followers(MonotonicMs(0)));
    }

    #[tokio::test]
    async fn uncommitted_bytes_still_count_after_a_change_of_the_isr() {
        let mut leader = Fixture::start("page-cache").await;
        let all = [NODE, NodeId(8), NodeId(9)];
        leader.register(&all).await;
        leader.create("t", 1, 1).await;
        leader.change(0, |image| [image.replicas, image.isr] = [all.to_vec(), all.to_vec()]).await;
        let partition = leader.partition(0);
        fill(&partition);

        for members in [3, 2, 3] {
            leader.change(0, |image| image.isr = all[..members].to_vec()).await;

            let backlog = partition.full_backlog().expect("the bytes count");
            assert!(backlog.wait(&Usage::default(), 100).now_or_never().is_none());
            assert!(partition.has_busy_followers(MonotonicMs(0)));
        }
    }

    #[tokio::test]
    async fn a_slow_follower_holds_back_only_the_partitions_whose_isr_has_it() {
        let mut leader = Fixture::start("page-cache").await;
        let [slow, quick] = [NodeId(8), NodeId(9)];
        leader.register(&[NODE, slow, quick]).await;
        leader.create("t", 1, 3).await;
        for (index, follower) in [slow, slow, quick].into_iter().enumerate() {
            let replicate = |image: &mut gofka_raft::PartitionImage| {
                image.replicas = vec![NODE, follower];
                image.isr = vec![NODE, follower];
            };
            leader.change(index, replicate).await;
        }

        let backlog = fill(&leader.partition(0));
        let are_held = |leader: &Fixture| {
            [0, 1, 2].map(|index| leader.partition(index).full_backlog().is_some())
        };
        assert_eq!(are_held(&leader), [true, true, false]);

        leader.change(0, |image| image.isr = vec![NODE]).await;
        assert!(backlog.wait(&Usage::default(), 100).now_or_never().is_some());
        assert_eq!(are_held(&leader), [false; 3]);
    }
}
