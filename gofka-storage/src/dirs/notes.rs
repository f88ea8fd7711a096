//! The checkpoints and markers that a start finds in a log directory.
//!
//! Called by `load`. The marker of a clean shutdown is read first and removed before anything
//! changes, so that a start that is interrupted is followed by a recovery.

use super::checkpoints::{remove_recovery_points, write};
use super::{Dir, moved};
use crate::checkpoint;
use crate::disk;
use crate::error::StorageError;
use crate::journal;
use crate::manifest::{
    ListedLog, ListedLogs, LogId, NewLogs, NewSegment, end_of_new, limit_listed,
};
use crate::names;
use crate::recovery::RecoveryInput;
use gofka_core::ids::{Offset, TopicId, TopicPartition};
use std::collections::HashMap;
use std::path::Path;

/// The checkpoints and markers of a directory.
pub(super) struct Notes {
    clean: bool,
    recovery_points: Checkpoint,
    starts: Checkpoint,
    pub(super) high_watermarks: Checkpoint,
    first_dirty: Checkpoint,
    listed: ListedLogs,
    new_segments: NewLogs,
}

/// The entries of a checkpoint; `None` if it is missing or corrupt.
type Checkpoint = Option<HashMap<TopicPartition, Offset>>;

impl Notes {
    /// Remembers the checkpoints, to remove stale entries and to rewrite a corrupt file.
    fn remember(&self, dir: &Dir) {
        let mut written = dir.written.lock();
        for (name, checkpoint) in [
            (names::RECOVERY_POINTS, &self.recovery_points),
            (names::LOG_STARTS, &self.starts),
            (names::HIGH_WATERMARKS, &self.high_watermarks),
            (names::CLEANER_OFFSETS, &self.first_dirty),
        ] {
            let Some(offsets) = checkpoint else { continue };
            written.insert(name, sorted(offsets));
        }
    }

    /// Names logs that were put into a closed directory, should this start be interrupted.
    fn name_moved(&mut self, dir: &Dir) -> Result<(), StorageError> {
        let Some(points) = &mut self.recovery_points else { return Ok(()) };
        let moved = moved::find_moved(dir, points)?;
        if moved.is_empty() {
            return Ok(());
        }
        let named = self.first_dirty.get_or_insert_default();
        for partition in moved {
            points.remove(&partition);
            if moved::may_have_gaps(&dir.health.path().join(partition.to_string())) {
                named.entry(partition).or_insert(Offset::ZERO);
            }
        }
        let stored = write(dir, names::CLEANER_OFFSETS, || sorted(named));
        let stored = stored.and_then(|()| write(dir, names::RECOVERY_POINTS, || sorted(points)));
        if let Err(StorageError::Full { .. }) = stored {
            dir.written.lock().remove(names::RECOVERY_POINTS);
            return remove_recovery_points(dir);
        }
        stored
    }

    /// Whether an operator has put a log here as a copy of another one. After a crash, the
    /// checkpoint may lack a real log, so only a number such as the date in `orders-20261228`
    /// proves that.
    pub(super) fn was_put_here(&self, partition: &TopicPartition) -> bool {
        const DATES_FROM: i32 = 100_000;
        let is_listed = self.recovery_points.as_ref().map(|it| it.contains_key(partition));
        let is_dated = partition.partition.0 >= DATES_FROM;
        (self.clean && is_listed == Some(false)) || (is_dated && is_listed != Some(true))
    }

