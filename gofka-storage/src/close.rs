//! Closes a log: writes and syncs its state in memory, so that the next start reads no batch.
//!
//! Called by `dirs` at shutdown, in two steps so that logs share a sync, and for standalone logs.

use crate::error::StorageError;
use crate::log::{IndexFiles, Log, Writer};

/// A start reads a segment of this size faster than it opens its indexes and a snapshot.
const SMALL_SEGMENT_BYTES: u64 = 16 << 10;

/// Which active segments get index files and a producer snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Indexed {
    All,
    /// The next start recovers the others as after a crash.
    AllButSmall,
}

impl Log {
    /// Writes indexes and producer state, syncs, and refuses everything from here on.
    pub fn close(&self) -> Result<(), StorageError> {
        self.seal(Indexed::All)?;
        self.finish_close()
    }

    /// Writes everything that a clean start reads, and refuses everything from here on.
    pub(crate) fn seal(&self, indexed: Indexed) -> Result<(), StorageError> {
        let _alone = self.maintenance.lock();
        let mut writer = self.writer.lock();
        self.check_usable()?;
        self.write_derived(&mut writer, indexed).map_err(|error| self.health.judge_write(error))?;
        self.refuse();
        Ok(())
    }

    /// Syncs what `seal` has written.
    pub(crate) fn finish_close(&self) -> Result<(), StorageError> {
        self.sync_files()?;
        self.store_epochs_and_manifest(true)?;
        self.close_files();
        Ok(())
    }

    fn write_derived(&self, writer: &mut Writer, indexed: Indexed) -> Result<(), StorageError> {
        let Some(active) = self.segments.read().last().cloned() else { return Ok(()) };
        active.give_back()?;
        let is_small = indexed == Indexed::AllButSmall && active.size() <= SMALL_SEGMENT_BYTES;
        // Recovery rewrites the index of aborted transactions, which a full disk would prevent.
        if is_small
            && writer.index_files == IndexFiles::Missing
            && active.txns.entries().is_ok_and(|it| it.is_empty())
        {
            return Ok(());
        }
        let end = self.log_end_offset();
        if writer.index_files != IndexFiles::Complete(end) {
            writer.index_files = IndexFiles::Unknown;
            active.write_indexes(&writer.growth)?;
            if active.offsets.growing_len() > 0 || self.needs_manifest() {
                self.note_manifest_change();
            }
            for slot in [active.offsets.slot(), active.times.slot()] {
                writer.note_dirty(slot);
            }
        }
        self.snapshot_producers(writer, end)
    }
}
