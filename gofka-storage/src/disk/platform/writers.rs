//! Reports when a program opens, closes, removes or renames a file.
//!
//! Own appends hide another program's change of the file's time, so only inotify shows an edit of a
//! file that is growing. One thread, started at first use, reads the events until the process ends.
//! On a busy machine it can be late, so a read that trusts the file first takes the waiting events.

use std::collections::HashMap;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Once, Weak};

use parking_lot::Mutex;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::fs::inotify::{self, CreateFlags, ReadFlags, Reader, WatchFlags};
use rustix::io::{Errno, ioctl_fionread};

use crate::disk::FileSlot;

/// The user's other programs need watches too, so this process takes only this fraction of them.
const SHARE: usize = 4;
/// The smallest default of `fs.inotify.max_user_watches`.
const DEFAULT_LIMIT: usize = 8192;

/// The kernel reports the removal of an open file as a change of its attributes.
const MAY_LOSE_NAME: WatchFlags = WatchFlags::ATTRIB.union(WatchFlags::MOVE_SELF);

static WATCHER: LazyLock<io::Result<Arc<Watcher>>> = LazyLock::new(Watcher::start);

struct Watcher {
    inotify: OwnedFd,
    slots: Mutex<HashMap<i32, Weak<FileSlot>>>,
    slots_max: usize,
    /// Held while events are read and reported.
    reporting: Mutex<()>,
    /// Whether events have left the kernel's queue, and may not be reported yet.
    is_reporting: AtomicBool,
}

/// Reports the file's events to `slot` from now on. Returns the ID for [`unwatch_writers`].
pub(crate) fn watch_writers(slot: &Arc<FileSlot>) -> Option<i32> {
    static WARNING: Once = Once::new();

    let added = match &*WATCHER {
        Ok(watcher) => watcher.add(slot),
        Err(error) => Err(error.kind().into()),
    };
    if let Err(error) = &added
        && error.kind() != io::ErrorKind::NotFound
    {
        WARNING.call_once(|| {
            tracing::warn!(%error,
                "cannot watch every active segment with inotify, so another program's edit of one \
                 can go unnoticed for 20 minutes; raise fs.inotify.max_user_watches and \
                 fs.inotify.max_user_instances");
        });
    }
    added.ok()
}

pub(crate) fn unwatch_writers(slot: &FileSlot, id: i32) {
    let Ok(watcher) = &*WATCHER else { return };

    // A later slot of the same file has the same ID.
    let mut slots = watcher.slots.lock();
    if slots.get(&id).is_some_and(|watched| std::ptr::eq(watched.as_ptr(), slot)) {
        slots.remove(&id);
        // The kernel has already removed the watch of a deleted file.
        let _ = inotify::remove_watch(&watcher.inotify, id);
    }
}

/// Returns once all events that have happened so far are reported.
pub(crate) fn report_writers() {
    let Ok(watcher) = &*WATCHER else { return };

    // In this order, because an event leaves the queue only while the flag is set.
    if ioctl_fionread(&watcher.inotify) != Ok(0) || watcher.is_reporting.load(Ordering::SeqCst) {
        // The watcher's thread logs a failure.
        let _ = watcher.report_all();
    }
}

impl Watcher {
    fn start() -> io::Result<Arc<Self>> {
        let limit = std::fs::read_to_string("/proc/sys/fs/inotify/max_user_watches");
        let limit = limit.unwrap_or_default().trim().parse().unwrap_or(DEFAULT_LIMIT);
        let watcher = Arc::new(Self {
            inotify: inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?,
            slots: Mutex::default(),
            slots_max: limit / SHARE,
            reporting: Mutex::default(),
            is_reporting: AtomicBool::new(false),
        });

        let shared = Arc::clone(&watcher);
        std::thread::Builder::new().name("segment-edits".to_owned()).spawn(move || shared.run())?;
        Ok(watcher)
    }

    fn add(&self, slot: &Arc<FileSlot>) -> io::Result<i32> {
        if self.slots.lock().len() >= self.slots_max {
            return Err(io::Error::other(format!("{} files are watched", self.slots_max)));
        }

        let events = WatchFlags::OPEN | WatchFlags::CLOSE_WRITE | MAY_LOSE_NAME;
        let id = inotify::add_watch(&self.inotify, slot.path(), events)?;
        self.slots.lock().insert(id, Arc::downgrade(slot));
        Ok(id)
    }

    fn run(&self) {
        loop {
            let polled = poll(&mut [PollFd::new(&self.inotify, PollFlags::IN)], None);
            match polled.and_then(|_| self.report_all()) {
                Ok(()) | Err(Errno::INTR) => {}
                Err(error) => {
                    tracing::error!(%error, "stopped watching the active segments for edits");
                    return;
                }
            }
        }
    }

    #[cold]
    fn report_all(&self) -> Result<(), Errno> {
        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut reader = Reader::new(&self.inotify, &mut buffer);

        let _only_reader = self.reporting.lock();
        self.is_reporting.store(true, Ordering::SeqCst);
        let end = loop {
            match reader.next() {
                Ok(event) => self.report(event.wd(), event.events()),
                Err(end) => break end,
            }
        };
        self.is_reporting.store(false, Ordering::SeqCst);

        if end == Errno::AGAIN { Ok(()) } else { Err(end) }
    }

    /// Dropping a slot takes the lock, so no slot is upgraded under it.
    fn report(&self, id: i32, events: ReadFlags) {
        if events.contains(ReadFlags::QUEUE_OVERFLOW) {
            let slots: Vec<_> = self.slots.lock().values().cloned().collect();
            for slot in slots.iter().filter_map(Weak::upgrade) {
                slot.note_unknown_events();
            }
            return;
        }

        let slot = self.slots.lock().get(&id).cloned();
        let Some(slot) = slot.as_ref().and_then(Weak::upgrade) else { return };
        if events.contains(ReadFlags::OPEN) {
            slot.note_opened();
        } else if events.contains(ReadFlags::CLOSE_WRITE) {
            slot.note_closed_writer();
        } else {
            // The next read or append then looks at the file.
            slot.unwatch();
        }
    }
}
