//! Reading the last few batches of a log with one system call.
//!
//! Tried first by `read`: followers, and consumers that keep up, ask for nothing else. All other
//! cases are left to `lookup`.

use crate::lookup::{LOADED_BYTES_MAX, whole_batches};
use crate::read::{LogRead, Records};
use crate::segment::Segment;
use bytes::Bytes;
use gofka_core::ids::Offset;
use gofka_core::record::BatchHeader;
use std::ops::Range;

/// From the index entry before an offset to the end. The bytes before the offset are read in vain.
const SPAN_MAX: u64 = 16 << 10;

impl Segment {
    /// Whole batches from the one that holds the start of `wanted` on, as `Segment::read` gives
    /// them, where they are at the end of the active segment and known to be good.
    pub(crate) fn read_tail(&self, max_bytes: usize, wanted: Range<Offset>) -> Option<LogRead> {
        if max_bytes == 0 || !self.offsets.is_growing() {
            return None;
        }
        let entry = self.offsets.floor(self.relative(wanted.start)).ok()?;
        let span = entry.map_or(0, |entry| u64::from(entry.position))..self.size();
        let len = span.end.checked_sub(span.start).filter(|len| *len <= SPAN_MAX)?;
        self.distrust_if_edited();
        if !self.verified.covers(&span) {
            return None;
        }
        let bytes = self.read_bytes(span.start, len as usize).ok()?;
        let indexed = BatchHeader::parse(&bytes).ok()?;
        let fits_index = entry.is_none_or(|entry| self.offset_of(entry) == indexed.last_offset());
        // They may have come from the disk just now.
        if !fits_index || !self.is_own_from(span.start, &indexed) || !self.verified.covers(&span) {
            return None;
        }
        let (before, first) = whole_batches(&bytes, self.base, wanted.start);
        let rest = &bytes[before..];
        let holds_start = BatchHeader::parse(rest).ok()?.base_offset <= wanted.start;
        let (whole, next_offset) =
            whole_batches(&rest[..max_bytes.min(rest.len())], first, wanted.end);
        (holds_start && (1..=LOADED_BYTES_MAX).contains(&whole)).then(|| {
            // A slice would hold more memory than its reader accounts for.
            let records = Records::Loaded(Bytes::copy_from_slice(&rest[..whole]));
            LogRead { records, next_offset }
        })
    }
}

#[cfg(test)]
#[cfg(all(target_os = "linux", not(feature = "portable")))]
mod tests {
    use crate::testing::*;
    use gofka_core::config::TopicConfig;
    use gofka_core::ids::Offset;

    #[test]
    fn the_tail_is_what_a_lookup_finds() {
        for index_interval_bytes in [1, 250, 4096] {
            let home =
                Home::new(TopicConfig { segment_bytes: 1 << 20, index_interval_bytes, ..config() });
            let (_dirs, log) = home.open();
            for n in 0..12 {
                append(&log, &batch_of(&[("k", Some("v"), n), ("k", None, n)]));
            }
            let segment = log.segment_at(Offset(0)).unwrap();
            for (from, count) in (0..24).flat_map(|from| (1..5).map(move |count| (from, count))) {
                let wanted = Offset(from)..Offset(from + count);
                let place = segment.locate(wanted.start).unwrap().unwrap();
                for max_bytes in [0, 100, 200] {
                    let found = segment.read(&place, max_bytes, wanted.clone(), false).unwrap();
                    let tail = segment.read_tail(max_bytes, wanted.clone()).unwrap_or_default();
                    assert_eq!(tail.next_offset, found.next_offset, "{wanted:?}, {max_bytes}");
                    assert_eq!(tail.records.load().unwrap(), found.records.load().unwrap());
                }
            }
        }
    }

    #[test]
    fn what_is_not_verified_is_left_to_the_lookup() {
        let home = Home::new(config());
        let (_dirs, log) = home.open();
        append(&log, &batch_of(&[("k", Some("v"), 0)]));
        let tail = || log.segment_at(Offset(0)).unwrap().read_tail(1000, Offset(0)..Offset(1));
        assert!(tail().is_some());
        log.expire_verified_ranges();
        log.expire_verified_ranges();
        assert!(tail().is_none());
    }
}
