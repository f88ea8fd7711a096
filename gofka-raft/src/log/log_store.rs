//! openraft's log storage over the log's files, and the thread that syncs them.
//!
//! Entries are readable when `append` returns and acknowledged when they are synced. One thread
//! syncs for all appends that wait, and completes them in order. A sync that fails is never tried
//! again: the kernel may have dropped the pages.

use std::fmt::Debug;
use std::fs::File;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;

use gofka_core::ids::Offset;
use gofka_core::time::Now;
use gofka_storage::error::is_transient;
use gofka_storage::{PendingIo, WriteProbe};
use openraft::storage::{LogFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader, StorageIOError};
use parking_lot::Mutex;

use super::disk_space::DiskSpace;
use super::divergence::Divergence;
use super::durable::{CommitMark, Committed, QuorumState, QuorumStateFile};
use super::log_file::LogFile;
use super::{recover, reserve};
use crate::long_work;
use crate::raft::{Entry, LogId, StorageError, Types, Vote};
use crate::start_error::StartError;

/// Appends that may wait for the syncing thread at once.
const SYNC_QUEUE: usize = 1024;

/// The log; clones share it.
#[derive(Clone)]
pub(crate) struct LogStore {
    shared: Arc<Shared>,
}

struct Shared {
    dir: PathBuf,
    divergence: Divergence,
    log: Mutex<LogFile>,
    quorum: Mutex<QuorumState>,
    quorum_file: QuorumStateFile,
    mark: CommitMark,
    disk_space: DiskSpace,
    cover: Mutex<SnapshotCoverage>,
    clock: Arc<dyn Fn() -> Now + Send + Sync>,
    syncs: SyncSender<SyncJob>,
    syncer: Mutex<Option<JoinHandle<()>>>,
}

/// The entries that a snapshot covers, and that the log therefore need not keep.
#[derive(Debug, Default)]
struct SnapshotCoverage {
    /// Where the newest one ends: index and offset.
    end: Option<(u64, Offset)>,
    /// The purge that waits for a snapshot: raft requests it before that is on disk.
    purge: Option<LogId>,
}

enum SyncJob {
    Appended { file: Arc<File>, done: LogFlushed<Types> },
    Stop,
}

impl std::fmt::Debug for LogStore {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LogStore").finish_non_exhaustive()
    }
}

impl LogStore {
    /// Opens the log in `dir`, which belongs to the node that `quorum` names.
    pub(crate) fn open(
        dir: &Path,
        quorum: QuorumState,
        clock: Arc<dyn Fn() -> Now + Send + Sync>,
    ) -> Result<Self, StartError> {
        let io = |source| StartError::Io { path: dir.to_owned(), source };
        let mark = CommitMark::open(dir).map_err(io)?;
        let log = recover::open(dir, mark.read().map_err(io)?)?;
        reserve::keep(dir);
        // Without one, syncs are believed.
        let probe = WriteProbe::of(dir).unwrap_or_default();
        let disk_space = DiskSpace::of(dir);
        let pending_io = disk_space.pending_io.clone();
        let (syncs, jobs) = sync_channel(SYNC_QUEUE);
        let syncer = std::thread::Builder::new()
            .name("metadata-sync".to_owned())
            .spawn(move || sync_loop(&jobs, probe.as_ref(), &pending_io))
            .map_err(io)?;
        let shared = Shared {
            dir: dir.to_owned(),
            divergence: Divergence::new(dir),
            log: Mutex::new(log),
            quorum: Mutex::new(quorum),
            quorum_file: QuorumStateFile::new(dir),
            mark,
            disk_space,
            cover: Mutex::default(),
            clock,
            syncs,
            syncer: Mutex::new(Some(syncer)),
        };
        Ok(Self { shared: Arc::new(shared) })
    }

    /// Forces a new election if this node led when it stopped: another process may run on a copy of
    /// its directory, and both would lead in one term. Call this before raft runs.
    pub(crate) fn resign(&self) {
        let mut quorum = self.shared.quorum.lock();
        quorum.leader_known &= quorum.voted_id != quorum.node_id;
    }

