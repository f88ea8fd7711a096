//! Chooses the records of one upload, and the small earlier objects that it replaces.

use std::ops::Range;

use gofka_core::ids::Offset;
use gofka_core::tiered::Extent;
use gofka_storage::{Log, StorageError};

/// Small objects are merged when an upload can replace at least this many.
const MERGED_OBJECTS_MIN: usize = 7;

/// One object to upload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Upload {
    /// Its records. It ends earlier if they do not fit.
    pub offsets: Range<Offset>,
    /// Its size, at most.
    pub bytes: u64,
    /// How many of the most recent objects it replaces.
    pub replaces: usize,
}

impl Upload {
    /// The upload of `offsets`, if they have records. Frequent backups leave many small objects, so
    /// it also covers the last of `recent` from `floor` on, as long as each has at most twice the
    /// size of the records after it. A record is then uploaded only a few times.
    pub(crate) fn plan(
        log: &Log,
        offsets: Range<Offset>,
        (recent, floor): (&[Extent], Offset),
        object_bytes_max: u64,
    ) -> Result<Option<Self>, StorageError> {
        let bytes = log.bytes_in(&offsets)?;
        let plain = Self { offsets, bytes: bytes.min(object_bytes_max), replaces: 0 };
        let (mut merged, floor) = (plain.clone(), floor.max(log.log_start_offset()));
        for extent in recent.iter().rev() {
            let fits = merged.bytes + extent.record_bytes <= object_bytes_max
                && extent.record_bytes <= 2 * merged.bytes;
            if extent.level > 0 || extent.start < floor || !fits {
                break;
            }
            merged.offsets.start = extent.start;
            merged.bytes += extent.record_bytes;
            merged.replaces += 1;
        }
        // This replica may have copied these records after compaction had removed tombstones.
        let is_merged =
            merged.replaces >= MERGED_OBJECTS_MIN && log.bytes_in(&merged.offsets)? == merged.bytes;
        Ok((bytes > 0).then_some(if is_merged { merged } else { plain }))
    }
}
