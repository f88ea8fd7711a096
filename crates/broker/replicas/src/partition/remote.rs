//! The part of a tiered partition that is in the object store: its start offset, lookups by time,
//! and the removal of uploaded segments from the disk. Reads of its records are in `read.rs`.
//!
//! The local log starts at the first record on the disk. Replication uses only that offset. Clients
//! see [`Partition::log_start_offset`], which may be lower. Only a lookup by time waits for the
//! store.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use gofka_core::config::TopicTiering;
use gofka_core::error::ErrorCode;
use gofka_core::fetch_session::FetchTarget;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::replica::{LeaderAndIsr, continues};
use gofka_core::tiered::{StoredKind, StoredLog};
use gofka_core::time::{Now, TimestampMs};
use gofka_node::log;
use gofka_storage::{AppendError, Log, LogDirs, LogInDirs, StorageError};
use gofka_tiered::{RemoteLog, Wake};

use super::leadership::Owner;
use super::replica::Partition;
use super::tier::{Remote, RemoteStore, Stored};

impl Partition {
    pub(super) fn remote(&self) -> Option<Arc<Remote>> {
        if self.tier.is_set.load(Ordering::Acquire) { self.tier.remote.load_full() } else { None }
    }

    /// Takes over the partition's objects from the metadata.
    pub(super) fn set_stored(self: &Arc<Self>, stored: &Stored<'_>) {
        let remote = stored.log.filter(|log| log.kind == StoredKind::Tiered).map(|log| {
            let access = stored.store.map(|RemoteStore { bucket, reader }| {
                let (bucket, lineage) = (bucket.clone(), stored.lineage.clone());
                (reader.clone(), RemoteLog { bucket, lineage, partition: self.id() })
            });
            let wake = self.remote().map_or_else(|| self.waker(), |before| before.wake.clone());
            let followers_skip_uploaded = stored.followers_skip_uploaded;
            Arc::new(Remote { stored: log.clone(), access, wake, followers_skip_uploaded })
        });
        let is_set = remote.is_some();
        self.tier.remote.store(remote);
        self.tier.is_set.store(is_set, Ordering::Release);
    }

    fn waker(self: &Arc<Self>) -> Wake {
        let partition = Arc::downgrade(self);
        Arc::new(move || {
            if let Some(partition) = partition.upgrade() {
                partition.tier.arrivals.fetch_add(1, Ordering::SeqCst);
                partition.wake_waiters();
            }
        })
    }

    /// Changes whenever a download ends that a read has waited for.
    pub fn arrivals(&self) -> u64 {
        self.tier.arrivals.load(Ordering::SeqCst)
    }

    /// The first offset that clients can read, from the disk or from the object store.
    pub fn log_start_offset(&self) -> Offset {
        let local_start = self.log.log_start_offset();
        self.remote().map_or(local_start, |remote| remote.start(local_start))
    }

    /// Whether a client's read from `offset` on needs the object store.
    pub fn is_remote(&self, offset: Offset) -> bool {
        self.tier.is_set.load(Ordering::Relaxed) && offset < self.log.log_start_offset()
    }

    /// Whether a read from `offset` on would start a download.
    pub fn needs_download(&self, offset: Offset) -> bool {
        let Some(tier) = self.remote().filter(|_| self.is_remote(offset)) else { return false };
        tier.access
            .as_ref()
            .is_some_and(|(reader, remote)| !reader.has_result(remote, &tier.stored, offset))
    }

    /// What the metadata says of the objects of a tiered partition, once it has had any.
    pub fn stored(&self) -> Option<Arc<StoredLog>> {
        self.remote().map(|remote| remote.stored.clone())
    }

    /// The local log, for a search that must not find records below the log start offset. The
    /// controller raises that offset a moment before the local log follows. Waits for the disk.
    pub fn trimmed_log(&self) -> Result<&Log, StorageError> {
        let start = self.log_start_offset();
        if start > self.log.log_start_offset() && self.leads() {
            self.trimming(|log| log.set_log_start_offset(start))?;
        }
        Ok(&self.log)
    }

    /// The first record at or after `timestamp` among those that are only in the object store.
    pub async fn remote_offset_for_timestamp(
        &self,
        timestamp: TimestampMs,
    ) -> Result<Option<(Offset, TimestampMs)>, ErrorCode> {
        let local_start = self.log.log_start_offset();
        let Some(tier) = self.remote().filter(|it| it.start(local_start) < local_start) else {
            return Ok(None);
        };
        let (reader, remote) = tier.access.as_ref().ok_or(ErrorCode::UnknownServerError)?;
        let found = reader.offset_for_timestamp(remote, &tier.stored, timestamp, local_start).await;
        found.map_err(|error| {
            log::error!(partition = %self.name(), "cannot look up a timestamp: {error}");
            ErrorCode::UnknownServerError
        })
    }

    /// The offset at which a follower has to start over, because the records before it are in the
    /// object store (KIP-405, KIP-1023); `None` if it can fetch `target` from the disk.
    pub fn follower_start(&self, target: &FetchTarget) -> Option<Offset> {
        let remote = self.remote()?;
        let mut start = self.log.log_start_offset();
        if remote.followers_skip_uploaded && target.offset == target.log_start {
            start = start.max(remote.stored.end);
        }
        (target.offset < start).then_some(start)
    }

