//! The only place that calls the operating system for files: opening, positional reading and
//! writing, syncing, renaming. A test can intercept each call ([`Faults`]).
//!
//! Called by every other module of the crate, from any thread; everything here blocks.

mod file_system;
mod handles;
mod pending_io;
mod platform;
mod power_loss;
mod watch;
mod write_probe;

pub(crate) use file_system::FileSystem;
pub(crate) use handles::FileSlot;
pub use pending_io::{IoGuard, PendingIo};
pub(crate) use platform::{
    blocks_read, fill_from_page_cache, is_in_page_cache, is_of_another_directory, page_cache_id,
    read_ahead, stream_into_page_cache,
};
pub use power_loss::PowerLoss;
pub(crate) use watch::Watch;
pub use write_probe::WriteProbe;

use crate::error::StorageError;
use crate::names::{self, DirKind};
use handles::Handles;
use rustix::io::Errno;
use std::fs::{self, File, OpenOptions};
use std::io::{self, IoSlice};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};

/// A kind of call, for [`Faults`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    Create,
    Write,
    SetLength,
    Allocate,
    Sync,
    SyncDir,
    Rename,
    Remove,
}

/// The faults that a test injects into calls that change the disk.
pub(crate) trait Faults: Send + Sync + std::fmt::Debug {
    /// `Ok(n)` lets at most `n` bytes of a write through (fewer than `len` fail the rest);
    /// `Err` lets nothing through.
    fn check(&self, operation: Operation, path: &Path, len: usize) -> io::Result<usize>;
}

/// The file system as this crate sees it, with a bound on the files it keeps open.
#[derive(Debug)]
pub(crate) struct Disk {
    faults: Option<Arc<dyn Faults>>,
    handles: Handles,
    /// One for each log directory, in their order.
    pending_io: OnceLock<Vec<Arc<PendingIo>>>,
    /// How many files `truncated_records` has written.
    pub(crate) kept_truncations: AtomicU64,
    /// Whether a log has found damage that the server has not asked for yet.
    pub(crate) has_new_damage: AtomicBool,
    /// Whether the file systems of all directories report the write errors of closed files.
    pub(crate) may_close_unsynced: AtomicBool,
    /// How often a file with unsynced bytes was closed, to open another one.
    pub(crate) closed_unsynced: AtomicU64,
}

impl Disk {
    /// The real file system.
    pub(crate) fn new(max_open_files: usize) -> Arc<Self> {
        Self::with(None, max_open_files)
    }

    /// The real file system, as far as `faults` lets calls through.
    #[cfg(test)]
    pub(crate) fn with_faults(faults: Arc<dyn Faults>) -> Arc<Self> {
        Self::with(Some(faults), 64)
    }

    fn with(faults: Option<Arc<dyn Faults>>, max_open_files: usize) -> Arc<Self> {
        Arc::new(Self {
            faults,
            pending_io: OnceLock::new(),
            handles: Handles::new(max_open_files),
            kept_truncations: AtomicU64::new(0),
            has_new_damage: AtomicBool::new(false),
            may_close_unsynced: AtomicBool::new(false),
            closed_unsynced: AtomicU64::new(0),
        })
    }

    fn allow(&self, operation: Operation, path: &Path, len: usize) -> io::Result<usize> {
        self.faults.as_ref().map_or(Ok(len), |faults| faults.check(operation, path, len))
    }

    /// Counts the unfinished operations in each of `dirs` from now on.
    pub(crate) fn watch(&self, dirs: &[PathBuf]) {
        self.pending_io
            .get_or_init(|| dirs.iter().map(|dir| Arc::new(PendingIo::new(dir))).collect());
    }

    pub(crate) fn pending_io(&self) -> &[Arc<PendingIo>] {
        self.pending_io.get().map_or(&[], Vec::as_slice)
    }

    /// Each log directory's share of the files that may be open.
    pub(crate) fn open_files_per_dir(&self) -> usize {
        self.handles.limit / self.pending_io().len().max(1)
    }

    /// The operations of the log directory that contains `path`.
    pub(crate) fn pending_io_of(&self, path: &Path) -> Option<&Arc<PendingIo>> {
        match self.pending_io() {
            [only] => Some(only),
            all => all
                .iter()
                .filter(|io| io.contains(path))
                .max_by_key(|io| io.dir().as_os_str().len()),
        }
    }

