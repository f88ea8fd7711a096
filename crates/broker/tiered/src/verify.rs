//! Compares what the metadata or a backup names with what the store has.
//!
//! A listing says which objects exist, and their sizes. An object counts as damaged only after a
//! read has failed twice, because a listing may omit objects and a response may be corrupt.

use std::collections::{HashMap, HashSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use futures_util::TryStreamExt;
use futures_util::future::join_all;
use gofka_core::ids::Offset;
use gofka_core::tiered::{Extent, ObjectId, StoredLog};

use crate::bucket::Bucket;
use crate::error::StoreError;
use crate::layout::{self, PartitionId};
use crate::remote_log::{RemoteLog, object_size, read_byte_at};
use crate::tail::{Slice, Tail};

/// Once reads have confirmed this many missing objects, the listing is believed.
const CONFIRMATIONS_MAX: usize = 32;
/// The objects that [`Verifier::find_refusals`] tries, unless the store refuses one of them.
const SAMPLE_OBJECTS_MAX: usize = 1_024;
/// How many of them it tries at the same time.
const SAMPLE_REQUESTS_MAX: usize = 16;

/// An object that is missing or corrupt, or that the store refuses to return.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// Whose records it has.
    pub partition: PartitionId,
    /// Which records those are.
    pub extent: Extent,
    /// What is wrong with it.
    pub error: StoreError,
}

/// One comparison, with one listing.
#[derive(Debug)]
pub struct Verifier {
    bucket: Bucket,
    lineage: Arc<[String]>,
    /// The size of each object.
    listed: HashMap<String, u64>,
    refused: HashMap<String, StoreError>,
    /// What was checked already, from which offset on, and whether its content was read.
    visited: HashSet<(PartitionId, ObjectId, Offset, bool)>,
    confirmations: usize,
    damaged: HashSet<(PartitionId, Offset, ObjectId)>,
    /// Whether every object is downloaded and checked, and not only looked for.
    pub reads_content: bool,
    /// The keys of the objects that were needed so far.
    pub needed: HashSet<String>,
    /// What was found so far.
    pub damage: Vec<Damage>,
}

impl Verifier {
    /// Lists all records of the clusters `lineage`, of which the last is the one to verify.
    pub async fn of_cluster(bucket: &Bucket, lineage: Arc<[String]>) -> Result<Self, StoreError> {
        let tails = lineage.last().map(|own| layout::tails(own));
        let directories: Vec<_> = lineage.iter().map(|it| layout::logs(it)).chain(tails).collect();
        Self::of_directories(bucket, lineage, &directories).await
    }

    /// Lists only `directories`.
    pub async fn of_directories(
        bucket: &Bucket,
        lineage: Arc<[String]>,
        directories: &[String],
    ) -> Result<Self, StoreError> {
        let mut listed = HashMap::new();
        for directory in directories {
            listed.extend(bucket.list_with_sizes(directory).try_collect::<Vec<_>>().await?);
        }
        Ok(Self {
            bucket: bucket.uncached(),
            lineage,
            listed,
            refused: HashMap::new(),
            visited: HashSet::new(),
            confirmations: 0,
            damaged: HashSet::new(),
            reads_content: false,
            needed: HashSet::new(),
            damage: Vec::new(),
        })
    }

    /// Returns what was found so far, and forgets it.
    pub fn take_damage(&mut self) -> Vec<Damage> {
        self.damaged.clear();
        self.visited.clear();
        std::mem::take(&mut self.damage)
    }

    /// The listed objects that nothing has needed so far.
    pub fn unneeded(&self) -> impl Iterator<Item = &String> {
        self.listed.keys().filter(|key| !self.needed.contains(*key))
    }

    /// Reads one byte of a sample of the listed objects, and of all if the store refuses one. Later
    /// checks report the refused objects that are needed.
    pub async fn find_refusals(&mut self) -> Result<(), StoreError> {
        let objects = self.listed.iter().filter(|(key, size)| **size > 0 && layout::is_stored(key));
        let mut keys: Vec<String> = objects.map(|(key, _)| key.clone()).collect();
        keys.sort_unstable();
        let step = keys.len().div_ceil(SAMPLE_OBJECTS_MAX).max(1);
        let sample: Vec<String> = keys.iter().step_by(step).cloned().collect();
        self.note_refusals(&sample).await?;
        if step > 1 && !self.refused.is_empty() {
            self.note_refusals(&keys).await?;
        }
        Ok(())
    }

