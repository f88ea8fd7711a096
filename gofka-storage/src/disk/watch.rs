//! Whether another program has written to the file of a [`FileSlot`], as far as the system reports.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};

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
}

impl FileSlot {
    pub(crate) fn watch_state(&self) -> Watch {
        match self.writers.id.load(Ordering::Acquire) {
            OFF => Watch::Off,
            UNAVAILABLE => Watch::Unavailable,
            _ => Watch::On,
        }
    }

    /// Has each program noted that opens the file for writing, when it closes the file.
    pub(crate) fn watch(self: &Arc<Self>) {
        self.writers.expects_own_close.store(false, Ordering::Release);
        let id = platform::watch_writers(self).unwrap_or(UNAVAILABLE);
        self.writers.id.store(id, Ordering::Release);
    }

    pub(crate) fn unwatch(&self) {
        let id = self.writers.id.swap(OFF, Ordering::AcqRel);
        if id > OFF {
            platform::unwatch_writers(self, id);
        }
    }

    /// Whether another writer has closed the file since the last call.
    pub(crate) fn take_edit(&self) -> bool {
        if self.watch_state() == Watch::On {
            platform::report_writers();
        }

        let has_edit = &self.writers.has_edit;
        has_edit.load(Ordering::Acquire) && has_edit.swap(false, Ordering::AcqRel)
    }
}

#[cfg(all(target_os = "linux", not(feature = "portable")))]
impl FileSlot {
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
