//! The tail of a partition in a backup: its records after its own objects, up to the cut.
//!
//! A broker writes the new records of all its partitions into one shared object, so a backup takes
//! the same few requests for any number of quiet partitions. Each partition's part of that object
//! is a slice, which has the layout of a `.records` object. Only backups list slices.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::tiered::{Extent, ObjectId, StoredKind, StoredLog};
use gofka_core::time::TimestampMs;
use gofka_storage::Log;
use serde::{Deserialize, Serialize};

use crate::bucket::Bucket;
use crate::error::StoreError;
use crate::layout;
use crate::merge::Upload;
use crate::object::{Block, Index, NewObject, Parts};
use crate::store::Condition;
use crate::upload::{Runtime, UploadError};

/// A slice keeps the whole shared object in the store, also the parts that nothing uses. So the
/// next backup after this time writes the slice again.
const SLICE_AGE_MS_MAX: i64 = 24 * 60 * 60 * 1_000;

/// One partition's part of a shared object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slice {
    /// Its offsets, size and checksum. The `id` names the shared object.
    pub extent: Extent,
    /// Where it begins in that object.
    pub position: u64,
    /// When it was written.
    pub written_at: TimestampMs,
}

impl Slice {
    /// The key of its shared object.
    pub fn key(&self, cluster: &str) -> String {
        layout::tail(cluster, self.extent.id)
    }

    /// Makes it so old that a leader of any release writes it again. Until then it stays valid.
    pub fn expire(&mut self) {
        self.written_at = TimestampMs(0);
    }

    /// Downloads and checks its blocks.
    pub async fn read(&self, bucket: &Bucket, cluster: &str) -> Result<Vec<Block>, StoreError> {
        let (key, extent) = (self.key(cluster), &self.extent);
        let mut body = bucket.open(&key, self.position..self.end_position()).await?;
        let mut records = body.take_unchecked(extent.record_bytes as usize).await?;
        let index = body.take(extent.index_bytes as usize, extent.index_checksum).await?;
        let index = Index::decode(&key, extent, &index)?;
        let mut blocks = Vec::with_capacity(index.blocks.len());
        for (number, entry) in index.blocks.iter().enumerate() {
            let bytes = records.split_to(entry.bytes as usize);
            if crc32c::crc32c(&bytes) != entry.checksum {
                return Err(StoreError::corrupt(&key, "a checksum does not match"));
            }
            blocks.push(index.block(extent.start, number, bytes));
        }
        Ok(blocks)
    }

    pub(crate) fn end_position(&self) -> u64 {
        let Extent { record_bytes, index_bytes, .. } = self.extent;
        self.position.saturating_add(record_bytes).saturating_add(index_bytes.into())
    }
}

/// The slices of one partition, in offset order and without gaps.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tail {
    /// The first may begin before the end of the partition's own objects.
    pub slices: Vec<Slice>,
    /// The leader epoch of the last record.
    pub epoch: LeaderEpoch,
}

impl Tail {
    /// The offsets that it covers; `None` if it is empty.
    pub fn offsets(&self) -> Option<Range<Offset>> {
        Some(self.slices.first()?.extent.start..self.slices.last()?.extent.end)
    }

    /// The size of its records.
    pub fn record_bytes(&self) -> u64 {
        self.slices.iter().map(|slice| slice.extent.record_bytes).sum()
    }

    /// What is left of this tail for a partition that has missed a backup, and that now has the
    /// objects `stored`.
    #[must_use]
    pub fn after(mut self, stored: &StoredLog) -> Self {
        // A later leader may have other records at these offsets.
        let is_same_history = stored.kind != StoredKind::None && stored.backup_epoch <= self.epoch;
        self.slices.retain(|slice| is_same_history && slice.extent.end > stored.end);
        if self.offsets().is_some_and(|offsets| offsets.start > stored.end) {
            self.slices.clear();
        }
        self
    }
}

/// The log end offset of a partition that is restored from `stored` and `tail`.
pub fn restored_end(stored: &StoredLog, tail: Option<&Tail>) -> Offset {
    tail.and_then(Tail::offsets).map_or(Offset::ZERO, |it| it.end).max(stored.backup_end())
}

/// One partition whose tail is to be brought up to a cut.
#[derive(Debug)]
pub struct Source {
    /// The leader's log.
    pub log: Arc<Log>,
    /// The offsets from the end of the partition's own objects up to the cut.
    pub offsets: Range<Offset>,
    /// Its tail in the previous backup, and afterwards the new one.
    pub tail: Tail,
    /// Whether its records must leave the store in time, so that it shares no object.
    pub is_private: bool,
    /// Why its tail could not be written.
    pub error: Option<UploadError>,
}

impl Source {
    /// Drops the slices that cannot be part of the new tail. Waits for the disk.
    fn drop_outdated(&mut self, now: TimestampMs) {
        let Self { log, offsets, tail, .. } = self;
        // The local log starts later only after a rollback of the metadata, or after retention.
        offsets.start = offsets.start.max(log.log_start_offset());
        tail.slices.retain(|slice| slice.extent.end > offsets.start);
        let is_valid = tail.offsets().is_some_and(|covered| {
            covered.start == offsets.start
                && covered.end <= offsets.end
                && log.epoch_of(covered.end.plus(-1)) == tail.epoch
        });
        let is_old = |slice: &Slice| now.0.saturating_sub(slice.written_at.0) > SLICE_AGE_MS_MAX;
        if !is_valid || tail.slices.iter().any(is_old) {
            tail.slices.clear();
        }
    }

