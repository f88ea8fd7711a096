//! The log as the runner of `gofka_core::replica` knows it.
//!
//! Called through that runner, by the server's `partition/`.

use crate::dirs::LogDirs;
use crate::error::AppendError;
use crate::log::Log;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::record::Batch;
use gofka_core::replica::{FollowerLog, ReplicaLog};
use gofka_core::time::TimestampMs;

/// Each calls the log's own method of that name.
impl ReplicaLog for Log {
    fn log_start_offset(&self) -> Offset {
        Log::log_start_offset(self)
    }

    fn log_end_offset(&self) -> Offset {
        Log::log_end_offset(self)
    }

    fn synced_offset(&self) -> Offset {
        Log::synced_offset(self)
    }

    fn last_stable_offset(&self) -> Offset {
        Log::last_stable_offset(self)
    }

    fn note_high_watermark(&self, high_watermark: Offset) {
        Log::note_high_watermark(self, high_watermark);
    }

    fn latest_epoch(&self) -> LeaderEpoch {
        Log::latest_epoch(self)
    }

    fn epoch_of(&self, offset: Offset) -> LeaderEpoch {
        Log::epoch_of(self, offset)
    }

    fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
        Log::end_offset_for_epoch(self, epoch)
    }
}

/// A log of one of the directories, at one moment: what its follower does to it.
#[derive(Clone, Copy, Debug)]
pub struct LogInDirs<'a> {
    /// All directories.
    pub dirs: &'a LogDirs,
    /// The log.
    pub log: &'a Log,
    /// The moment.
    pub now: TimestampMs,
}

impl FollowerLog for LogInDirs<'_> {
    type Error = AppendError;

    fn append(&self, batches: &[Batch]) -> Result<(), AppendError> {
        self.dirs.append_as_follower(self.log, batches, self.now)?;
        Ok(())
    }

    fn keep_from(&self, from: Offset) -> Result<(), AppendError> {
        Ok(self.log.keep_from(from)?)
    }

    fn truncate(&self, to: Offset) -> Result<(), AppendError> {
        Ok(self.dirs.truncate(self.log, to, self.now)?)
    }

    fn start_over(&self, at: Offset) -> Result<(), AppendError> {
        Ok(self.dirs.truncate_fully_and_start_at(self.log, at, self.now)?)
    }

    fn adopt_producers(&self, snapshot: &[u8]) -> Result<(), AppendError> {
        Ok(self.log.adopt_producers(snapshot, self.now)?)
    }

    fn raise_start(&self, to: Offset) -> Result<(), AppendError> {
        if self.log.is_only_compacted_before(to)? {
            return Ok(());
        }
        Ok(self.log.set_log_start_offset(to)?)
    }
}
