//! Reading the log for a member of a share group, and locking what it gets.
//!
//! Called by ShareFetch. Batches are loaded and their headers read before anything is locked, so
//! that no range has an offset whose batch is not in the response: a client would take that for a
//! gap, and the record would be lost.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use gofka_core::error::ErrorCode;
use gofka_core::ids::Offset;
use gofka_core::record::{BATCH_HEADER_SIZE, BatchHeader, BatchView};
use gofka_groups::share::{DueTimes, LogBatch, ShareSettings, Wanted};
use gofka_node::log;
use gofka_node::tasks::blocking;
use gofka_node::transport::MemoryPermit;
use gofka_replicas::partition::{Isolation, PartitionRead, ReadRequest};
use gofka_storage::{AbortedTransaction, Records};

use super::{Delivery, LedShare};

/// What is read at a time. Between these, as much as the wanted records took the last time.
const READ_BYTES_MIN: usize = 32 << 10;
const READ_BYTES_MAX: usize = 8 << 20;
/// What is read before anything is known of the records, and at most on a connection's thread.
const READ_BYTES_FIRST: usize = 1 << 20;
/// How long a read waits for memory.
const MEMORY_WAIT_MAX: Duration = Duration::from_secs(5);
/// How long a read waits for that of another member, which stands still while its client takes no
/// answers.
const TURN_WAIT_MAX: Duration = Duration::from_millis(50);
/// Reads in one call that find nothing but what no consumer gets.
const READS_MAX: usize = 16;

/// The remaining size and the memory of one ShareFetch response.
#[derive(Debug)]
pub struct ShareFetchBudget {
    /// Bytes of records that it may have; its first batch comes even if it is larger.
    pub bytes_max: usize,
    /// Those that it has.
    pub bytes: usize,
    /// The memory for them.
    pub permit: MemoryPermit,
    /// There is more to look through: nobody should wait.
    pub is_unfinished: bool,
}

pub(super) fn isolation(settings: &ShareSettings) -> Isolation {
    if settings.reads_committed { Isolation::ReadCommitted } else { Isolation::ReadUncommitted }
}

impl LedShare {
    /// A read of the first records that may be delivered, if there are any.
    pub(super) fn next_read(&self, max_bytes: usize) -> Result<Option<ReadRequest>, ErrorCode> {
        self.check_leader()?;
        let log_start = self.partition.log_start_offset();
        let mut state = self.state.lock();
        state.ended.map_or(Ok(()), Err)?;
        if state.machine.as_ref().is_some_and(|machine| machine.start() < log_start) {
            state.change(|machine| machine.log_starts_at(log_start));
            self.work.notify_one();
        }
        let machine = state.machine.as_ref().filter(|_| !state.needs_verification(&self.partition));
        let request = machine.and_then(|machine| {
            let (from, isolation) = (machine.next_offset()?, isolation(&machine.settings));
            Some(ReadRequest { from, max_bytes, isolation, at_least_one_batch: true })
        });
        drop(state);
        Ok(request.filter(|it| it.from < self.partition.readable_end(it.isolation)))
    }

    /// About how many bytes there are to deliver, counted up to `enough`.
    pub fn bytes_waiting(&self, enough: usize) -> usize {
        match self.next_read(enough) {
            Ok(None) => 0,
            Ok(Some(request)) if self.partition.is_hot(request.from, request.isolation) => {
                let read = self.partition.read(&request).ok();
                let end = |read: &PartitionRead| match request.isolation {
                    Isolation::ReadCommitted => read.last_stable_offset,
                    _ => read.high_watermark,
                };
                let all = read.filter(|read| read.next_offset >= end(read));
                all.map_or(enough, |read| read.records.len())
            }
            // What is old, or fails, is not waited for.
            Ok(Some(_)) | Err(_) => enough,
        }
    }

