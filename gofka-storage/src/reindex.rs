//! Rebuilds the indexes of a sealed segment if they are missing or wrong.
//!
//! Called by `lookup`, `corrupt_lookup` and `timestamps`.

use crate::error::StorageError;
use crate::scan::{Batches, Found};
use crate::segment::{Growth, Segment};
use crate::timestamps::corrected_header;
use std::path::Path;

/// Bytes between two entries of an index that is rebuilt: `index.interval.bytes` as shipped.
pub(crate) const INDEX_INTERVAL: u64 = 4096;

impl Segment {
    /// Whether rebuilding the indexes from the log may fix `problem`.
    pub(crate) fn blames_index(&self, problem: &StorageError) -> bool {
        let path = match problem {
            StorageError::Corrupt { path, .. } => path,
            StorageError::Io { path, .. } if problem.is_not_found() => path,
            _ => return false,
        };
        !self.offsets.is_growing() && *path != self.log.path()
    }

    /// Rebuilds both indexes from the verified batches of a sealed segment.
    pub(crate) fn rebuild_indexes(&self, problem: &StorageError) -> Result<(), StorageError> {
        let _alone = self.rebuilding.lock();
        let scratch = Self::with(self.log.disk(), Path::new(""), self.base, 0, true);
        let mut growth = Growth::default();
        let range = self.base..self.end_offset();
        // The bytes that this reads are verified only for this rebuild, not for other readers.
        self.verified.mark_unverified(0..u64::MAX);
        let mut batches = Batches::new(&self.log, 0, self.size(), range)?;
        tracing::warn!(%problem, "rebuilding the indexes of {}", self.log.path().display());
        loop {
            match batches.next_batch()? {
                Found::Batch(position, batch) => {
                    scratch.index(&mut growth, &corrected_header(&batch), position, INDEX_INTERVAL);
                }
                Found::Bad(problem) => {
                    let what = format!("the indexes cannot be rebuilt: {problem}");
                    return Err(StorageError::corrupt(self.log.path(), what));
                }
                Found::Old(magic) => return Err(self.is_old(magic)),
                Found::Zeros | Found::End => break,
            }
        }
        scratch.push_time(growth.largest);
        self.offsets.replace(&scratch.offsets.entries()?)?;
        self.times.replace(&scratch.times.entries()?)
    }
}
