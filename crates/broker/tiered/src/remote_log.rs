//! Reads the objects of one partition: from an offset or a timestamp, through manifests and
//! indexes, to verified blocks.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use gofka_core::ids::Offset;
use gofka_core::record::whole_batches;
use gofka_core::tiered::{Extent, StoredLog};
use gofka_core::time::TimestampMs;
use gofka_storage::first_record_at_or_after;

use crate::bucket::{Body, Bucket};
use crate::error::StoreError;
use crate::layout::{self, PartitionId};
use crate::manifest;
use crate::object::{self, Block, Index};

/// One partition's objects.
#[derive(Clone, Debug)]
pub struct RemoteLog {
    /// The store.
    pub bucket: Bucket,
    /// The clusters that extents refer to by their position. This cluster is the last one.
    pub lineage: Arc<[String]>,
    /// The partition.
    pub partition: PartitionId,
}

/// A download of consecutive blocks of one object.
pub(crate) struct Blocks {
    body: Body,
    index: Index,
    /// The first offset of the object.
    start: Offset,
    /// The numbers of the blocks that are still to come.
    numbers: Range<usize>,
}

impl Blocks {
    /// The size of the next block; `None` after the last one.
    pub(crate) fn next_bytes(&self) -> Option<usize> {
        self.numbers.clone().next().map(|number| self.index.blocks[number].bytes as usize)
    }

    /// Downloads the next block; `None` after the last one.
    pub(crate) async fn next(&mut self) -> Result<Option<Block>, StoreError> {
        let Some(number) = self.numbers.next() else { return Ok(None) };
        let entry = self.index.blocks[number];
        let bytes = self.body.take(entry.bytes as usize, entry.checksum).await?;
        Ok(Some(self.index.block(self.start, number, bytes)))
    }
}

impl RemoteLog {
    /// The key of the object of `extent`.
    pub fn key(&self, extent: &Extent) -> String {
        let cluster =
            self.lineage.get(usize::from(extent.cluster)).map_or("unknown", String::as_str);
        layout::extent(cluster, self.partition, extent)
    }

    /// The extents that the manifest `extent` lists.
    pub async fn children(&self, extent: &Extent) -> Result<Vec<Extent>, StoreError> {
        let key = self.key(extent);
        let children: Vec<Extent> =
            object::decode(&key, &self.index_bytes(&key, extent, 0).await?)?;
        if !manifest::lists(extent, &children) {
            return Err(StoreError::corrupt(&key, "the objects that it lists do not match it"));
        }
        Ok(children)
    }

    pub(crate) async fn index(&self, extent: &Extent) -> Result<Index, StoreError> {
        let key = self.key(extent);
        let bytes = self.index_bytes(&key, extent, extent.record_bytes).await?;
        Index::decode(&key, extent, &bytes)
    }

    async fn index_bytes(&self, key: &str, extent: &Extent, at: u64) -> Result<Bytes, StoreError> {
        if let Some(bytes) = self.bucket.cached(key) {
            return Ok(bytes);
        }
        let mut body =
            self.bucket.open(key, at..at.saturating_add(extent.index_bytes.into())).await?;
        let bytes = body.take(extent.index_bytes as usize, extent.index_checksum).await?;
        self.bucket.cache(key, bytes.clone());
        Ok(bytes)
    }

    /// The first object of records among `extents` for which `is_wanted` is true. A manifest is
    /// opened only if it is true for the manifest too.
    pub async fn first_object(
        &self,
        extents: &[Extent],
        is_wanted: impl Fn(&Extent) -> bool,
    ) -> Result<Option<Extent>, StoreError> {
        let mut waiting: Vec<Extent> = extents.iter().rev().copied().collect();
        while let Some(extent) = waiting.pop() {
            match (is_wanted(&extent), extent.level) {
                (false, _) => {}
                (true, 0) => return Ok(Some(extent)),
                (true, _) => waiting.extend(self.children(&extent).await?.into_iter().rev()),
            }
        }
        Ok(None)
    }

    /// Reads the last byte of each object that has some of `offsets`. Returns the first object for
    /// which that fails, or the one among `extents` whose manifests cannot be read.
    pub async fn first_unreadable(
        &self,
        extents: &[Extent],
        offsets: Range<Offset>,
    ) -> Option<Extent> {
        let remote = Self { bucket: self.bucket.uncached(), ..self.clone() };
        let mut from = offsets.start;
        while from < offsets.end {
            let Ok(object) = remote.first_object(extents, |extent| extent.end > from).await else {
                return extents.iter().find(|extent| extent.end > from).copied();
            };
            let object = object?;
            let last_byte = object_size(&object).saturating_sub(1);
            if read_byte_at(&remote.bucket, &remote.key(&object), last_byte).await.is_err() {
                return Some(object);
            }
            from = object.end;
        }
        None
    }

