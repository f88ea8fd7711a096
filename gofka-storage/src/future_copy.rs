//! The copy of a log's files that grows in another directory while the log is written (KIP-113).
//!
//! Called by `dirs/future_logs.rs`, one call at a time. Compaction, truncation and repairs make new
//! segments, so what was copied of a segment is valid while the log has that very segment. A batch
//! whose offset was corrected meanwhile is corrected again in the copy.
//! All that is written here is synced at once.

use crate::disk::{self, Disk};
use crate::error::StorageError;
use crate::log::{Log, Writer};
use crate::names;
use crate::segment::Segment;
use gofka_core::ids::Offset;
use std::collections::BTreeMap;
use std::io::IoSlice;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Bytes that are in memory at once.
const CHUNK_BYTES: u64 = 1 << 20;
/// The size that the small files beside a segment count as, for their syncs.
const BESIDE_BYTES: u64 = 64 << 10;
const BESIDE: [&str; 4] = [names::INDEX, names::TIME_INDEX, names::TXN_INDEX, names::SNAPSHOT];

/// Why a copy cannot continue, and which side has failed.
#[derive(Debug)]
pub(crate) enum Failure {
    Source(StorageError),
    Target(StorageError),
    /// The source has failed, and may have given the log up: the copy has to stay.
    Undecided(StorageError),
}

impl From<StorageError> for Failure {
    fn from(error: StorageError) -> Self {
        Self::Target(error)
    }
}

#[derive(Debug)]
struct Copied {
    segment: Arc<Segment>,
    bytes: u64,
    /// It is sealed, and the files beside it are copied, too.
    is_whole: bool,
}

#[derive(Debug)]
pub(crate) struct FutureCopy {
    pub(crate) folder: PathBuf,
    disk: Arc<Disk>,
    segments: BTreeMap<Offset, Copied>,
}

impl FutureCopy {
    /// Nothing is in `folder` yet.
    pub(crate) fn new(folder: PathBuf, disk: Arc<Disk>) -> Self {
        Self { folder, disk, segments: BTreeMap::new() }
    }

    /// Its bytes, and an offset below which it lacks nothing.
    pub(crate) fn progress(&self) -> (u64, Option<Offset>) {
        let bytes = self.segments.values().map(|copied| copied.bytes).sum();
        let lacking = self.segments.values().find(|copied| !copied.is_whole);
        (bytes, lacking.or(self.segments.values().last()).map(|copied| copied.segment.base))
    }

    /// Copies what it lacks of `segments`, which the log had while its writer was paused, and takes
    /// the bytes off `budget`. Returns whether it has caught up with them.
    pub(crate) fn catch_up(
        &mut self,
        log: &Log,
        segments: &[Arc<Segment>],
        budget: &mut u64,
    ) -> Result<bool, Failure> {
        self.drop_all_but(segments)?;
        for (at, segment) in segments.iter().enumerate() {
            match self.copy(log, segment, at + 1 < segments.len(), budget) {
                Ok(true) => {}
                // Reading the list waits for a thread that is about to retire the segment.
                Err(Failure::Source(_)) if log.all_segments().is_empty() => return Ok(false),
                Err(Failure::Source(_)) if segment.check_present().is_err() => return Ok(false),
                other => return other,
            }
        }
        Ok(true)
    }

    fn drop_all_but(&mut self, segments: &[Arc<Segment>]) -> Result<(), StorageError> {
        let is_gone = |copied: &&Copied| {
            let found = segments.binary_search_by_key(&copied.segment.base, |segment| segment.base);
            !found.is_ok_and(|at| Arc::ptr_eq(&segments[at], &copied.segment))
        };
        let gone: Vec<_> =
            self.segments.values().filter(is_gone).map(|it| it.segment.base).collect();
        for base in gone {
            self.segments.remove(&base);
            for extension in BESIDE.into_iter().chain([names::LOG]) {
                self.disk.remove(&self.folder.join(names::file(base, extension)))?;
            }
        }
        Ok(())
    }

