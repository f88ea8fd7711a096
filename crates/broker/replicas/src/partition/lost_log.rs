//! Keeps a tiered replica that may have lost its disk from leading, until it has the records that
//! only the latest backup lists (ADR 30). Otherwise it would give their offsets to new records.
//!
//! The server's `tiered/tail_recovery.rs` downloads them.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::record::Batch;
use gofka_core::replica::LeaderAndIsr;
use gofka_core::tiered::{StoredKind, StoredLog};
use gofka_core::time::{MonotonicMs, Now};
use gofka_raft::PartitionImage;
use gofka_storage::{AppendError, LogDirs};

use super::leadership::{Brokers, Owner};
use super::replica::Partition;

/// An elected replica that waits for its tail.
#[derive(Clone, Copy, Debug)]
pub struct TailWait {
    /// The epoch in which it will lead.
    pub epoch: LeaderEpoch,
    /// When it began to wait.
    pub since: MonotonicMs,
    /// False if its log may be empty only because the partition has never had a record.
    pub is_lost: bool,
}

impl Partition {
    /// Decides whether this replica has to wait before it leads as `image` says.
    pub(super) fn waits_for_tail(
        self: &Arc<Self>,
        image: &PartitionImage,
        brokers: &Brokers,
        may_have_tail: bool,
        now: MonotonicMs,
    ) -> bool {
        let mut state = self.tier.lost_log.lock();
        let node = self.shared.node;
        if !may_have_tail || image.leader.is_some_and(|leader| leader != node) {
            state.waiting = None;
            return false;
        }
        let is_elected_alone = image.leader == Some(node) && image.isr == [node];
        let is_empty = self.log.log_end_offset() == Offset::ZERO;
        let is_new = !self.leads() || self.leader_epoch() != image.leader_epoch;
        let is_unchecked = is_elected_alone && is_new && !state.is_checked;
        let is_incomplete = is_unchecked && self.log.is_incomplete();
        let begins = is_incomplete || (is_unchecked && is_empty);
        state.was_missing |= is_incomplete;
        if !begins && state.waiting.is_none() {
            return false;
        }
        let leaderless = LeaderAndIsr { leader: None, ..image.appointment(brokers) };
        self.tier.cannot_lead.store(true, Ordering::Relaxed);
        self.leadership.runner().set_leadership(&mut Owner(self), &leaderless, now);
        state.waiting = Some(Box::new(leaderless));
        state.since.get_or_insert(now);
        true
    }

    /// `None` unless this replica waits for its tail.
    pub fn tail_wait(&self) -> Option<TailWait> {
        if !self.cannot_lead() {
            return None;
        }
        let state = self.tier.lost_log.lock();
        let has_uploaded = self.stored().is_some_and(|stored| stored.end > Offset::ZERO);
        let is_lost = state.was_missing || has_uploaded;
        Some(TailWait { epoch: state.waiting.as_ref()?.epoch, since: state.since?, is_lost })
    }

    /// Notes that the partition is older than this replica's log.
    pub fn note_lost_log(&self) {
        self.tier.lost_log.lock().was_missing = true;
    }

    /// Appends and syncs `batches` of a tail that begins at `start`, with their offsets and epochs.
    /// Does nothing if the replica no longer waits. Waits for the disk.
    pub fn append_tail(
        self: &Arc<Self>,
        dirs: &LogDirs,
        start: Offset,
        batches: &[Batch],
        now: Now,
    ) -> Result<(), AppendError> {
        // The lock keeps the replica from leading or following while its log changes.
        let state = self.tier.lost_log.lock();
        let Some((told, first)) = state.waiting.as_ref().zip(batches.first()) else {
            return Ok(());
        };
        // After a restart, a part of the tail must not pass for a whole log.
        self.log.mark_incomplete(told.epoch)?;
        // DeleteRecords may have put the start inside a batch.
        let start = start.min(first.header.base_offset);
        if self.log.log_end_offset() < start {
            self.start_after_store(told, dirs, now, &StoredLog::empty(StoredKind::Tiered, start))?;
        }
        dirs.append_numbered(&self.log, batches, None, now.wall)?;
        drop(state);
        self.log.sync()?;
        Ok(())
    }

    /// Lets the replica lead when the metadata is applied next.
    pub fn end_tail_wait(&self) {
        let mut state = self.tier.lost_log.lock();
        state.is_checked = true;
        state.waiting = None;
    }
}
