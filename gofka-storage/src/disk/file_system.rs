//! Syncs a whole file system at once (`syncfs`) if that reports errors, and checks whether a
//! successful sync can be trusted.
//!
//! Since Linux 5.8, `syncfs` reports errors that happened after its handle was opened, so the
//! handle is opened with the directory and stays open. Only ext4 is known to keep that promise and
//! to be power-loss tested. An overlay, for example, misses the write errors of its lower layers.

use super::{Disk, Operation, WriteProbe, fail};
use crate::error::StorageError;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

const REPORTS_ERRORS_SINCE: (u32, u32) = (5, 8);

/// The file system of a directory, open.
#[derive(Debug)]
pub(crate) struct FileSystem {
    dir: File,
    path: PathBuf,
    probe: WriteProbe,
    syncs_whole: bool,
}

impl FileSystem {
    /// That of `path`, where it is ext4.
    pub(crate) fn open(path: &Path) -> io::Result<Option<Self>> {
        let Some(probe) = WriteProbe::of(path)? else { return Ok(None) };
        let kernel = version(&rustix::system::uname().release().to_string_lossy());
        let syncs_whole = kernel.is_some_and(|is| is >= REPORTS_ERRORS_SINCE);
        Ok(Some(Self { dir: File::open(path)?, path: path.to_owned(), probe, syncs_whole }))
    }

    /// That of `path`, whatever it is.
    #[cfg(test)]
    pub(crate) fn of_any_kind(path: &Path) -> Self {
        let probe = WriteProbe::with(tempfile::tempfile_in(path).unwrap());
        let dir = File::open(path).unwrap();
        Self { dir, path: path.to_owned(), probe, syncs_whole: true }
    }

    /// Whether [`sync`](Self::sync) can be relied on.
    pub(crate) fn syncs_whole(&self) -> bool {
        self.syncs_whole
    }

    /// Waits until everything on it is on the disk. An error may be that of another's file; whose
    /// it was is not known.
    pub(crate) fn sync(&self, disk: &Disk) -> Result<(), StorageError> {
        let _pending = disk.gate(Operation::Sync, &self.path)?;
        sync_whole(&self.dir).map_err(|error| fail(&self.path, error))?;
        self.confirm(disk)
    }

    /// To be asked after a sync of any of its files: an error where its success means nothing.
    pub(crate) fn confirm(&self, disk: &Disk) -> Result<(), StorageError> {
        let _pending = disk.gate(Operation::SetLength, &self.path)?;
        self.probe.confirm().map_err(|error| fail(&self.path, error))
    }
}

#[cfg(target_os = "linux")]
fn sync_whole(dir: &File) -> io::Result<()> {
    Ok(rustix::fs::syncfs(dir)?)
}

/// Fails, because `sync` neither has to wait for the disk nor reports errors. Without a probe,
/// [`FileSystem::open`] returns nothing that could call this.
#[cfg(not(target_os = "linux"))]
fn sync_whole(_dir: &File) -> io::Result<()> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "this system can sync only single files"))
}

fn version(release: &str) -> Option<(u32, u32)> {
    let mut numbers = release.split(|c: char| !c.is_ascii_digit());
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_as_numbers() {
        for (release, known) in [
            ("6.1.0-18-amd64", Some((6, 1))),
            ("5.10", Some((5, 10))),
            ("5.8-rc1", Some((5, 8))),
            ("unknown", None),
        ] {
            assert_eq!(version(release), known, "{release}");
        }
        assert!((5, 10) >= REPORTS_ERRORS_SINCE && (5, 7) < REPORTS_ERRORS_SINCE);
    }
}