    /// Begins to download at most `count` blocks of one object, from the one that covers `offset`.
    pub(crate) async fn open(
        &self,
        extents: &[Extent],
        offset: Offset,
        count: usize,
    ) -> Result<Blocks, StoreError> {
        let extent = self.first_object(extents, |extent| extent.end > offset).await?;
        let extent = extent.ok_or_else(|| StoreError::NotFound(format!("with offset {offset}")))?;
        let index = self.index(&extent).await?;
        let first = index.block_of(offset);
        self.open_blocks(&extent, index, first, count).await
    }

    async fn open_blocks(
        &self,
        extent: &Extent,
        index: Index,
        first: usize,
        count: usize,
    ) -> Result<Blocks, StoreError> {
        let numbers = first..first.saturating_add(count).min(index.blocks.len());
        let range = index.position(numbers.start)..index.position(numbers.end);
        let body = self.bucket.open(&self.key(extent), range).await?;
        Ok(Blocks { body, index, start: extent.start, numbers })
    }

    /// The block that covers `offset`.
    pub async fn block(&self, extents: &[Extent], offset: Offset) -> Result<Block, StoreError> {
        let block = self.open(extents, offset, 1).await?.next().await?;
        block.ok_or_else(|| StoreError::NotFound(format!("with offset {offset}")))
    }

    /// Gives all blocks of `extents` that end after `from` to `take`, in order, until it fails.
    pub async fn for_each_block<E: From<StoreError>>(
        &self,
        extents: &[Extent],
        mut from: Offset,
        mut take: impl AsyncFnMut(Block) -> Result<(), E>,
    ) -> Result<(), E> {
        while extents.last().is_some_and(|last| last.end > from) {
            let mut blocks = self.open(extents, from, usize::MAX).await?;
            while let Some(block) = blocks.next().await? {
                from = block.offsets.end;
                take(block).await?;
            }
        }
        Ok(())
    }

    /// Downloads the object of records `extent`, and checks every byte.
    pub(crate) async fn read_whole(&self, extent: &Extent) -> Result<(), StoreError> {
        let mut blocks = self.open_blocks(extent, self.index(extent).await?, 0, usize::MAX).await?;
        while blocks.next().await?.is_some() {}
        Ok(())
    }

    /// The first record of `stored` at or after `timestamp`, with its own timestamp. Objects that
    /// begin at `up_to` or later are not searched.
    pub async fn offset_for_timestamp(
        &self,
        stored: &StoredLog,
        timestamp: TimestampMs,
        up_to: Offset,
    ) -> Result<Option<(Offset, TimestampMs)>, StoreError> {
        let mut from = stored.start;
        loop {
            let may_have =
                |it: &Extent| it.end > from && it.start < up_to && it.max_timestamp >= timestamp;
            let Some(extent) = self.first_object(&stored.extents, may_have).await? else {
                return Ok(None);
            };
            let index = self.index(&extent).await?;
            let mut later = index.blocks.iter().enumerate().skip(index.block_of(from));
            let Some((number, _)) = later.find(|(_, it)| it.max_timestamp >= timestamp) else {
                from = extent.end;
                continue;
            };
            from = index.blocks[number].end;
            let block = self.open_blocks(&extent, index, number, 1).await?.next().await?;
            let bytes = block.map(|block| block.bytes).unwrap_or_default();
            for batch in whole_batches(&bytes) {
                if batch.header.max_timestamp < timestamp && !batch.header.understates_time() {
                    continue;
                }
                let found = first_record_at_or_after(&batch, timestamp, stored.start);
                let corrupt = |why: _| StoreError::corrupt(&self.key(&extent), format!("{why}"));
                if let Some(found) = found.map_err(corrupt)? {
                    return Ok(Some(found));
                }
            }
        }
    }
}

pub(crate) fn object_size(records: &Extent) -> u64 {
    records.record_bytes.saturating_add(records.index_bytes.into())
}

pub(crate) async fn read_byte_at(
    bucket: &Bucket,
    key: &str,
    position: u64,
) -> Result<(), StoreError> {
    bucket.open(key, position..position + 1).await?.take_unchecked(1).await.map(drop)
}
