//! One of the two files of a journal, and the logs that rely on it.

use std::collections::HashMap;
use std::fs::File;
use std::io::IoSlice;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use gofka_core::ids::Uuid;

use super::entry::HEADER_BYTES;
use crate::error::StorageError;
use crate::group_commit::sync_together;
use crate::health::DirHealth;
use crate::log::Log;

/// From so many logs on, one sync of their file system is cheaper (ADR 5).
const LOGS_TOGETHER_MIN: usize = 64;

#[derive(Debug)]
pub(super) struct JournalFile {
    path: PathBuf,
    /// Open from its first use on, when its name is synced.
    file: Option<File>,
    pub(super) generation: u64,
    /// Where the synced entries end.
    pub(super) used: u64,
    /// The size of the file.
    pub(super) size: u64,
    /// The logs that may have entries, by address. Each counts this in [`Log::journal_files`].
    logs: HashMap<usize, Weak<Log>>,
}

impl JournalFile {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, file: None, generation: 0, used: 0, size: 0, logs: HashMap::new() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.logs.is_empty()
    }

    /// Prepares for an entry of `log`.
    pub(super) fn add(&mut self, log: &Arc<Log>) {
        if self.logs.is_empty() {
            // Records in older entries must not be able to imitate an entry.
            self.generation = Uuid::new_v4().as_u64_pair().1;
        }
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
        let disk = health.disk();
        let file = if let Some(file) = &self.file {
            file
        } else {
            let file = disk.open(&self.path, true).map_err(|error| health.judge_write(error))?;
            disk.sync_dir(health.path()).map_err(|error| health.judge_sync(error))?;
            self.file.insert(file)
        };
        let written = disk.write_at(file, &self.path, &mut [IoSlice::new(bytes)], position);
        written.map_err(|error| health.judge_write(error))?;
        self.size = self.size.max(position + bytes.len() as u64);
        Ok(())
    }

    pub(super) fn sync(&self, health: &DirHealth) -> Result<(), StorageError> {
        let Some(file) = &self.file else { return Ok(()) };
        let synced = health.disk().sync_file(file, &self.path).and_then(|()| health.confirm_sync());
        synced.map_err(|error| health.judge_sync(error))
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
        let Some(file) = &self.file else { return Ok(()) };
        if health.space().has_plenty(health.path(), self.size) {
            self.write(health, 0, &[0; HEADER_BYTES])?;
        } else {
            let emptied = health.disk().set_len(file, &self.path, 0);
            emptied.map_err(|error| health.judge_write(error))?;
            self.size = 0;
        }
        self.sync(health)
    }

    /// Forgets the file, which is cleared and about to be removed.
    pub(super) fn close(&mut self) {
        (self.file, self.size) = (None, 0);
    }
}
