//! File operations for systems that report nothing about their page cache, such as macOS.
//!
//! Where Linux would ask the kernel, these functions assume the worse case: bytes have come from
//! the disk, and a process that was killed has lost the writes that it had not synced.

#![expect(clippy::unnecessary_wraps, reason = "the signatures are those of `linux.rs`")]

use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use crate::disk::FileSlot;

/// Leaves the kernel's readahead on, because no page that it could load is trusted.
pub(crate) fn limit_readahead(_file: &File) {}

/// Leaves reading ahead to the kernel.
pub(crate) fn read_ahead(_file: &File, _bytes: Range<u64>) {}

/// Leaves reading ahead to the kernel.
pub(crate) fn stream_into_page_cache(_file: &File, _bytes: Range<u64>) -> io::Result<()> {
    Ok(())
}

/// Leaves the allocation to the writes. `posix_fallocate` would change the file's length.
pub(crate) fn preallocate(_file: &File, _position: u64, _len: u64) -> io::Result<()> {
    Ok(())
}

/// Skips nothing, so the caller reads every byte.
pub(crate) fn skip_hole(_file: &File, position: u64) -> Option<u64> {
    Some(position)
}

/// Only Linux's ext4 needs a probe. Without one, the file system is never synced as a whole.
pub(crate) fn open_probe(_dir: &File) -> io::Result<Option<File>> {
    Ok(None)
}

/// No byte is known to be cached, so the caller reads and verifies all of them.
pub(crate) fn fill_from_page_cache(
    _file: &File,
    _position: u64,
    _buffer: &mut [u8],
) -> io::Result<usize> {
    Ok(0)
}

/// No page is known to be cached.
pub(crate) fn is_in_page_cache(_file: &File, _position: u64) -> bool {
    false
}

/// Not counted. The count only corrects a test that has found a page in the cache.
pub(crate) fn blocks_read() -> i64 {
    0
}

/// Nothing shows that a volume has stayed mounted, so the page cache never counts as kept.
pub(crate) fn page_cache_id(_path: &Path) -> Option<String> {
    None
}

/// No directory has a [`page_cache_id`].
pub(crate) fn is_of_another_directory(_id: &str, _path: &Path) -> bool {
    false
}

/// All reads go through the page cache.
pub(crate) fn open_direct(_file: &File) -> Option<File> {
    None
}

/// No watch is needed, because every read is verified.
pub(crate) fn watch_writers(_slot: &Arc<FileSlot>) -> Option<i32> {
    None
}

pub(crate) fn unwatch_writers(_slot: &FileSlot, _id: i32) {}

pub(crate) fn report_writers() {}

pub(crate) fn is_only_descriptor(_file: &File) -> bool {
    true
}
