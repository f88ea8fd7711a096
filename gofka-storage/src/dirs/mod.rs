//! The log directories, their owner, and the logs in them.
//!
//! Owned by the server's `partition/`. Opening checks and locks every directory before anything in
//! it is changed (`open`); `load` loads the logs; after that, logs are created and deleted one at a
//! time. A directory that fails goes offline alone. Any thread may call anything.

mod broker_epoch;
mod checkpoints;
mod clean_shutdown;
mod close;
mod compacted_start;
mod create;
mod damage;
mod delete;
mod future_logs;
mod holes;
mod inspect;
mod load;
mod lock;
mod meta;
mod moved;
mod moves;
mod notes;
mod numbers;
mod open;
mod parallel;
mod preflight;
mod strays;
mod summaries;
mod switch;

use crate::disk::PendingIo;
use crate::error::StorageError;
use crate::health::DirHealth;
use crate::journal::{FoundJournal, Journal, OutsideJournal};
use crate::log::Log;
use crate::manifest::SegmentList;
use crate::names;
use crate::summary::{FoundSummaries, SummaryFile};
pub(crate) use damage::restore_partition_metadata;
use delete::DeletedDir;
use gofka_core::config::CordonedDirs;
use gofka_core::ids::{NodeId, Offset, PartitionIndex, TopicId, TopicPartition, Uuid};
pub use load::Claim;
pub(crate) use lock::DirLock;
pub use meta::{encode_id, new_id};
pub use moves::FutureLog;
use moves::Moves;
pub use numbers::DirNumbers;
use parking_lot::{Mutex, RwLock};
pub use preflight::any_log;
use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering};

/// Whose directories they are to be.
#[derive(Clone, Debug)]
pub struct DirOptions {
    /// This node.
    pub node_id: NodeId,
    /// The cluster, where it is known; else the directories' own, or a new one.
    pub cluster_id: Option<String>,
    /// Open files kept for sealed segments and idle logs.
    pub max_open_files: usize,
    /// Threads that recover logs at start, and close them at the end.
    pub recovery_threads: usize,
    /// Free space below which clients' appends are refused (`log.dir.min.free.bytes`).
    pub min_free_bytes: u64,
}

/// One directory, as DescribeLogDirs shows it.
#[derive(Clone, Debug)]
pub struct DirDescription {
    /// Its path.
    pub path: PathBuf,
    /// Its id in `meta.properties`.
    pub id: Uuid,
    /// Why it is offline, if it is.
    pub offline: Option<Arc<str>>,
    /// Appends of clients are rejected until there is more free space.
    pub low_on_space: bool,
    /// It gets no new logs.
    pub is_cordoned: bool,
    /// Size of its file system.
    pub total_bytes: u64,
    /// Its free space.
    pub usable_bytes: u64,
    /// Its logs.
    pub logs: Vec<Arc<Log>>,
    /// Those that are on their way to it.
    pub futures: Vec<FutureLog>,
}

/// All log directories of a broker.
#[derive(Debug)]
pub struct LogDirs {
    dirs: Vec<Dir>,
    cluster_id: String,
    /// This process's registration, once it has one.
    epoch: AtomicI64,
    /// `load` has found a log that ends before its recovery point.
    has_lost_synced_records: AtomicBool,
    /// See [`LogDirs::note_lost_dir`].
    has_lost_dir: AtomicBool,
    /// The ends of the logs that `load` has found in a journal or as new segments, but in no
    /// directory.
    ends_of_missing: Mutex<HashMap<(TopicId, PartitionIndex), Offset>>,
    /// `load` has recovered the logs.
    is_loaded: AtomicBool,
    threads: usize,
    logs: RwLock<BTreeMap<TopicPartition, Arc<Log>>>,
    high_watermarks: RwLock<HashMap<TopicPartition, Offset>>,
    deleted: Mutex<Vec<DeletedDir>>,
    moves: Moves,
    cordoned: RwLock<CordonedDirs>,
    /// Held shared, before any other lock, while checkpoints are written by the logs' locations.
    /// Held exclusively while a log changes its directory.
    places: RwLock<()>,
}

/// One of them.
#[expect(clippy::struct_excessive_bools, reason = "independent facts from different files")]
#[derive(Debug)]
struct Dir {
    health: Arc<DirHealth>,
    journal: Arc<Journal>,
    /// The entries that the last process has left, until `load` takes them.
    found_journal: Mutex<Result<FoundJournal, StorageError>>,
    /// Until `load` takes them.
    found_summaries: Mutex<FoundSummaries>,
    summary_file: Mutex<SummaryFile>,
    /// A log may have changed since it was summarized.
    lacks_summaries: AtomicBool,
    id: Uuid,
    /// The number of its logs.
    log_count: AtomicUsize,
    /// There was nothing in it.
    is_new: bool,
    /// All that the process before this one wrote is there, synced or not: nothing can be lost.
    keeps_page_cache: bool,
    /// That process wrote to another directory, whose files were copied here.
    is_copy: bool,
    /// That process has closed its logs.
    was_closed: bool,
    /// That process had recovered the logs, and was of a release that writes manifests.
    was_loaded: bool,
    /// Held as long as the process lives; none for a directory that could not be used.
    _lock: Option<DirLock>,
    /// The last contents of each checkpoint, sorted, so that an idle broker writes nothing.
    written: Mutex<HashMap<&'static str, Vec<(TopicPartition, Offset)>>>,
    /// Locked after `recovery_points`.
    segment_list: Mutex<SegmentList>,
    /// Held while the recovery points are written or one is lowered, and taken before `written`:
    /// another thread may be syncing data that must be on disk before them.
    recovery_points: Mutex<()>,
}

