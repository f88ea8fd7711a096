//! The memory and the thread for the conversion of records between formats.
//!
//! Nobody knows the size of compressed records in advance. So a conversion gets a limit for which
//! memory is reserved, and is repeated with a higher one if the records exceed it.

use gofka_core::record::BatchError;
use gofka_node::transport::MemoryPermit;

/// The size of a batch after decompression that can always be converted.
const DECOMPRESSED_BYTES_MAX: usize = 32 << 20;
const FIRST_LIMIT_MIN: usize = 16 << 10;
/// The first limit is this multiple of the input, and each further limit of the previous one.
const GROWTH: usize = 4;
/// A large input is usually not compressed, so its first limit exceeds it only by this much.
const FIRST_MARGIN_MAX: usize = 1 << 20;
/// After conversions with this sum of limits, a request's other partitions are not converted.
pub(super) const REQUEST_BYTES_MAX: usize = 512 << 20;
/// A conversion holds the records in both formats, and its result.
const COPIES: usize = 3;
/// Like a small request, a conversion of up to this much memory does not wait for it.
const SMALL_BYTES: usize = 256 << 10;
/// Above this size, another thread takes over this thread's other tasks.
const QUICK_BYTES_MAX: usize = 256 << 10;

/// The memory of one request's conversions.
pub(super) struct Workspace<'a> {
    permit: &'a mut MemoryPermit,
    /// The input, and the results so far.
    kept_bytes: usize,
    /// The sum of the limits of all attempts.
    spent_bytes: usize,
}

impl<'a> Workspace<'a> {
    pub(super) fn new(permit: &'a mut MemoryPermit, kept_bytes: usize) -> Self {
        Self { permit, kept_bytes, spent_bytes: 0 }
    }

    /// Runs `conversion` with rising limits, until it no longer returns `BatchError::TooLarge`.
    pub(super) async fn convert<T>(
        &mut self,
        input_bytes: usize,
        conversion: impl Fn(usize) -> Result<T, BatchError>,
    ) -> Result<T, BatchError> {
        let usual = (GROWTH * input_bytes).min(input_bytes + FIRST_MARGIN_MAX);
        let mut limit = usual.max(FIRST_LIMIT_MIN);
        let highest = DECOMPRESSED_BYTES_MAX.max(2 * input_bytes);

        loop {
            limit = limit.min(highest);
            self.spent_bytes += limit;
            self.reserve(COPIES * limit).await;
            tokio::task::consume_budget().await;

            match run(limit, || conversion(limit)) {
                Err(BatchError::TooLarge { .. }) if limit < highest => limit *= GROWTH,
                result => return result,
            }
        }
    }

    /// Whether the request has had all the CPU time that it may take.
    pub(super) fn is_spent(&self) -> bool {
        self.spent_bytes >= REQUEST_BYTES_MAX
    }

    /// Waits until there is memory for `bytes` beside what is kept.
    pub(super) async fn reserve(&mut self, bytes: usize) {
        let total = self.kept_bytes + bytes;
        if !self.permit.try_hold(total) && total > SMALL_BYTES {
            self.permit.hold(total).await;
        }
    }

    /// Keeps `bytes` of the last reservation, and releases the rest.
    pub(super) fn keep(&mut self, bytes: usize) {
        self.kept_bytes += bytes;
        self.permit.release_to(self.kept_bytes);
    }

    /// Replaces the permit before a long wait, because it may have the budget's only overdraft.
    pub(super) fn start_over(&mut self, empty: MemoryPermit) {
        *self.permit = empty;
        self.kept_bytes = 0;
    }

    /// Releases `bytes` of what is kept, and the last reservation.
    pub(super) fn release(&mut self, bytes: usize) {
        self.kept_bytes -= bytes;
        self.permit.release_to(self.kept_bytes);
    }
}

/// Runs `work`, which processes at most `bytes`, without delaying other connections.
pub(super) fn run<T>(bytes: usize, work: impl FnOnce() -> T) -> T {
    if bytes > QUICK_BYTES_MAX { tokio::task::block_in_place(work) } else { work() }
}
