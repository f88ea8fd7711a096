//! Restores the last five batches of each producer: a snapshot has only the last one.
//!
//! Called by `mod`. Clients send the batches again that were in flight when the broker ended, and
//! the log has to recognise them as duplicates, also where the newest snapshot was written between
//! them: when a segment was rolled, or at a clean stop.

use super::Recovery;
use crate::error::StorageError;
use crate::producer_state::ProducerState;
use crate::scan::Headers;
use crate::segment::Segment;
use gofka_core::ids::Offset;

/// Headers are read from this many index entries before the snapshot on: they lead to megabytes of
/// small batches, or to hundreds of large ones, for at most as many reads.
const ENTRIES: usize = 256;
/// Headers are read from this many segments at most, where these have few index entries.
const SEGMENTS: usize = 16;

impl Recovery<'_> {
    /// Reads the headers before `snapshot`, where a snapshot with producers was loaded.
    pub(super) fn restore_recent_batches(&mut self, snapshot: Offset) -> Result<(), StorageError> {
        if self.writer.producers.is_empty() {
            return Ok(());
        }
        let end = self.segments.partition_point(|segment| segment.base < snapshot);
        let mut earlier = ProducerState::default();
        let (mut first, mut entries) = (end, 0);
        while first > 0 && end - first < SEGMENTS && entries < ENTRIES {
            first -= 1;
            entries += self.segments[first].offsets.entries().map_or(0, |entries| entries.len());
        }
        for segment in &self.segments[first..end] {
            match read_batches(segment, snapshot, &mut earlier) {
                // At worst a client that sends a batch again gets an error instead of a success.
                Err(problem @ StorageError::Corrupt { .. }) => {
                    tracing::warn!(
                        %problem,
                        "could not read all recent producer batches, so a producer that retries \
                         one may get an error"
                    );
                }
                Err(error) if error.is_not_found() => {}
                other => other?,
            }
        }
        self.writer.producers.restore_batches(&earlier);
        Ok(())
    }
}

/// Notes the batches of producers in the last headers of a segment before `snapshot`.
fn read_batches(
    segment: &Segment,
    snapshot: Offset,
    earlier: &mut ProducerState,
) -> Result<(), StorageError> {
    let entries = segment.offsets.entries()?;
    let before = entries.partition_point(|e| segment.base.plus(i64::from(e.relative)) < snapshot);
    let first = before.checked_sub(ENTRIES).map_or(0, |at| u64::from(entries[at].position));
    let mut headers = Headers::new(&segment.log, first, segment.size(), segment.base)?;
    while let Some(placed) = headers.next_header()? {
        if placed.header.base_offset >= snapshot {
            break;
        }
        earlier.note(&placed.header);
    }
    Ok(())
}
