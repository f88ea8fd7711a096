//! Files that are opened when they are needed and closed when too many are open.
//!
//! A [`FileSlot`] is one file of a segment. The [`Handles`] of a disk keep a limited number open,
//! and close those that were not used since the last sweep (the clock algorithm). A slot with bytes
//! that are not synced is pinned: closing it could lose the kernel's report of a failed write.
//! If all are pinned, the oldest is synced and closed. Where `syncfs` reports such errors, it is
//! only closed, because the caller is usually serving a request.

use super::Disk;
use super::watch::Writers;
use crate::error::StorageError;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};

/// One file, open or not.
#[derive(Debug)]
pub(crate) struct FileSlot {
    path: PathBuf,
    disk: Arc<Disk>,
    open: Mutex<Option<Arc<File>>>,
    used: AtomicBool,
    retired: AtomicBool,
    /// The error of a sync that no caller had requested.
    failed: OnceLock<StorageError>,
    pins: AtomicU32,
    /// [`Disk::closed_unsynced`] when this file was last closed in that way.
    closed_unsynced: AtomicU64,
    pub(super) writers: Writers,
}

impl FileSlot {
    /// The file at `path`; nothing is opened yet.
    pub(crate) fn new(disk: &Arc<Disk>, path: PathBuf) -> Arc<Self> {
        Arc::new(Self {
            path,
            disk: Arc::clone(disk),
            open: Mutex::new(None),
            used: AtomicBool::new(false),
            retired: AtomicBool::new(false),
            failed: OnceLock::new(),
            pins: AtomicU32::new(0),
            closed_unsynced: AtomicU64::new(0),
            writers: Writers::default(),
        })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn disk(&self) -> &Arc<Disk> {
        &self.disk
    }

    /// The open file.
    pub(crate) fn file(self: &Arc<Self>) -> Result<Arc<File>, StorageError> {
        self.file_or(false)
    }

    /// The open file, created if it is missing.
    pub(crate) fn file_or_create(self: &Arc<Self>) -> Result<Arc<File>, StorageError> {
        self.file_or(true)
    }

    fn file_or(self: &Arc<Self>, create: bool) -> Result<Arc<File>, StorageError> {
        self.used.store(true, Ordering::Relaxed);
        let file = {
            let mut open = self.open.lock();
            if let Some(file) = &*open {
                return Ok(Arc::clone(file));
            }
            if self.retired.load(Ordering::Acquire) {
                return Err(StorageError::io(&self.path, io::ErrorKind::NotFound.into()));
            }
            let file = Arc::new(self.open_as_own(|| self.disk.open(&self.path, create))?);
            *open = Some(Arc::clone(&file));
            file
        };
        self.disk.handles.opened(self);
        Ok(file)
    }

    /// Keeps the file open until `unpin`.
    pub(crate) fn pin(&self) {
        self.pins.fetch_add(1, Ordering::AcqRel);
    }

    pub(crate) fn unpin(&self) {
        self.pins.fetch_sub(1, Ordering::AcqRel);
    }

    /// Waits until what was written is on the disk.
    pub(crate) fn sync(self: &Arc<Self>) -> Result<(), StorageError> {
        self.check_synced()?;
        let file = self.file()?;
        self.disk.sync_file(&file, &self.path)
    }

    /// Fails if a sync that no caller had requested has failed.
    pub(crate) fn check_synced(&self) -> Result<(), StorageError> {
        self.failed.get().map_or(Ok(()), |error| Err(error.clone()))
    }

    /// Closes the handle. Readers keep theirs.
    pub(crate) fn close(&self) {
        self.take_file(&mut self.open.lock());
    }

    fn take_file(&self, open: &mut Option<Arc<File>>) -> Option<Arc<File>> {
        let file = open.take()?;
        self.writers.expects_own_close.store(true, Ordering::Release);
        Some(file)
    }

    /// Closes the handle permanently, because another file may get the name. Opening this one fails
    /// with "not found".
    pub(crate) fn retire(&self) {
        let mut open = self.open.lock();
        self.retired.store(true, Ordering::Release);
        *open = None;
    }

    pub(crate) fn is_open(&self) -> bool {
        self.open.lock().is_some()
    }

    /// Replaces and syncs a small file, or removes it for no `bytes`. Fails if it is retired.
    pub(crate) fn replace_contents(&self, bytes: &[u8]) -> Result<(), StorageError> {
        let mut open = self.open.lock();
        if self.is_retired() {
            return Err(StorageError::io(&self.path, io::ErrorKind::NotFound.into()));
        }

        *open = None;
        if bytes.is_empty() {
            self.disk.remove(&self.path)
        } else {
            self.disk.replace(&self.path, bytes, true)
        }
    }

    pub(crate) fn is_retired(&self) -> bool {
        self.retired.load(Ordering::Acquire)
    }

    /// Closes the handle if it was not used recently, and returns whether it did.
    fn evict(&self) -> bool {
        !self.used.swap(false, Ordering::Relaxed) && self.close_unpinned()
    }

    /// Closes the handle unless it is pinned or being opened: the opening thread may be waiting for
    /// the list of open files, which the caller holds.
    pub(crate) fn close_unpinned(&self) -> bool {
        let open = self.open.try_lock().filter(|_| self.pins.load(Ordering::Acquire) == 0);
        open.is_some_and(|mut open| self.take_file(&mut open).is_some())
    }

    /// The argument for `DirHealth::check_closed_file`, which has to follow a sync of this file.
    pub(crate) fn closed_unsynced(&self) -> u64 {
        self.closed_unsynced.load(Ordering::Acquire)
    }

    /// Closes the handle of a dirty file. The next sync still learns of a failed write.
    fn evict_dirty(&self) {
        self.close_dirty(&mut self.open.lock());
    }

    fn close_dirty(&self, open: &mut Option<Arc<File>>) {
        let Some(file) = self.take_file(open) else { return };
        if self.disk.may_close_unsynced.load(Ordering::Relaxed) {
            let number = self.disk.closed_unsynced.fetch_add(1, Ordering::AcqRel) + 1;
            self.closed_unsynced.store(number, Ordering::Release);
        } else if let Err(error) = self.disk.sync_file(&file, &self.path) {
            let _ = self.failed.set(error);
        }
    }
}

/// Closed at once where the process has no file left to open.
const CLOSED_AT_ONCE: usize = 8;
/// Slots that are examined for each file that is opened, on average. Where nearly all are pinned,
/// each search would pass all of them.
const STEPS_PER_OPENING: usize = 32;

/// The open slots of a disk, oldest first.
#[derive(Debug)]
pub(super) struct Handles {
    pub(super) limit: usize,
    open: Mutex<OpenSlots>,
}

#[derive(Debug, Default)]
struct OpenSlots {
    slots: VecDeque<Weak<FileSlot>>,
    /// The steps that earlier searches have left unused.
    steps: usize,
}

impl Handles {
    pub(super) fn new(limit: usize) -> Self {
        Self { limit: limit.max(2), open: Mutex::default() }
    }