    fn copy(
        &mut self,
        log: &Log,
        segment: &Arc<Segment>,
        is_sealed: bool,
        budget: &mut u64,
    ) -> Result<bool, Failure> {
        let size = segment.size();
        let known = self.segments.get(&segment.base);
        if known.is_some_and(|it| it.is_whole || !is_sealed && it.bytes == size) {
            return Ok(true);
        }
        if *budget == 0 {
            return Ok(false);
        }
        let new = || Copied { segment: Arc::clone(segment), bytes: 0, is_whole: false };
        let copied = self.segments.entry(segment.base).or_insert_with(new);
        let path = self.folder.join(names::file(segment.base, names::LOG));
        let file = self.disk.open(&path, true)?;
        let source = segment.log.file().map_err(Failure::Source)?;
        let unreadable = |error| Failure::Source(StorageError::io(segment.log.path(), error));
        while copied.bytes < size && *budget > 0 {
            let length = (size - copied.bytes).min(CHUNK_BYTES).min(*budget);
            // The bytes that this reads into the page cache are not verified.
            segment.verified.mark_unverified(copied.bytes..copied.bytes + length);
            let bytes =
                disk::read_at(&source, copied.bytes, length as usize).map_err(unreadable)?;
            if bytes.len() as u64 != length {
                return Err(unreadable(std::io::ErrorKind::UnexpectedEof.into()));
            }
            self.disk.write_at(&file, &path, &mut [IoSlice::new(&bytes)], copied.bytes)?;
            copied.bytes += length;
            *budget -= length;
        }
        // Retention goes by it where records have no time.
        let modified = source.metadata().and_then(|it| it.modified()).map_err(unreadable)?;
        let _ = file.set_modified(modified);
        self.disk.sync_file(&file, &path)?;
        if copied.bytes == size && is_sealed {
            copy_beside(&self.disk, [&log.dir, &self.folder], segment.base, &BESIDE)?;
            copied.is_whole = true;
            *budget = budget.saturating_sub(BESIDE_BYTES);
        }
        Ok(copied.bytes == size)
    }

    /// Copies the rest, and writes the other files of a closed log. Nothing is written to the log's
    /// own directory, which may be full.
    pub(crate) fn complete(&mut self, log: &Log, writer: &Writer) -> Result<(), Failure> {
        let segments = log.all_segments();
        if !self.catch_up(log, &segments, &mut { u64::MAX })? {
            return Err(Failure::Source(StorageError::Closed));
        }
        let (disk, folder) = (&self.disk, &self.folder);
        let mut manifest = log.to_manifest(log.log_end_offset());
        if let Some(active) = segments.last() {
            copy_beside(
                disk,
                [&log.dir, folder],
                active.base,
                &[names::TXN_INDEX, names::SNAPSHOT],
            )?;
            let copy = Segment::with(disk, folder, active.base, active.size(), true);
            copy.offsets.restart(active.offsets.entries().map_err(Failure::Source)?);
            copy.times.restart(active.times.entries().map_err(Failure::Source)?);
            copy.write_indexes(&writer.growth)?;
            manifest.active_indexes = Some(copy.index_checksum()?);
            [copy.offsets.slot(), copy.times.slot()].iter().try_for_each(|slot| slot.sync())?;
            copy.retire();
            let snapshot = folder.join(names::file(log.log_end_offset(), names::SNAPSHOT));
            write_synced(disk, &snapshot, &writer.producers.to_snapshot())?;
        }
        let epochs = log.epochs.read().clone();
        epochs.store(disk, &folder.join(names::LEADER_EPOCHS), true)?;
        if log.needs_manifest() {
            write_synced(disk, &folder.join(names::MANIFEST), &manifest.encode())?;
        }
        Ok(disk.sync_dir(folder)?)
    }
}

fn copy_beside(
    disk: &Disk,
    [from, to]: [&Path; 2],
    base: Offset,
    extensions: &[&str],
) -> Result<(), Failure> {
    for name in extensions.iter().map(|extension| names::file(base, extension)) {
        if let Some(bytes) = disk::read_file(&from.join(&name)).map_err(Failure::Source)? {
            write_synced(disk, &to.join(name), &bytes)?;
        }
    }
    Ok(())
}

pub(crate) fn write_synced(disk: &Disk, path: &Path, bytes: &[u8]) -> Result<(), StorageError> {
    disk.remove(path)?;
    let file = disk.open(path, true)?;
    if !bytes.is_empty() {
        disk.write_at(&file, path, &mut [IoSlice::new(bytes)], 0)?;
    }
    disk.sync_file(&file, path)
}
