//! Simulates power losses for tests: bytes and names that were synced stay,
//! others stay in part, or not at all, or have reached the disk out of order.
//!
//! A [`PowerLoss`] stands between a [`Disk`](super::Disk) and the real file system. It changes
//! nothing there, and notes the files and directories that are synced.

use super::{Faults, Operation};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// Unsynced bytes of a file are kept or lost in pages of this size.
const PAGE: usize = 64;

/// Notes the contents of files and directories before each call that syncs them.
#[derive(Debug, Default)]
pub struct PowerLoss(pub(crate) Mutex<SyncedFiles>);

/// The files and directories as they were synced last, by inode. They stay open, so that no other
/// file gets the same inode.
#[derive(Debug, Default)]
pub(crate) struct SyncedFiles {
    pub(crate) files: BTreeMap<u64, (File, Vec<u8>)>,
    pub(crate) folders: BTreeMap<u64, (File, Vec<(String, u64)>)>,
}

impl PowerLoss {
    /// Notes that everything in the directory `dir` was synced.
    pub fn note_all(&self, dir: &Path) -> io::Result<()> {
        self.0.lock().all(dir)
    }

    /// Notes that the bytes of a file, or the names in a directory, were synced.
    pub fn note(&self, path: &Path) -> io::Result<()> {
        let mut reached = self.0.lock();
        if path.is_dir() { reached.folder(path) } else { reached.file(path) }
    }

    /// Creates `to` with the files that a power loss leaves of `from`. The result depends on `seed`
    /// and the files, not on the random names of deleted logs' directories.
    pub fn lose(&self, from: &Path, to: &Path, seed: u64) -> io::Result<()> {
        let reached = self.0.lock();
        reached.restore(fs::metadata(from)?.ino(), Some(from), to, Survival(seed))
    }
}

/// Decides which parts of one file or directory are left.
#[derive(Clone, Copy, Debug)]
struct Survival(u64);

impl Survival {
    /// The random source of another file or directory, which `what` identifies.
    fn of(self, what: impl Hash) -> Self {
        let mut hasher = DefaultHasher::new();
        (self.0, what).hash(&mut hasher);
        Self(hasher.finish())
    }

    fn below(&mut self, bound: usize) -> usize {
        *self = self.of(());
        (self.0 % bound as u64) as usize
    }
}

impl Faults for PowerLoss {
    fn check(&self, operation: Operation, path: &Path, len: usize) -> io::Result<usize> {
        let mut reached = self.0.lock();
        match operation {
            Operation::Sync if path.is_dir() => reached.all(path)?,
            Operation::Sync => reached.file(path)?,
            Operation::SyncDir => reached.folder(path)?,
            _ => {}
        }
        Ok(len)
    }
}

impl SyncedFiles {
    fn file(&mut self, path: &Path) -> io::Result<()> {
        // A file that was removed meanwhile has nothing to lose.
        let Ok(file) = File::open(path) else { return Ok(()) };
        self.files.insert(file.metadata()?.ino(), (file, fs::read(path)?));
        Ok(())
    }

    fn folder(&mut self, path: &Path) -> io::Result<()> {
        let mut named = Vec::new();
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            let (name, found) = (entry.file_name(), entry.metadata()?);
            named.push((name.to_string_lossy().into_owned(), found.ino()));
            if found.is_dir() && !self.folders.contains_key(&found.ino()) {
                // The name of the directory has reached the disk, but not the names in it.
                self.folders.insert(found.ino(), (File::open(entry.path())?, Vec::new()));
            }
        }
        let folder = File::open(path)?;
        self.folders.insert(folder.metadata()?.ino(), (folder, named));
        Ok(())
    }

    fn all(&mut self, root: &Path) -> io::Result<()> {
        self.folder(root)?;
        for entry in fs::read_dir(root)? {
            let path = entry?.path();
            if path.is_dir() { self.all(&path)? } else { self.file(&path)? }
        }
        Ok(())
    }

    /// Restores one directory; `from` is its path, unless it was removed.
    fn restore(
        &self,
        folder: u64,
        from: Option<&Path>,
        to: &Path,
        mut chance: Survival,
    ) -> io::Result<()> {
        fs::create_dir(to)?;
        let mut now: BTreeMap<u64, (String, PathBuf)> = BTreeMap::new();
        for entry in from.map(fs::read_dir).transpose()?.into_iter().flatten() {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            now.insert(entry.metadata()?.ino(), (name, entry.path()));
        }
        let folder = self.folders.get(&folder);
        let mut names: BTreeMap<String, u64> =
            folder.map(|(_, names)| names.iter().cloned().collect()).unwrap_or_default();
        // The kernel may write names to the disk without a sync.
        if chance.below(2) == 0 {
            names.extend(now.iter().map(|(inode, (name, _))| (name.clone(), *inode)));
        }
        for (name, inode) in names {
            let current = now.get(&inode).map(|(_, path)| path.as_path());
            if self.folders.contains_key(&inode) || current.is_some_and(Path::is_dir) {
                let partition = name.split('.').next();
                self.restore(inode, current, &to.join(&name), chance.of(partition))?;
                continue;
            }
            let synced = self.files.get(&inode).map(|(_, bytes)| bytes.clone());
            let current = current.map(fs::read).transpose()?;
            let is_overwritten = crate::names::JOURNAL.contains(&name.as_str());
            let survive = if is_overwritten { mixed_pages } else { survivor };
            let left = survive(synced.unwrap_or_default(), current, chance.of(&name));
            fs::write(to.join(&name), left)?;
        }
        Ok(())
    }
}

/// The bytes that are left of a file: those that were synced, and none, all or some pages of the
/// others.
fn survivor(synced: Vec<u8>, current: Option<Vec<u8>>, mut chance: Survival) -> Vec<u8> {
    let Some(current) = current else { return synced };
    match chance.below(3) {
        0 => synced,
        1 => current,
        // The file was not only appended to since the sync.
        _ if !current.starts_with(&synced) => synced,
        _ => {
            let mut bytes = current;
            bytes.truncate(synced.len() + chance.below(bytes.len() - synced.len() + 1));
            for page in bytes[synced.len()..].chunks_mut(PAGE) {
                if chance.below(2) == 0 {
                    page.fill(0);
                }
            }
            bytes
        }
    }
}

/// The same for a file that is overwritten in place: each page has its old or its new bytes.
fn mixed_pages(synced: Vec<u8>, current: Option<Vec<u8>>, mut chance: Survival) -> Vec<u8> {
    let Some(current) = current else { return synced };
    let mut bytes = synced;
    bytes.resize(bytes.len().max(chance.below(current.len() + 1)), 0);
    for (old, new) in bytes.chunks_mut(PAGE).zip(current.chunks(PAGE)) {
        let length = old.len().min(new.len());
        if chance.below(2) == 0 {
            old[..length].copy_from_slice(&new[..length]);
        }
    }
    bytes
}
