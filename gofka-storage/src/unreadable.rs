//! Remembers where a start or a read has found missing or corrupt records, for `gofka doctor`.
//!
//! The note is kept in memory with its segment. It does not change what a read returns.

use std::sync::Arc;

use gofka_core::ids::Offset;

use crate::error::StorageError;
use crate::log::Log;
use crate::names;
use crate::recovery::RecoveryInput;
use crate::segment::{Segment, UnreadableOffsets};

impl Log {
    /// Notes that a read at `offset` has met corrupt records that no other replica provides.
    pub fn note_corrupt(&self, offset: Offset) {
        if let Some(segment) = self.segment_at(offset) {
            segment.unreadable.lock().corrupt = Some(offset);
        }
    }

    /// Notes that the system cannot read a segment's file, for example because it was removed.
    pub fn note_failed_read(&self, offset: Offset, error: &StorageError) {
        let StorageError::Io { path, .. } = error else { return };
        let Some(segment) = self.segment_at(offset) else { return };
        // The error may be that of an earlier segment of this name, which compaction has replaced.
        let is_replaced = error.is_not_found() && path.exists();
        if segment.log.path() == path && !is_replaced && !segment.log.is_retired() {
            segment.unreadable.lock().corrupt = Some(offset);
        }
    }

    /// An offset at which records were found missing or corrupt, unless it was deleted since.
    pub fn unreadable_offset(&self) -> Option<Offset> {
        let start = self.log_start_offset();
        self.segments.read().iter().find_map(|segment| {
            let deleted = segment.base..start;
            let UnreadableOffsets { corrupt, missing } = *segment.unreadable.lock();
            corrupt.into_iter().chain(missing).filter(|offset| !deleted.contains(offset)).min()
        })
    }

    /// Called when a read has not found `offset` in `segment`, and continues in `next`.
    pub(crate) fn check_gap(&self, segment: &Segment, offset: Offset, next: &Segment) {
        if !self.was_compacted() && !self.config().cleanup_policy.compact {
            segment.report_if_missing(offset.max(segment.base), next.base);
        }
    }
}

impl Segment {
    /// `next` is the base offset of the following segment, so this one no longer grows.
    fn report_if_missing(&self, offset: Offset, next: Offset) {
        if offset < next && matches!(self.locate(offset), Ok(None)) && !self.log.is_retired() {
            self.report_missing(offset, next);
        }
    }

    fn report_missing(&self, from: Offset, until: Offset) {
        let is_new = self.unreadable.lock().missing.replace(from).is_none();
        if is_new {
            tracing::error!(near = %self.log.path().display(), %from, %until,
                "records are missing because a segment was removed or shortened, and consumers \
                 skip them. Restore them from another replica or a backup");
        }
    }
}

