//! Serves clients' reads of tiered records from a cache of blocks, within a memory limit.
//!
//! [`Reader::read`] never waits: it returns cached batches, or starts a download and has the caller
//! woken. Downloads belong to the reader and not to a request, so they outlive a fetch's timeout.

mod cache;
mod download;
mod memory;
mod quota;
mod shared;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use gofka_core::ids::Offset;
use gofka_core::tiered::StoredLog;
use gofka_core::time::TimestampMs;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::cache::CacheKey;
pub use self::cache::Wake;
use self::memory::Memory;
use self::quota::Clock;
pub use self::quota::Quota;
use self::shared::Inner;
use crate::error::StoreError;
use crate::object::{BLOCK_BYTES, Batches, Block};
use crate::remote_log::RemoteLog;

/// What to read.
#[derive(Clone)]
pub struct RemoteRequest<'a> {
    /// The partition's objects.
    pub remote: &'a RemoteLog,
    /// What the metadata says of them.
    pub stored: &'a Arc<StoredLog>,
    /// The offsets. The first one must be in the store.
    pub offsets: Range<Offset>,
    /// The size limit.
    pub max_bytes: usize,
    /// The first batch is returned even if it is larger.
    pub at_least_one_batch: bool,
    /// Called when a download that the read has waited for has ended.
    pub wake: &'a Wake,
}

/// The result of a read.
#[derive(Debug)]
pub enum RemoteRead {
    /// The batches that fit, which may be none.
    Ready(Batches),
    /// The first batch is being downloaded.
    Pending,
    /// Its download has failed, and was logged. The next read tries again.
    Failed,
}

/// A cheap handle; clones share the cache.
#[derive(Clone)]
pub struct Reader {
    inner: Arc<Inner>,
}

impl fmt::Debug for Reader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Reader({} bytes)", self.memory_bytes())
    }
}

impl Reader {
    /// A reader that uses at most `memory_bytes`. Its downloads run on the current runtime.
    pub fn new(memory_bytes: usize, clock: Clock) -> Self {
        let inner = Inner {
            cache: Mutex::default(),
            memory: Memory::new(memory_bytes),
            quota: Quota::new(clock.clone()),
            clock,
            next_log_at: Mutex::default(),
            runtime: Handle::current(),
            tasks: TaskTracker::new(),
            stop: CancellationToken::new(),
        };
        Self { inner: Arc::new(inner) }
    }

    /// The limit on the rate of downloads.
    pub fn quota(&self) -> &Quota {
        &self.inner.quota
    }

    /// The memory that blocks and downloads take now.
    pub fn memory_bytes(&self) -> usize {
        self.inner.memory.used()
    }

    /// Reads from the cache. Any thread may call this.
    pub fn read(&self, request: &RemoteRequest<'_>) -> RemoteRead {
        let RemoteRequest { offsets, max_bytes, at_least_one_batch, .. } = request.clone();
        if offsets.is_empty() || (max_bytes == 0 && !at_least_one_batch) {
            return RemoteRead::Ready(Batches { next_offset: offsets.start, ..Batches::default() });
        }
        let place = CacheKey::of(request.remote, request.stored, offsets.start);
        let first = {
            let mut cache = self.inner.cache.lock();
            match cache.block(place) {
                Some(block) => block,
                None if cache.take_failure(place) => return RemoteRead::Failed,
                None => {
                    if cache.await_download(place, Some(request.wake)) {
                        self.start_download(request, place, None);
                    }
                    return RemoteRead::Pending;
                }
            }
        };
        RemoteRead::Ready(self.read_blocks(request, place, first))
    }

    /// Whether a read at `offset` would find its block, or the failure of its download.
    pub fn has_result(&self, remote: &RemoteLog, stored: &StoredLog, offset: Offset) -> bool {
        self.inner.cache.lock().has_result(CacheKey::of(remote, stored, offset))
    }

    /// Reads `first`, which covers `place`, and the cached blocks after it.
    fn read_blocks(
        &self,
        request: &RemoteRequest<'_>,
        mut place: CacheKey,
        first: Arc<Block>,
    ) -> Batches {
        let first_bytes = first.bytes.len();
        let (mut parts, mut aborted, mut next) = (Vec::new(), Vec::new(), Some(first));
        let (mut left, now) = (request.max_bytes, (self.inner.clock)());
        while let Some(block) = next.take() {
            let at_least_one = request.at_least_one_batch && parts.is_empty();
            let read = block.read(place.offset..request.offsets.end, left, at_least_one);
            if read.bytes.is_empty() {
                break;
            }
            left = left.saturating_sub(read.bytes.len());
            parts.push(read.bytes);
            aborted.extend(read.aborted);
            place.offset = read.next_offset;
            let is_finished = read.next_offset == block.offsets.end;
            let mut cache = self.inner.cache.lock();
            cache.note_read(CacheKey { offset: block.offsets.start, ..place }, is_finished, now);
            if is_finished {
                next = cache.block(place).filter(|next| block.may_precede(next));
                let ahead = cache.first_missing(place, request.offsets.end.min(request.stored.end));
                if let Some(ahead) = ahead.filter(|ahead| cache.await_download(*ahead, None)) {
                    self.start_download(request, ahead, Some(place));
                }
            }
        }
        self.inner.memory.wake();
        // A transaction that spans several blocks is listed in each.
        aborted.sort_unstable_by_key(|it| (it.first_offset, it.producer_id));
        aborted.dedup();
        let bytes = match &parts[..] {
            [] => Bytes::new(),
            // It may be a slice, which keeps its whole block alive.
            [only] => self.inner.memory.lend(only.clone(), first_bytes.min(2 * only.len())),
            _ => self.inner.memory.lend(parts.concat().into(), parts.iter().map(Bytes::len).sum()),
        };
        Batches { bytes, next_offset: place.offset, aborted }
    }

    /// See [`RemoteLog::offset_for_timestamp`]. Waits until there is memory for a block.
    pub async fn offset_for_timestamp(
        &self,
        remote: &RemoteLog,
        stored: &StoredLog,
        timestamp: TimestampMs,
        up_to: Offset,
    ) -> Result<Option<(Offset, TimestampMs)>, StoreError> {
        if !stored.extents.iter().any(|it| it.start < up_to && it.max_timestamp >= timestamp) {
            return Ok(None);
        }
        let _memory = self.inner.reserve(BLOCK_BYTES).await;
        remote.offset_for_timestamp(stored, timestamp, up_to).await
    }

    /// Frees what has not been used for a while, and closes idle downloads.
    pub fn expire(&self) {
        self.inner.cache.lock().expire((self.inner.clock)());
    }

    /// Ends all downloads.
    pub async fn stop(&self) {
        self.inner.stop.cancel();
        self.inner.tasks.close();
        self.inner.tasks.wait().await;
    }
}
