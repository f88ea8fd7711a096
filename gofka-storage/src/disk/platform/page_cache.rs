//! Identifies the page cache through which a directory is written: as long as it is the same, no
//! write is lost, whether it was synced or not.
//!
//! The page cache is lost when the machine restarts, which a new boot id shows, and when the file
//! system is unmounted everywhere, as where a volume is detached with writes outstanding. A service
//! or a container that restarts has another mount of the same file system, and loses nothing.

use rustix::fs::{AtFlags, CWD, Statx, StatxFlags};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// Asks for a mount id that is unique until the next boot (`STATX_MNT_ID_UNIQUE`, since Linux 6.8).
/// Older kernels use the ids of unmounted file systems again.
const UNIQUE_MOUNT: StatxFlags = StatxFlags::from_bits_retain(0x4000);
/// File systems that have a directory in `/sys/fs` for each device, created at its first mount.
const WITH_FOLDERS: [&str; 2] = ["ext4", "xfs"];

/// The id of the page cache for the directory `path`; `None` where the system does not report it. A
/// copy of the directory has another inode, and so another id.
pub(crate) fn page_cache_id(path: &Path) -> Option<String> {
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    let wanted = UNIQUE_MOUNT | StatxFlags::MNT_ID | StatxFlags::INO;
    let found = rustix::fs::statx(CWD, path, AtFlags::empty(), wanted).ok()?;
    let in_use = use_of(&found).unwrap_or(found.stx_mnt_id);
    Some(format!("{} {in_use} {} {}", boot.trim(), found.stx_ino, path.display()))
}

/// Whether the [`page_cache_id`] `id` is that of another directory than the one at `path`.
pub(crate) fn is_of_another_directory(id: &str, path: &Path) -> bool {
    let inode = id.split(' ').nth(2).and_then(|inode| inode.parse::<u64>().ok());

    inode.zip(path.metadata().ok()).is_some_and(|(inode, found)| inode != found.ino())
}

/// A number that the file system keeps from its first mount until the last mount is gone.
fn use_of(found: &Statx) -> Option<u64> {
    let device = format!("/sys/dev/block/{}:{}", found.stx_dev_major, found.stx_dev_minor);
    let device = fs::read_link(device).ok()?;
    let name = device.file_name()?;
    let folders = WITH_FOLDERS.map(|kind| Path::new("/sys/fs").join(kind).join(name));
    folders.iter().find_map(|folder| Some(fs::metadata(folder).ok()?.ino()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_keeps_its_id_and_a_copy_has_another() {
        let (one, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let id = page_cache_id(one.path()).unwrap();
        assert_eq!(page_cache_id(one.path()), Some(id.clone()));
        assert_ne!(page_cache_id(other.path()), Some(id));
        assert_eq!(page_cache_id(&one.path().join("none")), None);
    }
}
