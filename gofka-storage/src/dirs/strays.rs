//! Sets aside the directories of logs that the metadata does not place on this broker, and the
//! entries of a journal whose logs have left its directory.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use gofka_core::ids::TopicPartition;

use crate::disk;
use crate::error::StorageError;
use crate::health::DirHealth;
use crate::journal::FoundJournal;
use crate::log::LogLocation;
use crate::names;

pub(super) fn rename_to_stray(
    health: &DirHealth,
    partition: &TopicPartition,
    partition_dir: &Path,
) -> Result<(), StorageError> {
    let to = set_aside(health, partition, partition_dir)?;
    tracing::warn!(
        %partition, to = %to.display(),
        "the partition is unknown to this broker; renaming its directory to mark it as stray"
    );
    Ok(())
}

/// Returns the new path of the partition's directory.
fn set_aside(
    health: &DirHealth,
    partition: &TopicPartition,
    partition_dir: &Path,
) -> Result<PathBuf, StorageError> {
    let to = health.path().join(names::renamed_folder(partition, "stray"));
    health.disk().rename(partition_dir, &to)?;
    Ok(to)
}

/// Whether a segment in `partition_dir` is not empty.
pub(super) fn has_records(partition_dir: &Path) -> Result<bool, StorageError> {
    let is_segment = |name: &&String| matches!(names::parse_file(name), Some((_, names::LOG)));
    let is_empty =
        |name: &String| partition_dir.join(name).metadata().is_ok_and(|it| it.len() == 0);
    Ok(!disk::list(partition_dir)?.iter().filter(is_segment).all(is_empty))
}

/// Sets aside a log whose records may have been acknowledged, and reports it like a truncation.
pub(super) fn keep_lost_log(
    health: &DirHealth,
    partition: &TopicPartition,
    partition_dir: &Path,
) -> Result<(), StorageError> {
    let to = set_aside(health, partition, partition_dir)?;
    health.disk().kept_truncations.fetch_add(1, Ordering::Relaxed);
    tracing::error!(%partition, dir = %to.display(),
        "the cluster continues from older metadata, in which this replica does not exist, so the \
         partition may lack acknowledged records. They were saved in a directory: read it with \
         `gofka log dump DIR --records`, and then delete it");
    Ok(())
}

/// Saves the records of `journal`, whose logs are not in the directory of `health`. If one of
/// `logs` is such a log, it gets the records that it lacks. The others get a stray directory.
pub(super) fn keep_journaled<'a>(
    health: &DirHealth,
    mut journal: FoundJournal,
    logs: impl Iterator<Item = &'a LogLocation>,
) {
    let disk = health.disk();
    for log in logs {
        journal.take(log.topic_id, log.partition.partition).keep_missing(disk, &log.dir);
    }
    for ((topic_id, index), batches) in journal {
        // The journal does not have the topic's name.
        let partition = TopicPartition::new(topic_id.to_string().as_str(), index.0);
        let to = health.path().join(names::renamed_folder(&partition, "stray"));
        match disk.create_dir(&to).and_then(|()| disk.sync_dir(health.path())) {
            Ok(()) => batches.keep_missing(disk, &to),
            Err(error) => tracing::error!(%topic_id, partition = %index, %error,
                "the journal has records of a partition whose directory is missing, and they \
                 could not be saved"),
        }
    }
}
