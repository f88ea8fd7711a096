//! The control record that ends a transaction in a partition's log.
//!
//! ```text
//! key:   version i16 (0) | type i16: 0 abort, 1 commit
//! value: version i16 (0) | epoch of the transaction coordinator i32
//! ```
//! Source: Kafka's `ControlRecordType` and `EndTransactionMarker` (KIP-98).

use super::batch::Batch;
use super::builder::{BatchBuilder, NewRecord};
use super::header::{BatchHeader, Compression, TimestampType};
use super::iterate::RecordWalk;
use crate::ids::{Offset, ProducerIdAndEpoch, Sequence};
use crate::time::TimestampMs;

const ABORT: i16 = 0;
const COMMIT: i16 = 1;

/// The end of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndTransactionMarker {
    /// Committed, or else aborted.
    pub commits: bool,
    /// Leader epoch of the partition that the transaction is coordinated by.
    pub coordinator_epoch: i32,
}

impl EndTransactionMarker {
    /// The marker that a batch with this header and payload is, if it is one.
    pub fn of(header: &BatchHeader, payload: &[u8]) -> Option<Self> {
        header.attributes.is_control().then(|| Self::parse(payload)).flatten()
    }

    /// Reads a control batch's records; `None` for markers of another kind.
    pub fn parse(payload: &[u8]) -> Option<Self> {
        let record = RecordWalk::new(payload, 1).next_record().ok()??;
        let kind = record.key?.get(2..4)?;
        let coordinator_epoch = record.value?.get(2..6)?;
        Some(Self {
            commits: match i16::from_be_bytes([kind[0], kind[1]]) {
                ABORT => false,
                COMMIT => true,
                _ => return None,
            },
            coordinator_epoch: i32::from_be_bytes(coordinator_epoch.try_into().ok()?),
        })
    }

    /// The control batch that ends the transaction of `producer`.
    pub fn batch(self, producer: ProducerIdAndEpoch, now: TimestampMs) -> Batch {
        let kind = if self.commits { COMMIT } else { ABORT };
        let [high, low] = kind.to_be_bytes();
        let [a, b, c, d] = self.coordinator_epoch.to_be_bytes();
        let builder = BatchBuilder::new(Offset::ZERO, Compression::None, TimestampType::CreateTime);
        let mut builder =
            builder.producer(producer.id, producer.epoch, Sequence::NONE).transactional().control();
        let (key, value) = ([0, 0, high, low], [0, 0, a, b, c, d]);
        builder.push(&NewRecord {
            timestamp: now,
            key: Some(&key),
            value: Some(&value),
            headers: &[],
        });
        builder.build_batch()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{ProducerEpoch, ProducerId};

    #[test]
    fn a_marker_is_a_control_batch_and_comes_back() {
        for commits in [false, true] {
            let marker = EndTransactionMarker { commits, coordinator_epoch: 0x0102_0304 };
            let producer = ProducerIdAndEpoch { id: ProducerId(7), epoch: ProducerEpoch(1) };
            let batch = marker.batch(producer, TimestampMs(5));
            assert!(batch.header.attributes.is_control());
            assert!(batch.header.attributes.is_transactional());
            assert_eq!(EndTransactionMarker::parse(batch.payload()), Some(marker));
        }
        assert_eq!(EndTransactionMarker::parse(b"\x0c\0\0\0\x08\0\0\0\x02\x01\0"), None);
    }
}
