//! `.gofka_new_segments`: the first batch of each segment that the segment list lacks so far.
//!
//! An append adds the entry after it has written that batch, and a checkpoint removes it. The file
//! is never synced, so after a power loss an entry can describe a segment that was truncated. A
//! negative base offset `!offset` cancels the log's earlier entries from `offset` on.
//!
//! The file stays when it is empty, so a missing file shows that its entries are unknown.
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

pub(crate) type LogId = (TopicId, PartitionIndex);

/// One entry.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NewSegment {
    pub(crate) base: Offset,
    pub(crate) first_crc: u32,
}

/// The offset that a log has reached at least, if it has written to these segments.
pub(crate) fn end_of_new(segments: &[NewSegment]) -> Option<Offset> {
    segments.iter().map(|segment| segment.base.plus(1)).max()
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
    /// The last process has left no file, or a corrupt one.
    was_lost: bool,
}

impl NewSegments {
    pub(crate) fn new(disk: &Arc<Disk>, root: &Path) -> Self {
        let file = FileSlot::new(disk, root.join(names::NEW_SEGMENTS));
        Self { file, size: 0, entries: NewLogs::new(), missed: Vec::new(), was_lost: false }
    }

    /// Reads the entries of the last process, and keeps them if they `are_right`.
    pub(crate) fn load(&mut self, are_right: bool) -> Result<NewLogs, StorageError> {
        let Some(bytes) = disk::read_file(self.file.path())? else {
            self.was_lost = true;
            return self.create_file().map(|()| NewLogs::new());
        };

        let mut found = NewLogs::new();
        let mut size = 0;
        for (log, segment) in bytes.chunks_exact(ENTRY_BYTES).map_while(decode) {
            let segments = found.entry(log).or_default();
            if segment.base < Offset::ZERO {
                segments.retain(|earlier| earlier.base.0 < !segment.base.0);
            } else {
                segments.push(segment);
            }
            size += ENTRY_BYTES;
        }
        // A corrupt entry may have replaced an earlier one.
        if bytes.len() - size >= ENTRY_BYTES {
            self.was_lost = true;
            found.clear();
        }

        if are_right && !found.is_empty() {
            self.size = size as u64;
            self.entries.clone_from(&found);
        } else if !bytes.is_empty() {
            self.clear_file()?;
        }
        Ok(found)
    }

    /// Whether [`Self::load`] could not read the entries.
    pub(crate) const fn was_lost(&self) -> bool {
        self.was_lost
    }

    /// Notes the batch that `log` has written to an empty segment.
    pub(crate) fn add(&mut self, log: &Log, segment: NewSegment) -> Result<(), StorageError> {
        let id = (log.topic_id, log.partition.partition);
        self.entries.entry(id).or_default().push(segment);

        self.append_entry(id, segment)
    }

    /// Notes that `log` is about to remove its segments from `offset` on.
    pub(crate) fn cancel_from(&mut self, log: &Log, offset: Offset) -> Result<(), StorageError> {
        let id = (log.topic_id, log.partition.partition);
        let Some(segments) = self.entries.get_mut(&id) else { return Ok(()) };
        if segments.iter().all(|segment| segment.base < offset) {
            return Ok(());
        }
        segments.retain(|segment| segment.base < offset);

        let cancellation = NewSegment { base: Offset(!offset.0.max(0)), first_crc: 0 };
        self.append_entry(id, cancellation)
    }

    /// Without space or a descriptor, the file is removed, because its entries would be outdated.
    fn append_entry(&mut self, id: LogId, segment: NewSegment) -> Result<(), StorageError> {
        match self.append(&encode(id, segment)) {
            Err(error) if error.is_transient() => self.remove_file(),
            other => other,
        }
    }

    /// Removes the entries below the stored recovery point that comes with each log, and those
    /// after its end, whose loss its manifest has by now.
    pub(crate) fn remove_listed<'a>(
        &mut self,
        logs: impl Iterator<Item = (&'a Arc<Log>, Offset)>,
    ) -> Result<(), StorageError> {
        if self.size == 0 && self.entries.is_empty() {
            return Ok(());
        }

        let mut unseen = std::mem::take(&mut self.entries);
        for (log, recovery_point) in logs {
            let id = (log.topic_id, log.partition.partition);
            let Some(mut segments) = unseen.remove(&id) else { continue };

            let unlisted = recovery_point..=log.log_end_offset();
            segments.retain(|segment| unlisted.contains(&segment.base));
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

        self.clear_file()?;
        if bytes.is_empty() {
            return Ok(());
        }
        // A part of the entries could lack the one that replaces another.
        let written = self.append(&bytes);
        if written.is_err() {
            self.remove_file()?;
        }
        written
    }

    fn create_file(&self) -> Result<(), StorageError> {
        let root = self.file.path().parent().unwrap_or(Path::new("."));

        match self.file.file_or_create().and_then(|_| self.file.disk().sync_dir(root)) {
            Err(error) if error.is_transient() => Ok(()),
            other => other,
        }
    }

    fn clear_file(&mut self) -> Result<(), StorageError> {
        let file = self.file.file_or_create();
        self.size = 0;

        match file.and_then(|file| self.file.disk().set_len(&file, self.file.path(), 0)) {
            Err(error) if error.is_transient() => self.remove_file(),
            other => other,
        }
    }

    fn remove_file(&mut self) -> Result<(), StorageError> {
        self.file.close();
        self.file.disk().remove(self.file.path())?;

        self.size = 0;
        Ok(())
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
