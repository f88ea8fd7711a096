//! Space kept free for the metadata log, so that a full disk neither ends raft nor keeps topics
//! from being deleted.
//!
//! A file reserves the space. Each write that finds the disk full frees only what it needs, because
//! the program that has filled the disk takes the rest. The file grows again once there is space.

use std::fs::{self, File};
use std::io::{self, Seek as _, SeekFrom, Write as _};
use std::path::Path;

use gofka_storage::error::is_full;

use super::durable::private_file;

const RESERVE_BYTES: u64 = 4 << 20;
const FIRST_STEP_BYTES: u64 = 16 << 10;
const RESERVE: &str = "reserve";

/// Runs `write`. While the disk is full, frees a growing part of the reserve and runs it again.
pub(super) fn give_way<T>(dir: &Path, mut write: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    let mut step = FIRST_STEP_BYTES;
    loop {
        match write() {
            Err(error) if is_full(&error) && shrink(dir, step).is_ok() => step *= 2,
            other => return other,
        }
    }
}

/// Frees up to `bytes` of the reserve. Fails if none is left.
fn shrink(dir: &Path, bytes: u64) -> io::Result<()> {
    let path = dir.join(RESERVE);
    let file = File::options().write(true).open(&path)?;
    let held = file.metadata()?.len();
    if held >= RESERVE_BYTES {
        tracing::error!(
            "the disk of the metadata log is full, so the log is using its reserved space"
        );
    }

    // The write may lack an inode, too.
    if held <= bytes { fs::remove_file(path) } else { file.set_len(held - bytes) }
}

/// Reserves the space unless it is reserved; false if the disk has too little left.
pub(super) fn keep(dir: &Path) -> bool {
    let path = dir.join(RESERVE);
    let held = fs::metadata(&path).map_or(0, |file| file.len());
    if held >= RESERVE_BYTES {
        return true;
    }

    let opened = private_file().truncate(false).open(&path);
    let Err(error) = opened.and_then(|file| take_space(&file, held, allocate)) else { return true };
    tracing::warn!(%error, "failed to reserve disk space for the metadata log");

    // Other errors say nothing about the free space.
    !is_full(&error)
}

/// Extends `file` from `held` bytes to the whole reserve, with `allocate`, or by writing if the
/// file system cannot preallocate (ext3, NFS before 4.2, 9p and others). A failure takes nothing.
fn take_space(
    file: &File,
    held: u64,
    allocate: impl FnOnce(&File) -> io::Result<()>,
) -> io::Result<()> {
    let taken = match allocate(file) {
        Err(error) if !is_full(&error) => write_out(file, held),
        taken => taken,
    };

    if taken.is_err() {
        file.set_len(held)?;
    }
    taken
}

fn allocate(file: &File) -> io::Result<()> {
    let flags = rustix::fs::FallocateFlags::empty();
    rustix::fs::fallocate(file, flags, 0, RESERVE_BYTES).map_err(io::Error::from)
}

/// Fills `file` after `held` with bytes that no file system can store in less space.
fn write_out(mut file: &File, held: u64) -> io::Result<()> {
    file.seek(SeekFrom::Start(held))?;

    let mut chunk = vec![0; 16 << 10];
    let mut state = RESERVE_BYTES + held;
    for _ in 0..(RESERVE_BYTES - held).div_ceil(chunk.len() as u64) {
        for word in chunk.chunks_exact_mut(8) {
            // Marsaglia's xorshift.
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            word.copy_from_slice(&state.to_le_bytes());
        }
        file.write_all(&chunk)?;
    }
    // Some file systems report a full disk only now.
    file.sync_data()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_on_a_full_disk_gets_only_the_space_that_it_needs() {
        let dir = tempfile::tempdir().unwrap();
        let held = || fs::metadata(dir.path().join(RESERVE)).map_or(0, |file| file.len());
        let write = |bytes: u64| {
            let before = held();
            give_way(dir.path(), || {
                if before - held() < bytes {
                    Err(io::ErrorKind::StorageFull.into())
                } else {
                    Ok(())
                }
            })
        };
        assert!(keep(dir.path()));

        for _ in 0..100 {
            write(4096).unwrap();
        }
        assert_eq!(held(), RESERVE_BYTES - 100 * FIRST_STEP_BYTES);
        write(1 << 20).unwrap();

        assert_eq!(write(RESERVE_BYTES).unwrap_err().kind(), io::ErrorKind::StorageFull);
        assert!(!dir.path().join(RESERVE).exists());
        assert!(keep(dir.path()));
        assert_eq!(held(), RESERVE_BYTES);
    }

    #[test]
    fn a_file_system_that_cannot_take_blocks_ahead_has_them_written() {
        use rustix::io::Errno;
        use std::os::unix::fs::MetadataExt as _;

        for refusal in [Errno::OPNOTSUPP, Errno::NOSYS, Errno::INVAL, Errno::PERM] {
            let file = tempfile::tempfile().unwrap();
            take_space(&file, 0, |_| Err(refusal.into())).unwrap();
            let held = file.metadata().unwrap();
            assert_eq!(held.len(), RESERVE_BYTES, "{refusal}");
            assert!(held.blocks() * 512 >= RESERVE_BYTES, "{refusal}");
        }
        let file = tempfile::tempfile().unwrap();
        let refused = take_space(&file, 100, |file| {
            file.set_len(RESERVE_BYTES / 2)?;
            Err(Errno::NOSPC.into())
        });
        assert!(is_full(&refused.unwrap_err()));
        assert_eq!(file.metadata().unwrap().len(), 100, "a failure keeps only what was held");
    }

    #[test]
    fn only_a_full_disk_counts_as_one() {
        let dir = tempfile::tempdir().unwrap();
        assert!(keep(&dir.path().join("none")), "whoever writes there finds out");
        assert!(keep(dir.path()));
    }
}
