//! Carries out a step of `plan.rs`, and returns the state that the leader has to commit.
//!
//! Every object gets a new name and is read back before it appears in that state. Nothing here
//! overwrites or deletes an object, so a step that fails or is never committed only leaves objects
//! for `sweep.rs`.

use std::ops::Range;
use std::sync::Arc;

use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::tiered::{Extent, ObjectId, StoredKind, StoredLog};
use gofka_core::time::TimestampMs;
use gofka_storage::{Log, ReadError, StorageError};

use crate::error::StoreError;
use crate::manifest;
use crate::object::{self, NewObject};
use crate::plan::{Step, Upload};
use crate::remote_log::RemoteLog;
use crate::store::Condition;

/// What an upload needs from the process that it runs in.
pub trait Runtime: Sync {
    /// Runs `work`, which waits for the disk.
    fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> impl Future<Output = T> + Send;

    /// Waits until `bytes` may be held in memory and uploaded. Dropping the result frees them.
    fn reserve(&self, bytes: u64) -> impl Future<Output = impl Send> + Send;

    /// A random number.
    fn random(&self) -> u64;
}

/// Why a step has no result.
#[derive(Debug, thiserror::Error)]
pub enum UploadError {
    /// The store has failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The local log cannot be read.
    #[error("the local log cannot be read at offset {0}: {1}")]
    Log(Offset, StorageError),
    /// The local log has changed since the step was planned. The next plan accounts for that.
    #[error("the local log has changed since the upload was planned")]
    Outdated,
}

/// The leader of a partition, for one step.
#[derive(Debug)]
pub struct Uploader<'a, R> {
    /// The process.
    pub runtime: &'a R,
    /// The partition's objects.
    pub remote: &'a RemoteLog,
    /// Its local log.
    pub log: &'a Arc<Log>,
    /// The offset of the metadata from which the step was planned.
    pub planned_at: Offset,
    /// The leader's epoch in that metadata.
    pub epoch: LeaderEpoch,
    /// The largest object to write.
    pub object_bytes_max: u64,
    /// The time.
    pub now: TimestampMs,
}

/// An object that was written and verified, and the leader epochs of its records.
type Uploaded = (Extent, Vec<(LeaderEpoch, Offset)>);

