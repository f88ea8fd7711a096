//! Downloads blocks into the cache, one task for each run of blocks.
//!
//! While memory is plentiful, a request asks for the rest of its object and stays open between
//! blocks, so a sequential reader needs two requests for each object: the index and the records.
//! Otherwise each block is a request of its own, and nothing is read ahead.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::Offset;
use gofka_core::tiered::StoredLog;

use super::cache::{CacheKey, OpenDownload};
use super::memory::Reservation;
use super::shared::Inner;
use super::{Reader, RemoteRequest};
use crate::error::StoreError;
use crate::object::{BLOCK_BYTES, Block};
use crate::remote_log::RemoteLog;

/// What the HTTP client may buffer for an open download.
const BUFFER_BYTES: usize = 512 << 10;
/// A smaller block counts as this large, which limits the number of cached blocks.
const BLOCK_BYTES_MIN: usize = 32 << 10;
/// The pauses before the second and the third attempt. They also slow down a client that asks for
/// a missing object again and again.
const RETRY_PAUSES: [Duration; 2] = [Duration::from_millis(50), Duration::from_millis(250)];
/// During an outage, every partition fails again and again. The metrics count all failures.
const LOG_PAUSE: Duration = Duration::from_secs(1);

/// One task.
struct Download {
    reader: Arc<Inner>,
    remote: RemoteLog,
    stored: Arc<StoredLog>,
    /// Where the reader that caused it is, and the offset up to which it may read the store.
    reader_at: CacheKey,
    end: Offset,
}

impl Reader {
    /// Starts the download of `place`, which the caller has entered in the cache.
    pub(super) fn start_download(
        &self,
        request: &RemoteRequest<'_>,
        place: CacheKey,
        reader_at: Option<CacheKey>,
    ) {
        let download = Download {
            reader: self.inner.clone(),
            remote: request.remote.clone(),
            stored: request.stored.clone(),
            reader_at: reader_at.unwrap_or(place),
            // Nothing is read ahead before a reader has finished a block.
            end: reader_at.map_or(place.offset, |_| request.offsets.end.min(request.stored.end)),
        };
        let task = self.inner.stop.clone().run_until_cancelled_owned(download.run(place));
        self.inner.tasks.spawn_on(task, &self.inner.runtime);
    }
}

impl Download {
    async fn run(self, mut place: CacheKey) {
        let reader = &self.reader;
        loop {
            let memory = match reader.reserve_spare(BLOCK_BYTES) {
                Some(memory) => memory,
                None if reader.cache.lock().cancel_unless_awaited(place) => return,
                None => reader.reserve(BLOCK_BYTES + BUFFER_BYTES).await,
            };
            let downloaded = self.block_with_retries(place, memory).await;
            let end = downloaded.as_ref().map(|(block, _)| block.offsets.end);
            let (waiting, next) = {
                let mut cache = reader.cache.lock();
                let waiting = cache.finish(place, downloaded, (reader.clock)());
                let next = cache.first_missing(self.reader_at, self.end);
                // Another place is missing only if the reader has moved on, or has lost a block.
                let next = next.filter(|next| Some(next.offset) == end);
                (waiting, next.filter(|next| cache.await_download(*next, None)))
            };
            for wake in waiting {
                wake();
            }
            let Some(next) = next else { return };
            place = next;
        }
    }

    /// The block that covers `place`, with the memory for it; `None` if the store has failed.
    async fn block_with_retries(
        &self,
        place: CacheKey,
        memory: Reservation,
    ) -> Option<(Block, Reservation)> {
        let (mut memory, mut pauses) = (Some(memory), RETRY_PAUSES.into_iter());
        loop {
            match (self.block(place, &mut memory).await, pauses.next()) {
                (Ok(block), _) => {
                    let mut memory = memory?;
                    memory.resize(block.memory_bytes().max(BLOCK_BYTES_MIN));
                    return Some((block, memory));
                }
                (Err(_), Some(pause)) => tokio::time::sleep(pause).await,
                (Err(error), None) => {
                    self.log_failure(place.offset, &error);
                    return None;
                }
            }
        }
    }

    fn log_failure(&self, offset: Offset, error: &StoreError) {
        let (now, mut next_at) = ((self.reader.clock)(), self.reader.next_log_at.lock());
        if now >= *next_at {
            *next_at = now.after(LOG_PAUSE);
            let (topic_id, partition) = self.remote.partition;
            tracing::error!(%topic_id, %partition, %offset, "cannot read tiered records: {error}");
        }
    }

    async fn block(
        &self,
        place: CacheKey,
        memory: &mut Option<Reservation>,
    ) -> Result<Block, StoreError> {
        let reader = &self.reader;
        let open = reader.cache.lock().take_open(place);
        let mut open = match open {
            Some(open) => open,
            None => self.open(place.offset).await?,
        };
        let bytes = open.blocks.next_bytes().unwrap_or(0);
        if memory.as_ref().is_some_and(|memory| memory.bytes() < bytes) {
            // One large batch. Waiting for more while holding some could wait forever.
            (*memory, open.memory) = (None, None);
            *memory = Some(reader.reserve(bytes + BUFFER_BYTES).await);
            open.memory = reader.reserve_spare(BUFFER_BYTES);
        }
        reader.quota.pass(bytes as u64).await;
        let block = open.blocks.next().await?;
        let block =
            block.ok_or_else(|| StoreError::NotFound(format!("with offset {}", place.offset)))?;
        if open.blocks.next_bytes().is_some() && open.memory.is_some() {
            let next = CacheKey { offset: block.offsets.end, ..place };
            reader.cache.lock().keep_open(next, open, (reader.clock)());
        }
        Ok(block)
    }

    async fn open(&self, offset: Offset) -> Result<OpenDownload, StoreError> {
        let reader = &self.reader;
        let has_room = reader.cache.lock().open_count() * BUFFER_BYTES <= reader.memory.limit() / 2;
        let memory = has_room.then(|| reader.reserve_spare(BUFFER_BYTES)).flatten();
        let count = if memory.is_some() { usize::MAX } else { 1 };
        let blocks = self.remote.open(&self.stored.extents, offset, count).await?;
        Ok(OpenDownload { blocks, memory })
    }
}
