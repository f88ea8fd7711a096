//! A clean shutdown: closes every log, several at a time, and writes the marker.
//!
//! Called once, by the server when it stops, after everything else has ended.

use super::checkpoints::{SYNCED_ONE_BY_ONE, checkpoint_dir, find, known};
use super::{Dir, LogDirs, broker_epoch, parallel};
use crate::close::Indexed;
use crate::error::StorageError;
use crate::journal::FoundJournal;
use crate::log::Log;
use crate::names;
use gofka_core::ids::{Offset, TopicPartition};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// With more logs in a directory, creating three files for each would take seconds.
const ALL_INDEXED_MAX: usize = 1_000;

impl LogDirs {
    /// Closes every log, writes the checkpoints and the marker of a clean shutdown.
    pub fn close(
        &self,
        high_watermark: impl Fn(&TopicPartition) -> Option<Offset>,
    ) -> Result<(), StorageError> {
        self.each_online(|dir| {
            if !dir.found_journal.lock().as_ref().is_ok_and(FoundJournal::is_empty) {
                // The logs were not loaded, so they still need their recovery and the journal.
                return Ok(());
            }
            let logs = self.logs_in(dir);
            // Looked up while the logs are still open.
            let high_watermarks = known(&logs, &high_watermark, |_| true);
            self.close_all(dir, &logs)?;
            dir.journal.remove()?;
            checkpoint_dir(dir, &logs, &|tp| find(&high_watermarks, tp), |_| true)?;
            let marker = broker_epoch::marker(self.epoch.load(Ordering::Acquire));
            let path = dir.health.path().join(names::CLEAN_SHUTDOWN);
            dir.health.disk().replace(&path, marker.as_bytes(), true)
        })
    }

    /// Closes the logs of one directory: writes what they have in memory, and syncs. With many
    /// files to sync, the whole file system at once.
    fn close_all(&self, dir: &Dir, logs: &[Arc<Log>]) -> Result<(), StorageError> {
        let (files, whole) = (AtomicUsize::new(0), dir.health.file_system());
        let indexed =
            if logs.len() > ALL_INDEXED_MAX { Indexed::AllButSmall } else { Indexed::All };
        let are_many = || files.load(Ordering::Relaxed) > SYNCED_ONE_BY_ONE;
        self.for_each(logs, |log| {
            log.seal(indexed)?;
            files.fetch_add(log.unsynced_files(), Ordering::Relaxed);
            if whole.is_some() && are_many() {
                // Left open, they would be synced one by one to make space for the next.
                log.close_files();
            }
            Ok(())
        })?;
        let Some(file_system) = whole.filter(|_| are_many()) else {
            return self.for_each(logs, Log::finish_close);
        };
        self.for_each(logs, |log| {
            log.close_files();
            Ok(())
        })?;
        dir.health.sync_file_system(file_system)?;
        for log in logs {
            log.note_synced();
        }

        // A manifest may list only what is synced already.
        self.for_each(logs, |log| log.store_epochs_and_manifest(false))?;
        dir.health.sync_file_system(file_system)
    }

    /// Does something to every log, several at a time; the first error.
    pub(super) fn for_each(
        &self,
        logs: &[Arc<Log>],
        work: impl Fn(&Log) -> Result<(), StorageError> + Sync,
    ) -> Result<(), StorageError> {
        parallel::map(self.threads, logs, |log| work(log)).into_iter().collect()
    }
}
