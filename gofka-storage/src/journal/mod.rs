//! The journal of a log directory: one sync makes new batches of many logs durable (ADR 36).
//!
//! A commit copies the batches from their segments into a journal file, and syncs only that file.
//! The segments are synced later, when the file is cleared; meanwhile commits use the other file.
//! After a power loss, recovery completes the segments from the journal (`replay`).
//!
//! **Invariants:** a log's recovery point covers only what is synced in its own files. No entry of
//! a log is valid while the log is truncated, moved or deleted ([`OutsideJournal`]). An entry is
//! written only while `meta.properties` has the `marker`, and both files exist while it does.
//!
//! Locks, in order: `spare`, `current`, then those of a log.

mod commit;
mod entry;
mod file;
mod file_header;
pub(crate) mod marker;
mod replay;
mod scan;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use file::JournalFile;
pub(crate) use replay::{FoundJournal, JournalError, JournaledBatches};

use crate::error::StorageError;
use crate::health::DirHealth;
use crate::log::Log;
use crate::names;

/// The journal of one log directory. It has files only while it is in use.
#[derive(Debug)]
pub struct Journal {
    health: Arc<DirHealth>,
    /// Held during a commit.
    current: Mutex<JournalFile>,
    /// Held while it is cleared.
    spare: Mutex<JournalFile>,
    prefers_segments: AtomicBool,
    has_medium_entries: AtomicBool,
}

impl Journal {
    pub(crate) fn new(health: &Arc<DirHealth>) -> Arc<Self> {
        let file = |name| Mutex::new(JournalFile::new(health.path().join(name)));
        let [current, spare] = names::JOURNAL.map(file);
        Arc::new(Self {
            health: Arc::clone(health),
            current,
            spare,
            prefers_segments: AtomicBool::new(false),
            has_medium_entries: AtomicBool::new(false),
        })
    }

    /// Whether commits since the last call have taken entries that preferred segments would take.
    pub fn take_has_medium_entries(&self) -> bool {
        self.has_medium_entries.swap(false, Ordering::Relaxed)
    }

    /// Whether later commits take only small entries, so that few bytes are written twice.
    pub fn prefer_segments(&self, is_preferred: bool) {
        self.prefers_segments.store(is_preferred, Ordering::Relaxed);
    }

    /// A counter of the bytes that have become durable in this directory, with or without the
    /// journal.
    pub fn durable_bytes(&self) -> u64 {
        self.health.durable_bytes()
    }

    /// The bytes in the file that the next commit appends to.
    pub fn used_bytes(&self) -> u64 {
        self.current.lock().used
    }

    /// The logs that have entries in that file.
    pub fn log_count(&self) -> usize {
        self.current.lock().log_count()
    }

    /// Whether its logs take a large share of the open files. Each keeps one until it is cleared.
    pub fn has_many_logs(&self) -> bool {
        self.log_count() >= self.health.disk().open_files_per_dir() / 4
    }

    /// Syncs the segments of all logs that have entries, and discards the entries. Commits continue
    /// meanwhile. After an error that leaves the directory online, the call has to be repeated.
    pub fn clear(&self) -> Result<(), StorageError> {
        let mut spare = self.spare.lock();
        // The last call may have failed.
        spare.clear(&self.health)?;
        {
            let mut current = self.current.lock();
            if current.is_empty() {
                return Ok(());
            }
            std::mem::swap(&mut *spare, &mut *current);
        }
        spare.clear(&self.health)
    }

    /// Clears the journal, and removes all bytes that were written before the previous call, so
    /// that deleted records do not stay in it. Without a commit since then, it removes the files.
    /// Returns whether they still exist.
    pub fn trim(&self) -> Result<bool, StorageError> {
        self.health.check()?;
        let mut spare = self.spare.lock();
        {
            let mut current = self.current.lock();
            if spare.is_idle() && current.is_idle() {
                return self.remove_files([&mut spare, &mut current]).map(|()| false);
            }
        }
        spare.trim(&self.health)?;
        std::mem::swap(&mut *spare, &mut *self.current.lock());
        spare.trim(&self.health).map(|()| true)
    }

    /// Returns when no entry of the log is valid on the disk. The caller holds no lock of any log.
    pub(crate) fn release(&self, outside: &OutsideJournal<'_>) -> Result<(), StorageError> {
        // A commit that has not seen the ban ends first.
        drop(self.current.lock());
        if outside.0.journal_files.load(Ordering::Acquire) > 0 { self.clear() } else { Ok(()) }
    }

    /// Removes the files. All logs that they have entries of must be synced, and no commit may run.
    pub(crate) fn remove(&self) -> Result<(), StorageError> {
        self.remove_files([&mut self.spare.lock(), &mut self.current.lock()])
    }

    fn remove_files(&self, files: [&mut JournalFile; 2]) -> Result<(), StorageError> {
        let health = &self.health;
        let was_open = files[0].is_open();
        for file in files {
            file.close();
        }
        let paths = names::JOURNAL.map(|name| health.path().join(name));
        if !was_open && !paths.iter().any(|path| path.exists()) {
            return Ok(());
        }
        marker::remove(health)
            .and_then(|()| paths.iter().try_for_each(|path| health.disk().remove(path)))
            .map_err(|error| health.judge_write(error))?;
        self.sync_names()
    }

    /// Creates both files and then the marker, unless the journal is open.
    fn create(&self) -> Result<(), StorageError> {
        let health = &self.health;
        let mut spare = self.spare.lock();
        let mut current = self.current.lock();
        if current.is_open() {
            return Ok(());
        }
        // The last creation or removal may have failed.
        self.remove_files([&mut spare, &mut current])?;
        let id = file::random_id();
        let created = current
            .create(health, id)
            .and_then(|()| spare.create(health, id))
            .and_then(|()| self.sync_names())
            .and_then(|()| marker::add(health, id));
        if created.is_err() {
            spare.close();
            current.close();
        }
        created.map_err(|error| health.judge_write(error))
    }

    fn sync_names(&self) -> Result<(), StorageError> {
        let synced = self.health.disk().sync_dir(self.health.path());
        synced.map_err(|error| self.health.judge_sync(error))
    }
}

/// Keeps new batches of a log out of all journals. It has to be dropped after the log's locks.
#[derive(Debug)]
pub(crate) struct OutsideJournal<'a>(&'a Log);

impl<'a> OutsideJournal<'a> {
    pub(crate) fn of(log: &'a Log) -> Self {
        log.journal_bans.fetch_add(1, Ordering::AcqRel);
        Self(log)
    }
}

impl Drop for OutsideJournal<'_> {
    fn drop(&mut self) {
        // Its files may be other ones now.
        self.0.writer.lock().durable = None;
        self.0.journal_bans.fetch_sub(1, Ordering::AcqRel);
    }
}
