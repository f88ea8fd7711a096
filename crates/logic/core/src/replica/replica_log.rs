//! The log of a replica, as far as its runner knows it.
//!
//! `gofka-storage` implements both traits.

use crate::ids::{LeaderEpoch, Offset};
use crate::record::Batch;

/// The offsets and epochs of a log. Any thread may call this at any time.
pub trait ReplicaLog {
    /// The first offset that may be read.
    fn log_start_offset(&self) -> Offset;

    /// The offset of the next record.
    fn log_end_offset(&self) -> Offset;

    /// Everything below is on the disk itself.
    fn synced_offset(&self) -> Offset;

    /// Everything below belongs to no open transaction.
    fn last_stable_offset(&self) -> Offset;

    /// Notes up to where the log is committed: that may move its last stable offset.
    fn note_high_watermark(&self, high_watermark: Offset);

    /// The epoch of the last record, or -1.
    fn latest_epoch(&self) -> LeaderEpoch;

    /// The epoch of the record at `offset`, or -1.
    fn epoch_of(&self, offset: Offset) -> LeaderEpoch;

    /// The last epoch at or before `epoch`, and where it ends; (-1, -1) where that is unknown.
    fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> (LeaderEpoch, Offset);
}

/// A log that the leader's responses change. Removing records waits for the disk.
pub trait FollowerLog {
    /// Why something was not done.
    type Error;

    /// Appends batches that have their offsets and epochs.
    fn append(&self, batches: &[Batch]) -> Result<(), Self::Error>;

    /// Copies the records from `from` on into a file beside the log, before they are removed.
    fn keep_from(&self, from: Offset) -> Result<(), Self::Error>;

    /// Removes everything from `to` on.
    fn truncate(&self, to: Offset) -> Result<(), Self::Error>;

    /// Removes everything. The log begins and ends at `at` then.
    fn start_over(&self, at: Offset) -> Result<(), Self::Error>;

    /// Loads a snapshot of the producers whose records are all before the start of this log, which
    /// is empty.
    fn adopt_producers(&self, snapshot: &[u8]) -> Result<(), Self::Error>;

    /// Removes everything below `to`.
    fn raise_start(&self, to: Offset) -> Result<(), Self::Error>;
}
