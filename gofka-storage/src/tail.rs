//! Reading the last few batches of a log with one system call.
//!
//! Tried first by `read`: followers, and consumers that keep up, ask for nothing else. All other
//! cases are left to `lookup`. The bytes are verified here, which costs less than asking the kernel
//! whether another program has edited them.

use crate::lookup::LOADED_BYTES_MAX;
use crate::read::{LogRead, Records};
use crate::segment::Segment;
use bytes::Bytes;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::record::{BATCH_HEADER_SIZE, BatchHeader, BatchView};
use std::ops::Range;

/// From the index entry before an offset to the end. The bytes before the offset are read in vain.
const SPAN_MAX: u64 = 16 << 10;

impl Segment {
    /// Whole batches from the one that holds the start of `wanted` on, as `Segment::read` gives
    /// them, if they are at the end of the active segment, and intact. `epoch_of` returns the log's
    /// leader epoch for an offset.
    pub(crate) fn read_tail(
        &self,
        max_bytes: usize,
        wanted: Range<Offset>,
        epoch_of: impl Fn(Offset) -> LeaderEpoch,
    ) -> Option<LogRead> {
        if max_bytes == 0 || !self.offsets.is_growing() {
            return None;
        }

        let entry = self.offsets.floor(self.relative(wanted.start)).ok()?;
        let span = entry.map_or(0, |entry| u64::from(entry.position))..self.size();
        let len = span.end.checked_sub(span.start).filter(|len| *len <= SPAN_MAX)?;
        if !self.verified.covers(&span) {
            return None;
        }

        let bytes = self.read_bytes(span.start, len as usize).ok()?;
        let indexed = BatchHeader::parse(&bytes).ok().filter(|indexed| match entry {
            Some(entry) => self.offset_of(entry) == indexed.last_offset(),
            None => self.base == indexed.base_offset,
        });
        let found = indexed
            .filter(|indexed| self.is_own_from(span.start, indexed))
            .and_then(|it| find_intact(&bytes, it.base_offset, max_bytes, &wanted, epoch_of));
        let Some((batches, next_offset)) = found else {
            self.verified.mark_unverified(span);
            return None;
        };

        (self.base <= wanted.start && (1..=LOADED_BYTES_MAX).contains(&batches.len())).then(|| {
            // A slice would hold more memory than its reader accounts for.
            LogRead { records: Records::Loaded(Bytes::copy_from_slice(batches)), next_offset }
        })
    }
}

/// The batches of `bytes` that a read of `wanted` gets, and the offset after them. `bytes` begin at
/// the offset `next`. Returns `None` for a gap, a wrong checksum or a wrong epoch.
fn find_intact<'a>(
    bytes: &'a [u8],
    mut next: Offset,
    max_bytes: usize,
    wanted: &Range<Offset>,
    epoch_of: impl Fn(Offset) -> LeaderEpoch,
) -> Option<(&'a [u8], Offset)> {
    let mut found = 0..0;

    while found.end < bytes.len() {
        let header = BatchHeader::parse(&bytes[found.end..]).ok()?;
        let end = found.end + header.size();
        let payload = bytes.get(found.end + BATCH_HEADER_SIZE..end)?;
        if header.base_offset != next {
            return None;
        }

        if header.last_offset() < wanted.start {
            found.start = end;
        } else if header.last_offset() >= wanted.end || end - found.start > max_bytes {
            break;
        } else if header.leader_epoch != epoch_of(next)
            || (BatchView { header, payload }).check_crc().is_err()
        {
            return None;
        }
        (found.end, next) = (end, header.next_offset());
    }

    Some((&bytes[found], next))
}

#[cfg(test)]
#[cfg(all(target_os = "linux", not(feature = "portable")))]
mod tests {
    use std::os::unix::fs::FileExt;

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
                    let tail = segment.read_tail(max_bytes, wanted.clone(), |it| log.epoch_of(it));
                    let tail = tail.unwrap_or_default();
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
        let segment = log.segment_at(Offset(0)).unwrap();
        let tail = || segment.read_tail(1000, Offset(0)..Offset(1), |it| log.epoch_of(it));
        assert!(tail().is_some());
        log.expire_verified_ranges();
        log.expire_verified_ranges();
        assert!(tail().is_none());
    }

    #[test]
    fn no_byte_that_has_changed_unnoticed_is_served() {
        let one = batch_of(&[("k", Some("v"), 0)]);
        for position in 0..2 * one.header.size() {
            let home = Home::new(config());
            let (_dirs, log) = home.open();
            append(&log, &one);
            append(&log, &one);
            let read = |from| log.read(Offset(from), 1000, Offset(2), true).ok();
            let good = read(0).unwrap().records.load().unwrap();

            // Neither the watch nor the file's time shows a write with the node's own descriptor.
            let file = log.segment_at(Offset(0)).unwrap().log.file().unwrap();
            file.write_all_at(&[good[position] ^ 1], position as u64).unwrap();

            for from in [1, 0] {
                let served = read(from).and_then(|it| it.records.load().ok()).unwrap_or_default();
                let expected = &good[from as usize * one.header.size()..];
                assert!(expected.starts_with(&served), "byte {position}, from {from}");
            }
        }
    }
}