    fn begin(&self, operation: Operation, path: &Path) -> Option<IoGuard<'_>> {
        let pending = self.pending_io_of(path)?;
        Some(if operation == Operation::Sync { pending.begin_sync() } else { pending.begin() })
    }

    /// Begins an operation. The caller keeps the result until the system call has returned.
    fn gate(&self, operation: Operation, path: &Path) -> Result<Option<IoGuard<'_>>, StorageError> {
        let pending = self.begin(operation, path);
        self.allow(operation, path, 0).map_err(|e| StorageError::io(path, e))?;
        Ok(pending)
    }

    /// Opens a file for reading and writing, creating it if `create` is set. On Linux, the kernel's
    /// readahead is off: see `VerifiedRanges`, and [`read_ahead`].
    pub(crate) fn open(&self, path: &Path, create: bool) -> Result<File, StorageError> {
        let _pending = if create { self.gate(Operation::Create, path)? } else { None };
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(create).truncate(false);
        let file = match self.open_with(&options, path) {
            Err(error)
                if create && path.parent().is_some_and(|dir| self.restore_dir(dir, &error)) =>
            {
                self.open_with(&options, path)?
            }
            opened => opened?,
        };
        platform::limit_readahead(&file);
        Ok(file)
    }

    /// If the process has too many open files, the logs close some of theirs.
    fn open_with(&self, options: &OpenOptions, path: &Path) -> Result<File, StorageError> {
        loop {
            match options.open(path).map_err(|e| fail(path, e)) {
                // Another thread may take the free descriptors first.
                Err(StorageError::OpenFiles { .. }) if self.handles.make_room() => {}
                other => return other,
            }
        }
    }

    /// Writes all slices, one after the other, from `position` on.
    pub(crate) fn write_at(
        &self,
        file: &File,
        path: &Path,
        slices: &mut [IoSlice<'_>],
        position: u64,
    ) -> Result<(), StorageError> {
        let len = slices.iter().map(|slice| slice.len()).sum();
        let _pending = self.begin(Operation::Write, path);
        let allowed = self.allow(Operation::Write, path, len).map_err(|e| fail(path, e))?;
        if allowed < len {
            let all = join(slices, len);
            file.write_all_at(&all[..allowed], position).map_err(|e| fail(path, e))?;
            return Err(fail(path, io::Error::other("the write was torn")));
        }

        let written = if slices.len() > 1 && len <= slices.len() * SMALL_SLICE_BYTES {
            write_all_at(file, &mut [IoSlice::new(&join(slices, len))], position)
        } else {
            write_all_at(file, slices, position)
        };
        written.map_err(|error| fail(path, error))
    }

    /// Cuts or extends a file.
    pub(crate) fn set_len(&self, file: &File, path: &Path, len: u64) -> Result<(), StorageError> {
        let _pending = self.gate(Operation::SetLength, path)?;
        file.set_len(len).map_err(|e| fail(path, e))
    }

    /// Takes blocks for `len` bytes from `position` on; the file's length stays.
    pub(crate) fn allocate(
        &self,
        file: &File,
        path: &Path,
        position: u64,
        len: u64,
    ) -> Result<(), StorageError> {
        let _pending = self.gate(Operation::Allocate, path)?;
        platform::preallocate(file, position, len).map_err(|e| fail(path, e))
    }

    /// Waits until a file's bytes and length are on the disk. On macOS, the standard library uses
    /// `F_FULLFSYNC` for every sync, which also flushes the drive's cache.
    pub(crate) fn sync_file(&self, file: &File, path: &Path) -> Result<(), StorageError> {
        let _pending = self.gate(Operation::Sync, path)?;
        file.sync_data().map_err(|e| fail(path, e))
    }

    /// Waits until a directory's entries are on the disk.
    pub(crate) fn sync_dir(&self, path: &Path) -> Result<(), StorageError> {
        self.sync_open_dir(&self.open_dir(path)?, path)
    }

    /// Opens a directory, for [`sync_open_dir`](Self::sync_open_dir).
    pub(crate) fn open_dir(&self, path: &Path) -> Result<File, StorageError> {
        let open = || self.open_with(OpenOptions::new().read(true), path);
        open().or_else(|error| if self.restore_dir(path, &error) { open() } else { Err(error) })
    }

    /// Creates the directory of a partition again if `error` is from its removal. That is damage of
    /// one log, which must not take the whole log directory offline.
    fn restore_dir(&self, dir: &Path, error: &StorageError) -> bool {
        let Some((root, name)) = dir.parent().zip(dir.file_name()) else { return false };

        error.is_not_found()
            && matches!(names::parse_folder(&name.to_string_lossy()), DirKind::Log(_))
            && root.join(names::META_PROPERTIES).exists()
            && self.create_new_dir(dir).and_then(|_| self.sync_dir(root)).is_ok()
    }

    /// As [`sync_dir`](Self::sync_dir), but cannot fail for a lack of open files.
    pub(crate) fn sync_open_dir(&self, dir: &File, path: &Path) -> Result<(), StorageError> {
        let _pending = self.gate(Operation::SyncDir, path)?;
        sync_folder(dir).map_err(|e| fail(path, e))
    }

    /// Renames a file or directory.
    pub(crate) fn rename(&self, from: &Path, to: &Path) -> Result<(), StorageError> {
        let _pending = self.gate(Operation::Rename, from)?;
        fs::rename(from, to).map_err(|e| fail(from, e))
    }

    /// Removes a file; fine when it is not there.
    pub(crate) fn remove(&self, path: &Path) -> Result<(), StorageError> {
        let _pending = self.gate(Operation::Remove, path)?;
        match fs::remove_file(path) {
            Err(e) if e.kind() != io::ErrorKind::NotFound => Err(fail(path, e)),
            _ => Ok(()),
        }
    }

    /// Creates a directory, and returns whether it is new.
    pub(crate) fn create_new_dir(&self, path: &Path) -> Result<bool, StorageError> {
        let _pending = self.gate(Operation::Create, path)?;
        match fs::create_dir(path) {
            Ok(()) => Ok(true),
            Err(e) if e.kind() == io::ErrorKind::AlreadyExists => Ok(false),
            Err(e) => Err(fail(path, e)),
        }
    }

    /// Writes a new small file; a crash may leave a part of it.
    pub(crate) fn write_new(&self, path: &Path, text: &[u8]) -> Result<(), StorageError> {
        let file = self.open(path, true)?;
        self.write_at(&file, path, &mut [IoSlice::new(text)], 0)
    }

    /// Creates a directory and its parents, unless they exist.
    pub(crate) fn create_dir(&self, path: &Path) -> Result<(), StorageError> {
        let _pending = self.gate(Operation::Create, path)?;
        fs::create_dir_all(path).map_err(|e| fail(path, e))
    }

    /// Replaces a small file in one step: a crash leaves the old text or the new. With `sync`
    /// the new text is on the disk when this returns.
    pub(crate) fn replace(&self, path: &Path, text: &[u8], sync: bool) -> Result<(), StorageError> {
        let mut name = path.as_os_str().to_owned();
        name.push(format!(".{}", names::TEMPORARY));
        let tmp = PathBuf::from(name);
        self.remove(&tmp)?;
        let file = self.open(&tmp, true)?;
        self.write_at(&file, &tmp, &mut [IoSlice::new(text)], 0)?;
        if sync {
            self.sync_file(&file, &tmp)?;
        }
        self.rename(&tmp, path)?;
        match path.parent() {
            Some(dir) if sync => self.sync_dir(dir),
            _ => Ok(()),
        }
    }
}

