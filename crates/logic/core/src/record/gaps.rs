//! Offsets that no consumer receives: transaction markers, and records of aborted transactions.
//!
//! Used for consumer lag: a group that has only such offsets left has nothing to read.

use super::header::BatchHeader;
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
            if !is_marker && !is_aborted {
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

#[cfg(test)]
mod tests {
    use super::super::{
        BATCH_HEADER_SIZE, BatchBuilder, Compression, EndTransactionMarker, NewRecord,
        TimestampType,
    };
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
