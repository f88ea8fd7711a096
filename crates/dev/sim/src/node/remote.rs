//! The part of a tiered partition that is in the object store, as in the server's
//! `partition/remote.rs`: reads of uploaded records, and the removal of uploaded segments.

use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::replica::{LeaderAndIsr, LeaderResponse, continues};
use gofka_core::tiered::StoredKind;
use gofka_raft::MetadataImage;
use gofka_storage::LogInDirs;
use gofka_tiered::Block;

use super::cx::Cx;
use super::replica::{Owner, Replica};
use crate::fact::Fact;
use crate::messages::{Fetch, Fetched, Readable};
use crate::store_fact::StoreFact;

const CACHED_BLOCKS_MAX: usize = 64;

impl Replica {
    /// Takes over the partition's objects from the metadata.
    pub(super) fn set_stored(&mut self, image: &MetadataImage) {
        let stored = image.stored_log((self.id.topic, self.id.index));
        self.stored = stored.filter(|stored| stored.kind == StoredKind::Tiered).cloned();
    }

    /// The first offset that clients can read, from the disk or from the object store.
    pub(super) fn log_start_offset(&self) -> Offset {
        let stored = self.stored.as_ref().filter(|stored| stored.has_records());
        stored.map_or(self.log.log_start_offset(), |stored| stored.start)
    }

    /// The last epoch at or before `epoch`, and where it ends.
    pub(super) fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
        match &self.stored {
            Some(stored) => self.runner.end_offset_for_tiered_epoch(&*self.log, stored, epoch),
            None => self.runner.end_offset_for_epoch(&*self.log, epoch),
        }
    }

    /// Makes the log of a replica that is about to lead continue the uploaded records.
    pub(super) fn prepare_to_lead(&self, cx: &mut Cx<'_>, told: &LeaderAndIsr) {
        let is_new = !self.leads() || told.epoch != self.runner.status().epoch();
        let is_elected = is_new && told.leader == Some(self.node);
        let stored = self.stored.as_ref().filter(|it| is_elected && !continues(&*self.log, it));
        let Some(stored) = stored else { return };
        self.tell_start_over(cx, stored.end);
        let log = LogInDirs { dirs: &self.dirs, log: &self.log, now: cx.now.wall };
        let told = (told, cx.now.monotonic);
        let started =
            self.runner.start_after_store(&mut Owner { cx, replica: self }, &log, told, stored);
        started.expect("the disk works");
    }

    /// Reports that the log was dropped, and now begins and ends at `start`.
    pub(super) fn tell_start_over(&self, cx: &mut Cx<'_>, start: Offset) {
        let (node, partition) = (self.node, self.id);
        cx.tell(Fact::Cut { node, partition, end: Offset::ZERO });
        cx.tell(Fact::Opened { node, partition, start, batches: Vec::new() });
    }

    /// The response to a follower that has to start over after the uploaded records, if it has to.
    pub(super) fn moved_to_tiered_storage(&self, cx: &Cx<'_>, fetch: &Fetch) -> Option<Fetched> {
        let (stored, plan) = (self.stored.as_ref()?, cx.plan.tiering?);
        let mut log_start = self.log.log_start_offset();
        if plan.followers_skip_uploaded && fetch.position.offset == fetch.log_start {
            log_start = log_start.max(stored.end);
        }
        let error = ErrorCode::OffsetMovedToTieredStorage;
        let answer =
            LeaderResponse { error, diverging: None, high_watermark: Offset::NONE, log_start };
        (fetch.position.offset < log_start).then(|| {
            let records = self.log.producers_before(log_start).into();
            Fetched { partition: self.id, answer, records }
        })
    }

    /// Reads about `bytes` from `from` on, below `up_to`, from the cached blocks. If the first
    /// block is missing, this asks for its download and the client has to try again.
    pub(super) fn read_remote(
        &self,
        cx: &mut Cx<'_>,
        (from, up_to): (Offset, Offset),
        bytes: usize,
    ) -> Result<Readable, ErrorCode> {
        let stored = self.stored.as_ref().filter(|it| (it.start..it.end).contains(&from));
        let stored = stored.ok_or(ErrorCode::OffsetOutOfRange)?;
        let cached = |offset| self.blocks.iter().find(|block| block.offsets.contains(&offset));
        if cached(from).is_none() {
            cx.downloads.push((self.id, from, stored.clone()));
            return Err(ErrorCode::ReplicaNotAvailable);
        }
        let (mut records, mut aborted, mut next) = (Vec::new(), Vec::new(), from);
        while let Some(block) = cached(next) {
            let left = bytes.saturating_sub(records.len());
            let read = block.read(next..up_to, left, records.is_empty());
            if read.bytes.is_empty() {
                break;
            }
            records.extend_from_slice(&read.bytes);
            aborted.extend(read.aborted);
            next = read.next_offset;
        }
        Ok(Readable { records: records.into(), high_watermark: self.high_watermark(), aborted })
    }

    pub(super) fn cache_blocks(&mut self, cx: &mut Cx<'_>, blocks: Vec<Block>) {
        if let Some((first, last)) = blocks.first().zip(blocks.last()) {
            let (node, partition) = (self.node, self.id);
            let offsets = first.offsets.start..last.offsets.end;
            cx.tell(Fact::Store(StoreFact::Downloaded { node, partition, offsets }));
        }
        let kept = CACHED_BLOCKS_MAX.saturating_sub(blocks.len());
        self.blocks.drain(..self.blocks.len().saturating_sub(kept));
        self.blocks.extend(blocks);
    }

    /// Applies `local.retention.*` occasionally. Every replica closes its active segment, and the
    /// leader removes uploaded segments.
    pub(super) fn apply_local_retention(&self, cx: &mut Cx<'_>) {
        let tiering = self.log.config().tiering;
        let Some(tiering) = tiering.filter(|_| cx.random.permille(100)) else { return };
        let limits = tiering.local_retention;
        let expired = self.log.expired_end(limits, cx.now.wall, self.high_watermark());
        if expired.max(self.log_start_offset()) >= self.log.log_end_offset() {
            self.log.roll().expect("the disk works");
        }
        if let Some(stored) = self.stored.as_ref().filter(|_| self.leads()) {
            self.remove_segments_below(cx, expired.min(stored.end));
        }
    }

    /// Removes the closed segments that end at or before `end`.
    pub(super) fn remove_segments_below(&self, cx: &mut Cx<'_>, end: Offset) {
        let before = self.log.log_start_offset();
        self.log.set_log_start_offset(self.log.sealed_end(end)).expect("the disk works");
        self.tell_if_trimmed(cx, before);
    }

    /// Reports it if the local log of a tiered partition now starts after `before`.
    pub(super) fn tell_if_trimmed(&self, cx: &mut Cx<'_>, before: Offset) {
        let (node, partition, start) = (self.node, self.id, self.log.log_start_offset());
        if start > before && self.log.config().tiering.is_some() {
            cx.tell(Fact::Store(StoreFact::Trimmed { node, partition, start }));
        }
    }
}
