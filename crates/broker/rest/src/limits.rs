//! What all HTTP clients of a broker share: memory, threads and places to wait.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gofka_assembly::Broker;
use gofka_assembly::limits::memory_bytes;
use gofka_core::config::broker_setting;
use gofka_core::ids::NodeId;
use gofka_node::clock::Clock;
use gofka_node::metrics::{Metrics, Resource, clients_at};
use gofka_node::tasks::blocking;
use gofka_node::transport::{MemoryBudget, MemoryPermit, Slot};
use gofka_rest_format::fetched::{Fetched, Page};
use gofka_rest_format::{Error, Result};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::caller::Admitted;
use crate::unsent::{Listed, UnsentResponses};

/// The bodies of all requests, up to a sixteenth of the memory.
const BODIES_BYTES: usize = 128 << 20;
/// The responses that clients have not read yet, and the batches of writes, up to an eighth.
const RESPONSES_BYTES: usize = 512 << 20;
/// A body or a response of this size is not counted, so that nobody can hold it up.
pub(crate) const SMALL_BYTES: usize = 32 << 10;
/// The fetches from one leader at a time. One record may wake thousands of readers.
const FETCHES_MAX: usize = 64;
/// A fetch can hold several copies of a batch of 1 MiB, so each needs this much of the memory.
const MEMORY_PER_FETCH: usize = 32 << 20;
/// The threads that decompress or parse large input at a time.
const THREADS_MAX: usize = 4;
/// A client that has taken no byte of its response for this long has stopped reading.
const STALL_TIME: Duration = Duration::from_secs(2);

pub(crate) struct Limits {
    pub(crate) body_bytes_max: usize,
    pub(crate) bodies: MemoryBudget,
    responses: MemoryBudget,
    responses_bytes: usize,
    unsent: UnsentResponses,
    fetches_max: usize,
    waiting: Arc<Semaphore>,
    threads: Arc<Semaphore>,
    /// By leader, so that one that hangs holds up no others.
    fetches: Mutex<HashMap<NodeId, Arc<Semaphore>>>,
    metrics: Arc<Metrics>,
    clock: Clock,
}

/// The place of a stream or a long poll. Meanwhile, its connection takes no slot of the HTTP port.
pub(crate) struct Waiting {
    _place: OwnedSemaphorePermit,
    slot: Option<Arc<Slot>>,
    metrics: Arc<Metrics>,
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.metrics.rest.waiting.dec();
        if let Some(slot) = &self.slot {
            slot.return_to_pool();
        }
    }
}

/// Text that holds its permits until the socket has taken it.
struct Counted {
    text: String,
    _memory: MemoryPermit,
    _turn: Option<OwnedSemaphorePermit>,
    _listed: Option<Listed>,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        self.text.as_bytes()
    }
}

impl Limits {
    pub(crate) fn new(broker: &Broker, open_files_max: usize) -> Self {
        let waiting_max = broker.config.integer(broker_setting::REST_MAX_WAITING_REQUESTS) as usize;
        let memory = memory_bytes();
        let responses_bytes = RESPONSES_BYTES.min(memory / 8);
        Self {
            body_bytes_max: broker.config.integer(broker_setting::REST_MAX_BODY_BYTES) as usize,
            bodies: MemoryBudget::new(BODIES_BYTES.min(memory / 16)),
            responses: MemoryBudget::new(responses_bytes),
            responses_bytes,
            unsent: UnsentResponses::default(),
            fetches_max: (memory / MEMORY_PER_FETCH).clamp(2, FETCHES_MAX),
            waiting: Semaphore::new(waiting_max.min(open_files_max / 4 * 3)).into(),
            threads: Semaphore::new(THREADS_MAX).into(),
            fetches: Mutex::default(),
            metrics: broker.metrics.clone(),
            clock: broker.clock,
        }
    }

    pub(crate) fn start_waiting(&self, slot: Option<Arc<Slot>>) -> Result<Waiting> {
        let why = "this broker has too many event streams and long polls. Try again, or raise \
                   rest.max.waiting.requests and the limit on open files";
        let place = self.waiting.clone().try_acquire_owned().map_err(|_| Error::new(503, why))?;
        if let Some(slot) = &slot {
            slot.leave_pool();
        }
        self.metrics.rest.waiting.inc();
        Ok(Waiting { _place: place, slot, metrics: self.metrics.clone() })
    }

    pub(crate) async fn fetch_turn(&self, leader: NodeId) -> OwnedSemaphorePermit {
        let turns = self
            .fetches
            .lock()
            .entry(leader)
            .or_insert_with(|| Semaphore::new(self.fetches_max).into())
            .clone();
        turns.acquire_owned().await.expect("it is never closed")
    }

    /// Runs `work`, on another thread if it `is_heavy`.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        is_heavy: bool,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        if !is_heavy {
            return work();
        }
        let turn = self.threads.clone().acquire_owned().await;
        blocking(move || (work(), turn)).await.0
    }

    /// Runs [`Page::fill`].
    pub(crate) async fn fill(&self, page: &mut Page, fetched: Fetched) -> i64 {
        let mut moved = std::mem::take(page);
        let (next, filled) =
            self.run(fetched.is_heavy(), move || (moved.fill(&fetched), moved)).await;
        *page = filled;
        next
    }

    /// The `usual` size of a response, or a small one while slow readers hold much memory.
    pub(crate) fn page_bytes(&self, usual: usize) -> usize {
        if self.responses.available_bytes() < self.responses_bytes / 2 {
            SMALL_BYTES / 4
        } else {
            usual
        }
    }

    /// Counts a response until it is sent, or refuses it. Waiting would keep it in memory.
    pub(crate) fn count_response(
        &self,
        client: &Admitted,
        text: String,
        turn: Option<OwnedSemaphorePermit>,
    ) -> Result<Bytes> {
        let memory = self.reserve(text.len())?;

        let slot = client.slot.as_ref().filter(|_| text.len() > SMALL_BYTES);
        let listed =
            slot.map(|slot| self.unsent.add(slot.clone(), client.caller.peer.ip(), text.len()));
        Ok(Bytes::from_owner(Counted { text, _memory: memory, _turn: turn, _listed: listed }))
    }

    /// Memory for a response, and for the work that leads to it.
    pub(crate) fn reserve(&self, bytes: usize) -> Result<MemoryPermit> {
        let mut memory = self.responses.permit();
        // On a small node, one request can need more than there is. It then runs alone.
        if bytes > SMALL_BYTES && !memory.try_hold(bytes.min(self.responses_bytes)) {
            self.make_room();
            return Err(Error::new(
                503,
                "this broker is serving too many large requests. Try again",
            ));
        }
        Ok(memory)
    }

    /// Frees memory for the client's next attempt, and reports the shortage.
    fn make_room(&self) {
        let holders = self.unsent.close_stalled(STALL_TIME).into_iter();
        let holders = holders.map(|(address, bytes)| (clients_at(address), bytes));

        self.metrics.shortages.count(Resource::HttpMemory);
        self.metrics.shortages.blame(Resource::HttpMemory, holders, self.clock.monotonic());
    }
}

/// A response whose `memory` was reserved before, because it must not be refused.
pub(crate) fn reserved_response(text: String, mut memory: MemoryPermit) -> Bytes {
    memory.release_to(text.len());
    Bytes::from_owner(Counted { text, _memory: memory, _turn: None, _listed: None })
}