    /// Whether nothing was ever written.
    pub(crate) fn is_empty(&self) -> bool {
        self.shared.log.lock().last_id().is_none()
    }

    /// The last entry, written or gone with a snapshot.
    pub(crate) fn last_id(&self) -> Option<LogId> {
        self.shared.log.lock().last_id()
    }

    /// The offset after the last entry.
    pub(crate) fn end(&self) -> Offset {
        self.shared.log.lock().next_offset()
    }

    /// The offset after the entry `index`, where it is there or the last that is gone.
    pub(crate) fn end_of(&self, index: u64) -> Option<Offset> {
        self.shared.log.lock().end_of(index)
    }

    /// The term of the entry `index`, where it is there or the last that is gone.
    pub(crate) fn term_of(&self, index: u64) -> Option<u64> {
        let log = self.shared.log.lock();
        let purged = log.purged.map(|purged| purged.id).filter(|id| id.index == index);
        log.position(index).map(|position| position.term).or(purged.map(|id| id.leader_id.term))
    }

    /// Whether this member last voted for, or followed, another member.
    pub(super) fn follows_another(&self) -> bool {
        let quorum = self.shared.quorum.lock();
        quorum.voted_id != quorum.node_id
    }

    /// The directory of the log.
    pub(crate) fn dir(&self) -> &Path {
        &self.shared.dir
    }

    /// Whether the committed entries differ from the cluster's.
    pub(crate) fn divergence(&self) -> &Divergence {
        &self.shared.divergence
    }

    /// Writes the first entry of a new quorum, durably, before raft runs.
    pub(crate) fn bootstrap(&self, entry: Entry) -> io::Result<()> {
        let mut log = self.shared.log.lock();
        let leader = self.shared.quorum.lock().voted_id;
        log.append(&[entry], leader, (self.shared.clock)().wall)?;
        log.unsynced().sync_data()
    }

    /// Notes that a snapshot on the disk ends with the entry `index`, before the offset `end`.
    pub(crate) fn note_snapshot(&self, index: u64, end: Offset) {
        let mut cover = self.shared.cover.lock();
        if cover.end.is_none_or(|(newest, _)| newest < index) {
            cover.end = Some((index, end));
        }
    }

    /// Runs the purge that raft has requested, if a snapshot covers it.
    pub(crate) async fn purge_covered(&self) -> io::Result<()> {
        let purge = || {
            let mut cover = self.shared.cover.lock();
            let SnapshotCoverage { end: Some((index, end)), purge: Some(upto) } = *cover else {
                return Ok(());
            };
            if index >= upto.index {
                let end = Some(end).filter(|_| index == upto.index);
                self.shared.log.lock().purge(upto, end)?;
                cover.purge = None;
            }
            Ok(())
        };
        self.shared.disk_space.wait_for(|| long_work::blocking(purge)).await
    }

    /// The offset below which only a snapshot has the metadata.
    pub(super) fn purged_end(&self) -> Offset {
        self.shared.log.lock().purged.map_or(Offset::ZERO, |purged| purged.end)
    }

    /// The space on its disk.
    pub(crate) fn disk_space(&self) -> &DiskSpace {
        &self.shared.disk_space
    }

    /// Bytes written to the log so far; it only rises.
    pub(crate) fn written(&self) -> u64 {
        self.shared.log.lock().written
    }

    /// Ends the syncing thread once everything appended is durable.
    pub(crate) fn stop(&self) {
        let Some(syncer) = self.shared.syncer.lock().take() else { return };
        if self.shared.syncs.send(SyncJob::Stop).is_ok() && syncer.join().is_err() {
            tracing::error!("the thread that syncs the metadata log has panicked");
        }
        if let Err(error) = self.shared.mark.sync() {
            tracing::warn!(%error, "failed to sync the commit marker of the metadata log");
        }
    }
}

