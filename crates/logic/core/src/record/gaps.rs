//! Offsets that no consumer receives: transaction markers, aborted records, and empty batches.
//!
//! Used for consumer lag: a group that has only such offsets left has nothing to read.

use super::batch::Batch;
use super::builder::BatchBuilder;
use super::header::{BatchHeader, Compression, TimestampType};
use crate::ids::{Offset, ProducerId};
use crate::time::TimestampMs;

/// The next record that a consumer would receive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NextVisible {
    /// The offset at which a consumer continues.
    pub offset: Offset,
    /// The timestamp of the first record there; `None` if the examined batches have none.
    pub made: Option<TimestampMs>,
}

/// Skips, from `from` on, the batches that no consumer receives. `records` may end within a batch.
/// `aborted` is as in a Fetch response: producers, with each transaction's first offset.
pub fn skip_unseen(
    records: &[u8],
    from: Offset,
    mut aborted: Vec<(ProducerId, Offset)>,
) -> NextVisible {
    let (mut rest, mut offset) = (records, from);
    while let Ok(header) = BatchHeader::parse(rest) {
        let (producer, base) = (header.producer_id, header.base_offset);
        let is_marker = header.attributes.is_control();
        if header.next_offset() > offset {
            let is_its = |(id, first): &(ProducerId, Offset)| *id == producer && *first <= base;
            let is_aborted = header.attributes.is_transactional() && aborted.iter().any(is_its);
            if !is_marker && !is_aborted && header.record_count > 0 {
                return NextVisible { offset, made: Some(header.first_timestamp()) };
            }
            offset = header.next_offset();
        }
        if is_marker {
            // What comes after it is another transaction.
            aborted.retain(|(id, first)| *id != producer || *first > base);
        }
        rest = rest.get(header.size()..).unwrap_or_default();
    }
    NextVisible { offset, made: None }
}

/// An empty batch that makes a log end at `start`, so that its log start offset can rise to there.
/// The timestamp fields tell it from the empty batches that stay in a log.
pub fn start_filler(start: Offset) -> Batch {
    BatchBuilder::new(start.plus(-1), Compression::None, TimestampType::LogAppendTime).build_batch()
}

/// Whether `records` begin with a [`start_filler`].
pub fn is_start_filler(records: &[u8]) -> bool {
    BatchHeader::parse(records).is_ok_and(|header| {
        header.record_count == 0
            && header.attributes.timestamp_type() == TimestampType::LogAppendTime
            && header.max_timestamp == TimestampMs::NONE
    })
}

#[cfg(test)]
mod tests {
    use super::super::{BATCH_HEADER_SIZE, EndTransactionMarker, NewRecord};
    use super::*;
    use crate::ids::{ProducerEpoch, ProducerIdAndEpoch, Sequence};

    const NOW: TimestampMs = TimestampMs(5);

    /// Two records in a transaction of this producer.
    fn two(base: i64, producer: i64) -> Vec<u8> {
        let new = BatchBuilder::new(Offset(base), Compression::None, TimestampType::CreateTime);
        let (id, epoch) = (ProducerId(producer), ProducerEpoch(0));
        let mut batch = new.producer(id, epoch, Sequence(0)).transactional();
        for _ in 0..2 {
            batch.push(&NewRecord { timestamp: NOW, ..NewRecord::default() });
        }
        batch.build().into()
    }

    fn marker(base: i64, producer: i64) -> Vec<u8> {
        let producer = ProducerIdAndEpoch { id: ProducerId(producer), epoch: ProducerEpoch(0) };
        let marker = EndTransactionMarker { commits: false, coordinator_epoch: 0 };
        let mut batch = marker.batch(producer, NOW);
        batch.header.base_offset = Offset(base);
        batch.to_bytes().into()
    }

    #[test]
    fn a_start_filler_differs_from_other_empty_batches() {
        let empty = BatchBuilder::new(Offset(4), Compression::None, TimestampType::CreateTime);
        assert!(!is_start_filler(&empty.build()));
        assert!(is_start_filler(&start_filler(Offset(5)).to_bytes()));
    }

    #[test]
    fn an_empty_batch_is_passed() {
        let empty = BatchBuilder::new(Offset(4), Compression::None, TimestampType::CreateTime);
        let next = skip_unseen(&empty.build(), Offset(2), Vec::new());
        assert_eq!(next, NextVisible { offset: Offset(5), made: None });
    }

    #[test]
    fn markers_and_aborted_records_are_passed() {
        let aborted = vec![(ProducerId(7), Offset(0))];
        let log = [two(0, 7), marker(2, 7), marker(3, 8), two(4, 7), marker(6, 7)].concat();
        let cut = log.len() - marker(6, 7).len() - two(4, 7).len() + BATCH_HEADER_SIZE;
        for (records, from, aborted, offset, is_seen) in [
            (&log[..], 0, aborted.clone(), 4, true),
            (&log, 1, aborted.clone(), 4, true),
            (&log[..cut], 1, aborted.clone(), 4, true),
            (&log[..cut - 1], 1, aborted, 4, false),
            (&log, 1, Vec::new(), 1, true),
            (&log, 2, Vec::new(), 4, true),
            (&log, 6, Vec::new(), 7, false),
            (b"", 6, Vec::new(), 6, false),
        ] {
            let expected = NextVisible { offset: Offset(offset), made: is_seen.then_some(NOW) };
            assert_eq!(skip_unseen(records, Offset(from), aborted), expected, "{from}");
        }
    }
}
