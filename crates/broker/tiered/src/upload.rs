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
use crate::object::NewObject;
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

impl From<(Offset, ReadError)> for UploadError {
    fn from((offset, error): (Offset, ReadError)) -> Self {
        match error {
            ReadError::OutOfRange { .. } => Self::Outdated,
            ReadError::Storage(error) => Self::Log(offset, error),
        }
    }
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
            Step::Repair(lost) => self.repair(&mut log, lost).await?,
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
        for extent in self.put_all_records(offsets.clone()).await? {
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

    /// Uploads `offsets` as objects of the largest size.
    pub(crate) async fn put_all_records(
        &self,
        mut offsets: Range<Offset>,
    ) -> Result<Vec<Extent>, UploadError> {
        let mut extents = Vec::new();
        loop {
            let (local, rest) = (self.log.clone(), offsets.clone());
            let bytes = self.runtime.blocking(move || local.bytes_in(&rest)).await;
            let bytes = bytes.map_err(|error| UploadError::Log(offsets.start, error))?;
            let bytes = bytes.min(self.object_bytes_max);
            let upload = Upload { offsets: offsets.clone(), bytes, replaces: 0 };
            let Some((extent, _)) = self.put_records(&upload).await? else { return Ok(extents) };
            offsets.start = extent.end;
            extents.push(extent);
        }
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
        let mut object = read?;
        let (epochs, name) = (std::mem::take(&mut object.epochs), (self.cluster(), self.new_id()));
        let Some((extent, parts)) = object.finish(upload.offsets.start, name, self.now) else {
            return Ok(None);
        };
        let key = self.remote.key(&extent);
        self.remote.bucket.put_with_checksums(&key, parts, Condition::None, memory).await?;
        Ok(Some((extent, epochs)))
    }

    /// Moves older extents into manifests.
    async fn pack(&self, log: &mut StoredLog) -> Result<(), UploadError> {
        while let Some(range) = manifest::next_to_pack(&log.extents) {
            let extent = self.put_manifest(&log.extents[range.clone()]).await?;
            log.extents.splice(range, [extent]);
        }
        Ok(())
    }

    pub(crate) async fn put_manifest(&self, children: &[Extent]) -> Result<Extent, StoreError> {
        let (extent, bytes) = manifest::pack(children, self.cluster(), self.new_id());
        let key = self.remote.key(&extent);
        self.remote.bucket.put_verified(&key, vec![bytes], Condition::None, ()).await?;
        Ok(extent)
    }

    fn cluster(&self) -> u16 {
        (self.remote.lineage.len() - 1) as u16
    }

    fn new_id(&self) -> ObjectId {
        ObjectId { planned_at: self.planned_at, epoch: self.epoch, random: self.runtime.random() }
    }
}
