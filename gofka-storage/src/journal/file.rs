//! One of the two files of a journal, and the logs that rely on it.

use std::collections::HashMap;
use std::fs::File;
use std::io::IoSlice;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use gofka_core::ids::Uuid;

use super::entry;
use super::file_header::{FILE_HEADER_BYTES, FileHeader};
use crate::error::StorageError;
use crate::group_commit::sync_together;
use crate::health::DirHealth;
use crate::log::Log;

/// From so many logs on, one sync of their file system is cheaper (ADR 5).
const LOGS_TOGETHER_MIN: usize = 64;
/// A file grows by a quarter of its size, within these bounds.
const GROWTH_BYTES_MIN: u64 = 64 << 10;
const GROWTH_BYTES_MAX: u64 = 512 << 10;

/// All positions and lengths exclude the file's header.
#[derive(Debug)]
pub(super) struct JournalFile {
    path: PathBuf,
    /// Open while `meta.properties` names the journal.
    file: Option<File>,
    /// As it was last written.
    header: FileHeader,
    /// Where the synced entries end.
    pub(super) used: u64,
    /// The size of the file.
    pub(super) size: u64,
    /// Its size at the last sync.
    synced_size: u64,
    /// Everything below was written since the last [`Self::trim`].
    overwritten: u64,
    /// The logs that may have entries, by address. Each counts this in [`Log::journal_files`].
    logs: HashMap<usize, Weak<Log>>,
}

impl JournalFile {
    pub(super) fn new(path: PathBuf) -> Self {
        Self {
            path,
            file: None,
            header: FileHeader::default(),
            used: 0,
            size: 0,
            synced_size: 0,
            overwritten: 0,
            logs: HashMap::new(),
        }
    }

    /// Creates and syncs the file, which must not exist. The caller syncs its name.
    pub(super) fn create(
        &mut self,
        health: &DirHealth,
        journal_id: u64,
    ) -> Result<(), StorageError> {
        self.file = Some(health.disk().open(&self.path, true)?);
        let header = FileHeader { journal_id, generation: random_id(), used: 0, size: 0 };
        self.write_header(health, header)?;
        self.sync(health)
    }

    pub(super) const fn is_open(&self) -> bool {
        self.file.is_some()
    }

    /// Whether it has had no entry since the last [`Self::trim`].
    pub(super) fn is_idle(&self) -> bool {
        self.is_empty() && self.overwritten == 0
    }

    /// The tag of the entry at `position` in the next commit.
    pub(super) const fn tag(&self, position: u64) -> u64 {
        let generation = self.header.generation;
        if position == self.used { entry::commit_tag(generation, position) } else { generation }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.logs.is_empty()
    }

    pub(super) fn log_count(&self) -> usize {
        self.logs.len()
    }

    /// Prepares for an entry of `log`.
    pub(super) fn add(&mut self, log: &Arc<Log>) {
        self.logs.entry(Arc::as_ptr(log).addr()).or_insert_with(|| {
            log.journal_files.fetch_add(1, Ordering::AcqRel);
            Arc::downgrade(log)
        });
    }

    pub(super) fn write(
        &mut self,
        health: &DirHealth,
        position: u64,
        bytes: &[u8],
    ) -> Result<(), StorageError> {
        self.write_at(health, FILE_HEADER_BYTES as u64 + position, bytes)?;
        self.size = self.size.max(position + bytes.len() as u64);
        Ok(())
    }

    /// Extends the file, so that the next commits only overwrite it. The sync of a longer file also
    /// waits for the file system's own journal, which takes a second flush of the drive.
    pub(super) fn add_zeros(
        &mut self,
        health: &DirHealth,
        size_max: u64,
    ) -> Result<(), StorageError> {
        let wanted = (self.size / 4).clamp(GROWTH_BYTES_MIN, GROWTH_BYTES_MAX);
        let length = wanted.min(size_max.saturating_sub(self.size));
        self.write(health, self.size, &vec![0; length as usize])
    }

    fn write_header(&mut self, health: &DirHealth, header: FileHeader) -> Result<(), StorageError> {
        self.write_at(health, 0, &header.to_bytes())?;
        self.header = header;
        Ok(())
    }

