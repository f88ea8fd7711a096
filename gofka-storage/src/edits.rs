//! Notices that another program has written to a segment, whose cached bytes the node trusts.
//!
//! A file that this process does not append to must keep its size and its ctime. One that it
//! appends to is watched ([`FileSlot::watch`]), and is not trusted while another program has it
//! open. After an edit, each byte is verified at its next read.
//!
//! [`FileSlot::watch`]: crate::disk::FileSlot::watch

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;

use gofka_core::ids::Offset;
use gofka_core::record::BatchHeader;

use crate::disk::Watch;
use crate::segment::Segment;

/// What a write changes about a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stamp {
    len: u64,
    /// Seconds and nanoseconds of the ctime, which `cp -p` cannot set back.
    changed: (i64, i64),
}

impl Segment {
    /// Before a read that does not verify what it returns. It usually makes one system call.
    pub(crate) fn distrust_if_edited(&self) {
        if self.log.may_be_edited() {
            self.verified.distrust_all();
        }

        if self.log.watch_state() != Watch::On
            && let Ok(Ok(file)) = self.log.file().map(|file| file.metadata())
        {
            self.compare_stamp(&file);
        }
    }

    /// Damage can change a base offset, which no checksum covers. `header` should begin at `next`.
    pub(crate) fn distrust_unknown_gap(&self, next: Option<Offset>, header: &BatchHeader) {
        if next.is_some_and(|next| next != header.base_offset) && self.spans.lock().is_none() {
            self.verified.distrust_all();
        }
    }

    /// Whether an append would go to a file that another program has removed or replaced. That ends
    /// a watch, so a watched file needs no system call.
    #[inline]
    pub(crate) fn has_lost_its_name(&self) -> bool {
        self.log.watch_state() == Watch::Off && self.is_open_without_name()
    }

    /// Before the first append after a pause.
    #[cold]
    pub(crate) fn begin_watch(&self) {
        self.look_for_edit();
        self.log.watch();
    }

    /// Gives up the watch of a file that had no append since the last look.
    pub(crate) fn end_watch_if_idle(&self) {
        self.log.note_look();
        if self.log.watch_state() != Watch::Off && self.look_for_edit() {
            self.distrust_if_edited();
            self.log.unwatch();
        }
    }

    /// Also finds the edit of a program that keeps the file open, if no append has followed it.
    /// Returns whether the file is unchanged since the last look.
    fn look_for_edit(&self) -> bool {
        self.log.path().metadata().is_ok_and(|file| self.compare_stamp(&file))
    }

