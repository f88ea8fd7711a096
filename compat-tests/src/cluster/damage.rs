//! What can happen to the disk of a node while the node is down: a copy is put back, the end of
//! each log is corrupted, or everything is gone.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::broker::Broker;
use crate::partition_files::has_extension;
use crate::process::passes;

/// One kind of damage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Damage {
    /// A copy that was taken under SIGSTOP is put back in place, as a volume snapshot is.
    RunningSnapshot,
    /// A copy of the stopped node is put back.
    StoppedCopy,
    /// One byte in the last batch of each partition of a topic changes.
    CorruptTail,
    /// The data directory is removed.
    Emptied,
}

impl Damage {
    pub const ALL: [Self; 4] =
        [Self::RunningSnapshot, Self::StoppedCopy, Self::CorruptTail, Self::Emptied];

    pub fn name(self) -> &'static str {
        match self {
            Self::RunningSnapshot => "running snapshot",
            Self::StoppedCopy => "stopped copy",
            Self::CorruptTail => "corrupt tail",
            Self::Emptied => "emptied directory",
        }
    }

    /// Takes the copy that this damage needs. A node that was stopped for it is launched again.
    pub fn prepare(self, node: &mut Broker) {
        match self {
            Self::RunningSnapshot => {
                node.pause();
                copy(&node.data_dir(), &backup_of(node));
                node.wake();
            }
            Self::StoppedCopy => {
                node.stop();
                copy(&node.data_dir(), &backup_of(node));
                node.launch();
            }
            Self::CorruptTail | Self::Emptied => {}
        }
    }

    /// Damages the disk of a node that is down.
    pub fn apply(self, node: &mut Broker, topic: &str) {
        match self {
            Self::RunningSnapshot | Self::StoppedCopy => {
                // The directory keeps its path and its inode.
                let mut empty = Command::new("find");
                passes(empty.arg(node.data_dir()).args(["-mindepth", "1", "-delete"]));
                copy(&backup_of(node), &node.data_dir());
                fs::remove_dir_all(backup_of(node)).expect("the copy");
            }
            Self::CorruptTail => corrupt_tails(&node.data_dir(), topic),
            Self::Emptied => node.wipe(),
        }
    }
}

fn backup_of(node: &Broker) -> PathBuf {
    node.data_dir().with_file_name("backup")
}

fn copy(from: &Path, to: &Path) {
    passes(Command::new("cp").arg("-a").arg(from.join(".")).arg(to));
}

fn corrupt_tails(data: &Path, topic: &str) {
    let partitions = (0..).map(|index| data.join(format!("{topic}-{index}")));
    let mut corrupted = 0;
    for partition in partitions.take_while(|partition| partition.is_dir()) {
        let files = fs::read_dir(partition).expect("a partition").flatten().map(|it| it.path());
        let Some(last) = files.filter(|path| has_extension(path, "log")).max() else { continue };
        let mut bytes = fs::read(&last).expect("a segment");
        if let Some(byte) = bytes.iter_mut().rfind(|byte| **byte != 0) {
            *byte ^= 0x10;
            fs::write(&last, bytes).expect("a segment");
            corrupted += 1;
        }
    }
    assert!(corrupted > 0, "{} has no records of {topic}", data.display());
}
