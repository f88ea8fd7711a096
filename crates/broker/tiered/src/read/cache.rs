//! The reader's state: cached blocks, downloads under way, open downloads that wait for their
//! reader, and failures that no reader has received yet.
//!
//! A block that a client has waited for is not evicted before that client has had time to read it.
//! So every download serves at least one fetch, however many readers there are.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::Offset;
use gofka_core::tiered::StoredLog;
use gofka_core::time::MonotonicMs;

use super::memory::Reservation;
use crate::layout::PartitionId;
use crate::object::Block;
use crate::remote_log::{Blocks, RemoteLog};

/// How many blocks are downloaded ahead of a reader.
const READ_AHEAD_BLOCKS: usize = 4;
/// How long a block waits for its first reader before it may be evicted.
const PROTECTED_FOR: Duration = Duration::from_secs(2);
/// How long unused blocks and downloads are kept.
const IDLE_MAX: Duration = Duration::from_secs(20);
/// The blocks that were read to their end and are kept for other readers, at most.
const FINISHED_BYTES_MAX: usize = 16 << 20;

/// Tells a reader that waits for a download to read again.
pub type Wake = Arc<dyn Fn() + Send + Sync>;

/// An offset in one generation of a partition's objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct CacheKey {
    pub(super) log: (PartitionId, Offset),
    pub(super) offset: Offset,
}

impl CacheKey {
    pub(super) fn of(remote: &RemoteLog, stored: &StoredLog, offset: Offset) -> Self {
        Self { log: (remote.partition, stored.generation), offset }
    }
}

/// How far a block has been read, in the order of eviction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Progress {
    Finished,
    /// It was read ahead, and no reader has asked for it yet.
    Ahead,
    Begun,
    /// A reader has waited for it.
    Unread,
}

struct Cached {
    block: Arc<Block>,
    progress: Progress,
    used_at: MonotonicMs,
    memory: Reservation,
}

/// A download between two blocks.
pub(super) struct OpenDownload {
    pub(super) blocks: Blocks,
    /// For its buffers; `None` if it ends after one block.
    pub(super) memory: Option<Reservation>,
}

#[derive(Default)]
pub(super) struct Cache {
    /// By the first offset that they cover. They do not overlap.
    blocks: BTreeMap<CacheKey, Cached>,
    /// The downloads under way, each with the readers that wait for it.
    pending: HashMap<CacheKey, Vec<Wake>>,
    /// By the offset at which they continue.
    open: HashMap<CacheKey, (OpenDownload, MonotonicMs)>,
    failures: HashMap<CacheKey, MonotonicMs>,
}

impl Cache {
    /// The block that covers `place`.
    pub(super) fn block(&self, place: CacheKey) -> Option<Arc<Block>> {
        let (first, cached) = self.blocks.range(..=place).next_back()?;
        let covers = first.log == place.log && cached.block.offsets.contains(&place.offset);
        covers.then(|| cached.block.clone())
    }

    pub(super) fn has_result(&self, place: CacheKey) -> bool {
        self.block(place).is_some() || self.failures.contains_key(&place)
    }

    /// The first place before `end` that should be downloaded ahead of a reader at `place`.
    pub(super) fn first_missing(&self, mut place: CacheKey, end: Offset) -> Option<CacheKey> {
        for _ in 0..READ_AHEAD_BLOCKS {
            match self.block(place) {
                Some(block) => place.offset = block.offsets.end,
                None => return (place.offset < end).then_some(place),
            }
        }
        None
    }

    /// Notes a read of the block that begins at `first`.
    pub(super) fn note_read(&mut self, first: CacheKey, is_finished: bool, now: MonotonicMs) {
        if let Some(cached) = self.blocks.get_mut(&first) {
            cached.progress = if is_finished { Progress::Finished } else { Progress::Begun };
            cached.used_at = now;
        }
        while is_finished && self.finished_bytes() > FINISHED_BYTES_MAX && self.evict_finished() {}
    }