    /// Notes that `slot` was opened, and closes another where there are too many. Where all are
    /// waiting to be synced, the oldest does not wait any more.
    fn opened(&self, slot: &Arc<FileSlot>) {
        let mut open = self.open.lock();
        self.close_idle(&mut open);
        let oldest = (open.slots.len() >= self.limit).then(|| open.slots.pop_front()).flatten();
        open.slots.push_back(Arc::downgrade(slot));
        drop(open);
        if let Some(oldest) = oldest.and_then(|oldest| oldest.upgrade())
            && !oldest.close_unpinned()
        {
            oldest.evict_dirty();
        }
    }

    fn close_idle(&self, OpenSlots { slots: open, steps }: &mut OpenSlots) {
        // Twice around at most: once to take the mark of use, once to close.
        *steps = (*steps + STEPS_PER_OPENING).min(2 * self.limit);
        while *steps > 0 && open.len() >= self.limit {
            *steps -= 1;
            let Some(oldest) = open.pop_front() else { break };
            if let Some(slot) = oldest.upgrade()
                && slot.open.try_lock().is_none_or(|file| file.is_some())
                && !slot.evict()
            {
                open.push_back(oldest);
            }
        }
    }

    /// Closes a few files for one that cannot be opened otherwise; whether there were any.
    pub(super) fn make_room(&self) -> bool {
        self.close_some_unpinned() || self.close_one_dirty()
    }

