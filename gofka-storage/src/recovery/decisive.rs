//! Chooses the synced batches whose checksums recovery verifies, although it needs only headers.
//!
//! A header that exactly continues its producer's previous batch changes nothing but the sequence,
//! and that batch confirms it. Any other header can add a producer, or begin or end a transaction.

use std::collections::HashMap;

use gofka_core::ids::ProducerId;
use gofka_core::record::BatchHeader;

/// The last header of each producer in one segment.
#[derive(Default)]
pub(super) struct LastHeaders(HashMap<ProducerId, BatchHeader>);

impl LastHeaders {
    /// Notes the next header, and returns whether its batch has to be verified.
    pub(super) fn is_decisive(&mut self, header: &BatchHeader) -> bool {
        let attributes = header.attributes;
        if header.producer_id == ProducerId::NONE {
            return attributes.is_transactional() || attributes.is_control();
        }

        let Some(last) = self.0.insert(header.producer_id, *header) else { return true };
        attributes.is_control()
            || last.attributes.is_control()
            || attributes.is_transactional() != last.attributes.is_transactional()
            || header.producer_epoch != last.producer_epoch
            || header.base_sequence != last.last_sequence().plus(1)
    }
}
