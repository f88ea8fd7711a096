//! Looks into the subdirectories of a log directory at a start, several at a time.
//!
//! Called by `load`, which then decides about them one by one. Nothing is changed here.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use gofka_core::ids::{TopicId, TopicPartition};
use parking_lot::Mutex;

use super::{Dir, LogDirs, meta, parallel};
use crate::disk;
use crate::error::StorageError;
use crate::names::{self, DirKind};
use crate::own_files::is_foreign;
use crate::summary::LogSummary;

/// A subdirectory that belongs to the broker, by its name.
pub(super) enum Subdirectory {
    Log(FoundLog),
    Deleted(PathBuf),
    /// It only looks like a partition's.
    Foreign(PathBuf),
}

pub(super) struct FoundLog {
    pub(super) partition: TopicPartition,
    pub(super) path: PathBuf,
    /// [`TopicId::NONE`] if it cannot be read.
    pub(super) topic_id: TopicId,
    /// A move has created it, and nothing was appended to it since.
    pub(super) is_unused_copy: bool,
    pub(super) summary: Option<Box<LogSummary>>,
}

impl LogDirs {
    /// The subdirectories of `dir`, sorted by name. Those with a current summary are not opened.
    pub(super) fn inspect(&self, dir: &Dir) -> Result<Vec<Subdirectory>, StorageError> {
        let root = dir.health.path();
        let summaries = Mutex::new(std::mem::take(&mut *dir.found_summaries.lock()));
        let inspect = |name: &String| {
            let summary = summaries.lock().remove(name);
            inspect_one(root.join(name), name, summary).transpose()
        };
        parallel::map(self.threads, &disk::list(root)?, inspect).into_iter().flatten().collect()
    }
}

fn inspect_one(
    path: PathBuf,
    name: &str,
    summary: Option<Box<LogSummary>>,
) -> Result<Option<Subdirectory>, StorageError> {
    let partition = match names::parse_folder(name) {
        DirKind::Log(partition) => partition,
        DirKind::Deleted if path.is_dir() => return Ok(Some(Subdirectory::Deleted(path))),
        _ => return Ok(None),
    };
    if let Some(topic_id) = summary.as_ref().map(|summary| summary.topic_id) {
        let log = FoundLog { partition, path, topic_id, is_unused_copy: false, summary };
        return Ok(Some(Subdirectory::Log(log)));
    }
    let files = match disk::list(&path) {
        Ok(files) => files,
        Err(StorageError::Io { source, .. })
            if matches!(source.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) =>
        {
            return Ok(None);
        }
        Err(error) => return Err(error),
    };
    if !files.iter().any(|name| names::is_own_file(name)) && is_foreign(&path) {
        return Ok(Some(Subdirectory::Foreign(path)));
    }
    let is_unused_copy = files.iter().any(|name| name == names::UNUSED_COPY);
    let topic_id = read_topic_id(&path)?;
    Ok(Some(Subdirectory::Log(FoundLog { partition, path, topic_id, is_unused_copy, summary })))
}

pub(super) fn read_topic_id(path: &Path) -> Result<TopicId, StorageError> {
    let bytes = disk::read_file(&path.join(names::PARTITION_METADATA))?;
    let text = bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    let id = text.and_then(|text| meta::parse_partition_metadata(&text));
    Ok(id.unwrap_or(TopicId::NONE))
}