    /// What is known of the log of `partition` in `dir` before it is opened, apart from the
    /// metadata and the time.
    pub(super) fn recovery_input(
        &self,
        dir: &Dir,
        partition: &TopicPartition,
        was_copy: bool,
    ) -> RecoveryInput<'static> {
        let point = offset_in(&self.recovery_points, partition);
        let holes_are_synced = self.holes_are_synced(partition, dir.keeps_page_cache);
        // Checkpoints that were written since an interrupted move do not cover its gaps.
        let is_untold = was_copy && point.is_none();
        RecoveryInput {
            clean: self.clean,
            is_checkpointed: point.is_some(),
            lacks_recovery_points: self.recovery_points.is_none(),
            knows_new_segments: dir.knows_new_segments(),
            keeps_page_cache: dir.keeps_page_cache,
            expects_manifest: dir.was_loaded,
            recovery_point: point.unwrap_or(Offset::ZERO),
            start: offset_in(&self.starts, partition).unwrap_or(Offset::ZERO),
            compacted: is_untold || self.may_have_holes(partition),
            holes_are_synced: !self.clean && !is_untold && holes_are_synced,
            ..RecoveryInput::UNKNOWN
        }
    }

    /// Takes the listed segments of a log up to its recovery point.
    pub(super) fn take_listed(
        &mut self,
        partition: &TopicPartition,
        topic_id: TopicId,
    ) -> ListedLog {
        let point = offset_in(&self.recovery_points, partition).unwrap_or(Offset::ZERO);

        let mut listed = self.listed.remove(&(topic_id, partition.partition)).unwrap_or_default();
        limit_listed(&mut listed.segments, point);
        listed
    }

    /// Takes the segments of a log that began after the list was written.
    pub(super) fn take_new_segments(
        &mut self,
        partition: &TopicPartition,
        topic_id: TopicId,
    ) -> Vec<NewSegment> {
        let point = offset_in(&self.recovery_points, partition).unwrap_or(Offset::ZERO);

        let mut new =
            self.new_segments.remove(&(topic_id, partition.partition)).unwrap_or_default();
        new.retain(|segment| segment.base >= point);
        new
    }

    /// How far the logs had come at least whose new segments nobody has taken.
    pub(super) fn ends_of_missing(&self) -> impl Iterator<Item = (LogId, Offset)> {
        self.new_segments.iter().filter_map(|(log, new)| Some((*log, end_of_new(new)?)))
    }

    pub(super) fn first_dirty(&self, partition: &TopicPartition) -> Offset {
        offset_in(&self.first_dirty, partition).unwrap_or(Offset::ZERO)
    }

    /// Whether compaction may have left holes in a log.
    fn may_have_holes(&self, partition: &TopicPartition) -> bool {
        let is_named = |logs: &HashMap<_, _>| logs.contains_key(partition);
        self.recovery_points.is_none() || self.first_dirty.as_ref().is_some_and(is_named)
    }

    /// Whether all of its gaps are below its recovery point, so that any other gap is a loss. That
    /// is true (see [`LogDirs::compact`]) except for logs that an operator has put here, which are
    /// listed with nothing synced. A log that is not listed was put here after a kill, unless it is
    /// new and the page cache was lost.
    fn holes_are_synced(&self, partition: &TopicPartition, keeps_page_cache: bool) -> bool {
        self.recovery_points.as_ref().is_some_and(|points| match points.get(partition) {
            Some(point) if *point > Offset::ZERO => true,
            Some(_) => !self.may_have_holes(partition),
            None => !self.may_have_holes(partition) && !keeps_page_cache,
        })
    }
}

impl Dir {
    /// Whether the last process was running normally, and no power loss can have outdated its
    /// entries for new segments.
    pub(super) fn knows_new_segments(&self) -> bool {
        (self.keeps_page_cache || self.is_copy) && self.was_loaded
    }

    /// Whether the last process may have written logs that nothing here mentions.
    pub(super) fn has_lost_new_segments(&self) -> bool {
        self.knows_new_segments() && !self.was_closed && self.health.new_segments().was_lost()
    }
}

/// Whether the last process has closed the logs in `root`.
pub(super) fn was_closed(root: &Path) -> Result<bool, StorageError> {
    let has_marker = disk::read_file(&root.join(names::CLEAN_SHUTDOWN))?.is_some();

    // A backup that is copied over a directory leaves that directory's marker in place.
    Ok(has_marker && journal::marker::read(root)?.is_none())
}

fn offset_in(checkpoint: &Checkpoint, partition: &TopicPartition) -> Option<Offset> {
    checkpoint.as_ref()?.get(partition).copied()
}

fn sorted(offsets: &HashMap<TopicPartition, Offset>) -> Vec<(TopicPartition, Offset)> {
    let mut sorted: Vec<_> = offsets.iter().map(|(tp, at)| (tp.clone(), *at)).collect();
    sorted.sort_unstable();
    sorted
}

pub(super) fn read_notes(dir: &Dir) -> Result<Notes, StorageError> {
    let root = dir.health.path();
    let offsets = |name| checkpoint::read_offsets(&root.join(name));
    let marker = root.join(names::CLEAN_SHUTDOWN);
    let has_marker = disk::read_file(&marker)?.is_some();
    let mut notes = Notes {
        clean: dir.was_closed,
        recovery_points: offsets(names::RECOVERY_POINTS)?,
        starts: offsets(names::LOG_STARTS)?,
        high_watermarks: offsets(names::HIGH_WATERMARKS)?,
        first_dirty: offsets(names::CLEANER_OFFSETS)?,
        listed: dir.segment_list.lock().read(root)?,
        new_segments: dir.health.new_segments().load(dir.knows_new_segments())?,
    };
    notes.remember(dir);
    if notes.clean {
        notes.name_moved(dir)?;
    }
    if has_marker {
        dir.health.disk().remove(&marker)?;
        dir.health.disk().sync_dir(root)?;
    }
    Ok(notes)
}
