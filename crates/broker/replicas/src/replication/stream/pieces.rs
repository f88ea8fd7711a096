//! Sends a batch that is large for the window of its stream in pieces, and joins them (ADR 46).
//!
//! A stream has one such batch at a time. The smaller batches of other partitions travel between
//! its pieces.

use std::io;

use bytes::{Bytes, BytesMut};
use gofka_core::replica::Append;
use gofka_node::transport::MEMBER_FRAME_BYTES_MAX;
use gofka_wire::Part;

use super::messages::{self, Id, Piece};

/// The leader's batch.
pub(super) struct SplitBatch {
    next: Piece,
    records: Part,
    /// The partitions whose next batch is too large to pass this one, in their order.
    pub(super) waiting: Vec<Id>,
}

/// The pieces that a follower has so far.
#[derive(Default)]
pub(super) struct JoinedBatch(BytesMut);

impl SplitBatch {
    pub(super) fn new(id: Id, append: Append, records: Part) -> Self {
        let next = Piece { id, append, size: records.len(), position: 0 };
        Self { next, records, waiting: Vec::new() }
    }

    pub(super) fn id(&self) -> Id {
        self.next.id
    }

    pub(super) fn is_sent(&self) -> bool {
        self.next.position == self.next.size
    }

    pub(super) fn next_piece(&mut self, bytes_max: usize) -> (Piece, Part) {
        let piece = self.next;
        self.next.position += bytes_max.min(piece.size - piece.position);

        (piece, self.records.slice(piece.position..self.next.position))
    }
}

impl JoinedBatch {
    /// Returns the batch after its last piece. A first piece replaces a batch that was abandoned.
    pub(super) fn add(&mut self, piece: &Piece, bytes: &[u8]) -> io::Result<Option<Bytes>> {
        if piece.position == 0 && piece.size <= MEMBER_FRAME_BYTES_MAX {
            self.0 = BytesMut::with_capacity(piece.size);
        }

        let end = self.0.len() + bytes.len();
        if piece.position != self.0.len() || end > piece.size.min(self.0.capacity()) {
            return Err(messages::invalid());
        }

        self.0.extend_from_slice(bytes);
        Ok((end == piece.size).then(|| std::mem::take(&mut self.0).freeze()))
    }
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::Offset;

    use super::*;

    fn pieces(text: &'static str) -> Vec<(Piece, Bytes)> {
        let zero = Offset::ZERO;
        let append = Append { from: zero, next: Offset(1), high_watermark: zero, log_start: zero };
        let mut batch = SplitBatch::new(Id(1), append, Bytes::from(text).into());

        let all = std::iter::from_fn(|| (!batch.is_sent()).then(|| batch.next_piece(4)));
        all.map(|(piece, bytes)| (piece, bytes.in_memory().clone())).collect()
    }

    #[test]
    fn pieces_make_the_batch_again_also_after_an_abandoned_one() {
        let mut joined = JoinedBatch::default();
        let arrived = pieces("abandoned").into_iter().take(2).chain(pieces("0123456789"));

        let batches: Vec<_> =
            arrived.map(|(piece, bytes)| joined.add(&piece, &bytes).unwrap()).collect();
        assert_eq!(batches, [None, None, None, None, Some(Bytes::from("0123456789"))]);
    }

    #[test]
    fn a_gap_or_a_wrong_size_is_an_error() {
        let all = pieces("0123456789");
        let (first, bytes) = &all[0];

        assert!(JoinedBatch::default().add(&all[1].0, bytes).is_err());
        for size in [3, usize::MAX] {
            assert!(JoinedBatch::default().add(&Piece { size, ..*first }, bytes).is_err());
        }
    }
}
