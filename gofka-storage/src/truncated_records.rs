//! Keeps records that are about to be truncated although they may have been acknowledged.
//!
//! The bytes are copied into one file beside the log, `OFFSET.NUMBER.truncated`, which has the
//! format of a segment. Only the removal of the partition's directory removes it. Called by
//! followers before they truncate, and by `recovery` before it truncates synced bytes.

use std::fs::File;
use std::io::IoSlice;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use gofka_core::ids::Offset;

use crate::disk::{self, Disk};
use crate::error::StorageError;
use crate::log::Log;
use crate::names;
use crate::segment::Segment;

const CHUNK_BYTES: u64 = 1 << 20;

/// The end of a log: `segments` without the first `position` bytes of the first one.
pub(crate) struct LogTail<'a> {
    /// The first offset that the log loses.
    pub(crate) offset: Offset,
    pub(crate) segments: &'a [Arc<Segment>],
    pub(crate) position: u64,
}

/// Has `write` fill a new file in `dir` with batches from `offset` on, and syncs the file.
pub(crate) fn keep(
    disk: &Disk,
    dir: &Path,
    offset: Offset,
    write: impl FnOnce(&File, &Path) -> Result<(), StorageError>,
) -> Result<(), StorageError> {
    let path = unused_path(dir, offset);
    // Recovery removes a temporary file that a crash has left.
    let temporary = path.with_extension("tmp");
    disk.remove(&temporary)?;
    let file = disk.open(&temporary, true)?;
    if let Err(error) = write(&file, &temporary).and_then(|()| disk.sync_file(&file, &temporary)) {
        disk.remove(&temporary)?;
        return Err(error);
    }
    disk.rename(&temporary, &path)?;
    disk.sync_dir(dir)?;
    disk.kept_truncations.fetch_add(1, Ordering::Relaxed);
    tracing::error!(file = %path.display(), %offset,
        "this replica is truncating records that may have been acknowledged. They were saved to a \
         file: read it with `gofka log dump FILE --records`, and then delete it");
    Ok(())
}

fn unused_path(dir: &Path, offset: Offset) -> PathBuf {
    let path = |number| dir.join(names::file(offset, &format!("{number}.truncated")));
    (1..u32::MAX).map(path).find(|path| !path.exists()).unwrap_or_else(|| path(0))
}

impl LogTail<'_> {
    /// Copies the tail into a new file in `dir`, and syncs the file.
    pub(crate) fn keep(&self, disk: &Disk, dir: &Path) -> Result<(), StorageError> {
        keep(disk, dir, self.offset, |file, path| self.copy(disk, file, path))
    }

    fn copy(&self, disk: &Disk, target: &File, path: &Path) -> Result<(), StorageError> {
        let (mut position, mut written) = (self.position, 0);
        for segment in self.segments {
            let source = segment.log.file()?;
            while position < segment.size() {
                let length = CHUNK_BYTES.min(segment.size() - position);
                let bytes = disk::read_at(&source, position, length as usize)
                    .map_err(|error| StorageError::io(segment.log.path(), error))?;
                disk.write_at(target, path, &mut [IoSlice::new(&bytes)], written)?;
                written += bytes.len() as u64;
                position += length;
            }
            position = 0;
        }
        Ok(())
    }
}

impl Log {
    /// Keeps all batches from the one that holds `from`. Does nothing if there are none.
    pub(crate) fn keep_from(&self, from: Offset) -> Result<(), StorageError> {
        let _alone = self.abort_compaction();
        self.check_usable()?;
        let from = from.max(self.log_start_offset());
        let segments = self.segments.read().clone();
        let first = segments.partition_point(|segment| segment.base <= from).saturating_sub(1);
        for (index, segment) in segments.iter().enumerate().skip(first) {
            let Some(batch) = segment.locate(from.max(segment.base))? else { continue };
            let (offset, position) = (batch.header.base_offset, batch.position);
            let tail = LogTail { offset, segments: &segments[index..], position };
            let kept = tail.keep(self.health.disk(), &self.dir);
            return kept.map_err(|error| self.health.judge_write(error));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
