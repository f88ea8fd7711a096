//! Whether another program may have written to the file of a [`FileSlot`], as the system reports.

use std::fs::File;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};

use parking_lot::Mutex;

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
    others: Mutex<Others>,
}

/// Whether other programs have the file open. Events cannot tell, because the system merges them.
///
/// Asking the kernel can fail another program's non-blocking `open` in that very moment. A program
/// such as `tar` is likely to open the file again, so the question waits for a pause.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Others {
    #[default]
    None,
    /// The kernel can be asked.
    Unknown,
    /// A program has opened the file since the last look.
    #[cfg_attr(
        any(not(target_os = "linux"), feature = "portable"),
        expect(dead_code, reason = "nothing is watched")
    )]
    Recent,
    /// A program had opened it before the last look.
    Earlier,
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
        *self.writers.others.lock() = Others::Unknown;
        self.writers.id.store(id, Ordering::Release);
    }

    pub(crate) fn unwatch(&self) {
        let id = self.writers.id.swap(OFF, Ordering::AcqRel);
        if id <= OFF {
            return;
        }

        platform::unwatch_writers(self, id);
        if *self.writers.others.lock() != Others::None {
            self.writers.has_edit.store(true, Ordering::Release);
        }
    }

    /// To be called every few seconds.
    pub(crate) fn note_look(&self) {
        let mut others = self.writers.others.lock();
        *others = match *others {
            Others::None => Others::None,
            Others::Recent => Others::Earlier,
            Others::Earlier | Others::Unknown => Others::Unknown,
        };
    }

    /// Whether another program may have the file open, or has written to it since the last call.
    pub(crate) fn may_be_edited(self: &Arc<Self>) -> bool {
        let is_shared = self.watch_state() == Watch::On && self.is_open_elsewhere();

        let has_edit = &self.writers.has_edit;
        (has_edit.load(Ordering::Acquire) && has_edit.swap(false, Ordering::AcqRel)) || is_shared
    }

    fn is_open_elsewhere(self: &Arc<Self>) -> bool {
        platform::report_writers();
        let others = *self.writers.others.lock();
        if others != Others::Unknown {
            return others != Others::None;
        }

        if !self.file().is_ok_and(|file| platform::is_only_descriptor(&file)) {
            return true;
        }

        // A program may have closed the file just before, or opened it just after.
        platform::report_writers();
        let mut others = self.writers.others.lock();
        if *others == Others::Unknown {
            *others = Others::None;
        }
        *others != Others::None
    }

    /// A second descriptor for `file`, which bypasses the page cache, if the file system can.
    pub(crate) fn open_direct(self: &Arc<Self>, file: &File) -> Option<File> {
        if self.watch_state() == Watch::On {
            // Afterwards the kernel would report this descriptor too.
            self.is_open_elsewhere();
        }
        self.open_as_own(|| platform::open_direct(file).ok_or(())).ok()
    }

    /// Runs `open`, which does not count as another program's opening.
    pub(super) fn open_as_own<E>(&self, open: impl FnOnce() -> Result<File, E>) -> Result<File, E> {
        if self.watch_state() != Watch::On {
            return open();
        }

        platform::report_writers();
        let before = *self.writers.others.lock();
        let file = open()?;

        platform::report_writers();
        *self.writers.others.lock() = before;
        Ok(file)
    }
}

#[cfg(all(target_os = "linux", not(feature = "portable")))]
impl FileSlot {
    pub(super) fn note_opened(&self) {
        *self.writers.others.lock() = Others::Recent;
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