/// Linux and macOS take at most this many slices in one call (`IOV_MAX`).
const MAX_SLICES: usize = 1024;
/// Copying a slice of this size takes less time than the kernel spends on a separate one.
const SMALL_SLICE_BYTES: usize = 1024;

fn join(slices: &[IoSlice<'_>], len: usize) -> Vec<u8> {
    let mut joined = Vec::with_capacity(len);
    for slice in slices {
        joined.extend_from_slice(slice);
    }
    joined
}

fn write_all_at(file: &File, mut slices: &mut [IoSlice<'_>], mut position: u64) -> io::Result<()> {
    // Empty slices would look like a failed write.
    IoSlice::advance_slices(&mut slices, 0);

    while !slices.is_empty() {
        let written = match &*slices {
            [only] => rustix::io::pwrite(file, only, position),
            all => rustix::io::pwritev(file, &all[..all.len().min(MAX_SLICES)], position),
        };
        match written {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(written) => {
                position += written as u64;
                IoSlice::advance_slices(&mut slices, written);
            }
            Err(Errno::INTR) => {}
            Err(errno) => return Err(errno.into()),
        }
    }
    Ok(())
}

fn fail(path: &Path, error: io::Error) -> StorageError {
    StorageError::io(path, error)
}

/// Waits until the names in an open directory are on the disk. File systems that have no such call
/// (shares of Windows and of virtual machines) keep names by themselves, and call it invalid.
pub fn sync_folder(dir: &File) -> io::Result<()> {
    match dir.sync_all() {
        Err(error) if error.raw_os_error() == Some(Errno::INVAL.raw_os_error()) => Ok(()),
        synced => synced,
    }
}

/// Reads at most `len` bytes from `position`; fewer only where the file ends.
pub(crate) fn read_at(file: &File, position: u64, len: usize) -> io::Result<Vec<u8>> {
    let mut buffer = Vec::with_capacity(len);
    while buffer.len() < len {
        let at = position + buffer.len() as u64;
        match rustix::io::pread(file, rustix::buffer::spare_capacity(&mut buffer), at) {
            Ok(0) => break,
            Ok(_) | Err(rustix::io::Errno::INTR) => {}
            Err(errno) => return Err(errno.into()),
        }
    }
    buffer.truncate(len);
    Ok(buffer)
}

/// Fills as much of `buffer` as the file has from `position` on; how much that was.
pub(crate) fn fill_at(file: &File, position: u64, buffer: &mut [u8]) -> io::Result<usize> {
    let mut filled = 0;
    while filled < buffer.len() {
        match file.read_at(&mut buffer[filled..], position + filled as u64) {
            Ok(0) => break,
            Ok(count) => filled += count,
            Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
            Err(e) => return Err(e),
        }
    }
    Ok(filled)
}

/// Whether a file holds nothing but zeros in `position..end`. Unwritten ranges are skipped.
pub(crate) fn is_zero(file: &File, mut position: u64, end: u64) -> io::Result<bool> {
    const CHUNK: u64 = 256 << 10;
    while position < end {
        let Some(data) = platform::skip_hole(file, position) else { return Ok(true) };
        position = data;
        let len = end.saturating_sub(position).min(CHUNK) as usize;
        let bytes = read_at(file, position, len)?;
        if bytes.iter().fold(0, |all, byte| all | byte) != 0 {
            return Ok(false);
        }
        position += len as u64;
    }
    Ok(true)
}

/// A whole small file; `None` when it is not there.
pub(crate) fn read_file(path: &Path) -> Result<Option<Vec<u8>>, StorageError> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(fail(path, e)),
    }
}

