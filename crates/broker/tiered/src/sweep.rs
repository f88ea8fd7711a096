//! Deletes the objects that the cluster no longer uses and that no leader can still commit.
//!
//! This is the only code that deletes objects: expired records, merged objects, deleted topics and
//! the leftovers of failed uploads all go the same way. It lists a cluster's directory and compares
//! it with one image of the metadata. An object that is garbage in one image is garbage in all
//! later ones, so the image may be old. A listing that omits objects only leaves garbage behind.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use futures_util::TryStreamExt;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::tiered::{Extent, ObjectId, StoredLog};

use crate::backup::Cut;
use crate::bucket::Bucket;
use crate::error::StoreError;
use crate::layout::{self, ExtentName, PartitionId};
use crate::remote_log::RemoteLog;

/// Keys are deleted in batches of at least this many, and at the end.
const BATCH_KEYS: usize = 1_000;

/// What the metadata says of a partition that exists.
#[derive(Clone, Debug)]
pub struct PartitionState {
    /// Its leader epoch.
    pub epoch: LeaderEpoch,
    /// Its objects.
    pub stored: Arc<StoredLog>,
}

/// One sweep, with one image of the metadata. Every backup that is kept must be at least as
/// recent as that image.
pub struct Sweep<'a> {
    /// The store.
    pub bucket: &'a Bucket,
    /// The clusters that extents refer to. This cluster is the last one.
    pub lineage: &'a Arc<[String]>,
    /// The offset of the image.
    pub offset: Offset,
    /// Looks up a partition in the image.
    pub partition: &'a (dyn Fn(PartitionId) -> Option<PartitionState> + Sync),
}