fn sync_loop(jobs: &Receiver<SyncJob>, probe: Option<&WriteProbe>, pending_io: &PendingIo) {
    let mut failed: Option<io::ErrorKind> = None;
    while let Ok(first) = jobs.recv() {
        let mut waiting = Vec::new();
        let mut stop = false;
        let mut newest = None;
        for job in std::iter::once(first).chain(jobs.try_iter()) {
            match job {
                SyncJob::Appended { file, done } => {
                    newest = Some(file);
                    waiting.push(done);
                }
                SyncJob::Stop => stop = true,
            }
        }
        let _pending = pending_io.begin_sync();
        // An earlier segment was synced when it was closed, so the newest file covers all.
        if let (Some(file), None) = (newest, failed)
            && let Err(error) =
                file.sync_data().and_then(|()| probe.map_or(Ok(()), WriteProbe::confirm))
        {
            tracing::error!(%error, "failed to sync the metadata log");
            failed = Some(error.kind());
        }
        for done in waiting {
            done.log_io_completed(failed.map_or(Ok(()), |kind| Err(io::Error::from(kind))));
        }
        if stop {
            return;
        }
    }
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, StorageError> {
        let log = self.shared.log.lock();
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(start) => start + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(end) => end + 1,
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        let mut entries = Vec::new();
        for index in start.max(log.first_index())..end.min(log.next_index()) {
            let entry = log.read(index).map_err(|error| StorageIOError::read_logs(&error))?;
            entries.extend(entry);
        }
        Ok(entries)
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, StorageError> {
        let log = self.shared.log.lock();
        Ok(LogState {
            last_purged_log_id: log.purged.map(|purged| purged.id),
            last_log_id: log.last_id(),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), StorageError> {
        // Raft has waited until the entries that it wrote before are synced.
        let mut changed = self.shared.quorum.lock().clone();
        changed.set_vote(vote);
        let write = || long_work::blocking(|| self.shared.quorum_file.write(&changed));
        let written = self.shared.disk_space.wait_for(write).await;
        written.map_err(|error| StorageIOError::write_vote(&error))?;
        *self.shared.quorum.lock() = changed;
        Ok(())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, StorageError> {
        Ok(self.shared.quorum.lock().vote())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), StorageError> {
        let committed =
            committed.and_then(|id| Some(Committed { id, end: self.end_of(id.index)? }));
        let _pending = self.shared.disk_space.pending_io.begin();
        match self.shared.mark.write(committed) {
            Err(error) if !is_transient(&error) => Err(StorageIOError::write(&error).into()),
            // It may be stale.
            _ => Ok(()),
        }
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, StorageError> {
        let mark = self.shared.mark.read().map_err(|error| StorageIOError::read(&error))?;
        Ok(mark.map(|committed| committed.id))
    }

    async fn append<I>(&mut self, entries: I, done: LogFlushed<Types>) -> Result<(), StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        let leader = self.shared.quorum.lock().voted_id;
        // Each try writes the same bytes: the power may go between two of them.
        let now = (self.shared.clock)().wall;
        let append = || {
            let mut log = self.shared.log.lock();
            log.append(&entries, leader, now)?;
            Ok(log.unsynced())
        };
        let records =
            usize::try_from(entries.iter().map(super::entry::offsets_of).sum::<i64>()).unwrap_or(0);
        let written = self.shared.disk_space.wait_for(|| long_work::run(records, append));
        let file = written.await.map_err(|error| StorageIOError::write_logs(&error))?;
        let job = SyncJob::Appended { file, done };
        self.shared.syncs.send(job).map_err(|_| {
            let stopped = io::Error::other("the metadata log is stopped");
            StorageIOError::write_logs(&stopped).into()
        })
    }

    async fn truncate(&mut self, from: LogId) -> Result<(), StorageError> {
        if self.read_committed().await?.is_some_and(|committed| from.index <= committed.index) {
            let refused = io::Error::other(format!(
                "cannot truncate the log at entry {}, which is committed",
                from.index
            ));
            return Err(StorageIOError::write_logs(&refused).into());
        }
        let truncate = || long_work::blocking(|| self.shared.log.lock().truncate(from.index));
        let truncated = self.shared.disk_space.wait_for(truncate).await;
        truncated.map_err(|error| StorageIOError::write_logs(&error).into())
    }

    async fn purge(&mut self, upto: LogId) -> Result<(), StorageError> {
        self.shared.cover.lock().purge = Some(upto);
        let purged = self.purge_covered().await;
        purged.map_err(|error| StorageIOError::write_logs(&error).into())
    }
}