/// Sets the modification time of a file to now, if that is possible.
pub(crate) fn touch(path: &Path) {
    use rustix::fs::{AtFlags, CWD, Timespec, Timestamps, UTIME_NOW};

    let now = Timespec { tv_sec: 0, tv_nsec: UTIME_NOW };
    let times = Timestamps { last_access: now, last_modification: now };
    let _ = rustix::fs::utimensat(CWD, path, &times, AtFlags::empty());
}

/// The sorted names in a directory. Names that are not UTF-8 are not Gofka's.
pub(crate) fn list(path: &Path) -> Result<Vec<String>, StorageError> {
    let mut names = Vec::new();
    for entry in fs::read_dir(path).map_err(|e| fail(path, e))? {
        let entry = entry.map_err(|e| fail(path, e))?;
        names.extend(entry.file_name().into_string().ok());
    }
    names.sort_unstable();
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slices_are_written_one_after_the_other() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("f");
        let disk = Disk::new(4);
        let file = disk.open(&path, true).unwrap();
        let many: Vec<[u8; 3]> = (0..3000u16).map(|i| [i as u8, (i >> 8) as u8, 7]).collect();
        let mut slices: Vec<IoSlice<'_>> = many.iter().map(|part| IoSlice::new(part)).collect();
        disk.write_at(&file, &path, &mut slices, 2).unwrap();
        assert_eq!(read_at(&file, 2, 1 << 20).unwrap(), many.concat());
        assert_eq!(read_at(&file, 1, 2).unwrap(), [0, 0]);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_directory_that_cannot_be_synced_is_left_to_its_file_system() {
        let dir = File::open("/proc").unwrap();
        assert_eq!(dir.sync_all().unwrap_err().kind(), io::ErrorKind::InvalidInput);
        sync_folder(&dir).unwrap();
    }

    #[test]
    fn a_replaced_file_has_the_new_text_only() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("f");
        let disk = Disk::new(4);
        disk.replace(&path, b"long old text", true).unwrap();
        disk.replace(&path, b"new", true).unwrap();
        assert_eq!(read_file(&path).unwrap().unwrap(), b"new");
        assert_eq!(list(dir.path()).unwrap(), ["f"]);
    }
}
