//! What reads and downloads share, and how they get memory by evicting cached blocks.

use gofka_core::time::MonotonicMs;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::cache::Cache;
use super::memory::{Memory, Reservation};
use super::quota::{Clock, Quota};

/// A download waits about two seconds for clients to take their responses.
const PAUSES_FOR_RESPONSES: u32 = 20;

/// The state of one reader.
pub(super) struct Inner {
    pub(super) cache: Mutex<Cache>,
    pub(super) memory: Memory,
    pub(super) quota: Quota,
    pub(super) clock: Clock,
    /// When a failed download may be logged again.
    pub(super) next_log_at: Mutex<MonotonicMs>,
    pub(super) runtime: Handle,
    pub(super) tasks: TaskTracker,
    pub(super) stop: CancellationToken,
}

impl Inner {
    /// Reserves memory for something that a client waits for.
    pub(super) async fn reserve(&self, bytes: usize) -> Reservation {
        let _turn = self.memory.turn.lock().await;
        let mut pauses = 0;
        loop {
            if let Some(reserved) = self.memory.try_reserve(bytes) {
                return reserved;
            }
            let has_evicted = self.cache.lock().evict_one((self.clock)());
            if has_evicted || self.memory.freed().await {
                continue;
            }
            pauses += 1;
            if pauses >= PAUSES_FOR_RESPONSES {
                self.memory.ignore_loans();
            }
        }
    }

    /// Reserves memory for something that no client waits for yet. That evicts only blocks that
    /// were read to their end, and leaves a quarter of the memory to the clients that wait.
    pub(super) fn reserve_spare(&self, bytes: usize) -> Option<Reservation> {
        let _turn = self.memory.turn.try_lock().ok()?;
        let mut cache = self.cache.lock();
        let needed = self.memory.used().saturating_sub(cache.finished_bytes()) + self.memory.lent();
        if needed + bytes > self.memory.limit() / 4 * 3 {
            return None;
        }
        loop {
            let reserved = self.memory.try_reserve(bytes);
            if reserved.is_some() || !cache.evict_finished() {
                return reserved;
            }
        }
    }
}
