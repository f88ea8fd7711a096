//! Performs the reads of a fetch: immediately if the data is in memory, or on a blocking thread if
//! they may have to wait for the disk.
//!
//! Records that are in the page cache and known to be valid stay there: the response refers to
//! their position in the file. Records from the disk are loaded into memory that is reserved first,
//! and their checksums are verified. If they are still in the page cache then, they are sent from
//! there too.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::trace::Stage;
use gofka_node::tasks::blocking;
use gofka_node::trace::Waits;
use gofka_node::transport::MemoryPermit;
use gofka_storage::LOADED_BYTES_MAX;
use tokio::time::timeout;

use super::Fetch;
use super::plan::{Limits, Source};
use super::read::{Outcome as Read, read_all};

/// How long a fetch waits for the memory that its records need.
const MEMORY_WAIT_MAX: Duration = Duration::from_secs(5);

/// How much a fetch reads without reserving memory, or when no memory is available.
const SHORT_BYTES_MAX: usize = 64 << 10;

/// The results of the reads, and the memory reserved for them if they are large.
pub(super) struct Reads {
    pub(super) all: Vec<Read>,
    pub(super) permit: Option<MemoryPermit>,
    /// Less was read than requested, because memory was short.
    pub(super) is_short: bool,
    /// How long the fetch has waited for records before.
    pub(super) waits: Waits,
}

/// The read limits, and the memory for the records that are loaded immediately.
struct ResponseBudget {
    limits: Limits,
    permit: Option<MemoryPermit>,
    is_short: bool,
}

impl ResponseBudget {
    /// Adds the results.
    fn reads(self, all: Vec<Read>) -> Reads {
        let permit = fit(self.permit, &all);
        Reads { all, permit, is_short: self.is_short, waits: Waits::all(Stage::Local) }
    }
}

impl Reads {
    pub(super) fn is_downloading(&self) -> bool {
        self.all.iter().any(|read| read.downloading.is_some())
    }

    /// The memory that the records take once those at `cold` are loaded.
    fn bytes_to_load(&self, cold: &[usize]) -> usize {
        let all = self.all.iter().enumerate();
        let in_memory =
            all.filter(|(at, read)| !read.is_in_file() || cold.binary_search(at).is_ok());
        in_memory.map(|(_, read)| read.records.len()).sum()
    }

    pub(super) fn bytes(&self) -> usize {
        self.all.iter().map(|read| read.records.len()).sum()
    }
}

impl Fetch {
    /// Reserves memory ahead of the small reads of many partitions. If none is free, little is
    /// read, so that clients that do not read their responses cannot block other clients.
    fn budget(&self) -> ResponseBudget {
        let mut limits = self.limits;
        let targets = self.plan.targets.iter().zip(&self.sources);
        let loaded = targets.map(|((_, target), source)| match source {
            // Records from the object store are always in memory.
            Source::Here(partition) if partition.is_remote(target.offset) => {
                usize::try_from(target.max_bytes).unwrap_or(0).max(LOADED_BYTES_MAX)
            }
            _ => LOADED_BYTES_MAX,
        });
        let most = loaded.fold(0, usize::saturating_add).min(limits.max_bytes);
        if most <= SHORT_BYTES_MAX {
            return ResponseBudget { limits, permit: None, is_short: false };
        }
        let mut permit = self.memory.permit();
        if !permit.try_hold(most) {
            let left = self.memory.available_bytes() / 2;
            limits.max_bytes = limits.max_bytes.min(left.max(SHORT_BYTES_MAX));
            permit.try_hold(limits.max_bytes.min(most));
        }
        let is_short = limits.max_bytes < self.limits.max_bytes;
        ResponseBudget { limits, permit: Some(permit), is_short }
    }

    fn read_all(&self, limits: &Limits) -> Vec<Read> {
        let Self { plan, sources, selector, held_back, .. } = self;
        read_all(&plan.targets, sources, limits, selector.as_ref(), held_back)
    }

    /// Reads every partition, if that is possible without waiting for the disk.
    pub(super) fn read_at_once(&self) -> Option<Reads> {
        let mut targets = self.plan.targets.iter().zip(&self.sources);
        if !targets.all(|((_, target), source)| source.is_hot(target.offset, &self.limits)) {
            return None;
        }
        let budget = self.budget();
        let all = self.read_all(&budget.limits);
        all.iter().all(Read::is_warm).then(|| budget.reads(all))
    }

    /// Reads every partition.
    pub(super) async fn read(self: &Arc<Self>) -> Reads {
        match self.read_at_once() {
            Some(reads) => reads,
            // Boxed, or every waiting fetch would need space for this future.
            None => Box::pin(self.read_from_disk()).await,
        }
    }

    pub(super) async fn read_from_disk(self: &Arc<Self>) -> Reads {
        let fetch = self.clone();
        let (mut reads, cold) = blocking(move || {
            let budget = fetch.budget();
            let all = fetch.read_all(&budget.limits);
            let mut cold: Vec<usize> = (0..all.len()).filter(|at| !all[*at].is_warm()).collect();
            let mut reads = budget.reads(all);
            let bytes = reads.bytes_to_load(&cold);
            if !cold.is_empty()
                && reads.permit.get_or_insert_with(|| fetch.memory.permit()).try_hold(bytes)
            {
                fetch.load(&mut reads, &std::mem::take(&mut cold));
            }
            (reads, cold)
        })
        .await;
        if cold.is_empty() {
            return reads;
        }
        let bytes = reads.bytes_to_load(&cold);
        let permit = reads.permit.get_or_insert_with(|| self.memory.permit());
        if timeout(MEMORY_WAIT_MAX, permit.hold(bytes)).await.is_err() {
            // The client retries, so that later responses do not hold their memory meanwhile.
            for at in cold {
                reads.all[at].leave_out();
            }
            reads.permit = fit(reads.permit.take(), &reads.all);
            return reads;
        }
        let fetch = self.clone();
        blocking(move || {
            fetch.load(&mut reads, &cold);
            reads
        })
        .await
    }

    /// Loads the reads at `cold`, for which `reads` has the memory. Blocks.
    fn load(&self, reads: &mut Reads, cold: &[usize]) {
        for &at in cold {
            reads.all[at].load(&self.sources[at], self.plan.targets[at].1.offset);
        }
        reads.permit = fit(reads.permit.take(), &reads.all);
    }
}

/// Makes `permit` as large as the records of `all` that are in memory; `None` if that fails, or if
/// there are none. Records without reserved memory wait for it in the connection's queue.
fn fit(permit: Option<MemoryPermit>, all: &[Read]) -> Option<MemoryPermit> {
    let loaded = all.iter().filter(|read| !read.is_in_file());
    let (mut permit, bytes) = (permit?, loaded.map(|read| read.records.len()).sum());
    let held = bytes > 0 && permit.try_hold(bytes);
    permit.release_to(bytes);
    held.then_some(permit)
}
