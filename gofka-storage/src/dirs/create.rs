//! Creating a log: the choice of a log directory, and the first files.
//!
//! Called by the server's `partition/`, from any thread.

use super::{Dir, LogDirs, inspect, is_unused_copy, meta, strays};
use crate::disk::{self, Disk};
use crate::error::StorageError;
use crate::log::{LoadedLog, Log, LogLocation};
use crate::names;
use crate::own_files;
use crate::recovery::{self, RecoveryInput};
use gofka_core::config::TopicConfig;
use gofka_core::ids::{TopicId, TopicPartition};
use std::sync::Arc;
use std::sync::atomic::Ordering;

impl LogDirs {
    /// Creates an empty log in its preferred directory, or else in the one with the fewest logs.
    pub fn create(
        &self,
        partition: &TopicPartition,
        topic_id: TopicId,
        config: Arc<TopicConfig>,
    ) -> Result<Arc<Log>, StorageError> {
        if let Some(log) = self.get(partition) {
            return Ok(log);
        }
        let preferred = self.moves.preferred.lock().remove(partition).map(|at| &self.dirs[at]);
        let preferred =
            preferred.filter(|dir| dir.health.offline().is_none() && !self.is_cordoned(dir));
        let dir = preferred.map_or_else(|| self.emptiest(), Ok)?;
        self.forget(dir, partition)?;
        let mut logs = self.logs.write();
        if let Some(log) = logs.get(partition) {
            return Ok(Arc::clone(log));
        }
        let health = Arc::clone(&dir.health);
        let folder = health.path().join(partition.to_string());
        let place = LogLocation {
            partition: partition.clone(),
            topic_id,
            dir: folder,
            health: Arc::clone(&health),
            config,
        };
        let log = make_log(place).map_err(|error| health.judge_write(error))?;
        let log = Arc::new(log);
        dir.log_count.fetch_add(1, Ordering::Relaxed);
        dir.lacks_summaries.store(true, Ordering::Relaxed);
        logs.insert(partition.clone(), Arc::clone(&log));
        Ok(log)
    }

    fn emptiest(&self) -> Result<&Dir, StorageError> {
        let count = |dir: &Dir| dir.log_count.load(Ordering::Relaxed);
        let emptiest = self
            .online()
            .min_by_key(|dir| (dir.health.is_stalled(), self.is_cordoned(dir), count(dir)));
        emptiest.ok_or_else(|| self.dirs[0].health.check().unwrap_err())
    }
}

/// Creates the directory of a log, with its topic id. An existing directory is reused if it is of
/// the same topic, and renamed to a stray if it is of another topic or was left by a move.
fn make_log(place: LogLocation) -> Result<Log, StorageError> {
    let disk: Arc<Disk> = Arc::clone(place.health.disk());
    let metadata = place.dir.join(names::PARTITION_METADATA);
    let text = meta::partition_metadata(place.topic_id);
    let health = Arc::clone(&place.health);
    let mut is_new = disk.create_new_dir(&place.dir)?;
    if !is_new
        && (is_unused_copy(&place.dir) || inspect::read_topic_id(&place.dir)? != place.topic_id)
    {
        strays::rename_to_stray(&health, &place.partition, &place.dir)?;
        is_new = disk.create_new_dir(&place.dir)?;
    }
    let log = if is_new {
        disk.write_new(&metadata, text.as_bytes()).inspect_err(|_| {
            // The next try would put it aside, and so on while the disk is full.
            let _ = own_files::remove_log_dir(&disk, &place.dir, false);
        })?;
        Log::assemble(place, LoadedLog::default())
    } else {
        recovery::recover(place, RecoveryInput::UNKNOWN)?
    };
    // With the first record that is synced, and not before, all of this has to be on the disk.
    health.note_new_folder();
    let mut writer = log.writer.lock();
    writer.note_dirty(&disk::FileSlot::new(&disk, metadata));
    writer.new_entries = true;
    drop(writer);
    Ok(log)
}