    fn write_at(&self, health: &DirHealth, at: u64, bytes: &[u8]) -> Result<(), StorageError> {
        let file = self.file.as_ref().ok_or(StorageError::Closed)?;
        let written = health.disk().write_at(file, &self.path, &mut [IoSlice::new(bytes)], at);
        written.map_err(|error| health.judge_write(error))
    }

    /// Syncs the entries that were written up to `end`. The header is written only if the file has
    /// grown, so a steady load does not pay for it.
    pub(super) fn commit(&mut self, health: &DirHealth, end: u64) -> Result<(), StorageError> {
        if self.header.size < self.synced_size {
            let header = FileHeader { used: self.used, size: self.synced_size, ..self.header };
            self.write_header(health, header)?;
        }
        self.sync(health)?;
        self.used = end;
        self.overwritten = self.overwritten.max(end);
        Ok(())
    }

    fn sync(&mut self, health: &DirHealth) -> Result<(), StorageError> {
        let Some(file) = &self.file else { return Ok(()) };
        let synced = health.disk().sync_file(file, &self.path).and_then(|()| health.confirm_sync());
        synced.map_err(|error| health.judge_sync(error))?;
        self.synced_size = self.size;
        Ok(())
    }

    /// Syncs the segments of its logs, and then makes its entries invalid on the disk. After an
    /// error that leaves the directory online, the call can be repeated.
    pub(super) fn clear(&mut self, health: &DirHealth) -> Result<(), StorageError> {
        if self.is_empty() {
            return Ok(());
        }
        health.check()?;
        let logs: Vec<Arc<Log>> = self.logs.values().filter_map(Weak::upgrade).collect();
        let results = if logs.len() < LOGS_TOGETHER_MIN {
            logs.iter().map(|log| log.sync()).collect()
        } else {
            sync_together(&logs.iter().map(Arc::as_ref).collect::<Vec<_>>())
        };
        for (log, result) in logs.iter().zip(results) {
            match result {
                Err(StorageError::Closed) => log.sync_unless_deleted()?,
                other => drop(other?),
            }
        }
        self.invalidate(health)?;
        for log in logs {
            log.journal_files.fetch_sub(1, Ordering::AcqRel);
        }
        (self.logs, self.used) = (HashMap::new(), 0);
        Ok(())
    }

    /// The file keeps its blocks while there is plenty of space, because a sync of overwritten
    /// blocks has no metadata to write.
    fn invalidate(&mut self, health: &DirHealth) -> Result<(), StorageError> {
        if !self.is_open() {
            return Ok(());
        }
        // Records in older entries must not be able to imitate an entry.
        let generation = random_id();
        let header = FileHeader { generation, used: 0, size: self.synced_size, ..self.header };
        self.write_header(health, header)?;
        self.sync(health)?;
        if !health.space().has_plenty(health.path(), self.size) {
            self.shorten(health, 0)?;
        }
        Ok(())
    }

    /// Clears the file, and cuts off the bytes that were written before the previous call.
    pub(super) fn trim(&mut self, health: &DirHealth) -> Result<(), StorageError> {
        self.clear(health)?;
        self.shorten(health, self.overwritten.min(self.size))?;
        self.overwritten = 0;
        Ok(())
    }

    /// The file has no valid entries. A failed write may have made it longer than `self.size`.
    fn shorten(&mut self, health: &DirHealth, size: u64) -> Result<(), StorageError> {
        if size < self.header.size {
            // First, or the file would look incomplete after a power loss.
            self.write_header(health, FileHeader { size, ..self.header })?;
            self.sync(health)?;
        }
        let Some(file) = &self.file else { return Ok(()) };
        let shortened = health.disk().set_len(file, &self.path, FILE_HEADER_BYTES as u64 + size);
        shortened.map_err(|error| health.judge_write(error))?;
        self.size = size;
        self.sync(health)
    }

    /// Forgets the file, which is about to be removed. All its logs are synced.
    pub(super) fn close(&mut self) {
        *self = Self::new(std::mem::take(&mut self.path));
    }
}

/// Never 0, because it includes the variant bits of a UUID.
pub(super) fn random_id() -> u64 {
    Uuid::new_v4().as_u64_pair().1
}