    /// The next slice to write, if any. Waits for the disk.
    fn plan(&self, bytes_max: u64) -> Result<Option<Upload>, UploadError> {
        let from = self.tail.offsets().map_or(self.offsets.start, |covered| covered.end);
        let recent: Vec<Extent> = self.tail.slices.iter().map(|slice| slice.extent).collect();
        let recent = (&recent[..], self.log.first_dirty_offset().max(self.offsets.start));
        Upload::plan(&self.log, from..self.offsets.end, recent, bytes_max)
            .map_err(|error| UploadError::Log(from, error))
    }

    /// Reads the slice of `upload`. Waits for the disk.
    fn read(&self, upload: &Upload, place: SliceTarget) -> Result<(Slice, Parts), UploadError> {
        let SliceTarget { id, position, now } = place;
        let object = NewObject::read(&self.log, upload.offsets.clone(), upload.bytes)?;
        // Compaction may have removed a value whose successor comes after the cut.
        let is_compacted = self.log.first_dirty_offset() > upload.offsets.start;
        if is_compacted && self.log.config().cleanup_policy.compact {
            return Err(UploadError::Outdated);
        }
        let read = object.finish(upload.offsets.start, (0, id), now);
        let (extent, parts) = read.ok_or(UploadError::Outdated)?;
        Ok((Slice { extent, position, written_at: now }, parts))
    }
}

/// Where and when a slice is written.
#[derive(Clone, Copy)]
struct SliceTarget {
    id: ObjectId,
    position: u64,
    now: TimestampMs,
}

/// Writes the tails of one broker for one backup.
#[derive(Debug)]
pub struct TailWriter<'a, R> {
    /// The process.
    pub runtime: &'a R,
    /// The store.
    pub bucket: &'a Bucket,
    /// The cluster's id.
    pub cluster: &'a str,
    /// The metadata offset of the backup.
    pub planned_at: Offset,
    /// The largest object to write.
    pub object_bytes_max: u64,
    /// The time.
    pub now: TimestampMs,
}

/// The slices of one object: the position of each source, and what to read from it.
type Group = Vec<(usize, Upload)>;

impl<R: Runtime> TailWriter<'_, R> {
    /// Extends the tail of each of `sources` to its cut, or sets its error. Fails if the store
    /// does.
    pub async fn write(&self, mut sources: Vec<Source>) -> Result<Vec<Source>, StoreError> {
        let (now, bytes_max) = (self.now, self.object_bytes_max);
        let prepare = move || {
            for source in &mut sources {
                source.drop_outdated(now);
            }
            sources
        };
        let mut sources = self.runtime.blocking(prepare).await;
        loop {
            let groups;
            (sources, groups) = self.runtime.blocking(move || plan(sources, bytes_max)).await;
            if groups.is_empty() {
                return Ok(sources);
            }
            for group in groups {
                sources = self.write_object(sources, group).await?;
            }
        }
    }

    async fn write_object(
        &self,
        mut sources: Vec<Source>,
        group: Group,
    ) -> Result<Vec<Source>, StoreError> {
        let memory = self.runtime.reserve(group.iter().map(|(_, it)| it.bytes).sum()).await;
        let (planned_at, random) = (self.planned_at, self.runtime.random());
        let id = ObjectId { planned_at, epoch: LeaderEpoch(0), random };
        let mut place = SliceTarget { id, position: 0, now: self.now };
        let read = move || {
            let mut all: (Vec<Bytes>, Vec<u32>) = Parts::default();
            for (at, upload) in group {
                let source = &mut sources[at];
                match source.read(&upload, place) {
                    Ok((slice, (parts, checksums))) => {
                        place.position = slice.end_position();
                        all.0.extend(parts);
                        all.1.extend(checksums);
                        let Tail { slices, epoch } = &mut source.tail;
                        slices.truncate(slices.len() - upload.replaces);
                        slices.push(slice);
                        *epoch = source.log.epoch_of(slice.extent.end.plus(-1));
                    }
                    Err(error) => source.error = Some(error),
                }
            }
            (sources, all)
        };
        let (sources, parts) = self.runtime.blocking(read).await;
        if !parts.0.is_empty() {
            let key = layout::tail(self.cluster, id);
            self.bucket.put_with_checksums(&key, parts, Condition::None, memory).await?;
        }
        Ok(sources)
    }
}

/// Plans the next slice of each source, and packs the slices into objects. Waits for the disk.
fn plan(mut sources: Vec<Source>, bytes_max: u64) -> (Vec<Source>, Vec<Group>) {
    let (mut groups, mut shared, mut bytes) = (Vec::new(), Group::new(), 0);
    for (at, source) in sources.iter_mut().enumerate().filter(|(_, it)| it.error.is_none()) {
        match source.plan(bytes_max) {
            Ok(None) => {}
            Ok(Some(upload)) if source.is_private => groups.push(vec![(at, upload)]),
            Ok(Some(upload)) => {
                if bytes + upload.bytes > bytes_max {
                    groups.push(std::mem::take(&mut shared));
                    bytes = 0;
                }
                bytes += upload.bytes;
                shared.push((at, upload));
            }
            Err(error) => source.error = Some(error),
        }
    }
    groups.push(shared);
    groups.retain(|group| !group.is_empty());
    (sources, groups)
}
