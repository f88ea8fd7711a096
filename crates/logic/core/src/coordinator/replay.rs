//! Loading a shard: the batches of its log, replayed into an empty state machine.
//!
//! Called by the broker, which reads the log from its start to its end.

use super::{Decoded, LogRecord, RecordError, StateMachine};
use crate::ids::Offset;
use crate::record::{Batch, BatchError, EndTransactionMarker, records};

/// The most that a batch may hold: more than any batch that the topic takes, compressed or not.
const DECOMPRESSED_MAX: usize = 256 << 20;

/// Why a record was passed over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Skipped {
    /// The state machine does not know records of this type.
    OtherType(i16),
    /// The record cannot be read. The shard lacks only that record's state.
    Unreadable(RecordError),
}

/// Replays the records of `batch`, or its transaction marker. `skipped` is called for every skipped
/// record, with its offset.
pub fn replay_batch<M: StateMachine>(
    machine: &mut M,
    batch: &Batch,
    mut skipped: impl FnMut(Offset, Skipped),
) -> Result<(), BatchError> {
    let header = &batch.header;
    if header.attributes.is_control() {
        if let Some(marker) = EndTransactionMarker::parse(batch.payload()) {
            machine.replay_marker(header.base_offset, header.producer_id, marker.commits);
        }
        return Ok(());
    }
    let producer = header.attributes.is_transactional().then_some(header.producer_id);
    for record in records(batch, DECOMPRESSED_MAX)? {
        match M::Record::decode(record.key.as_deref(), record.value.as_deref()) {
            Ok(Decoded::Known(known)) => machine.replay(record.offset, producer, known),
            Ok(Decoded::Other(other)) => skipped(record.offset, Skipped::OtherType(other)),
            Err(error) => skipped(record.offset, Skipped::Unreadable(error)),
        }
    }
    Ok(())
}