    /// Closes the active segment if it has passed `local.retention.*`, so that it can be uploaded,
    /// and removes the segments below the log start offset. Waits for the disk.
    pub(super) fn apply_local_retention(
        &self,
        tiering: &TopicTiering,
        now: TimestampMs,
    ) -> Result<(), StorageError> {
        // Every replica closes it: a follower can remove only closed segments too.
        let expired = self.log.expired_end(tiering.local_retention, now, self.high_watermark());
        if expired.max(self.log_start_offset()) >= self.log.log_end_offset() {
            self.log.roll()?;
        }
        self.remove_segments_below_start()
    }

    /// Notes that the leader of `epoch` has checked the objects, and that the segments from
    /// `offset` on must stay on the disk. Before that, it removes no uploaded segment.
    pub fn keep_segments_from(&self, epoch: LeaderEpoch, offset: Offset) {
        *self.tier.checked.lock() = Some((epoch, offset));
    }

    /// The offsets of the uploaded segments that have passed `local.retention.*`, up to the first
    /// object that is known to be damaged. Only the leader has any: followers adopt its local
    /// start. Waits for the disk.
    pub fn removable_offsets(&self, now: TimestampMs) -> Option<Range<Offset>> {
        let retention = self.config().tiering?.local_retention;
        let StoredLog { start, end, .. } = *self.stored().filter(|_| self.leads())?;
        let checked = self.tier.checked.lock().filter(|(epoch, _)| *epoch == self.leader_epoch());
        let (_, intact_end) = checked?;
        let expired = self.log.expired_end(retention, now, self.high_watermark());
        let from = self.log.log_start_offset().max(start);
        let to = self.log.sealed_end(expired.min(end).min(intact_end));
        (from < to).then_some(from..to)
    }

    /// Removes the segments below the log start offset of a tiered leader. Waits for the disk.
    pub fn remove_segments_below_start(&self) -> Result<(), StorageError> {
        let Some(stored) = self.stored().filter(|_| self.leads()) else { return Ok(()) };
        self.trimming(|log| log.set_log_start_offset(stored.start))
    }

    /// Removes the segments below the log start offset, and those of [`Self::removable_offsets`]
    /// whose objects the store has just returned, which end at `readable_end`. Waits for the disk.
    pub fn remove_uploaded_segments(
        &self,
        readable_end: Offset,
        now: TimestampMs,
    ) -> Result<(), StorageError> {
        let Some(stored) = self.stored().filter(|_| self.leads()) else { return Ok(()) };
        let end = self.removable_offsets(now).map_or(Offset::ZERO, |offsets| offsets.end);
        let local_start = self.log.sealed_end(end.min(readable_end)).max(stored.start);
        self.trimming(|log| log.set_log_start_offset(local_start))
    }

    /// Makes the log of a replica that is about to lead continue the uploaded records. False if
    /// that has failed: the replica must not lead then. Waits for the disk.
    pub(super) fn prepare_to_lead(
        self: &Arc<Self>,
        told: &LeaderAndIsr,
        dirs: &LogDirs,
        now: Now,
    ) -> bool {
        // This broker may have missed the epochs in which another one led.
        let is_new = !self.leads() || told.epoch != self.leader_epoch();
        let Some(remote) =
            self.remote().filter(|_| is_new && told.leader == Some(self.shared.node))
        else {
            self.tier.cannot_lead.store(false, Ordering::Relaxed);
            return true;
        };
        let (start, local_start) = (remote.stored.start, self.log.log_start_offset());
        if remote.stored.has_records() && local_start > remote.stored.end {
            log::error!(partition = %self.name(), from = %remote.stored.end, to = %local_start,
                "records have left the disk, but the metadata has lost their upload, so consumers \
                 skip them. They may still be in a backup: see `gofka restore`");
        }
        let prepared = if !continues(&*self.log, &remote.stored) {
            self.start_after_store(told, dirs, now, &remote.stored)
        } else if start > local_start {
            // The last leader has failed between DeleteRecords' commit and its local part.
            self.log.set_log_start_offset(start).map_err(AppendError::from)
        } else {
            Ok(())
        };
        let has_failed_before = self.tier.cannot_lead.swap(prepared.is_err(), Ordering::Relaxed);
        if let (Err(error), false) = (&prepared, has_failed_before) {
            log::error!(partition = %self.name(), %error,
                "cannot lead, because the log cannot be moved past the uploaded records; retrying");
        }
        prepared.is_ok()
    }

    /// Whether the last [`Partition::prepare_to_lead`] has failed, or the replica
    /// waits for its tail.
    pub(super) fn cannot_lead(&self) -> bool {
        self.tier.cannot_lead.load(Ordering::Relaxed)
    }

    pub(super) fn start_after_store(
        self: &Arc<Self>,
        told: &LeaderAndIsr,
        dirs: &LogDirs,
        now: Now,
        stored: &StoredLog,
    ) -> Result<(), AppendError> {
        let (end, uploaded) = (self.log.log_end_offset(), stored.end);
        if end > self.log.log_start_offset() {
            log::warn!(partition = %self.name(), %end, %uploaded,
                "this replica was elected without all of the uploaded records. It drops its own \
                 log, and continues after the records in the object store");
        }
        let log = LogInDirs { dirs, log: &self.log, now: now.wall };
        let runner = self.leadership.runner();
        runner.start_after_store(&mut Owner(self), &log, (told, now.monotonic), stored)
    }
}
