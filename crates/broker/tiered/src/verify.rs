//! Compares what the metadata or a backup names with what the store has.
//!
//! A listing says which objects exist. An object counts as missing or corrupt only after a read has
//! failed twice, because a listing may omit objects and a response may be corrupt.

use std::collections::HashSet;
use std::sync::Arc;

use futures_util::TryStreamExt;
use gofka_core::ids::Offset;
use gofka_core::tiered::{Extent, ObjectId, StoredLog};

use crate::bucket::Bucket;
use crate::error::StoreError;
use crate::layout::{self, PartitionId};
use crate::remote_log::RemoteLog;
use crate::tail::{Slice, Tail};

/// Once reads have confirmed this many missing objects, the listing is believed.
const CONFIRMATIONS_MAX: usize = 32;

/// An object that is missing or corrupt.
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
    listed: HashSet<String>,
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
        let mut listed = HashSet::new();
        for directory in directories {
            listed.extend(bucket.list(directory).try_collect::<Vec<_>>().await?);
        }
        Ok(Self {
            bucket: bucket.uncached(),
            lineage,
            listed,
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
        std::mem::take(&mut self.damage)
    }

    /// The listed objects that nothing has needed so far.
    pub fn unneeded(&self) -> impl Iterator<Item = &String> {
        self.listed.difference(&self.needed)
    }

    /// Checks the objects of `stored`. Returns those that have records and seem to be intact.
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
            if extent.end <= stored.start {
                continue;
            }
            let key = remote.key(&extent);
            if extent.level == 0 && self.is_checked(&key) {
                continue;
            }
            let checked = if extent.level > 0 {
                let children = twice(|| remote.children(&extent)).await;
                children.map(|children| waiting.extend(children.into_iter().rev()))
            } else if self.reads_content {
                twice(|| read_records(&remote, &extent)).await
            } else {
                self.exists(&key, || async { remote.index(&extent).await.map(drop) }).await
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

    /// Checks the slices of `tail`.
    pub async fn tail(&mut self, partition: PartitionId, tail: &Tail) -> Result<(), StoreError> {
        let (bucket, cluster) = (self.bucket.clone(), self.lineage[self.lineage.len() - 1].clone());
        for slice in &tail.slices {
            let (key, read) = (slice.key(&cluster), || read_slice(&bucket, &cluster, slice));
            let checked =
                if self.reads_content { twice(read).await } else { self.exists(&key, read).await };
            self.needed.insert(key);
            self.note(partition, slice.extent, checked)?;
        }
        Ok(())
    }

    fn remote(&self, partition: PartitionId) -> RemoteLog {
        RemoteLog { bucket: self.bucket.clone(), lineage: self.lineage.clone(), partition }
    }

    /// Calls `read` only if the listing lacks `key`.
    async fn exists<F: Future<Output = Result<(), StoreError>>>(
        &mut self,
        key: &str,
        read: impl Fn() -> F,
    ) -> Result<(), StoreError> {
        if self.listed.contains(key) {
            return Ok(());
        }
        if self.confirmations >= CONFIRMATIONS_MAX {
            return Err(StoreError::NotFound(key.to_owned()));
        }
        twice(read).await.inspect_err(|_| self.confirmations += 1)
    }

    /// Whether the content of `key` was read before, for another backup or for the metadata.
    fn is_checked(&self, key: &str) -> bool {
        self.reads_content && self.needed.contains(key)
    }

    /// Whether the object is intact. Fails if the store has.
    fn note(
        &mut self,
        partition: PartitionId,
        extent: Extent,
        checked: Result<(), StoreError>,
    ) -> Result<bool, StoreError> {
        match checked {
            Err(error) if error.is_damage() => {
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

async fn read_records(remote: &RemoteLog, extent: &Extent) -> Result<(), StoreError> {
    let size = extent.record_bytes.saturating_add(extent.index_bytes.into());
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
