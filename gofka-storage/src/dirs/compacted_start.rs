//! Repairs the log start offset of a compacted replica that 0.3.0 or an earlier release has copied.
//!
//! Those releases named a new replica's first segment after its first batch, which may be far above
//! the leader's log start offset. Called by `load` before it opens a log, and by followers.

use std::path::Path;

use gofka_core::config::TopicConfig;
use gofka_core::ids::Offset;

use crate::disk::{self, Disk};
use crate::error::StorageError;
use crate::log::Log;
use crate::names;
use crate::recovery::RecoveryInput;

/// Whether only compaction removes records from a log with `config`.
pub(super) fn keeps_its_start(config: &TopicConfig) -> bool {
    config.cleanup_policy.compact && !config.cleanup_policy.delete
}

impl Log {
    /// Whether this compacted log has records, and none before `offset`. If its leader starts at
    /// `offset`, then nothing was deleted: the leader runs an earlier release, and is mistaken.
    pub(crate) fn is_only_compacted_before(&self, offset: Offset) -> Result<bool, StorageError> {
        if !keeps_its_start(&self.config()) {
            return Ok(false);
        }
        for segment in self.all_segments() {
            if let Some(first) = segment.locate(self.log_start_offset().max(segment.base))? {
                return Ok(first.header.base_offset >= offset);
            }
        }
        Ok(false)
    }
}

/// Puts an empty segment at offset 0 before the partition's first segment, unless something shows
/// that records before that segment were deleted: the checkpoint has a log start offset, or a roll
/// has written a producer snapshot for the segment.
pub(super) fn repair(
    disk: &Disk,
    partition_dir: &Path,
    before: &RecoveryInput,
) -> Result<(), StorageError> {
    // Recovery accepts a gap only in a compacted log, and only below the recovery point.
    if before.start > Offset::ZERO || !before.compacted {
        return Ok(());
    }
    let names = disk::list(partition_dir)?;
    if !before.listed.is_empty() || names.iter().any(|name| name == names::MANIFEST) {
        return Ok(());
    }
    let files = || names.iter().filter_map(|name| names::parse_file(name));
    let segments = files().filter(|(_, extension)| *extension == names::LOG);
    let Some((base, _)) = segments.min() else { return Ok(()) };
    let was_rolled = files().any(|file| file == (base, names::SNAPSHOT));
    let is_swapping = files().any(|(_, extension)| extension.ends_with(names::SWAP));
    if base == Offset::ZERO || base >= before.recovery_point || was_rolled || is_swapping {
        return Ok(());
    }
    tracing::info!(dir = %partition_dir.display(), first_offset = %base,
        "resetting the log start offset of a compacted replica to 0, because only compaction has \
         removed records before its first offset");
    disk.write_new(&partition_dir.join(names::file(Offset::ZERO, names::LOG)), &[])?;
    disk.sync_dir(partition_dir)
}
