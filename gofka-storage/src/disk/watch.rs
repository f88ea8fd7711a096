//! Whether another program may have written to the file of a [`FileSlot`], as the system reports.

use std::fs::File;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU32, Ordering};

use super::{FileSlot, platform};

const OFF: i32 = 0;
const UNAVAILABLE: i32 = -1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Watch {
    Off,
    On,
    /// A watch was asked for, but the system has none.
    Unavailable,
}

#[derive(Debug, Default)]
pub(super) struct Writers {
    /// The system's ID of the watch, [`OFF`] or [`UNAVAILABLE`].
    id: AtomicI32,
    /// The slot has closed its own descriptor, which the system reports too.
    pub(super) expects_own_close: AtomicBool,
    has_edit: AtomicBool,
    /// Rises when a program may have opened the file. The system merges events, so it is no count.
    openings: AtomicU32,
    /// A value of `openings` at which no other program had the file open.
    alone_at: AtomicU32,
}

impl FileSlot {
    pub(crate) fn watch_state(&self) -> Watch {
        match self.writers.id.load(Ordering::Acquire) {
            OFF => Watch::Off,
            UNAVAILABLE => Watch::Unavailable,
            _ => Watch::On,
        }
    }

    /// Has each program noted that opens the file, or that closes it after writing.
    pub(crate) fn watch(self: &Arc<Self>) {
        self.writers.expects_own_close.store(false, Ordering::Release);
        let id = platform::watch_writers(self).unwrap_or(UNAVAILABLE);
        self.writers.openings.fetch_add(1, Ordering::AcqRel);
        self.writers.id.store(id, Ordering::Release);
    }

    pub(crate) fn unwatch(&self) {
        let id = self.writers.id.swap(OFF, Ordering::AcqRel);
        if id <= OFF {
            return;
        }

        platform::unwatch_writers(self, id);
        if !self.writers.is_known_alone() {
            self.writers.has_edit.store(true, Ordering::Release);
        }
    }

    /// Whether another program has the file open, or has closed it as a writer since the last call.
    pub(crate) fn may_be_edited(self: &Arc<Self>) -> bool {
        let is_shared = self.watch_state() == Watch::On && self.is_open_elsewhere();

        let has_edit = &self.writers.has_edit;
        (has_edit.load(Ordering::Acquire) && has_edit.swap(false, Ordering::AcqRel)) || is_shared
    }

    fn is_open_elsewhere(self: &Arc<Self>) -> bool {
        platform::report_writers();
        if self.writers.is_known_alone() {
            return false;
        }

        let openings = self.writers.openings.load(Ordering::Acquire);
        if !self.file().is_ok_and(|file| platform::is_only_descriptor(&file)) {
            return true;
        }

        // A writer may have closed the file just now.
        platform::report_writers();
        self.writers.alone_at.store(openings, Ordering::Release);
        false
    }

    /// A second descriptor for `file`, which bypasses the page cache, if the file system can. It
    /// does not count as another program's.
    pub(crate) fn open_direct(self: &Arc<Self>, file: &File) -> Option<File> {
        if self.watch_state() != Watch::On || self.is_open_elsewhere() {
            return platform::open_direct(file);
        }

        let alone_at = self.writers.alone_at.load(Ordering::Acquire);
        let direct = platform::open_direct(file)?;
        platform::report_writers();
        self.writers.alone_at.store(alone_at.wrapping_add(1), Ordering::Release);
        Some(direct)
    }
}

impl Writers {
    fn is_known_alone(&self) -> bool {
        self.openings.load(Ordering::Acquire) == self.alone_at.load(Ordering::Acquire)
    }
}

#[cfg(all(target_os = "linux", not(feature = "portable")))]
impl FileSlot {
    pub(super) fn note_opened(&self) {
        self.writers.openings.fetch_add(1, Ordering::AcqRel);
    }

    /// The system has dropped events.
    pub(super) fn note_unknown_events(&self) {
        self.note_opened();
        self.unwatch();
    }

    pub(super) fn note_closed_writer(&self) {
        if !self.writers.expects_own_close.swap(false, Ordering::AcqRel) {
            self.writers.has_edit.store(true, Ordering::Release);
        }
    }
}

impl Drop for FileSlot {
    fn drop(&mut self) {
        self.unwatch();
    }
}