    fn close_one_dirty(&self) -> bool {
        let count = self.open.lock().slots.len();
        for _ in 0..count {
            // The list is not locked during a sync.
            let Some(oldest) = self.open.lock().slots.pop_front() else { break };
            let Some(slot) = oldest.upgrade() else { continue };

            // The caller holds the lock of the slot that it is opening.
            let Some(mut open) = slot.open.try_lock() else {
                self.open.lock().slots.push_back(oldest);
                continue;
            };
            if open.is_some() {
                slot.close_dirty(&mut open);
                return true;
            }
        }
        false
    }

    fn close_some_unpinned(&self) -> bool {
        let open = &mut self.open.lock().slots;
        let mut closed = 0;
        for _ in 0..open.len() {
            let Some(slot) = open.pop_front() else { break };
            if slot.upgrade().is_some_and(|slot| slot.close_unpinned()) {
                closed += 1;
            } else if slot.strong_count() > 0 {
                open.push_back(slot);
            }
            if closed == CLOSED_AT_ONCE {
                break;
            }
        }
        closed > 0
    }

    #[cfg(test)]
    fn count(&self) -> usize {
        self.open.lock().slots.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_files_than_the_limit_are_usable_and_few_stay_open() {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk::new(4);
        let slots: Vec<_> =
            (0..20).map(|i| FileSlot::new(&disk, dir.path().join(i.to_string()))).collect();
        for slot in slots.iter().chain(&slots) {
            slot.file_or_create().unwrap();
        }
        let open = slots.iter().filter(|slot| slot.open.lock().is_some()).count();
        assert!(open <= 4, "{open} files are open");
        assert!(disk.handles.count() <= 4);
    }

    #[test]
    fn where_all_files_are_pinned_an_opening_looks_at_few_of_them() {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk::new(200);
        let open = |i: usize| {
            let slot = FileSlot::new(&disk, dir.path().join(i.to_string()));
            slot.file_or_create().unwrap();
            slot.pin();
            slot
        };
        let slots: Vec<_> = (0..201).map(open).collect();
        // A sweep clears the mark of use.
        for slot in &slots {
            slot.used.store(true, Ordering::Relaxed);
        }
        let _next = open(201);
        let looked_at = slots.iter().filter(|slot| !slot.used.load(Ordering::Relaxed)).count();
        assert_eq!((looked_at, disk.handles.count()), (STEPS_PER_OPENING, 200));
    }

    #[test]
    fn unpinned_files_are_closed_first_to_open_others() {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk::new(10);
        let slots: Vec<_> =
            (0..3).map(|i| FileSlot::new(&disk, dir.path().join(i.to_string()))).collect();
        for slot in &slots {
            slot.file_or_create().unwrap();
        }
        slots[1].pin();
        let opening = slots[2].open.lock();
        assert!(disk.handles.make_room());
        assert!(!slots[0].is_open() && slots[1].is_open());
        assert!(disk.handles.make_room());
        assert!(!disk.handles.make_room());
        drop(opening);
        let open = slots.iter().map(|slot| slot.is_open());
        assert_eq!(open.collect::<Vec<_>>(), [false, false, true]);
        slots[1].sync().unwrap();
        assert!(disk.handles.make_room());
        slots[0].file().unwrap();
    }

    #[test]
    fn a_file_with_unsynced_bytes_is_closed_last_and_after_a_sync() {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk::new(3);
        let pinned = FileSlot::new(&disk, dir.path().join("pinned"));
        pinned.file_or_create().unwrap();
        pinned.pin();
        for i in 0..20 {
            FileSlot::new(&disk, dir.path().join(i.to_string())).file_or_create().unwrap();
        }
        assert!(pinned.open.lock().is_some());
        let others: Vec<_> = (20..30)
            .map(|i| {
                let slot = FileSlot::new(&disk, dir.path().join(i.to_string()));
                slot.file_or_create().unwrap();
                slot.pin();
                slot
            })
            .collect();
        assert!(pinned.open.lock().is_none());
        assert!(others.iter().filter(|slot| slot.open.lock().is_some()).count() <= 3);
        pinned.sync().unwrap();
    }
}
