//! File operations with Linux's own system calls.

use crate::disk::fill_at;
use nix::sys::resource::{UsageWho, getrusage};
use rustix::fs::{Advice, FallocateFlags, Mode, OFlags, SeekFrom};
use rustix::io::{Errno, ReadWriteFlags};
use std::fs::{File, OpenOptions};
use std::io::{self, IoSliceMut};
use std::num::NonZeroU64;
use std::ops::Range;
use std::os::fd::AsRawFd;

/// The type that `statfs` gives for ext2, ext3 and ext4.
const EXT4: u64 = 0xef53;

/// Makes the kernel read only the pages that are asked for.
pub(crate) fn limit_readahead(file: &File) {
    let _ = rustix::fs::fadvise(file, 0, None, Advice::Random);
}

/// Allocates blocks for `len` bytes from `position` on, and keeps the file's length.
pub(crate) fn preallocate(file: &File, position: u64, len: u64) -> io::Result<()> {
    Ok(rustix::fs::fallocate(file, FallocateFlags::KEEP_SIZE, position, len)?)
}

/// The first position from `position` on that may hold data; `None` if only a hole follows.
pub(crate) fn skip_hole(file: &File, position: u64) -> Option<u64> {
    match rustix::fs::seek(file, SeekFrom::Data(position)) {
        Ok(data) => Some(data),
        Err(Errno::NXIO) => None,
        // A file system that does not know its holes.
        Err(_) => Some(position),
    }
}

/// A file without a name in `dir`, if that is on ext4.
pub(crate) fn open_probe(dir: &File) -> io::Result<Option<File>> {
    if rustix::fs::fstatfs(dir)?.f_type as u64 != EXT4 {
        return Ok(None);
    }
    let flags = OFlags::TMPFILE | OFlags::RDWR | OFlags::CLOEXEC;
    Ok(Some(rustix::fs::openat(dir, ".", flags, Mode::RUSR | Mode::WUSR)?.into()))
}

/// Fills `buffer` from `position` on with the bytes that are in the page cache, and returns their
/// number. Fills all of it if the file system cannot tell.
pub(crate) fn fill_from_page_cache(
    file: &File,
    position: u64,
    buffer: &mut [u8],
) -> io::Result<usize> {
    let mut slices = [IoSliceMut::new(buffer)];
    match rustix::io::preadv2(file, &mut slices, position, ReadWriteFlags::NOWAIT) {
        Ok(filled) => Ok(filled),
        Err(Errno::OPNOTSUPP | Errno::NOSYS) => fill_at(file, position, buffer),
        // The blocking read reports any other error.
        Err(_) => Ok(0),
    }
}

/// Whether the page at `position` is in the page cache. True if the file system cannot tell.
pub(crate) fn is_in_page_cache(file: &File, position: u64) -> bool {
    let mut byte = [0];
    let mut slices = [IoSliceMut::new(&mut byte)];
    let read = rustix::io::preadv2(file, &mut slices, position, ReadWriteFlags::NOWAIT);
    matches!(read, Ok(1) | Err(Errno::OPNOTSUPP | Errno::NOSYS))
}

/// How many blocks this thread has had read from disks; always 0 where the kernel does not count.
pub(crate) fn blocks_read() -> i64 {
    getrusage(UsageWho::RUSAGE_THREAD).map_or(0, |usage| usage.block_reads())
}

/// Asks the kernel to read ahead. A file system without support ignores that silently.
pub(crate) fn read_ahead(file: &File, bytes: Range<u64>) {
    if let Some(len) = NonZeroU64::new(bytes.end - bytes.start) {
        let _ = rustix::fs::fadvise(file, bytes.start, Some(len), Advice::WillNeed);
    }
}

/// Reads `bytes` into the page cache without copying them, through a descriptor that has the
/// kernel's readahead on. Unlike [`read_ahead`], that allocates many pages at once, and continues
/// beyond `bytes`. Blocks.
pub(crate) fn stream_into_page_cache(file: &File, mut bytes: Range<u64>) -> io::Result<()> {
    // By now, the file's name may belong to another file.
    let sequential = File::open(format!("/proc/self/fd/{}", file.as_raw_fd()))?;
    rustix::fs::fadvise(&sequential, 0, None, Advice::Sequential)?;
    let sink = OpenOptions::new().write(true).open("/dev/null")?;
    while !bytes.is_empty() {
        let len = (bytes.end - bytes.start) as usize;
        if rustix::fs::sendfile(&sink, &sequential, Some(&mut bytes.start), len)? == 0 {
            break;
        }
    }
    Ok(())
}

/// Another descriptor of `file`, whose reads bypass the page cache; `None` without support for it.
pub(crate) fn open_direct(file: &File) -> Option<File> {
    let path = format!("/proc/self/fd/{}", file.as_raw_fd());
    let flags = OFlags::RDONLY | OFlags::DIRECT | OFlags::CLOEXEC;
    rustix::fs::open(path, flags, Mode::empty()).ok().map(File::from)
}
