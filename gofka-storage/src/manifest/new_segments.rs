//! `.gofka_new_segments`: the first batch of each segment that the segment list lacks so far.
//!
//! An append adds the entry before it writes that batch, and a checkpoint removes it. The file is
//! never synced, so after a power loss an entry can describe a segment that was truncated.
//!
//! ```text
//! 0 topic ID | 16 partition i32 | 20 base offset i64 | 28 CRC of the batch u32 | 32 CRC-32C u32
//! ```

use std::collections::HashMap;
use std::io::IoSlice;
use std::path::Path;
use std::sync::Arc;

use bytes::{Buf, BufMut};
use gofka_core::ids::{Offset, PartitionIndex, TopicId, Uuid};

use crate::disk::{self, Disk, FileSlot};
use crate::error::StorageError;
use crate::log::Log;
use crate::names;

const ENTRY_BYTES: usize = 36;

type LogId = (TopicId, PartitionIndex);

/// One entry.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NewSegment {
    pub(crate) base: Offset,
    pub(crate) first_crc: u32,
}

/// The entries of each log, oldest first.
pub(crate) type NewLogs = HashMap<LogId, Vec<NewSegment>>;

/// The file of one log directory.
#[derive(Debug)]
pub(crate) struct NewSegments {
    file: Arc<FileSlot>,
    size: u64,
    entries: NewLogs,
    /// The logs that the last checkpoint did not include. They are new, or deleted.
    missed: Vec<LogId>,
}

impl NewSegments {
    pub(crate) fn new(disk: &Arc<Disk>, root: &Path) -> Self {
        let file = FileSlot::new(disk, root.join(names::NEW_SEGMENTS));
        Self { file, size: 0, entries: NewLogs::new(), missed: Vec::new() }
    }

    /// Reads the entries of the last process, and keeps them if it has `lost_no_write`.
    pub(crate) fn load(&mut self, lost_no_write: bool) -> Result<NewLogs, StorageError> {
        let Some(bytes) = disk::read_file(self.file.path())? else { return Ok(NewLogs::new()) };

        let mut found = NewLogs::new();
        let mut size = 0;
        for (log, segment) in bytes.chunks_exact(ENTRY_BYTES).map_while(decode) {
            found.entry(log).or_default().push(segment);
            size += ENTRY_BYTES;
        }
        // A corrupt entry may have replaced an earlier one.
        if bytes.len() - size >= ENTRY_BYTES {
            found.clear();
        }

        if lost_no_write && !found.is_empty() {
            self.size = size as u64;
            self.entries.clone_from(&found);
        } else {
            self.file.disk().remove(self.file.path())?;
        }
        Ok(found)
    }

    /// Notes the batch that `log` is about to write to an empty segment.
    pub(crate) fn add(&mut self, log: &Log, segment: NewSegment) -> Result<(), StorageError> {
        let id = (log.topic_id, log.partition.partition);
        self.append(&encode(id, segment))?;

        self.entries.entry(id).or_default().push(segment);
        Ok(())
    }

    /// Removes the entries below the stored recovery point that comes with each log.
    pub(crate) fn remove_listed<'a>(
        &mut self,
        logs: impl Iterator<Item = (&'a Arc<Log>, Offset)>,
    ) -> Result<(), StorageError> {
        if self.size == 0 {
            return Ok(());
        }

        let mut unseen = std::mem::take(&mut self.entries);
        for (log, recovery_point) in logs {
            let id = (log.topic_id, log.partition.partition);
            let Some(mut segments) = unseen.remove(&id) else { continue };

            segments.retain(|segment| segment.base >= recovery_point);
            if !segments.is_empty() {
                self.entries.insert(id, segments);
            }
        }

        for id in &self.missed {
            unseen.remove(id);
        }
        self.missed = unseen.keys().copied().collect();
        self.entries.extend(unseen);

        match self.rewrite() {
            Err(StorageError::Full { .. }) => Ok(()),
            other => other,
        }
    }

    fn rewrite(&mut self) -> Result<(), StorageError> {
        let mut bytes = Vec::new();
        for (id, segments) in &self.entries {
            bytes.extend(segments.iter().flat_map(|segment| encode(*id, *segment)));
        }
        if bytes.len() as u64 == self.size {
            return Ok(());
        }

        self.file.close();
        self.file.disk().remove(self.file.path())?;
        self.size = 0;

        if bytes.is_empty() {
            return Ok(());
        }
        // A part of the entries could lack the one that replaces another.
        let written = self.append(&bytes);
        if written.is_err() {
            self.file.close();
            self.file.disk().remove(self.file.path())?;
        }
        written
    }

    fn append(&mut self, bytes: &[u8]) -> Result<(), StorageError> {
        let file = self.file.file_or_create()?;
        let slices = &mut [IoSlice::new(bytes)];
        self.file.disk().write_at(&file, self.file.path(), slices, self.size)?;

        self.size += bytes.len() as u64;
        Ok(())
    }
}

fn encode((topic, partition): LogId, segment: NewSegment) -> Vec<u8> {
    let mut entry = Vec::with_capacity(ENTRY_BYTES);
    entry.put_u128(topic.0.as_u128());
    entry.put_i32(partition.0);
    entry.put_i64(segment.base.0);
    entry.put_u32(segment.first_crc);

    entry.put_u32(crc32c::crc32c(&entry));
    entry
}

/// `None` if the entry is corrupt.
fn decode(entry: &[u8]) -> Option<(LogId, NewSegment)> {
    let (mut fields, checksum) = entry.split_last_chunk()?;
    if crc32c::crc32c(fields) != u32::from_be_bytes(*checksum) {
        return None;
    }

    let topic = TopicId(Uuid::from_u128(fields.get_u128()));
    let partition = PartitionIndex(fields.get_i32());
    let segment = NewSegment { base: Offset(fields.get_i64()), first_crc: fields.get_u32() };
    Some(((topic, partition), segment))
}
