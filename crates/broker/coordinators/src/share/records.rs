//! What a share partition needs to know of the batches that were read: their offsets, and in some
//! groups the due times and the keys of their records. Called by `read.rs`.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use gofka_core::ids::Offset;
use gofka_core::record::{BatchView, Compression, whole_batches};
use gofka_groups::share::{DECOMPRESSED_BYTES_MAX, DueTimes, LogBatch, SharePartition, keys_of};
use gofka_node::log;
use gofka_node::tasks::blocking;
use gofka_storage::AbortedTransaction;

use super::LedShare;

/// No further batch is opened after this many bytes.
const OPENED_BYTES_MAX: usize = 8 << 20;
/// Walking through this many bytes takes less time than a change of the thread.
const LIGHT_BYTES_MAX: usize = 64 << 10;
/// The records of a batch that cannot be opened, beyond which its offsets count as empty.
const UNREADABLE_RECORDS_MAX: usize = 1_000_000;

/// What a share partition needs of the records in some batches.
#[derive(Clone)]
pub(super) struct Needs {
    header: Option<Arc<str>>,
    /// The offset from which it needs the keys.
    keys_from: Option<Offset>,
    /// The batches that need not be opened, in order.
    known: Vec<Range<Offset>>,
}

impl Needs {
    pub(super) fn new(machine: &SharePartition, batches: &[LogBatch]) -> Self {
        let header = machine.settings.delays.header.clone();
        let keys_from = machine.next_key();

        let mut known = Vec::new();
        if header.is_some() || keys_from.is_some() {
            known.extend(batches.iter().map(|batch| batch.offsets.clone()));
            known.retain(|offsets| !machine.has_unread(offsets.clone()));
        }
        Self { header, keys_from, known }
    }

    /// Whether `machine` needs no more by now. A reset makes the headers unknown again.
    pub(super) fn still_hold(&self, machine: &SharePartition) -> bool {
        self.header == machine.settings.delays.header
            && self.known.iter().all(|offsets| !machine.has_unread(offsets.clone()))
    }

    fn opens(&self, batch: &LogBatch) -> bool {
        let is_known = self.known.binary_search_by_key(&batch.offsets.start, |known| known.start);
        (self.header.is_some() || self.keys_from.is_some()) && !batch.is_hidden && is_known.is_err()
    }
}

impl LedShare {
    /// The first of `batches`, which are those of `bytes`, with what the partition `needs`.
    pub(super) async fn open_batches(
        self: &Arc<Self>,
        needs: &Needs,
        bytes: &Bytes,
        batches: Vec<LogBatch>,
    ) -> Vec<LogBatch> {
        if !batches.iter().any(|batch| needs.opens(batch)) {
            return batches;
        }
        if is_light(bytes) {
            return self.read_records(needs, bytes, batches);
        }

        let (share, needs, bytes) = (self.clone(), needs.clone(), bytes.clone());
        blocking(move || share.read_records(&needs, &bytes, batches)).await
    }

    fn read_records(
        &self,
        needs: &Needs,
        bytes: &[u8],
        mut batches: Vec<LogBatch>,
    ) -> Vec<LogBatch> {
        let now = self.clock.now().wall;
        let mut times = needs.header.clone().map(|header| DueTimes::new(header, now));
        let mut key_bytes = 0;
        let mut count = 0;

        for (batch, (_, stored)) in batches.iter_mut().zip(stored(bytes)) {
            count += 1;
            if !needs.opens(batch) {
                continue;
            }

            if let Some(times) = &mut times {
                batch.waits = times.of(&stored);
            }
            if needs.keys_from.is_some_and(|from| from < batch.offsets.end) {
                key_bytes += self.read_keys(batch, &stored);
            }
            if key_bytes.max(times.as_ref().map_or(0, |times| times.bytes)) >= OPENED_BYTES_MAX {
                break;
            }
        }

        if let Some(offset) = times.and_then(|times| times.unreadable)
            && !self.has_told_of_header.swap(true, Relaxed)
        {
            log::warn!(
                group = %self.key.group, partition = %self.partition.name(), %offset,
                header = needs.header.as_deref(),
                "delivering a record immediately because its due time cannot be parsed: use \
                 milliseconds or seconds since 1970, a time such as 2026-01-31T12:00:00Z, or a \
                 delay such as 10m"
            );
        }
        batches.truncate(count);
        batches
    }

    /// Returns the number of bytes that it has read.
    fn read_keys(&self, batch: &mut LogBatch, stored: &BatchView<'_>) -> usize {
        let (keys, bytes) = keys_of(stored).unwrap_or_else(|error| {
            if !self.has_told_of_keys.swap(true, Relaxed) {
                log::warn!(
                    group = %self.key.group, partition = %self.partition.name(), %error,
                    offset = %batch.offsets.start,
                    "delivering the records of a batch without their order, because their keys \
                     cannot be read. Check the producer"
                );
            }

            let offsets = (batch.offsets.start.0..batch.offsets.end.0).take(UNREADABLE_RECORDS_MAX);
            (offsets.map(|offset| (Offset(offset), None)).collect(), DECOMPRESSED_BYTES_MAX)
        });

        batch.keys = Some(keys);
        bytes
    }
}

/// Whether the records in `bytes` can be read without blocking.
pub(super) fn is_light(bytes: &[u8]) -> bool {
    let is_plain =
        |batch: &BatchView<'_>| batch.header.attributes.compression() == Some(Compression::None);
    bytes.len() <= LIGHT_BYTES_MAX && stored(bytes).all(|(_, batch)| is_plain(&batch))
}

/// The whole batches in `bytes`, and where each is.
pub(super) fn stored(bytes: &[u8]) -> impl Iterator<Item = (Range<usize>, BatchView<'_>)> {
    let mut at = 0;
    whole_batches(bytes).map(move |batch| {
        let place = at..at + batch.header.size();
        at = place.end;
        (place, batch)
    })
}

/// The same, as a share partition sees them.
pub(super) fn batches(bytes: &[u8], mut aborted: Vec<AbortedTransaction>) -> Vec<LogBatch> {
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
        batches.push(LogBatch::new(offsets, is_hidden));
    }
    batches
}
