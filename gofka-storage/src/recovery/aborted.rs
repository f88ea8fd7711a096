//! Rebuilds the `.txnindex` of a sealed segment that the manifest lacks, if all its indexes were
//! deleted.
//!
//! That cannot wait for a read, which would rebuild the other indexes first. The missing file would
//! then mean that no transaction was aborted.

use super::Recovery;
use crate::damage::Replay;
use crate::error::StorageError;
use crate::names;

impl Recovery<'_> {
    /// Looks at the first `count` segments.
    pub(super) fn rebuild_aborted(&mut self, count: usize) -> Result<(), StorageError> {
        let lacks_index = |index: &usize| {
            let segment = &self.segments[*index];
            !segment.txns.has_checksum() && !self.has_file(segment.base, names::TXN_INDEX)
        };
        let lacking: Vec<usize> = (0..count).filter(lacks_index).collect();
        let Some((&first, &last)) = lacking.first().zip(lacking.last()) else { return Ok(()) };

        let earlier = &self.segments[..=first];
        let (mut replay, from) =
            Replay::from_snapshot(&self.dir, earlier, !self.contiguous, self.now)?;
        for index in from..=last {
            let segment = &self.segments[index];
            let entries = replay.segment(segment, self.end_of(index))?;
            replay.producers.note_high_watermark(segment.base);

            if lacking.binary_search(&index).is_ok() {
                segment.txns.replace(&entries)?;
            }
        }

        self.damage.merge(replay.damage);
        Ok(())
    }
}