impl LogDirs {
    /// The cluster's id, as given, found or generated.
    pub fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// The log of `partition`.
    pub fn get(&self, partition: &TopicPartition) -> Option<Arc<Log>> {
        self.logs.read().get(partition).cloned()
    }

    /// How often this process has truncated records that may have been acknowledged.
    pub fn kept_truncations(&self) -> u64 {
        // All directories share one `Disk`.
        self.dirs[0].health.disk().kept_truncations.load(Ordering::Relaxed)
    }

    /// Whether there is a directory for `partition` in one of the directories with these `ids`. Not
    /// the copy that a move has left, which may be old: call this before `load` adopts it.
    pub fn has_folder(&self, partition: &TopicPartition, ids: &[Uuid]) -> bool {
        let name = partition.to_string();
        let dirs = self.dirs.iter().filter(|dir| ids.contains(&dir.id));
        let mut folders = dirs.map(|dir| dir.health.path().join(&name));
        folders.any(|folder| folder.is_dir() && !is_unused_copy(&folder))
    }

    /// No log moves to these from now on, and none is created there while another one can have it.
    pub fn cordon(&self, dirs: CordonedDirs) {
        *self.cordoned.write() = dirs;
    }

    fn is_cordoned(&self, dir: &Dir) -> bool {
        self.cordoned.read().contains(dir.health.path())
    }

    /// Of each directory, whether [`sync_together`](crate::sync_together) is one sync for all of
    /// its logs.
    pub fn can_sync_together(&self) -> Vec<bool> {
        self.dirs.iter().map(|dir| dir.health.file_system().is_some()).collect()
    }

    /// The journal of a directory, counted from zero.
    pub fn journal(&self, number: usize) -> Arc<Journal> {
        Arc::clone(&self.dirs[number].journal)
    }

    /// Takes `log` out of its directory's journal, before its files are changed or replaced.
    fn leave_journal<'a>(&self, log: &'a Log) -> Result<OutsideJournal<'a>, StorageError> {
        let outside = OutsideJournal::of(log);
        self.dir_of(log).journal.release(&outside).map(|()| outside)
    }

    /// The unfinished operations of each directory, in their order.
    pub fn pending_io(&self) -> &[Arc<PendingIo>] {
        self.dirs[0].health.disk().pending_io()
    }

    /// How many directories there are, those that are offline included.
    pub fn count(&self) -> usize {
        self.dirs.len()
    }

    /// Those that can be used.
    fn online(&self) -> impl Iterator<Item = &Dir> {
        self.dirs.iter().filter(|dir| dir.health.offline().is_none())
    }

    /// Whether one of them has failed.
    pub fn is_any_offline(&self) -> bool {
        self.dirs.iter().any(|dir| dir.health.offline().is_some())
    }

    /// Whether there is none left that can be used.
    pub fn are_all_offline(&self) -> bool {
        self.online().next().is_none()
    }

    /// The index of the directory of `log`.
    pub fn number_of(&self, log: &Log) -> usize {
        let health: &Arc<DirHealth> = &log.health;
        let inside = |dir: &Dir| Arc::ptr_eq(health, &dir.health);
        self.dirs.iter().position(inside).expect("a log of one of the directories")
    }

    /// The directory of `log`.
    fn dir_of(&self, log: &Log) -> &Dir {
        &self.dirs[self.number_of(log)]
    }

    /// Measures the free space; once a second is often enough.
    pub fn look_at_space(&self) {
        for dir in self.online() {
            dir.health.space().look(dir.health.path());
        }
    }

    /// The directories as they are now.
    pub fn describe(&self) -> Vec<DirDescription> {
        (0..self.dirs.len()).map(|number| self.describe_one(number)).collect()
    }

    fn describe_one(&self, number: usize) -> DirDescription {
        let dir = &self.dirs[number];
        let path = dir.health.path();
        let space = rustix::fs::statvfs(path).ok();
        let bytes = |blocks: fn(&rustix::fs::StatVfs) -> u64| {
            space.as_ref().map_or(0, |stat| blocks(stat).saturating_mul(stat.f_frsize))
        };
        DirDescription {
            path: path.to_owned(),
            id: dir.id,
            offline: dir.health.offline().cloned(),
            low_on_space: dir.health.space().is_low(),
            is_cordoned: self.is_cordoned(dir),
            total_bytes: bytes(|stat| stat.f_blocks),
            usable_bytes: bytes(|stat| stat.f_bavail),
            logs: self.logs_in(dir),
            futures: self.moves.shown_in(number),
        }
    }

    /// In the order of their names.
    fn logs_in(&self, dir: &Dir) -> Vec<Arc<Log>> {
        let logs = self.logs.read();
        let inside = logs.values().filter(|log| Arc::ptr_eq(&log.health, &dir.health));
        inside.cloned().collect()
    }
}

/// Whether a move has created it, and nothing was appended to it since.
fn is_unused_copy(folder: &Path) -> bool {
    folder.join(names::UNUSED_COPY).exists()
}

#[cfg(test)]
mod broker_epoch_tests;
#[cfg(test)]
mod checkpoint_race_tests;
#[cfg(test)]
mod full_tests;
#[cfg(test)]
mod move_tests;
#[cfg(test)]
mod power_tests;
#[cfg(test)]
mod slow_tests;
#[cfg(test)]
mod tests;
