//! Moves logs between log directories, and tracks their progress (KIP-113).
//!
//! Called by the server's `partition/`: AlterReplicaLogDirs asks, and one task takes the steps. The
//! copy grows in a directory whose name ends in `-future`; `switch` replaces the log with it. A
//! move that fails is abandoned, and the log stays where it is. One that a stop interrupts begins
//! again.

use super::inspect::read_topic_id;
use super::load::Claim;
use super::moves::Move;
use super::{Dir, LogDirs, is_unused_copy, meta};
use crate::disk;
use crate::error::StorageError;
use crate::future_copy::{Failure, FutureCopy, write_synced};
use crate::log::Log;
use crate::names::{self, DirKind};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{TopicId, TopicPartition};
use gofka_core::time::{MonotonicMs, TimestampMs};
use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;

/// Wishes that are kept for logs that are not here yet; beyond that all are forgotten.
const PREFERRED_MAX: usize = 10_000;

impl LogDirs {
    /// Moves each log to the directory with that path, replacing an earlier request. Naming its
    /// current directory cancels its move. A log that is not here gets REPLICA_NOT_AVAILABLE, and
    /// is created there if it comes. Waits for the disks.
    pub fn request_moves(&self, wishes: &[(TopicPartition, &str)]) -> Vec<Result<(), ErrorCode>> {
        let mut queue = self.moves.queue.lock();
        let request = |(partition, path): &(TopicPartition, &str)| {
            if !names::fits_future_folder(partition) {
                return Err(ErrorCode::InvalidTopicException);
            }
            let to = self.dirs.iter().position(|dir| dir.health.path() == Path::new(path));
            let to = to.ok_or(ErrorCode::LogDirNotFound)?;
            self.dirs[to].health.check().map_err(|error| error.code())?;
            let log = self.get(partition);
            let stays = log.as_ref().is_some_and(|log| self.number_of(log) == to);
            if self.is_cordoned(&self.dirs[to]) && !stays {
                return Err(ErrorCode::InvalidReplicaAssignment);
            }
            let Some(log) = log else {
                let mut preferred = self.moves.preferred.lock();
                if preferred.len() >= PREFERRED_MAX {
                    preferred.clear();
                }
                preferred.insert(partition.clone(), to);
                return Err(ErrorCode::ReplicaNotAvailable);
            };
            self.request_move(&mut queue, log, to).map_err(|error| error.code())
        };
        wishes.iter().map(request).collect()
    }

    fn request_move(
        &self,
        queue: &mut VecDeque<Move>,
        log: Arc<Log>,
        to: usize,
    ) -> Result<(), StorageError> {
        log.check_usable()?;
        if let Some(at) = queue.iter().position(|one| one.log.partition == log.partition) {
            if queue[at].to == to && Arc::ptr_eq(&queue[at].log, &log) {
                return Ok(());
            }
            self.give_up(&queue.remove(at).expect("it was found"));
        }
        if self.number_of(&log) == to {
            return Ok(());
        }
        let health = &self.dirs[to].health;
        let folder = health.path().join(names::renamed_folder(&log.partition, "future"));
        let new = Move { log, to, copy: FutureCopy::new(folder, Arc::clone(health.disk())) };
        if let Err(error) = make_folder(&self.dirs[to], &new) {
            self.give_up(&new);
            return Err(health.judge_write(error));
        }
        let (partition, to) = (&new.log.partition, health.path().display());
        tracing::info!(%partition, %to, "started moving a log to another log directory");
        self.moves.show(&new);
        queue.push_back(new);
        Ok(())
    }

