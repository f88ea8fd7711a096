//! `.gofka_segments`: the synced segments of all logs in one log directory.
//!
//! It covers the segments that no manifest covers: active ones, and those of a log that has no
//! manifest or has lost it. It is written before the recovery points, so an entry counts only below
//! the stored recovery point. After a crash, it can still list segments that were removed.

use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::path::Path;
use std::sync::Arc;

use gofka_core::ids::{Offset, PartitionIndex, TopicId};
use serde::{Deserialize, Serialize};

use super::checksummed;
use crate::disk;
use crate::error::StorageError;
use crate::health::DirHealth;
use crate::log::Log;
use crate::names;

const MAGIC: &[u8] = b"GOFKAL07";

/// One segment in the list. A change of its fields needs another [`MAGIC`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct ListedSegment {
    pub(crate) base: Offset,
    /// See [`crate::segment::Segment::first_crc`].
    pub(crate) first_crc: Option<u32>,
    /// `None` for the active segment.
    pub(crate) size: Option<u64>,
}

/// One log in the list. A change of its fields needs another [`MAGIC`].
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct ListedLog {
    /// The log needed no manifest, so a missing one is not lost.
    pub(crate) is_simple: bool,
    /// Sorted.
    pub(crate) segments: Vec<ListedSegment>,
}

type Entries = Vec<((TopicId, PartitionIndex), ListedLog)>;

pub(crate) type ListedLogs = HashMap<(TopicId, PartitionIndex), ListedLog>;

/// What a log directory remembers about its list, so that an idle broker writes nothing.
#[derive(Debug, Default)]
pub(crate) struct SegmentList {
    /// The hash of the file.
    stored: Option<u64>,
}

/// Keeps what the `recovery_point` covers. Of a segment that begins there, that is its offset.
pub(crate) fn limit_listed(listed: &mut Vec<ListedSegment>, recovery_point: Offset) {
    listed.retain(|segment| segment.base <= recovery_point);

    match &mut listed[..] {
        [only] if only.base == recovery_point => listed.clear(),
        [.., last] if last.base == recovery_point => (last.first_crc, last.size) = (None, None),
        _ => {}
    }
}

impl SegmentList {
    /// The list in the log directory `root`; empty if it is missing or corrupt.
    pub(crate) fn read(&mut self, root: &Path) -> Result<ListedLogs, StorageError> {
        let path = root.join(names::SEGMENT_LIST);
        let Some(bytes) = disk::read_file(&path)? else { return Ok(ListedLogs::new()) };

        let Some(entries) = checksummed::decode::<Entries>(MAGIC, &bytes) else {
            tracing::warn!(path = %path.display(), "rebuilding a corrupt list of segments");
            return Ok(ListedLogs::new());
        };

        self.stored = Some(hash(&bytes));
        Ok(entries.into_iter().collect())
    }

    /// Writes and syncs the list, unless it is unchanged. Each log comes with its recovery point.
    pub(crate) fn store<'a>(
        &mut self,
        health: &Arc<DirHealth>,
        logs: impl Iterator<Item = (&'a Arc<Log>, Offset)>,
    ) -> Result<(), StorageError> {
        let mut entries = Entries::new();
        for (log, recovery_point) in logs {
            let segments = log.listed_segments(recovery_point);
            if !segments.is_empty() && Arc::ptr_eq(&log.health, health) {
                let listed = ListedLog { is_simple: !log.needs_manifest(), segments };
                entries.push(((log.topic_id, log.partition.partition), listed));
            }
        }

        let path = health.path().join(names::SEGMENT_LIST);
        let bytes = checksummed::encode(MAGIC, &entries);
        let wanted = Some(hash(&bytes));
        let is_current = if path.exists() { wanted == self.stored } else { entries.is_empty() };
        if is_current {
            return Ok(());
        }

        self.stored = None;
        match health.disk().replace(&path, &bytes, true) {
            Ok(()) => self.stored = wanted,
            Err(StorageError::Full { .. }) => Self::remove(health)?,
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Removes the list until the next checkpoint.
    pub(super) fn remove(health: &DirHealth) -> Result<(), StorageError> {
        health.disk().remove(&health.path().join(names::SEGMENT_LIST))?;
        health.disk().sync_dir(health.path())
    }
}

fn hash(bytes: &[u8]) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(bytes)
}

impl Log {
    /// The segments that have offsets from the log start offset up to `end`, and the one that
    /// begins at `end`, which shows where the last of them ends.
    pub(crate) fn listed_segments(&self, end: Offset) -> Vec<ListedSegment> {
        let start = self.log_start_offset();
        let segments = self.segments.read();
        let first = segments.partition_point(|segment| segment.base <= start).saturating_sub(1);

        let mut listed = Vec::new();
        for (index, segment) in segments.iter().enumerate().skip(first) {
            let size = segment.expected.lock().size.unwrap_or_else(|| segment.size());
            listed.push(ListedSegment {
                base: segment.base,
                first_crc: segment.first_crc(),
                size: (index + 1 < segments.len()).then_some(size),
            });
        }

        limit_listed(&mut listed, end);
        listed
    }
}