impl<R: Runtime> Uploader<'_, R> {
    /// Applies `step` to `log`, which is the base of the situation that it was planned in.
    pub async fn run(&self, step: Step, mut log: StoredLog) -> Result<StoredLog, UploadError> {
        if !log.has_records() {
            log.generation = self.planned_at;
        }
        match step {
            Step::Expire(expiry) => expiry.apply(self.remote, &mut log).await?,
            Step::RaiseStart(start) => log.raise_start(start),
            Step::Append(upload) => self.append(&mut log, &upload).await?,
            Step::AppendUnstable(upload) => {
                let (extent, _) = self.extend(&upload, log.backup_end()).await?;
                log.unstable.truncate(log.unstable.len() - upload.replaces);
                log.unstable.push(extent);
                self.note_backup_epoch(&mut log);
            }
            Step::DropUnstable => log.unstable.clear(),
            Step::Replace(offsets) => log = self.replace(offsets).await?,
            Step::Clear => log = StoredLog::default(),
        }
        Ok(log)
    }

    async fn append(&self, log: &mut StoredLog, upload: &Upload) -> Result<(), UploadError> {
        let (extent, epochs) = self.extend(upload, log.end).await?;
        if log.kind == StoredKind::Backup && self.log.first_dirty_offset() > extent.start {
            return Err(UploadError::Outdated);
        }
        if !log.has_records() {
            // After an unclean election, these may be newer than the epochs of the next records.
            log.epochs.clear();
        }
        log.append(extent, upload.replaces);
        for (epoch, offset) in epochs {
            log.note_epoch(epoch, offset);
        }
        self.note_backup_epoch(log);
        self.pack(log).await
    }

    async fn replace(&self, offsets: Range<Offset>) -> Result<StoredLog, UploadError> {
        let mut log = StoredLog::empty(StoredKind::Backup, offsets.start);
        let first_dirty = self.log.first_dirty_offset();
        loop {
            let (local, rest) = (self.log.clone(), log.end..offsets.end);
            let bytes = self.runtime.blocking(move || local.bytes_in(&rest)).await;
            let bytes = bytes.map_err(|error| UploadError::Log(log.end, error))?;
            let bytes = bytes.min(self.object_bytes_max);
            let upload = Upload { offsets: log.end..offsets.end, bytes, replaces: 0 };
            let Some((extent, _)) = self.put_records(&upload).await? else { break };
            log.append(extent, 0);
            self.pack(&mut log).await?;
        }
        // A compaction since the plan may have removed a tombstone whose value is already copied,
        // or a value whose successor comes after this backup.
        if first_dirty > offsets.end || self.log.first_dirty_offset() != first_dirty {
            return Err(UploadError::Outdated);
        }
        // Compaction may have left a gap at the end.
        log.end = offsets.end;
        self.note_backup_epoch(&mut log);
        Ok(log)
    }

    fn note_backup_epoch(&self, log: &mut StoredLog) {
        log.backup_epoch = self.log.epoch_of(log.backup_end().plus(-1));
    }

    /// Uploads an object that must end after `end`.
    async fn extend(&self, upload: &Upload, end: Offset) -> Result<Uploaded, UploadError> {
        let uploaded = self.put_records(upload).await?;
        uploaded.filter(|(extent, _)| extent.end > end).ok_or(UploadError::Outdated)
    }

    /// Uploads one object; `None` if there are no records.
    async fn put_records(&self, upload: &Upload) -> Result<Option<Uploaded>, UploadError> {
        let memory = self.runtime.reserve(upload.bytes).await;
        let (log, offsets, bytes) = (self.log.clone(), upload.offsets.clone(), upload.bytes);
        let read = self.runtime.blocking(move || NewObject::read(&log, offsets, bytes)).await;
        let NewObject { mut blocks, index, epochs } =
            read.map_err(|(offset, error)| match error {
                ReadError::OutOfRange { .. } => UploadError::Outdated,
                ReadError::Storage(error) => UploadError::Log(offset, error),
            })?;
        let Some(last) = index.blocks.last() else { return Ok(None) };
        let newest = index.blocks.iter().map(|block| block.max_timestamp).max();
        let encoded = object::encode(&index);
        let extent = Extent {
            start: upload.offsets.start,
            end: last.end,
            level: 0,
            cluster: self.cluster(),
            id: self.new_id(),
            record_bytes: index.position(index.blocks.len()),
            objects: 1,
            max_timestamp: newest.filter(|time| time.0 >= 0).unwrap_or(self.now),
            index_bytes: encoded.len() as u32,
            index_checksum: crc32c::crc32c(&encoded),
        };
        blocks.push(encoded);
        let key = self.remote.key(&extent);
        let checksums = index.blocks.iter().map(|block| block.checksum);
        let parts = (blocks, checksums.chain([extent.index_checksum]).collect());
        self.remote.bucket.put_with_checksums(&key, parts, Condition::None, memory).await?;
        Ok(Some((extent, epochs)))
    }

    /// Moves older extents into manifests.
    async fn pack(&self, log: &mut StoredLog) -> Result<(), UploadError> {
        while let Some(range) = manifest::next_to_pack(&log.extents) {
            let children = &log.extents[range.clone()];
            let (extent, bytes) = manifest::pack(children, self.cluster(), self.new_id());
            let key = self.remote.key(&extent);
            self.remote.bucket.put_verified(&key, vec![bytes], Condition::None, ()).await?;
            log.extents.splice(range, [extent]);
        }
        Ok(())
    }

    fn cluster(&self) -> u16 {
        (self.remote.lineage.len() - 1) as u16
    }

    fn new_id(&self) -> ObjectId {
        ObjectId { planned_at: self.planned_at, epoch: self.epoch, random: self.runtime.random() }
    }
}
