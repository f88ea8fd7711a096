//! One sync for many logs: above a certain number of files, syncing their file system is cheaper
//! (docs/design/adr/0005).
//!
//! Called by the server's flusher with the logs that wait. **Invariant:** an error counts for all
//! logs of the directory, since the failed file is unknown, and takes it offline.

use crate::error::StorageError;
use crate::flush::Unsynced;
use crate::log::Log;
use gofka_core::ids::Offset;
use std::sync::Arc;

/// Brings everything appended to `logs` so far to the disk, each log once and all of one directory;
/// their results, in the same order, as those of [`Log::sync`]. Other files of the same file system
/// are synced as well.
pub fn sync_together(logs: &[&Log]) -> Vec<Result<Offset, StorageError>> {
    let Some(first) = logs.first() else { return Vec::new() };
    // Only this function holds more than one of these, and all its callers take them in one order.
    let mut ordered = logs.to_vec();
    ordered.sort_unstable_by_key(|log| std::ptr::from_ref(*log));
    let alone: Vec<_> = ordered.iter().map(|log| log.syncing.lock()).collect();
    let health: &Arc<_> = &first.health;
    // One may have moved since it was queued.
    let is_one_directory = logs.iter().all(|log| Arc::ptr_eq(&log.health, health));
    let Some(file_system) = health.file_system().filter(|_| is_one_directory) else {
        drop(alone);
        return logs.iter().map(|log| log.sync()).collect();
    };
    let usable: Vec<_> = logs.iter().map(|log| log.check_usable()).collect();
    let take = |(log, usable): (&&Log, &Result<(), StorageError>)| {
        usable.is_ok().then(|| log.take_unsynced()).flatten()
    };
    let taken: Vec<Option<Unsynced>> = logs.iter().zip(&usable).map(take).collect();
    let synced = health.sync_folders_with(|| {
        taken.iter().flatten().try_for_each(Unsynced::check)?;
        health.sync_file_system(file_system)
    });
    let synced = synced.map_err(|error| health.judge_sync(error));
    let mut results = Vec::with_capacity(logs.len());
    for ((log, usable), taken) in logs.iter().zip(usable).zip(taken) {
        match (taken, &synced) {
            (Some(taken), Ok(())) => log.publish_synced(&taken),
            (Some(taken), Err(_)) => log.put_back(taken),
            (None, _) => {}
        }
        results.push(usable.and_then(|()| synced.clone()).map(|()| log.synced_offset()));
    }
    results
}
