//! Appends of a follower, whose leader has assigned offsets and epochs already; and the leader
//! epoch of a replica, which fences the appends of earlier leaders.
//!
//! Called by the server's `partition/`, which makes sure that a replica does not lead and follow at
//! the same time.

use crate::append::number;
use crate::error::AppendError;
use crate::log::Log;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::record::Batch;
use gofka_core::time::TimestampMs;

impl Log {
    /// Refuses the appends of leaders of earlier epochs from now on. Returns the log end offset.
    pub fn enter_epoch(&self, epoch: LeaderEpoch) -> Offset {
        let mut writer = self.writer.lock();
        writer.epoch = writer.epoch.max(epoch);
        writer.producers.enter_epoch(epoch);
        self.log_end_offset()
    }

    /// Appends batches with the offsets and epochs that the leader has assigned, and returns the
    /// new log end offset. Offsets may leave gaps, where the leader's log was compacted, but never
    /// step back. After an error, the first of the batches may be in the log.
    pub fn append_as_follower(
        &self,
        batches: &[Batch],
        now: TimestampMs,
    ) -> Result<Offset, AppendError> {
        self.append_numbered(batches, None, now)
    }

    /// The same. A leader passes its `epoch`, and is refused if a newer one has begun.
    pub(crate) fn append_numbered(
        &self,
        batches: &[Batch],
        epoch: Option<LeaderEpoch>,
        now: TimestampMs,
    ) -> Result<Offset, AppendError> {
        let mut writer = self.writer.lock();
        self.check_usable()?;
        if let Some(epoch) = epoch.filter(|epoch| *epoch < writer.epoch) {
            return Err(AppendError::Fenced { epoch, current: writer.epoch });
        }
        let old_end = self.log_end_offset();
        let mut end = old_end;
        for batch in batches {
            let got = batch.header.base_offset;
            if got < end {
                return Err(AppendError::Misplaced { got, end });
            }
            end = batch.header.next_offset();
        }
        // A fetch may return more than fits into a segment. A single batch is never split.
        let config = self.config();
        let (mut pending, mut size) = (Vec::with_capacity(batches.len()), 0);
        let mut base = batches.first().map_or(end, |first| first.header.base_offset);
        for batch in batches {
            let more = batch.header.size() as u64;
            let is_too_far = batch.header.last_offset().0 - base.0 > i64::from(i32::MAX);
            if size > 0 && (size + more > u64::from(config.segment_bytes) || is_too_far) {
                self.write(&mut writer, &config, &pending, now)?;
                pending.clear();
                (size, base) = (0, batch.header.base_offset);
            }
            pending.push(number(batch, batch.header));
            size += more;
        }
        self.write(&mut writer, &config, &pending, now)?;
        self.note_gaps(old_end, batches);
        Ok(self.log_end_offset())
    }
}
