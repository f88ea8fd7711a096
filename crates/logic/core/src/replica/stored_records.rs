//! Reconciles a replica's log with the records of its partition that are in tiered storage.
//!
//! Uploaded records never change, because clients may have read them. A replica that is elected
//! without them, or with other records at their offsets, continues after them with an empty log.

use super::partition_runner::{LeaderAndIsr, PartitionOwner, PartitionRunner};
use super::replica_log::{FollowerLog, ReplicaLog};
use crate::ids::{LeaderEpoch, Offset};
use crate::tiered::StoredLog;
use crate::time::MonotonicMs;

/// Whether `log` reaches the end of `stored`, and has the same history up to there.
pub fn continues(log: &impl ReplicaLog, stored: &StoredLog) -> bool {
    let (start, end) = (log.log_start_offset(), log.log_end_offset());
    if end < stored.end {
        return false;
    }
    if !stored.has_records() || start == end {
        return true;
    }
    let (own, last) = (log.epoch_of(stored.end.plus(-1).max(start)), stored.last_epoch());
    // Imported logs may have batches without an epoch.
    let is_unknown = own == LeaderEpoch::NONE || last == LeaderEpoch::NONE;
    is_unknown || own == last || (start >= stored.end && own > last)
}

/// The first offset at which `log` may have another record than `stored`.
fn diverges_at(log: &impl ReplicaLog, stored: &StoredLog) -> Offset {
    let latest = log.latest_epoch();
    let (shared, end) = stored.end_of_epoch(latest).unwrap_or((stored.last_epoch(), stored.end));
    let (_, own_end) = log.end_offset_for_epoch(shared);
    let at = if own_end == Offset::NONE { end } else { end.min(own_end) };
    at.max(log.log_start_offset())
}

impl PartitionRunner {
    /// Drops the log of a replica that is about to lead as `told`, so that it starts at the end of
    /// `stored`. Records that the store lacks are kept in a file. Waits for the disk. The caller
    /// has found that the log does not [`continues`] the store, and sets the leadership next.
    pub fn start_after_store<L: FollowerLog>(
        &self,
        owner: &mut impl PartitionOwner,
        log: &L,
        (told, now): (&LeaderAndIsr, MonotonicMs),
        stored: &StoredLog,
    ) -> Result<(), L::Error> {
        // Without a leader, neither clients nor fetchers append to the log.
        self.set_leadership(owner, &LeaderAndIsr { leader: None, ..told.clone() }, now);
        let _locked = self.lock();
        let diverges_at = diverges_at(owner.log(), stored);
        if stored.has_records() && diverges_at < owner.log().log_end_offset() {
            log.keep_from(diverges_at)?;
        }
        let done = log.start_over(stored.end);
        self.uncommit(owner.log());
        done?;
        self.commit(owner, stored.end);
        Ok(())
    }

    /// [`PartitionRunner::end_offset_for_epoch`] for a log whose older epochs are in `stored`.
    pub fn end_offset_for_tiered_epoch(
        &self,
        log: &impl ReplicaLog,
        stored: &StoredLog,
        epoch: LeaderEpoch,
    ) -> (LeaderEpoch, Offset) {
        if let Some(found) = stored.end_of_epoch(epoch) {
            return found;
        }
        let (found, end) = self.end_offset_for_epoch(log, epoch);
        // The local log has no record of that epoch or an earlier one, but the store has.
        let is_before_log = end != Offset::NONE && end <= log.log_start_offset();
        let is_known = stored.last_epoch() != LeaderEpoch::NONE && epoch != self.status().epoch();
        (if is_before_log && is_known { stored.last_epoch() } else { found }, end)
    }
}
