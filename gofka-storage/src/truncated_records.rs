//! Keeps records that are about to be truncated although they may have been acknowledged.
//!
//! The bytes are copied into one file beside the log, `OFFSET.NUMBER.truncated`, which has the
//! format of a segment. Only the removal of the partition's directory removes it. Called by
//! followers before they truncate, and by `recovery` before it truncates synced bytes.

use std::fs::File;
use std::io::{self, IoSlice};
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
/// Saved files leave a tenth of the file system free, or this much if that is less.
const RESERVE_BYTES_MAX: u64 = 1 << 30;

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
    // A replica that truncates the same records again and again keeps them only once.
    let earlier = saved_files(dir)?.into_iter().filter(|(first, _)| *first == offset);
    let mut earlier = earlier.map(|(_, earlier)| earlier);
    let path = match earlier.find(|earlier| is_one_a_prefix(earlier, &file).unwrap_or(false)) {
        Some(earlier) if size_of_file(&earlier) >= size_of_file(&temporary) => {
            disk.remove(&temporary)?;
            earlier
        }
        earlier => {
            let path = earlier.unwrap_or(path);
            disk.rename(&temporary, &path)?;
            path
        }
    };
    disk.sync_dir(dir)?;
    disk.kept_truncations.fetch_add(1, Ordering::Relaxed);
    tracing::error!(file = %path.display(), %offset,
        "this replica's log cannot keep records that may have been acknowledged. They were saved \
         to a file: read it with `gofka log dump FILE --records`, and then delete it");
    Ok(())
}

/// Renames the file of `segment` to a saved file, and returns its new path.
pub(crate) fn set_aside(segment: &Segment, dir: &Path) -> Result<PathBuf, StorageError> {
    let disk = segment.log.disk();
    let path = unused_path(dir, segment.base);

    segment.retire();
    disk.rename(segment.log.path(), &path)?;
    disk.sync_dir(dir)?;
    disk.kept_truncations.fetch_add(1, Ordering::Relaxed);
    Ok(path)
}

/// The saved files in `dir`, each with its first offset.
fn saved_files(dir: &Path) -> Result<Vec<(Offset, PathBuf)>, StorageError> {
    let mut saved = Vec::new();
    for name in disk::list(dir)? {
        if let Some((offset, extension)) = names::parse_file(&name)
            && extension.ends_with(".truncated")
        {
            saved.push((offset, dir.join(&name)));
        }
    }

    Ok(saved)
}

fn size_of_file(path: &Path) -> u64 {
    path.metadata().map_or(0, |metadata| metadata.len())
}

/// Whether the longer of the two files begins with the shorter one.
fn is_one_a_prefix(one: &Path, other: &File) -> io::Result<bool> {
    let one = File::open(one)?;
    let size = one.metadata()?.len().min(other.metadata()?.len());

    for position in (0..size).step_by(CHUNK_BYTES as usize) {
        let length = CHUNK_BYTES.min(size - position) as usize;
        if disk::read_at(&one, position, length)? != disk::read_at(other, position, length)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Fails unless `bytes` more leave enough free space: as much as the log's saved files take, and a
/// reserve for the other logs.
fn check_room(dir: &Path, bytes: u64) -> Result<(), StorageError> {
    let Some(stat) = rustix::fs::statvfs(dir).ok().filter(|stat| stat.f_blocks > 0) else {
        return Ok(());
    };
    let free = stat.f_bavail.saturating_mul(stat.f_frsize);
    let reserve = (stat.f_blocks.saturating_mul(stat.f_frsize) / 10).min(RESERVE_BYTES_MAX);
    let saved: u64 = saved_files(dir)?.iter().map(|(_, path)| size_of_file(path)).sum();

    if free.saturating_sub(bytes) < reserve.max(saved + bytes) {
        return Err(StorageError::Full { path: dir.join("*.truncated") });
    }
    Ok(())
}

fn unused_path(dir: &Path, offset: Offset) -> PathBuf {
    let path = |number| dir.join(names::file(offset, &format!("{number}.truncated")));
    (1..u32::MAX).map(path).find(|path| !path.exists()).unwrap_or_else(|| path(0))
}

impl LogTail<'_> {
    /// Copies the tail into a new file in `dir`, and syncs the file.
    pub(crate) fn keep(&self, disk: &Disk, dir: &Path) -> Result<(), StorageError> {
        let size = self.segments.iter().map(|segment| segment.size()).sum::<u64>();
        check_room(dir, size.saturating_sub(self.position))?;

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
            let Some(position) = segment.end_position_before(from.max(segment.base))? else {
                continue;
            };
            let offset =
                segment.locate(from).ok().flatten().map_or(from, |batch| batch.header.base_offset);
            let tail = LogTail { offset, segments: &segments[index..], position };
            let kept = tail.keep(self.health.disk(), &self.dir);
            return kept.map_err(|error| self.health.judge_write(error));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
