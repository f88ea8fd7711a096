//! Reads the journal that a process has left, and completes segments from it.
//!
//! Called by `dirs` and `recovery`. The journal only continues a segment where its valid
//! batches end, and only with the next offset. So a journal that does not belong to the segments,
//! for example after a copy of a running node, overwrites no record.

use std::collections::{HashMap, hash_map};
use std::io::IoSlice;
use std::path::Path;

use gofka_core::ids::{Offset, PartitionIndex, TopicId};
use gofka_core::record::BatchHeader;

use super::entry::Entry;
use super::marker;
use super::scan::{Damage, scan};
use crate::disk::{self, Disk};
use crate::error::StorageError;
use crate::names;
use crate::segment::Segment;
use crate::truncated_records;

/// The entries in the journal of one directory, by partition.
#[derive(Debug, Default)]
pub(crate) struct FoundJournal(HashMap<(TopicId, PartitionIndex), JournaledBatches>);

/// The entries of one log, sorted by segment and position.
#[derive(Debug, Default)]
pub(crate) struct JournaledBatches(Vec<Entry>);

/// Why the journal of a directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum JournalError {
    /// The text follows the directory's name.
    #[error(
        "was not shut down cleanly and needs its journal, but {file} {damage}, so the newest \
         acknowledged records may be missing. Nothing was changed. If this is a copy, copy the \
         original again with its hidden files (cp -a DIR/. NEW). If the journal is lost for good, \
         delete the line that begins with `{prefix}` from meta.properties and start the node: \
         replicas then fetch those records from the other nodes, which should be running, and \
         partitions without another replica lose them",
        prefix = marker::PREFIX
    )]
    Damaged { file: &'static str, damage: Damage },
    #[error(transparent)]
    Unreadable(#[from] StorageError),
}

impl FoundJournal {
    /// Changes nothing. No broker may be using the directory.
    pub(crate) fn read(root: &Path) -> Result<Self, JournalError> {
        let needed_id = marker::read(root)?;
        let mut found = Self::default();
        for file in names::JOURNAL {
            let bytes = disk::read_file(&root.join(file))?;
            let (entries, damage) = scan(bytes.map(Into::into), needed_id);
            if let Some(damage) = damage {
                return Err(JournalError::Damaged { file, damage });
            }
            for entry in entries {
                found.0.entry(entry.header.partition).or_default().0.push(entry);
            }
        }
        for entries in found.0.values_mut() {
            entries.0.sort_by_key(|entry| (entry.header.base, entry.header.position));
        }
        Ok(found)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The offset that each log had reached.
    pub(crate) fn end_offsets(&self) -> impl Iterator<Item = ((TopicId, PartitionIndex), Offset)> {
        self.0.iter().map(|(log, batches)| (*log, batches.end_offset()))
    }

    pub(crate) fn take(&mut self, topic: TopicId, partition: PartitionIndex) -> JournaledBatches {
        self.0.remove(&(topic, partition)).unwrap_or_default()
    }
}

impl IntoIterator for FoundJournal {
    type Item = ((TopicId, PartitionIndex), JournaledBatches);
    type IntoIter = hash_map::IntoIter<(TopicId, PartitionIndex), JournaledBatches>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

impl JournaledBatches {
    pub(crate) const NONE: &Self = &Self(Vec::new());

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn first_offset(&self) -> Option<Offset> {
        Some(BatchHeader::parse(&self.0.first()?.batches).ok()?.base_offset)
    }

    /// The offset after the last of these batches; zero if there are none.
    pub(crate) fn end_offset(&self) -> Offset {
        self.0.last().map_or(Offset::ZERO, |entry| entry.header.end)
    }

    /// Writes the batches that follow the valid ones of `segment`, which end at `position` and
    /// before the offset `next`. Returns whether there were any.
    pub(crate) fn continue_segment(
        &self,
        segment: &Segment,
        position: u64,
        next: Offset,
    ) -> Result<bool, StorageError> {
        let (mut end, mut next) = (position, next);
        for entry in self.0.iter().filter(|entry| entry.header.base == segment.base) {
            let skipped = end.checked_sub(entry.header.position);
            let Some(rest) = skipped.and_then(|at| entry.batches.get(at as usize..)) else {
                continue;
            };
            if BatchHeader::parse(rest).is_ok_and(|header| header.base_offset == next) {
                let (file, path) = (segment.log.file()?, segment.log.path());
                segment.log.disk().write_at(&file, path, &mut [IoSlice::new(rest)], end)?;
                (end, next) = (end + rest.len() as u64, entry.header.end);
            }
        }
        if end > segment.size() {
            segment.publish(end);
        }
        if end > position {
            tracing::info!(path = %segment.log.path().display(), end = %next,
                "restored the end of a segment from the journal");
        }
        Ok(end > position)
    }

    /// Saves the batches that reach past `end`, where the recovered log in `dir` ends.
    pub(crate) fn keep_after(&self, disk: &Disk, dir: &Path, end: Offset) {
        self.keep(disk, dir, |entry| entry.header.end > end);
    }

    /// Saves the batches that the segments in `dir` lack. For a log that is not recovered.
    pub(crate) fn keep_missing(&self, disk: &Disk, dir: &Path) {
        self.keep(disk, dir, |Entry { header, batches }| {
            let file = std::fs::File::open(dir.join(names::file(header.base, names::LOG)));
            let found = file.and_then(|file| disk::read_at(&file, header.position, batches.len()));
            !found.is_ok_and(|found| found == *batches)
        });
    }

    /// A failure does not stop the start, as with a corrupt end of a log.
    fn keep(&self, disk: &Disk, dir: &Path, is_lost: impl Fn(&Entry) -> bool) {
        let lost = self.0.iter().filter(|entry| is_lost(entry));
        let bytes: Vec<u8> = lost.flat_map(|entry| entry.batches.iter().copied()).collect();
        let Ok(first) = BatchHeader::parse(&bytes) else { return };
        let kept = truncated_records::keep(disk, dir, first.base_offset, |file, path| {
            disk.write_at(file, path, &mut [IoSlice::new(&bytes)], 0)
        });
        if let Err(error) = kept {
            tracing::error!(dir = %dir.display(), %error,
                "the journal has records that do not continue this log, and they could not be \
                 saved");
        }
    }
}