    /// Locks records for a member, and takes their bytes from `room`.
    pub async fn deliver(
        self: &Arc<Self>,
        wanted: &Wanted<'_>,
        room: &mut ShareFetchBudget,
    ) -> Result<Delivery, ErrorCode> {
        if self.next_read(0)?.is_none() || wanted.records <= 0 {
            return Ok(Delivery::default());
        }
        let turn = tokio::time::timeout(TURN_WAIT_MAX, self.reading.lock()).await;
        for _ in 0..READS_MAX {
            let offset_bytes = self.offset_bytes.load(Relaxed);
            let likely = offset_bytes.saturating_mul(usize::try_from(wanted.records).unwrap_or(0));
            let size = if likely == 0 { READ_BYTES_FIRST } else { likely.saturating_mul(5) / 4 };
            let left = room.bytes_max.saturating_sub(room.bytes);
            let size = size.clamp(READ_BYTES_MIN, READ_BYTES_MAX).min(left);
            let epoch = self.partition.leader_epoch();
            let Some(mut request) = self.next_read(size)? else { return Ok(Delivery::default()) };
            request.at_least_one_batch = room.bytes == 0;
            let (bytes, aborted) = match self.read(request, room).await {
                Ok(read) => read,
                // The log's start has just moved.
                Err(ErrorCode::OffsetOutOfRange) => continue,
                Err(ErrorCode::CorruptMessage) if self.partition.is_being_repaired() => {
                    return Ok(Delivery::default());
                }
                Err(error) => return Err(error),
            };
            let mut batches = batches(&bytes, aborted);
            if batches.is_empty() {
                return Ok(Delivery::default());
            }
            let offsets = batches.iter().map(|it| (it.offsets.end.0 - it.offsets.start.0) as usize);
            self.offset_bytes.store(bytes.len().div_ceil(offsets.sum::<usize>().max(1)), Relaxed);
            let delays = self.state.lock().machine.as_ref().map(|it| it.settings.delays.clone());
            let Some(delays) = delays else { continue };
            let mut known = Vec::new();
            if let Some(header) = delays.header.clone() {
                known = self.known(&batches);
                batches = self.with_waits(header, bytes.clone(), batches, known.clone()).await;
            }
            // Who has lost the lead meanwhile may have read what is cut off by now.
            self.check_leader()?;
            if self.partition.leader_epoch() != epoch {
                continue;
            }
            let now = self.clock.monotonic();
            let ranges = self.change(|machine| {
                // A reset in the meantime makes the headers unknown again.
                let is_stale = known.iter().any(|offsets| machine.has_unread(offsets.clone()));
                (!is_stale).then(|| machine.acquire(now, wanted, request.from, &batches))
            });
            if let Some(ranges) = ranges.flatten().filter(|ranges| !ranges.is_empty()) {
                drop(turn);
                // A batch of one record cannot be trimmed, so it needs no other thread.
                let may_trim = delays.are_set()
                    && batches.iter().any(|batch| batch.offsets.end > batch.offsets.start.plus(1));
                let delivery = if may_trim {
                    blocking(move || Delivery::of(&bytes, ranges, true)).await
                } else {
                    Delivery::of(&bytes, ranges, false)
                };
                room.bytes += delivery.records.len();
                let (count, size) = (delivery.count() as u64, delivery.records.len() as u64);
                self.partition.metrics().consumed(self.key.group.as_str(), count, size);
                return Ok(delivery);
            }
        }
        room.is_unfinished = true;
        Ok(Delivery::default())
    }

    /// The offsets of the batches whose headers need not be read again, in order.
    fn known(&self, batches: &[LogBatch]) -> Vec<Range<Offset>> {
        let state = self.state.lock();
        let Some(machine) = &state.machine else { return Vec::new() };
        let all = batches.iter().map(|batch| batch.offsets.clone());
        all.filter(|offsets| !machine.has_unread(offsets.clone())).collect()
    }