    /// Registers `wake` for the end of `place`'s download. True if the caller has to start it.
    pub(super) fn await_download(&mut self, place: CacheKey, wake: Option<&Wake>) -> bool {
        let entry = self.pending.entry(place);
        let is_new = matches!(entry, Entry::Vacant(_));
        let waiting = entry.or_default();
        if let Some(wake) = wake.filter(|wake| !waiting.iter().any(|it| Arc::ptr_eq(it, wake))) {
            waiting.push(wake.clone());
        }
        is_new
    }

    /// Cancels the download of `place` unless a reader waits for it, and returns whether it did.
    pub(super) fn cancel_unless_awaited(&mut self, place: CacheKey) -> bool {
        let is_unwanted = self.pending.get(&place).is_some_and(Vec::is_empty);
        is_unwanted && self.pending.remove(&place).is_some()
    }

    /// Ends the download of `place` with its block, or without one if it has failed. Returns the
    /// readers to wake.
    pub(super) fn finish(
        &mut self,
        place: CacheKey,
        downloaded: Option<(Block, Reservation)>,
        now: MonotonicMs,
    ) -> Vec<Wake> {
        let waiting = self.pending.remove(&place).unwrap_or_default();
        let Some((mut block, memory)) = downloaded else {
            self.failures.extend((!waiting.is_empty()).then_some((place, now)));
            return waiting;
        };
        // The block covers a gap before it too.
        block.offsets.start = block.offsets.start.min(place.offset);
        // The blocks of a merged object have other boundaries than those that it has replaced.
        let [first, end] =
            [block.offsets.start, block.offsets.end].map(|offset| CacheKey { offset, ..place });
        while let Some((&other, cached)) = self.blocks.range(..end).next_back()
            && other.log == place.log
            && cached.block.offsets.end > first.offset
        {
            self.blocks.remove(&other);
        }
        let block = Arc::new(block);
        let progress = if waiting.is_empty() { Progress::Ahead } else { Progress::Unread };
        self.blocks.insert(first, Cached { block, progress, used_at: now, memory });
        waiting
    }

    /// Whether the last download of `place` has failed. Only one reader is told.
    pub(super) fn take_failure(&mut self, place: CacheKey) -> bool {
        self.failures.remove(&place).is_some()
    }

    /// Keeps a download whose next block begins at `place`.
    pub(super) fn keep_open(&mut self, place: CacheKey, download: OpenDownload, now: MonotonicMs) {
        self.open.insert(place, (download, now));
    }

    pub(super) fn take_open(&mut self, place: CacheKey) -> Option<OpenDownload> {
        self.open.remove(&place).map(|(download, _)| download)
    }

    pub(super) fn open_count(&self) -> usize {
        self.open.len() + self.pending.len()
    }

    /// The memory of the blocks that were read to their end.
    pub(super) fn finished_bytes(&self) -> usize {
        let finished = self.blocks.values().filter(|it| it.progress == Progress::Finished);
        finished.map(|cached| cached.memory.bytes()).sum()
    }

    /// Evicts the block that was finished first; false if there is none.
    pub(super) fn evict_finished(&mut self) -> bool {
        self.evict(|cached| cached.progress == Progress::Finished)
    }

    /// Frees the memory that is needed least; false if everything is protected.
    pub(super) fn evict_one(&mut self, now: MonotonicMs) -> bool {
        let is_old = |used_at| now.since(used_at) >= PROTECTED_FOR;
        if self.evict(|cached| cached.progress != Progress::Unread || is_old(cached.used_at)) {
            return true;
        }
        let idle = self.open.iter().find(|(_, (_, since))| is_old(*since)).map(|(place, _)| *place);
        idle.and_then(|place| self.open.remove(&place)).is_some()
    }

    fn evict(&mut self, may_go: impl Fn(&Cached) -> bool) -> bool {
        let candidates = self.blocks.iter().filter(|(_, cached)| may_go(cached));
        let least = candidates.min_by_key(|(_, cached)| (cached.progress, cached.used_at));
        least.map(|(place, _)| *place).and_then(|place| self.blocks.remove(&place)).is_some()
    }

    pub(super) fn expire(&mut self, now: MonotonicMs) {
        self.blocks.retain(|_, cached| now.since(cached.used_at) < IDLE_MAX);
        self.open.retain(|_, (_, since)| now.since(*since) < IDLE_MAX);
        self.failures.retain(|_, since| now.since(*since) < PROTECTED_FOR);
    }
}