    async fn note_refusals(&mut self, keys: &[String]) -> Result<(), StoreError> {
        for keys in keys.chunks(SAMPLE_REQUESTS_MAX) {
            let reads: Vec<_> = keys.iter().map(|key| read_one_byte(&self.bucket, key)).collect();
            let results = join_all(reads).await;
            for (key, result) in keys.iter().zip(results) {
                match result {
                    Ok(()) => {}
                    Err(error) if error.is_refusal() => {
                        self.refused.insert(key.clone(), error);
                    }
                    Err(error) if error.is_damage() => {
                        self.listed.remove(key);
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    /// Checks the objects of `stored` that no earlier call has checked. Returns those that have
    /// records and seem to be intact. After an error, call [`Self::take_damage`] before a retry.
    pub async fn log(
        &mut self,
        partition: PartitionId,
        stored: &StoredLog,
    ) -> Result<Vec<Extent>, StoreError> {
        let remote = self.remote(partition);
        let mut waiting: Vec<Extent> =
            stored.extents.iter().chain(&stored.unstable).rev().copied().collect();
        let mut intact = Vec::new();
        while let Some(extent) = waiting.pop() {
            // An earlier backup may need more of the objects that a manifest lists.
            let from = if extent.level > 0 { extent.start.max(stored.start) } else { extent.start };
            if extent.end <= stored.start || !self.is_new(partition, extent.id, from) {
                continue;
            }
            let key = remote.key(&extent);
            let checked = if extent.level > 0 {
                let children = twice(|| remote.children(&extent)).await;
                let read = children.map(|children| waiting.extend(children.into_iter().rev()));
                explain_by_size(&self.bucket, &key, extent.index_bytes.into(), read).await
            } else {
                let size = object_size(&extent);
                self.check(&key, size..=size, || read_records(&remote, &extent)).await
            };
            self.needed.insert(key);
            if self.note(partition, extent, checked)? && extent.level == 0 {
                intact.push(extent);
            }
        }
        Ok(intact)
    }

    /// Downloads and checks one object of records.
    pub async fn content(&mut self, partition: PartitionId, of: Extent) -> Result<(), StoreError> {
        let remote = self.remote(partition);
        let read = twice(|| read_records(&remote, &of)).await;
        self.note(partition, of, read).map(drop)
    }

    /// Checks that the store returns the first byte of one object.
    pub async fn access(&mut self, partition: PartitionId, of: Extent) -> Result<(), StoreError> {
        let key = self.remote(partition).key(&of);
        let read = read_one_byte(&self.bucket, &key).await;
        self.note(partition, of, read).map(drop)
    }

    /// Checks the slices of `tail`.
    pub async fn tail(&mut self, partition: PartitionId, tail: &Tail) -> Result<(), StoreError> {
        let (bucket, cluster) = (self.bucket.clone(), self.lineage[self.lineage.len() - 1].clone());
        for slice in &tail.slices {
            if !self.is_new(partition, slice.extent.id, slice.extent.start) {
                continue;
            }
            let key = slice.key(&cluster);
            let sizes = slice.end_position()..=u64::MAX;
            let checked = self.check(&key, sizes, || read_slice(&bucket, &cluster, slice)).await;
            self.needed.insert(key);
            self.note(partition, slice.extent, checked)?;
        }
        Ok(())
    }

    fn remote(&self, partition: PartitionId) -> RemoteLog {
        RemoteLog { bucket: self.bucket.clone(), lineage: self.lineage.clone(), partition }
    }

    /// Calls `read`, unless it is enough that the listing has `key` with one of the `sizes`.
    async fn check<F: Future<Output = Result<(), StoreError>>>(
        &mut self,
        key: &str,
        sizes: RangeInclusive<u64>,
        read: impl Fn() -> F,
    ) -> Result<(), StoreError> {
        if self.reads_content {
            return twice(read).await;
        }
        if let Some(refusal) = self.refused.get(key) {
            return Err(refusal.clone());
        }
        let is_believed = self.confirmations >= CONFIRMATIONS_MAX;
        match self.listed.get(key).copied() {
            Some(size) if sizes.contains(&size) => Ok(()),
            Some(size) if is_believed && size < *sizes.start() => {
                Err(StoreError::corrupt(key, "it is too short"))
            }
            None if is_believed => Err(StoreError::NotFound(key.to_owned())),
            _ => twice(read).await.inspect_err(|_| self.confirmations += 1),
        }
    }

    /// False if these records were checked before, for another backup or for the metadata.
    fn is_new(&mut self, partition: PartitionId, object: ObjectId, from: Offset) -> bool {
        self.visited.insert((partition, object, from, self.reads_content))
    }

    /// Whether the object is intact. Fails if the store has.
    fn note(
        &mut self,
        partition: PartitionId,
        extent: Extent,
        checked: Result<(), StoreError>,
    ) -> Result<bool, StoreError> {
        match checked {
            Err(error) if error.is_damage() || error.is_refusal() => {
                if self.damaged.insert((partition, extent.start, extent.id)) {
                    self.damage.push(Damage { partition, extent, error });
                }
                Ok(false)
            }
            checked => checked.map(|()| true),
        }
    }
}

async fn twice<T, F: Future<Output = Result<T, StoreError>>>(
    read: impl Fn() -> F,
) -> Result<T, StoreError> {
    match read().await {
        Err(_) => read().await,
        read => read,
    }
}

async fn read_one_byte(bucket: &Bucket, key: &str) -> Result<(), StoreError> {
    twice(|| read_byte_at(bucket, key, 0)).await
}

async fn read_records(remote: &RemoteLog, extent: &Extent) -> Result<(), StoreError> {
    let size = object_size(extent);
    let read = remote.read_whole(extent).await;
    explain_by_size(&remote.bucket, &remote.key(extent), size, read).await
}

async fn read_slice(bucket: &Bucket, cluster: &str, slice: &Slice) -> Result<(), StoreError> {
    let read = slice.read(bucket, cluster).await.map(drop);
    explain_by_size(bucket, &slice.key(cluster), slice.end_position(), read).await
}

/// A store refuses a range after the end of an object as it refuses any other request.
async fn explain_by_size(
    bucket: &Bucket,
    key: &str,
    size: u64,
    read: Result<(), StoreError>,
) -> Result<(), StoreError> {
    match read {
        Err(StoreError::Failed(_)) if bucket.size(key).await? < size => {
            Err(StoreError::corrupt(key, "it is too short"))
        }
        read => read,
    }
}