    /// Copies about `bytes` of the next log in turn, and switches its directory if that completes
    /// it. Returns the bytes copied, or none if no log moves. Waits for the disks.
    pub fn move_on(&self, bytes: u64, now: TimestampMs) -> Option<u64> {
        let mut queue = self.moves.queue.lock();
        let mut one = queue.pop_front()?;
        let (mut budget, target) = (bytes, &self.dirs[one.to].health);
        let stepped = self.step(&mut one, &mut budget, now);
        let (partition, to) = (&one.log.partition, target.path().display());
        match stepped {
            Ok(true) => {
                tracing::info!(%partition, %to, "finished moving a log to another log directory");
                self.moves.shown.lock().remove(partition);
            }
            Ok(false) => {
                self.moves.show(&one);
                queue.push_back(one);
            }
            Err(Failure::Source(StorageError::Closed)) => self.give_up(&one),
            Err(Failure::Undecided(error)) => {
                tracing::error!(
                    %partition, %to, %error,
                    "moving a log failed in its last step; the next start determines which \
                     directory has the log"
                );
                self.moves.shown.lock().remove(partition);
            }
            Err(Failure::Source(error)) => {
                tracing::error!(
                    %partition, %to, %error,
                    "could not move a log: its current directory reported an error"
                );
                self.give_up(&one);
            }
            Err(Failure::Target(error)) => {
                let error = target.judge_write(error);
                tracing::error!(
                    %partition, %to, %error,
                    "could not move a log: the target directory reported an error"
                );
                self.give_up(&one);
            }
        }
        Some(bytes - budget)
    }

    /// Whether the log has moved.
    fn step(&self, one: &mut Move, budget: &mut u64, now: TimestampMs) -> Result<bool, Failure> {
        let target = &self.dirs[one.to].health;
        one.log.check_usable().map_err(Failure::Source)?;
        target.check()?;
        target.space().check(target.path(), one.log.size_bytes().min(*budget))?;
        Ok(one.catch_up(budget)? && self.switch(one, budget, now)?)
    }

    fn give_up(&self, one: &Move) {
        self.moves.shown.lock().remove(&one.log.partition);
        self.discard(&self.dirs[one.to], &one.log.partition, &one.copy.folder);
    }

    /// Tried in a directory that is offline, too: a copy that keeps the log's name grows stale, and
    /// only its mark shows that.
    fn discard(&self, dir: &Dir, partition: &TopicPartition, folder: &Path) {
        let due = MonotonicMs::default();
        if folder.exists()
            && let Err(error) = self.rename_to_delete(&dir.health, partition, folder, due)
        {
            dir.health.judge_write(error);
        }
    }

    /// Restarts the moves whose copies a start finds. Those of Apache Kafka are left alone, and so
    /// is one whose log is missing.
    pub(super) fn resume_moves(&self, claim: &dyn Fn(&TopicPartition, TopicId) -> Claim) {
        let mut queue = self.moves.queue.lock();
        for (to, dir) in self.dirs.iter().enumerate().filter(|(_, it)| it.health.check().is_ok()) {
            for name in disk::list(dir.health.path()).unwrap_or_default() {
                let DirKind::Future(partition) = names::parse_folder(&name) else { continue };
                let folder = dir.health.path().join(name);
                if !is_unused_copy(&folder) {
                    continue;
                }
                let topic_id = read_topic_id(&folder).unwrap_or(TopicId::NONE);
                match self.get(&partition) {
                    Some(log) if log.topic_id == topic_id => {
                        let _told = self.request_move(&mut queue, log, to);
                    }
                    None if !matches!(claim(&partition, topic_id), Claim::Deleted) => continue,
                    _ => {}
                }
                self.discard(dir, &partition, &folder);
            }
        }
    }
}

fn make_folder(dir: &Dir, Move { log, copy, .. }: &Move) -> Result<(), StorageError> {
    let (disk, folder) = (dir.health.disk(), &copy.folder);
    disk.create_new_dir(folder)?;
    disk.open(&folder.join(names::UNUSED_COPY), true)?;
    let text = meta::partition_metadata(log.topic_id);
    write_synced(disk, &folder.join(names::PARTITION_METADATA), text.as_bytes())
}
