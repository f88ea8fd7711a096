//! Partitions that an operator has put into a directory since it was closed
//! (`docs/guides/disks.md`). Compaction may have left gaps in them, far above their recovery
//! points. Recovery would take the first gap for a loss, and truncate the log there. So they are
//! listed like compacted logs, with no records known to be synced. A log whose manifest rules gaps
//! out is not listed: an older copy of the checkpoints must not turn its damage into gaps.
//!
//! Called by `load`, before it changes anything and when it is done.

use super::checkpoints::{find, first_dirty, is_open, write, write_recovery_points};
use super::{Dir, LogDirs};
use crate::disk;
use crate::error::StorageError;
use crate::log::Log;
use crate::manifest::Manifest;
use crate::names::{self, DirKind};
use gofka_core::ids::{Offset, TopicPartition};
use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;

/// Partitions of a closed directory that have records above their recovery points.
pub(super) fn find_moved(
    dir: &Dir,
    points: &HashMap<TopicPartition, Offset>,
) -> Result<Vec<TopicPartition>, StorageError> {
    let root = dir.health.path();
    let mut moved = Vec::new();
    for name in disk::list(root)? {
        let DirKind::Log(partition) = names::parse_folder(&name) else { continue };
        let point = points.get(&partition).copied().unwrap_or(Offset::ZERO);
        let end = dir.found_summaries.lock().get(&name).map(|summary| summary.end);
        if end != Some(point) && reaches_past(&root.join(name), point)? {
            moved.push(partition);
        }
    }
    Ok(moved)
}

/// Whether the log in `directory` may have gaps, as far as its manifest says.
pub(super) fn may_have_gaps(directory: &Path) -> bool {
    let bytes = disk::read_file(&directory.join(names::MANIFEST)).ok().flatten();
    let manifest = bytes.and_then(|bytes| Manifest::decode(&bytes));
    manifest.is_none_or(|manifest| manifest.outline.has_gaps)
}

/// Whether there are records in a segment that begins above `point`, or where none had been.
fn reaches_past(folder: &Path, point: Offset) -> Result<bool, StorageError> {
    if !folder.is_dir() {
        return Ok(false);
    }
    let files = disk::list(folder)?;
    let logs = files.iter().filter_map(|name| names::parse_file(name));
    let bases = logs.filter(|(_, extension)| *extension == names::LOG).map(|(base, _)| base);
    let mut bases: Vec<Offset> = bases.collect();
    bases.sort_unstable();
    let has_records = |base: &Offset| {
        let file = folder.join(names::file(*base, names::LOG));
        file.metadata().is_ok_and(|file| file.len() > 0)
    };
    let last = bases.into_iter().rev().find(has_records);
    Ok(last.is_some_and(|last| last > point || point == Offset::ZERO))
}

impl LogDirs {
    /// Records the end of each log that was put here. Its end, and that it may have gaps, are on
    /// disk before anything is appended.
    pub(super) fn note_moved(&self) -> Result<(), StorageError> {
        self.each_online(|dir| {
            let logs = self.logs_in(dir);
            let points = dir.written.lock().get(names::RECOVERY_POINTS).cloned();
            let Some(points) = points else {
                // The next checkpoints must not reach the disk before the one that lists the gaps.
                return write(dir, names::CLEANER_OFFSETS, || first_dirty(&logs, is_open));
            };
            let is_moved = |log: &&Arc<Log>| {
                find(&points, &log.partition).unwrap_or(Offset::ZERO) < log.synced_offset()
            };
            let moved: Vec<_> = logs.iter().filter(is_moved).collect();
            if moved.is_empty() {
                return Ok(());
            }
            for log in moved.into_iter().filter(|log| may_have_gaps(log.dir())) {
                log.note_compacted();
            }
            write(dir, names::CLEANER_OFFSETS, || first_dirty(&logs, is_open))?;
            write_recovery_points(dir, &logs, is_open)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dirs::tests::{create, load};
    use crate::testing::*;

    #[test]
    fn a_log_that_was_closed_in_place_does_not_count_as_moved() {
        let root = tempfile::tempdir().unwrap();
        let dirs = open_dirs(root.path());
        load(&dirs);
        create(&dirs, "empty", 0);
        append(&create(&dirs, "one", 0), &batch("x", 1));
        let rolled = create(&dirs, "rolled", 0);
        append(&rolled, &batch("x", 1));
        rolled.roll().unwrap();
        dirs.close(no_watermark).unwrap();
        drop((dirs, rolled));
        let points = crate::checkpoint::read_offsets(&root.path().join(names::RECOVERY_POINTS));
        let (points, dirs) = (points.unwrap().unwrap(), open_dirs(root.path()));
        assert_eq!(find_moved(&dirs.dirs[0], &points).unwrap(), []);
        assert_eq!(find_moved(&dirs.dirs[0], &HashMap::new()).unwrap().len(), 2);
    }
}