impl Sweep<'_> {
    /// Sweeps the whole directory of `cluster`. Its backups below the offset `oldest` go, and `cut`
    /// belongs to the one at that offset. Returns the number of deleted objects.
    pub async fn directory(
        &self,
        cluster: &str,
        oldest: Offset,
        cut: Option<&Cut>,
    ) -> Result<usize, StoreError> {
        // A backup goes before its objects, so that every listed backup is complete.
        let backups = self.backups(cluster, oldest).await?;
        let records = self.tails(cluster, oldest, cut).await? + self.logs(cluster).await?;
        Ok(backups + records + self.write_tests(cluster).await?)
    }

    /// Sweeps the records in the directory of `cluster`: this cluster, or one that it has taken
    /// over. Returns the number of deleted objects. A partition whose manifests cannot be read
    /// keeps all its objects, and the error is returned at the end.
    pub async fn logs(&self, cluster: &str) -> Result<usize, StoreError> {
        let mut keys = self.bucket.list(&layout::logs(cluster));
        let (mut listed, mut partition) = (HashMap::new(), None);
        let (mut garbage, mut deleted, mut failure) = (Vec::new(), 0, None);
        loop {
            let key = keys.try_next().await?;
            let name = key.as_deref().and_then(layout::parse_extent);
            if key.is_some() && name.is_none() {
                continue;
            }
            let next = name.as_ref().map(|name| name.partition);
            if let Some(done) = partition.filter(|_| next != partition) {
                match self.garbage(cluster, done, std::mem::take(&mut listed)).await {
                    Ok(keys) => garbage.extend(keys),
                    Err(error) => failure = Some(error),
                }
            }
            if garbage.len() >= BATCH_KEYS || next.is_none() {
                self.bucket.delete(&garbage).await?;
                deleted += std::mem::take(&mut garbage).len();
            }
            let Some((key, name)) = key.zip(name) else { return failure.map_or(Ok(deleted), Err) };
            listed.insert(key, name);
            partition = next;
        }
    }

    /// Deletes the metadata backups of `cluster` whose offset is below `before`.
    pub async fn backups(&self, cluster: &str, before: Offset) -> Result<usize, StoreError> {
        let mut keys: Vec<String> =
            self.bucket.list(&layout::backups(cluster)).try_collect().await?;
        keys.retain(|key| layout::parse_backup(key).is_some_and(|offset| offset < before));
        keys.sort_unstable();
        self.bucket.delete(&keys).await.map(|()| keys.len())
    }

    /// Deletes the shared objects of `cluster` that were written up to the offset `up_to`, and that
    /// `cut` does not use.
    async fn tails(
        &self,
        cluster: &str,
        up_to: Offset,
        cut: Option<&Cut>,
    ) -> Result<usize, StoreError> {
        let slices = cut.iter().flat_map(|cut| cut.tails.values()).flat_map(|tail| &tail.slices);
        let used: HashSet<String> = slices.map(|slice| slice.key(cluster)).collect();
        let mut keys: Vec<String> = self.bucket.list(&layout::tails(cluster)).try_collect().await?;
        keys.retain(|it| {
            layout::parse_tail(it).is_some_and(|at| at <= up_to) && !used.contains(it)
        });
        keys.sort_unstable();
        self.bucket.delete(&keys).await.map(|()| keys.len())
    }

    /// Deletes the objects of interrupted write tests. A running test never reads its object.
    async fn write_tests(&self, cluster: &str) -> Result<usize, StoreError> {
        let mut keys: Vec<String> =
            self.bucket.list(&layout::probes(cluster)).try_collect().await?;
        keys.retain(|key| layout::is_write_test(key));
        self.bucket.delete(&keys).await.map(|()| keys.len())
    }

    /// The garbage among the `listed` objects of one partition.
    async fn garbage(
        &self,
        cluster: &str,
        partition: PartitionId,
        mut listed: HashMap<String, ExtentName>,
    ) -> Result<Vec<String>, StoreError> {
        let state = (self.partition)(partition);
        if self.lineage.last().is_some_and(|own| own == cluster) {
            listed.retain(|_, name| !self.may_be_committed(name.id, state.as_ref()));
        }
        if let Some(PartitionState { stored, .. }) = state {
            let remote =
                RemoteLog { bucket: self.bucket.clone(), lineage: self.lineage.clone(), partition };
            remove_used(&remote, &stored, &mut listed).await?;
        }
        let mut keys: Vec<String> = listed.into_keys().collect();
        keys.sort_unstable();
        Ok(keys)
    }

    /// Whether a later image may use the object, although this one does not.
    fn may_be_committed(&self, id: ObjectId, state: Option<&PartitionState>) -> bool {
        let is_current = |state: &PartitionState| {
            id.epoch >= state.epoch && id.planned_at >= state.stored.version
        };
        id.planned_at > self.offset || state.is_some_and(is_current)
    }
}

/// Removes the objects that `stored` uses from `listed`.
async fn remove_used(
    remote: &RemoteLog,
    stored: &StoredLog,
    listed: &mut HashMap<String, ExtentName>,
) -> Result<(), StoreError> {
    // Retention has not read the objects from the oldest one on yet, and may need their manifests.
    let start = stored.oldest.map_or(stored.start, |oldest| oldest.start.min(stored.start));
    let mut level: Vec<Extent> = stored.extents.iter().chain(&stored.unstable).copied().collect();
    while !level.is_empty() {
        level.retain(|extent| extent.end > start);
        for extent in &level {
            listed.remove(&remote.key(extent));
        }
        let mut below = Vec::new();
        for manifest in level.iter().filter(|extent| extent.level > 0) {
            let is_inside = |name: &ExtentName| {
                name.offsets.start >= manifest.start && name.offsets.end <= manifest.end
            };
            // Most manifests need not be read: the listing has as many objects as they stand for.
            let count = listed.values().filter(|name| is_inside(name)).count() as u64;
            if count == 0 || (manifest.start >= start && count + 1 == manifest.objects) {
                listed.retain(|_, name| !is_inside(name));
            } else {
                below.extend(remote.children(manifest).await?);
            }
        }
        level = below;
    }
    Ok(())
}