    fn compare_stamp(&self, file: &Metadata) -> bool {
        let stamp = Stamp { len: file.len(), changed: (file.ctime(), file.ctime_nsec()) };
        let mut last_stamp = self.stamp.lock();
        let last = last_stamp.replace(stamp);
        if last == Some(stamp) {
            return true;
        }

        let has_grown = last.is_some_and(|last| last.len < stamp.len);
        if !has_grown || self.log.watch_state() == Watch::Off {
            self.verified.distrust_all();
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::os::unix::fs::{FileExt, MetadataExt};

    use gofka_core::config::TopicConfig;
    use gofka_core::ids::Offset;

    use crate::log::Log;
    use crate::testing::*;

    fn home() -> Home {
        Home::new(TopicConfig { segment_bytes: 1 << 20, ..config() })
    }

    /// Changes the value of the first record, and returns the open file.
    fn edit(log: &Log) -> File {
        let segment = log.segment_at(Offset(0)).unwrap();
        let file = File::options().write(true).open(segment.log.path()).unwrap();
        let position = batch("value", 1).header.size() as u64 - 3;

        // The kernel's clock may not have advanced since the last append.
        let changed = || file.metadata().map(|it| (it.ctime(), it.ctime_nsec())).unwrap();
        let before = changed();
        while changed() == before {
            file.write_all_at(b"X", position).unwrap();
        }
        file
    }

    /// Whether the first batch is sent. It exceeds the limit, so `read_tail` does not serve it.
    fn is_served(log: &Log) -> bool {
        log.read(Offset(0), 1, Offset(1), true).is_ok_and(|read| read.records.load().is_ok())
    }

    #[test]
    fn an_edit_after_a_start_is_found_at_the_next_read_even_after_an_append() {
        for appends in 0..2 {
            let home = home();
            let (dirs, log) = home.open();
            append(&log, &batch("value", 1));
            log.close().unwrap();
            drop((dirs, log));

            let (_dirs, log) = home.open();
            assert!(is_served(&log));
            let _open = edit(&log);
            for _ in 0..appends {
                append(&log, &batch("later", 1));
            }
            assert!(!is_served(&log), "after {appends} appends");
        }
    }

    #[test]
    fn an_edit_through_a_file_that_stays_open_is_found_at_the_next_look() {
        let home = home();
        let (_dirs, log) = home.open();
        append(&log, &batch("value", 1));
        assert_eq!(log.find_removed_segments(), []);

        let _open = edit(&log);
        assert_eq!(log.find_removed_segments(), []);
        assert!(!is_served(&log));
    }

    #[test]
    fn an_edit_of_an_idle_segment_is_found_although_the_file_is_open_and_has_its_old_time() {
        let home = home();
        let (_dirs, log) = home.open();
        append(&log, &batch("value", 1));
        for _ in 0..2 {
            assert_eq!(log.find_removed_segments(), []);
        }
        assert!(is_served(&log));

        let path = log.segment_at(Offset(0)).unwrap().log.path().to_owned();
        let modified = path.metadata().unwrap().modified().unwrap();
        let open = edit(&log);
        open.set_modified(modified).unwrap();
        assert!(!is_served(&log));
    }

    #[test]
    fn a_base_offset_that_has_changed_unnoticed_is_not_sent_from_the_file() {
        let one = batch(&"v".repeat(300), 1);
        let size = one.header.size();
        for (from, count) in [(0, 3), (1, 2), (2, 1)] {
            let home = home();
            let (_dirs, log) = home.open();
            for _ in 0..100 {
                append(&log, &one);
            }
            assert!(is_served(&log));

            // Neither the watch nor the file's time shows a write with the node's own descriptor.
            let file = log.segment_at(Offset(0)).unwrap().log.file().unwrap();
            file.write_all_at(&70_i64.to_be_bytes(), 2 * size as u64).unwrap();

            let read = log.read(Offset(from), count * size, Offset(100), true);
            let Ok(records) = read.map(|read| read.records) else { continue };
            assert!(records.len() < count * size || !records.is_warm(), "from {from}");
            assert!(records.load().unwrap_or_default().len() < count * size, "from {from}");
        }
    }

    #[cfg(all(target_os = "linux", not(feature = "portable")))]
    mod watched {
        use super::*;
        use crate::disk::Watch;

        #[test]
        fn records_that_follow_a_replacement_of_the_file_survive_a_kill() {
            for records_before in 0..2 {
                let home = home();
                let (dirs, log) = home.open();
                append(&log, &batch("first", 1));
                log.roll().unwrap();
                for _ in 0..records_before {
                    append(&log, &batch("value", 1));
                }

                // As `sed -i` does it.
                let active = log.segment_at(Offset(1)).unwrap();
                let copy = active.log.path().with_extension("copy");
                std::fs::copy(active.log.path(), &copy).unwrap();
                std::fs::rename(&copy, active.log.path()).unwrap();
                // The watcher's thread may not have run yet.
                active.distrust_if_edited();
                append(&log, &batch("later", 1));
                drop((active, dirs, log));

                let (_dirs, log) = home.open();
                assert_eq!(log.log_end_offset(), Offset(records_before + 2));
                assert!(!log.is_damaged());
            }
        }

        #[test]
        fn an_edit_between_appends_is_found_at_the_next_read() {
            let home = home();
            let (_dirs, log) = home.open();
            append(&log, &batch("value", 1));
            assert!(is_served(&log));

            drop(edit(&log));
            append(&log, &batch("later", 1));
            assert!(!is_served(&log));
        }

        #[test]
        fn an_edit_between_appends_is_found_while_the_file_stays_open() {
            for looks in [0, 2] {
                let home = home();
                let (_dirs, log) = home.open();
                append(&log, &batch("value", 1));
                for _ in 0..looks {
                    log.find_removed_segments();
                }

                let segment = log.segment_at(Offset(0)).unwrap();
                let open = File::options().write(true).open(segment.log.path()).unwrap();
                drop(File::open(segment.log.path()).unwrap());
                append(&log, &batch("later", 1));
                // Neither another reader nor the node's own descriptors end the distrust.
                assert!(is_served(&log));
                std::fs::read(segment.log.path()).unwrap();
                segment.log.close();
                log.verify(Offset(0)..Offset(2), &|_| true).unwrap();
                segment.log.note_look();
                segment.log.note_look();
                assert!(is_served(&log));

                open.write_all_at(b"X", batch("value", 1).header.size() as u64 - 3).unwrap();
                append(&log, &batch("later", 1));
                assert!(!is_served(&log), "after {looks} looks");
            }
        }

        #[test]
        fn the_trust_returns_two_looks_after_a_reader_has_closed_the_file() {
            let home = home();
            let (_dirs, log) = home.open();
            append(&log, &batch("value", 1));
            let segment = log.segment_at(Offset(0)).unwrap();

            let open = File::open(segment.log.path()).unwrap();
            assert!(segment.log.may_be_edited());
            drop(open);
            for _ in 0..2 {
                assert!(segment.log.may_be_edited());
                append(&log, &batch("later", 1));
                log.find_removed_segments();
            }
            assert!(!segment.log.may_be_edited());
        }

        #[test]
        fn the_background_check_is_no_other_program() {
            let home = home();
            let (_dirs, log) = home.open();
            append(&log, &batch("value", 1));
            let segment = log.segment_at(Offset(0)).unwrap();

            segment.log.close();
            log.verify(Offset(0)..Offset(1), &|_| !segment.log.may_be_edited()).unwrap();
            assert!(!segment.log.may_be_edited());
        }

        #[test]
        fn appends_a_roll_and_closing_the_own_file_are_no_edits() {
            let home = home();
            let (_dirs, log) = home.open();
            append(&log, &batch("value", 1));
            let segment = log.segment_at(Offset(0)).unwrap();
            segment.log.close();
            append(&log, &batch("later", 1));
            log.roll().unwrap();

            segment.distrust_if_edited();
            assert!(segment.verified.covers(&(0..segment.size())));
        }

        #[test]
        fn a_file_is_watched_only_while_it_grows() {
            let home = home();
            let (_dirs, log) = home.open();
            append(&log, &batch("value", 1));
            let segment = log.segment_at(Offset(0)).unwrap();

            log.find_removed_segments();
            assert_eq!(segment.log.watch_state(), Watch::On);
            log.find_removed_segments();
            assert_eq!(segment.log.watch_state(), Watch::Off);
            append(&log, &batch("later", 1));
            assert_eq!(segment.log.watch_state(), Watch::On);
        }
    }
}
