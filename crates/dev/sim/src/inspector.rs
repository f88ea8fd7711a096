//! Reads the objects of each commit from the store, without faults, for the invariants.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use futures_util::FutureExt;
use gofka_core::record::split;
use gofka_core::tiered::{Extent, StoredKind, StoredLog};
use gofka_raft::record::MetadataRecord;
use gofka_tiered::store::MemoryStore;
use gofka_tiered::{Block, Bucket, RemoteLog, StoreError};

use crate::fact::Written;
use crate::messages::PartitionId;
use crate::store_fact::{Objects, StoreFact};
use crate::tiering::remote_log;

pub(crate) struct Inspector {
    bucket: Bucket,
    /// The objects whose records were read. An object never changes.
    inspected: BTreeSet<String>,
}

impl Inspector {
    pub(crate) fn new(store: &MemoryStore) -> Self {
        Self { bucket: Bucket::new(Arc::new(store.clone())), inspected: BTreeSet::new() }
    }

    /// One fact for each of `records` that changes a partition's objects.
    pub(crate) fn inspect(&mut self, records: &[MetadataRecord]) -> Vec<StoreFact> {
        let mut facts = Vec::new();
        for record in records {
            let MetadataRecord::StoredLog((topic, index), stored) = record else { continue };
            let partition = PartitionId { topic: *topic, index: *index };
            let mut objects = Objects {
                is_tiered: stored.kind == StoredKind::Tiered,
                offsets: stored.start..stored.end,
                ..Objects::default()
            };
            let remote = remote_log(&self.bucket, partition);
            let read = self.read(&remote, stored, &mut objects).now_or_never();
            objects.error = read.expect("this store never waits").err().map(|it| it.to_string());
            facts.push(StoreFact::Committed { partition, objects: Rc::new(objects) });
        }
        facts
    }

    async fn read(
        &mut self,
        remote: &RemoteLog,
        stored: &StoredLog,
        objects: &mut Objects,
    ) -> Result<(), StoreError> {
        let all = stored.extents.iter().chain(&stored.unstable);
        let mut waiting: Vec<Extent> = all.rev().copied().collect();
        while let Some(extent) = waiting.pop() {
            let key = remote.key(&extent);
            objects.keys.push(key.clone());
            if extent.level > 0 {
                waiting.extend(remote.children(&extent).await?.into_iter().rev());
                continue;
            }
            if !stored.unstable.contains(&extent) {
                objects.ranges.push(extent.start..extent.end);
            }
            if self.inspected.insert(key) {
                let mut batches = Vec::new();
                let take = async |block: Block| {
                    let read = split(block.bytes).expect("a block consists of batches");
                    batches.extend(read.iter().map(Written::of));
                    Ok::<(), StoreError>(())
                };
                remote.for_each_block(&[extent], extent.start, take).await?;
                objects.added.push((extent.start..extent.end, batches));
            }
        }
        Ok(())
    }
}
