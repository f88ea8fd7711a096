//! Whether another program may have written to the file of a [`FileSlot`], as the system reports.

use std::fs::File;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU16, Ordering};

use super::{FileSlot, platform};

const NO_WATCH: i32 = 0;

#[derive(Debug, Default)]
pub(super) struct Writers {
    /// The system's ID of the watch, or [`NO_WATCH`].
    id: AtomicI32,
    is_growing: AtomicBool,
    /// How many descriptors other programs have opened since the watch began, and not closed.
    others: AtomicU16,
    /// The slot has closed its own descriptor, which the system reports too.
    pub(super) expects_own_close: AtomicBool,
    /// The same for the descriptor of [`FileSlot::open_direct`].
    expects_own_reader: AtomicBool,
    has_edit: AtomicBool,
}

impl FileSlot {
    /// Whether this process appends to the file, and the file still has its name.
    pub(crate) fn is_growing(&self) -> bool {
        self.writers.is_growing.load(Ordering::Acquire)
    }

    pub(crate) fn is_watched(&self) -> bool {
        self.writers.id.load(Ordering::Acquire) != NO_WATCH
    }

    /// Notes that appends follow, and has each program reported that opens the file.
    pub(crate) fn begin_growth(self: &Arc<Self>) {
        let writers = &self.writers;
        writers.is_growing.store(true, Ordering::Release);
        if self.is_watched() {
            return;
        }

        writers.others.store(0, Ordering::Release);
        writers.expects_own_close.store(false, Ordering::Release);
        writers.expects_own_reader.store(false, Ordering::Release);
        writers.id.store(platform::watch_writers(self).unwrap_or(NO_WATCH), Ordering::Release);
    }

    pub(crate) fn end_growth(&self) {
        self.writers.is_growing.store(false, Ordering::Release);
    }

    /// Ends the watch if growing files may need it.
    pub(crate) fn unwatch_if_scarce(&self) {
        if self.is_watched() && platform::are_watches_scarce() {
            self.unwatch();
        }
    }

    pub(crate) fn unwatch(&self) {
        let id = self.writers.id.swap(NO_WATCH, Ordering::AcqRel);
        self.end_growth();
        if id == NO_WATCH {
            return;
        }

        platform::unwatch_writers(self, id);
        if self.writers.others.swap(0, Ordering::AcqRel) > 0 {
            self.writers.has_edit.store(true, Ordering::Release);
        }
    }

    /// Whether another program has the file open, or has closed it since the last call after
    /// opening it for writing.
    pub(crate) fn may_be_edited(&self) -> bool {
        if self.is_watched() {
            platform::report_writers();
        }

        // In this order, because a close notes the edit before it lowers the count.
        let is_open_elsewhere = self.writers.others.load(Ordering::Acquire) > 0;
        self.writers.has_edit.swap(false, Ordering::AcqRel) || is_open_elsewhere
    }

    /// A second descriptor for `file`, which bypasses the page cache, if the file system can.
    pub(crate) fn open_direct(&self, file: &File) -> Option<File> {
        let direct = self.open_as_own(|| platform::open_direct(file).ok_or(())).ok()?;
        self.writers.expects_own_reader.store(true, Ordering::Release);
        Some(direct)
    }

    /// Runs `open`, whose descriptor does not count as another program's.
    pub(super) fn open_as_own<E>(&self, open: impl FnOnce() -> Result<File, E>) -> Result<File, E> {
        let is_watched = self.is_watched();
        let file = open()?;

        if is_watched {
            // The system would merge the event with that of the next opening.
            platform::report_writers();
            self.writers.count_one_less();
        }
        Ok(file)
    }
}

impl Writers {
    fn count_one_less(&self) {
        let less = |count: u16| count.checked_sub(1);
        let _unless_zero = self.others.fetch_update(Ordering::AcqRel, Ordering::Acquire, less);
    }
}

#[cfg(all(target_os = "linux", not(feature = "portable")))]
impl FileSlot {
    pub(super) fn note_opened(&self) {
        let more = |count: u16| count.checked_add(1);
        let _unless_full =
            self.writers.others.fetch_update(Ordering::AcqRel, Ordering::Acquire, more);
    }

    pub(super) fn note_closed_writer(&self) {
        if !self.writers.expects_own_close.swap(false, Ordering::AcqRel) {
            self.writers.has_edit.store(true, Ordering::Release);
            self.writers.count_one_less();
        }
    }

    pub(super) fn note_closed_reader(&self) {
        if !self.writers.expects_own_reader.swap(false, Ordering::AcqRel) {
            self.writers.count_one_less();
        }
    }

    /// The system has dropped events.
    pub(super) fn note_unknown_events(&self) {
        self.writers.has_edit.store(true, Ordering::Release);
        self.unwatch();
    }
}

impl Drop for FileSlot {
    fn drop(&mut self) {
        self.unwatch();
    }
}