/// Reports the missing segments of a log that was never compacted, given the `files` that recovery
/// has listed. It opens a segment only if that is empty or precedes an index without a segment.
pub(crate) fn report_gaps(segments: &[Arc<Segment>], files: &[String], before: &RecoveryInput) {
    for (base, extension) in files.iter().filter_map(|name| names::parse_file(name)) {
        if !matches!(extension, names::LOG | names::INDEX) || base < before.start {
            continue;
        }
        let (earlier, later) = segments.split_at(segments.partition_point(|it| it.base <= base));
        let Some(next) = later.first() else { continue };
        match earlier.last() {
            Some(segment) if segment.base != base || segment.size() == 0 => {
                segment.report_if_missing(base, next.base);
            }
            // A crash during retention also leaves an index before the first segment.
            None if before.clean => next.report_missing(base, next.base),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::PathBuf;

    use gofka_core::config::TopicConfig;
    use gofka_core::record::{BATCH_HEADER_SIZE, split};

    use super::*;
    use crate::error::ReadError;
    use crate::testing::{Home, append, batch, compacted, config, no_watermark, read_all};

    /// A closed log with the segments 0, 2, 4 and 6. The first three have two batches each.
    fn closed(config: TopicConfig) -> Home {
        let home = Home::new(config);
        let (dirs, log) = home.open();
        for _ in 0..3 {
            append(&log, &batch("a", 1));
            append(&log, &batch("b", 1));
            log.roll().unwrap();
        }
        dirs.close(no_watermark).unwrap();
        home
    }

    fn segment(home: &Home, base: i64) -> PathBuf {
        home.log_dir().join(names::file(Offset(base), names::LOG))
    }

    #[test]
    fn a_start_finds_each_removed_or_emptied_segment() {
        for base in [0, 2, 4] {
            let (removed, emptied) = (closed(config()), closed(config()));
            fs::remove_file(segment(&removed, base)).unwrap();
            fs::write(segment(&emptied, base), "").unwrap();
            assert_eq!(removed.open().1.unreadable_offset(), Some(Offset(base)));
            assert_eq!(emptied.open().1.unreadable_offset(), Some(Offset(base)));
        }
    }

    #[test]
    fn a_read_finds_a_missing_batch_and_its_deletion_ends_the_report() {
        let home = closed(config());
        let bytes = fs::read(segment(&home, 2)).unwrap();
        fs::write(segment(&home, 2), &bytes[..bytes.len() / 2]).unwrap();
        let (_dirs, log) = home.open();
        assert_eq!(read_all(&log, Offset::ZERO, 1000).len(), 5);
        assert_eq!(log.unreadable_offset(), Some(Offset(3)));
        log.set_log_start_offset(Offset(4)).unwrap();
        assert_eq!(log.unreadable_offset(), None);
    }

    #[test]
    fn a_read_finds_a_segment_that_was_removed_after_the_start() {
        for extensions in [&[names::LOG][..], &[names::LOG, names::INDEX, names::TIME_INDEX]] {
            let home = closed(config());
            let (_dirs, log) = home.open();
            for extension in extensions {
                fs::remove_file(segment(&home, 2).with_extension(extension)).unwrap();
            }
            let read = log.read(Offset(2), 1000, Offset(6), true);
            let Err(ReadError::Storage(error)) = read else { panic!("{read:?}") };
            log.note_failed_read(Offset(2), &error);
            assert_eq!(log.unreadable_offset(), Some(Offset(2)));
        }
    }

    #[test]
    fn an_intact_log_and_a_gap_in_a_compacted_log_are_not_reported() {
        let with_gap = closed(compacted());
        fs::remove_file(segment(&with_gap, 2)).unwrap();
        for (home, count) in [(closed(config()), 6), (with_gap, 4)] {
            let (_dirs, log) = home.open();
            assert_eq!(read_all(&log, Offset::ZERO, 1000).len(), count);
            assert_eq!(log.unreadable_offset(), None);
        }
    }

    #[test]
    fn an_index_that_a_crash_has_left_before_the_first_segment_is_not_reported() {
        let home = closed(config());
        drop(home.open());
        fs::remove_file(segment(&home, 0)).unwrap();
        assert_eq!(home.open().1.unreadable_offset(), None);
    }

    #[test]
    fn a_corrupt_batch_is_reported_until_the_log_starts_after_it() {
        let home = closed(config());
        let (_dirs, log) = home.open();
        log.note_corrupt(Offset(2));
        log.set_log_start_offset(Offset(2)).unwrap();
        assert_eq!(log.unreadable_offset(), Some(Offset(2)));
        log.set_log_start_offset(Offset(3)).unwrap();
        assert_eq!(log.unreadable_offset(), None);
    }

    #[test]
    fn a_repair_ends_the_report_of_its_batch_but_not_that_of_a_gap() {
        let home = closed(config());
        fs::remove_file(segment(&home, 4)).unwrap();
        let mut bytes = fs::read(segment(&home, 2)).unwrap();
        let copy = split(bytes.clone().into()).unwrap();
        bytes[BATCH_HEADER_SIZE] ^= 1;
        fs::write(segment(&home, 2), bytes).unwrap();
        let (_dirs, log) = home.open();
        log.note_corrupt(Offset(2));
        assert_eq!(log.unreadable_offset(), Some(Offset(2)));

        let corrupt = log.find_corrupt(Offset(2)).unwrap().unwrap();
        assert!(log.repair(&corrupt, &copy).unwrap());
        assert_eq!(log.unreadable_offset(), Some(Offset(4)));
    }
}
