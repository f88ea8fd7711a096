//! Deletes logs: renames them in one step, and removes them later (`file.delete.delay.ms`).
//!
//! Called by the server's `partition/` when topics are deleted. The next start removes a renamed
//! directory that a crash has left.

use super::LogDirs;
use crate::error::StorageError;
use crate::health::DirHealth;
use crate::names;
use crate::own_files::remove_log_dir;
use gofka_core::ids::{Offset, TopicPartition};
use gofka_core::time::MonotonicMs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The pause after a directory could not be removed.
const RETRY: Duration = Duration::from_secs(60);

/// A directory under its new name.
#[derive(Debug)]
pub(super) struct DeletedDir {
    path: PathBuf,
    health: Arc<DirHealth>,
    due: MonotonicMs,
}

impl LogDirs {
    /// Closes the log and renames its directory, so that a restart does not bring it back.
    pub fn delete(&self, partition: &TopicPartition, now: MonotonicMs) -> Result<(), StorageError> {
        let Some(log) = self.logs.write().remove(partition) else { return Ok(()) };
        // First, so that a compaction that is under way ends soon.
        log.refuse();
        // An error must not keep the directory under its name. Entries that stay valid can only
        // continue a later replica of the same partition, with the records that it had here.
        let _outside = self.leave_journal(&log).ok();
        let _alone = log.maintenance.lock();
        let _no_sync = log.syncing.lock();
        let _no_append = log.writer.lock();
        // Up to here it may have moved.
        self.dir_of(&log).log_count.fetch_sub(1, Ordering::Relaxed);
        // A reader that is late must not find a new log's file under an old one's name.
        log.segments.read().iter().for_each(|segment| segment.retire());
        let health = &log.health;
        health.check()?;
        // Its recovery point must not pass for that of a later topic with its name.
        health.note_synced_more();
        let delay = Duration::from_millis(log.config().file_delete_delay_ms);
        let cancelled = health.new_segments().cancel_from(&log, Offset::ZERO);
        cancelled
            .and_then(|()| self.rename_to_delete(health, partition, &log.dir, now.after(delay)))
            .map_err(|error| health.judge_write(error))
    }

    /// Renames a log's directory so that no start loads it, and schedules its removal for `due`. If
    /// the disk has no space for the longer name, it is removed at once, because its old name would
    /// block a new log.
    pub(super) fn rename_to_delete(
        &self,
        health: &Arc<DirHealth>,
        partition: &TopicPartition,
        folder: &Path,
        due: MonotonicMs,
    ) -> Result<(), StorageError> {
        let to = health.path().join(names::renamed_folder(partition, "delete"));
        match health.disk().rename(folder, &to) {
            Ok(()) => {
                self.remove_later(to, health, due);
                Ok(())
            }
            Err(error) if error.is_not_found() && health.path().is_dir() => Ok(()),
            Err(StorageError::Full { .. }) => remove_log_dir(health.disk(), folder, true),
            Err(error) => Err(error),
        }
    }

    /// Notes a deleted log's directory.
    pub(super) fn remove_later(&self, path: PathBuf, health: &Arc<DirHealth>, due: MonotonicMs) {
        let health = Arc::clone(health);
        self.deleted.lock().push(DeletedDir { path, health, due });
    }

    /// Whether anything waits for [`purge_deleted`](Self::purge_deleted). Does not block.
    pub fn has_deleted(&self) -> bool {
        let has_files = self.online().any(|dir| !dir.health.removed().is_empty());
        has_files || !self.deleted.lock().is_empty()
    }

    /// Removes the directories of deleted logs that are due, until `stop` returns true, and the
    /// files of removed segments; all of them if space is short. Slow; for a background thread.
    pub fn purge_deleted(&self, now: MonotonicMs, stop: impl Fn() -> bool) {
        for dir in self.online() {
            let (removed, disk) = (dir.health.removed(), dir.health.disk());
            if dir.health.space().is_low() {
                removed.remove_all(disk);
            } else {
                removed.remove_due(disk, now);
            }
        }
        let due: Vec<DeletedDir> = {
            let mut deleted = self.deleted.lock();
            deleted.extract_if(.., |folder| folder.due <= now).collect()
        };
        if !due.is_empty() {
            // Until then, the directory shows that its recovery point is of no lost log. A full
            // disk must not prevent the removal.
            for (number, dir) in self.dirs.iter().enumerate() {
                if due.iter().any(|folder| Arc::ptr_eq(&folder.health, &dir.health)) {
                    let _judged = self.checkpoint_recovery_points(number);
                }
            }
        }
        for mut folder in due {
            if folder.health.offline().is_some() {
                continue;
            }
            if stop() {
                // The next start finds it.
                return;
            }
            if let Err(error) = remove_log_dir(folder.health.disk(), &folder.path, false) {
                tracing::warn!(
                    path = %folder.path.display(), %error,
                    "could not remove the directory of a deleted log; retrying later"
                );
                folder.due = now.after(RETRY);
                self.deleted.lock().push(folder);
            }
        }
    }
}