    /// The first of `batches`, which are those of `bytes`, with the records that `header` has wait.
    /// The `known` batches are not opened.
    async fn with_waits(
        &self,
        header: Arc<str>,
        bytes: Bytes,
        mut batches: Vec<LogBatch>,
        known: Vec<Range<Offset>>,
    ) -> Vec<LogBatch> {
        let mut times = DueTimes::new(header.clone(), self.clock.now().wall);
        let (batches, unreadable) = blocking(move || {
            let mut opened = 0;
            for (batch, (_, stored)) in batches.iter_mut().zip(stored(&bytes)) {
                let is_known = known.binary_search_by_key(&batch.offsets.start, |it| it.start);
                if !batch.is_hidden && is_known.is_err() {
                    batch.waits = times.of(&stored);
                }
                opened += 1;
                if times.bytes >= READ_BYTES_MAX {
                    break;
                }
            }
            batches.truncate(opened);
            (batches, times.unreadable)
        })
        .await;
        if let Some(offset) = unreadable
            && !self.has_told_of_header.swap(true, Relaxed)
        {
            let (group, partition) = (&self.key.group, self.partition.name());
            log::warn!(
                %group, %partition, %offset, header = &*header,
                "delivering a record immediately because its due time cannot be parsed: use \
                 milliseconds or seconds since 1970, a time such as 2026-01-31T12:00:00Z, or a \
                 delay such as 10m"
            );
        }
        batches
    }

    /// Nothing where there is no memory for it.
    async fn read(
        self: &Arc<Self>,
        request: ReadRequest,
        room: &mut ShareFetchBudget,
    ) -> Result<(Bytes, Vec<AbortedTransaction>), ErrorCode> {
        let partition = self.partition.clone();
        let PartitionRead { records, aborted, .. } =
            if partition.is_hot(request.from, request.isolation) {
                partition.read(&request)?
            } else {
                blocking(move || partition.read(&request)).await?
            };
        let needed = room.bytes + records.len();
        if !room.permit.try_hold(needed) {
            // Locks that the answer has already do not wait for more.
            let limit = if room.bytes == 0 { MEMORY_WAIT_MAX } else { Duration::ZERO };
            if tokio::time::timeout(limit, room.permit.hold(needed)).await.is_err() {
                return Ok(Default::default());
            }
        }
        let partition = self.partition.clone();
        let bytes = match &records {
            Records::InFile(range) if range.len() > READ_BYTES_FIRST || !range.is_warm() => {
                blocking(move || partition.load(records, request.from)).await?
            }
            _ => partition.load(records, request.from)?,
        };
        Ok((bytes, aborted))
    }
}

/// The whole batches in `bytes`, and where each is.
pub(super) fn stored(bytes: &[u8]) -> impl Iterator<Item = (Range<usize>, BatchView<'_>)> {
    let mut at = 0;
    std::iter::from_fn(move || {
        let header = BatchHeader::parse(&bytes[at..]).ok()?;
        let place = at..at + header.size();
        let payload = bytes.get(at + BATCH_HEADER_SIZE..place.end)?;
        at = place.end;
        Some((place, BatchView { header, payload }))
    })
}

/// The same, as a share partition sees them.
fn batches(bytes: &[u8], mut aborted: Vec<AbortedTransaction>) -> Vec<LogBatch> {
    aborted.sort_unstable_by_key(|it| std::cmp::Reverse(it.first_offset));
    let mut aborting = HashSet::new();
    let mut batches = Vec::new();
    for (_, BatchView { header, .. }) in stored(bytes) {
        while let Some(begun) = aborted.pop_if(|it| it.first_offset <= header.last_offset()) {
            aborting.insert(begun.producer_id);
        }
        let (is_marker, producer) = (header.attributes.is_control(), &header.producer_id);
        if is_marker {
            aborting.remove(producer);
        }
        let is_aborted = header.attributes.is_transactional() && aborting.contains(producer);
        let is_hidden = is_marker || is_aborted || header.record_count == 0;
        let offsets = header.base_offset..header.next_offset();
        batches.push(LogBatch { offsets, is_hidden, waits: Vec::new() });
    }
    batches
}
