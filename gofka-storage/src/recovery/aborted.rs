//! Rebuilds the `.txnindex` of a sealed segment if it is empty, or if all indexes were deleted.
//!
//! A read rebuilds the other indexes. This one needs the state of the producers, and a missing file
//! would mean that no transaction was aborted.

use gofka_core::ids::Offset;

use super::{Recovery, read_marker};
use crate::error::StorageError;
use crate::index::TxnEntry;
use crate::names;
use crate::producer_state::ProducerState;
use crate::scan::Headers;
use crate::segment::Segment;

impl Recovery<'_> {
    /// Looks at the first `count` segments, before the state of the producers is loaded.
    pub(super) fn rebuild_aborted(&mut self, count: usize) -> Result<(), StorageError> {
        let lacks_indexes = |at: &usize| {
            let segment = &self.segments[*at];
            if self.has_file(segment.base, names::TXN_INDEX) {
                segment.txns.slot().path().metadata().is_ok_and(|file| file.len() == 0)
            } else {
                segment.size() > 0 && !self.has_index_files(segment.base)
            }
        };
        let lacking: Vec<usize> = (0..count).filter(lacks_indexes).collect();
        let Some((&first, &last)) = lacking.first().zip(lacking.last()) else { return Ok(()) };
        let snapshot = self.load_snapshot(self.segments[first].base)?;
        let mut producers = std::mem::take(&mut self.writer.producers);
        self.writer.last_snapshot = None;
        let after = self.segments.partition_point(|segment| segment.base <= snapshot);
        for at in after.saturating_sub(1)..=last {
            let segment = &self.segments[at];
            let mut bytes = Vec::new();
            match self.find_aborted(segment, snapshot, &mut producers, &mut bytes) {
                Err(problem @ StorageError::Corrupt { .. }) => tracing::error!(%problem,
                    "a segment is corrupt, so its index of aborted transactions may be incomplete"),
                other => other?,
            }
            if !bytes.is_empty() && lacking.binary_search(&at).is_ok() {
                let path = segment.txns.slot().path();
                tracing::warn!(path = %path.display(), "rebuilding a missing index");
                self.disk.replace(path, &bytes, true)?;
            }
        }
        Ok(())
    }

    fn find_aborted(
        &self,
        segment: &Segment,
        from: Offset,
        producers: &mut ProducerState,
        index: &mut Vec<u8>,
    ) -> Result<(), StorageError> {
        let mut headers = Headers::new(&segment.log, 0, segment.size(), segment.base)?;
        while let Some(placed) = headers.next_header()? {
            if placed.header.base_offset < from {
                continue;
            }
            let marker = read_marker(segment, &placed)?;
            let completed = producers.replay(&placed.header, marker, self.now);
            if let Some(completed) = completed.filter(|completed| completed.aborted) {
                let stable = producers.last_stable_offset_after(&completed);
                index.extend(TxnEntry::new(&completed, stable).encode());
            }
        }
        Ok(())
    }
}
