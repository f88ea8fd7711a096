//! Counts the unfinished writes and syncs of a directory, so that a watchdog notices a hung disk.
//!
//! An operation reads no clock. It counts in one of two generations, and the watchdog begins a new
//! generation only when the older one is empty.

use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::time::Duration;

use gofka_core::disk_stall::IoSample;

/// The unfinished operations of one directory, and what the watchdog has concluded from them.
#[derive(Debug, Default)]
pub struct PendingIo {
    dir: PathBuf,
    generation: AtomicBool,
    unfinished: [AtomicUsize; 2],
    has_synced: AtomicBool,
    wait_ms: AtomicU64,
    is_stalled: AtomicBool,
}

/// An operation, which is unfinished until this is dropped.
#[derive(Debug)]
#[must_use]
pub struct IoGuard<'a> {
    unfinished: &'a AtomicUsize,
    has_synced: Option<&'a AtomicBool>,
}

impl PendingIo {
    pub fn new(dir: &Path) -> Self {
        Self { dir: dir.to_owned(), ..Self::default() }
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Whether `path` is the directory, or was built from it. Quicker than `Path::starts_with`.
    pub(super) fn contains(&self, path: &Path) -> bool {
        let dir = self.dir.as_os_str().as_bytes();
        let rest = path.as_os_str().as_bytes().strip_prefix(dir.strip_suffix(b"/").unwrap_or(dir));
        matches!(rest, Some([] | [b'/', ..]))
    }

    /// Begins an operation that may finish in the page cache.
    pub fn begin(&self) -> IoGuard<'_> {
        let unfinished = &self.unfinished[usize::from(self.generation.load(Relaxed))];
        unfinished.fetch_add(1, Relaxed);
        IoGuard { unfinished, has_synced: None }
    }

    /// Begins an operation whose end shows that the drive responds.
    pub fn begin_sync(&self) -> IoGuard<'_> {
        let mut guard = self.begin();
        guard.has_synced = Some(&self.has_synced);
        guard
    }

    /// Only the watchdog may call this.
    pub fn sample(&self) -> IoSample {
        let older = !self.generation.load(Relaxed);
        let is_waiting = self.unfinished[usize::from(older)].load(Relaxed) > 0;
        if !is_waiting {
            self.generation.store(older, Relaxed);
        }
        IoSample { is_waiting, has_synced: self.has_synced.swap(false, Relaxed) }
    }

    /// Stores the watchdog's conclusion for all other threads.
    pub fn publish(&self, wait: Duration, is_stalled: bool) {
        self.wait_ms.store(wait.as_millis() as u64, Relaxed);
        self.is_stalled.store(is_stalled, Relaxed);
    }

    /// For how long the oldest unfinished operation has been waiting, at least.
    pub fn wait(&self) -> Duration {
        Duration::from_millis(self.wait_ms.load(Relaxed))
    }

    pub fn is_stalled(&self) -> bool {
        self.is_stalled.load(Relaxed)
    }

    /// A sentence for the operator, if the directory is stalled.
    pub fn describe_stall(&self) -> Option<String> {
        let dir = self.dir.display();
        let seconds = self.wait().as_secs();
        self.is_stalled().then(|| {
            format!(
                "the disk of {dir} is stalled: a write or sync has been waiting for {seconds} s"
            )
        })
    }
}

impl Drop for IoGuard<'_> {
    fn drop(&mut self) {
        self.unfinished.fetch_sub(1, Relaxed);
        if let Some(has_synced) = self.has_synced {
            has_synced.store(true, Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_into_the_page_cache_do_not_hide_a_hung_sync() {
        let pending = PendingIo::default();
        let sync = pending.begin_sync();
        assert!(!pending.sample().is_waiting);
        for _ in 0..3 {
            drop(pending.begin());
            assert_eq!(pending.sample(), IoSample { is_waiting: true, has_synced: false });
        }
        drop(sync);
        assert_eq!(pending.sample(), IoSample { is_waiting: false, has_synced: true });
    }

    #[test]
    fn a_disk_that_is_never_idle_is_not_waiting() {
        let pending = PendingIo::default();
        let mut running = pending.begin();
        for _ in 0..3 {
            assert!(!pending.sample().is_waiting);
            drop(std::mem::replace(&mut running, pending.begin()));
        }
    }

    #[test]
    fn a_directory_does_not_contain_one_with_a_longer_name() {
        for dir in ["/data", "/data/"] {
            let pending = PendingIo::new(Path::new(dir));
            let paths = ["/data", "/data/a-0/0.log", "/data2/a-0"];
            assert_eq!(paths.map(|path| pending.contains(Path::new(path))), [true, true, false]);
        }
    }
}
