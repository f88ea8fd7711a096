//! Copies of a machine's disk, and the damage of an outage.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{Machine, Process};
use crate::outage::Damage;
use crate::quorum::Stored;

impl Machine {
    /// What the member of the quorum has on the disk.
    pub(crate) fn stored(&self) -> &Stored {
        match &self.process {
            Process::Runs(node) | Process::Frozen { node, .. } => node.stored(),
            Process::Ended(stored) => stored,
        }
    }

    /// The same in the copy, if one was taken.
    pub(crate) fn copy_of_stored(&self) -> Option<&Stored> {
        self.copy.as_ref()
    }

    /// Copies the disk as it is at this moment.
    pub(crate) fn take_copy(&mut self) {
        self.copy = Some(self.stored().clone());
        copy_into(&self.dir(), &self.root.join("copy")).expect("the simulator's directory works");
    }

    /// Damages the disk of a machine whose process has ended.
    pub(crate) fn damage(&mut self, damage: Damage, with_metadata: bool) {
        let dir = self.dir();
        let damaged = match damage {
            Damage::RunningSnapshot | Damage::StoppedCopy => {
                if let Some(copy) = self.copy.take().filter(|_| with_metadata) {
                    self.process = Process::Ended(copy);
                }
                // The directory keeps its inode, as it does when a volume is rolled back.
                empty(&dir).and_then(|()| copy_into(&self.root.join("copy"), &dir))
            }
            Damage::CorruptTail => corrupt_tails(&dir),
            Damage::Emptied => empty(&dir),
        };
        self.power = Arc::default();
        damaged.and_then(|()| self.power.note_all(&dir)).expect("the simulator's directory works");
    }
}

fn entries(dir: &Path) -> io::Result<Vec<PathBuf>> {
    fs::read_dir(dir)?.map(|entry| Ok(entry?.path())).collect()
}

fn copy_into(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for path in entries(from)? {
        let target = to.join(path.file_name().unwrap_or_default());
        if path.is_dir() {
            copy_into(&path, &target)?;
        } else {
            fs::copy(&path, &target)?;
        }
    }
    Ok(())
}

fn empty(dir: &Path) -> io::Result<()> {
    let remove = |path: PathBuf| {
        if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }
    };
    entries(dir)?.into_iter().try_for_each(remove)
}

fn corrupt_tails(dir: &Path) -> io::Result<()> {
    // The simulator does not repair a batch from other replicas, so recovery has to find it.
    let _absent = fs::remove_file(dir.join(".kafka_cleanshutdown"));
    for log in entries(dir)?.into_iter().filter(|path| path.is_dir()) {
        let segments = entries(&log)?.into_iter();
        let last = segments.filter(|path| path.extension().is_some_and(|it| it == "log")).max();
        let Some(last) = last else { continue };
        let mut bytes = fs::read(&last)?;
        if let Some(byte) = bytes.iter_mut().rfind(|byte| **byte != 0) {
            *byte ^= 0x10;
            fs::write(&last, bytes)?;
        }
    }
    Ok(())
}
