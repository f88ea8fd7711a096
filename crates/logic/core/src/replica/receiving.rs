//! The follower's decisions about one partition of a replication stream: which appends it takes,
//! what it acknowledges, and when it waits for a sync.
//!
//! The server's `replication/stream/receiver.rs` runs this.

use super::following::Following;
use super::stream::{Acknowledgement, Append};
use crate::config::Durability;
use crate::ids::{LeaderEpoch, Offset};

/// One partition of a stream, as its follower sees it.
#[derive(Clone, Copy, Debug)]
pub struct Receiving {
    epoch: LeaderEpoch,
    /// The end of the records that the leader has compared or sent.
    end: Offset,
    acknowledged: Option<Acknowledgement>,
}

/// What a follower can acknowledge now, and what it waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Receipt {
    /// What the follower has stored as durably as the topic requires.
    pub acknowledgement: Acknowledgement,
    /// Whether that has not been sent to the leader yet.
    pub is_new: bool,
    /// The log has to be synced up to this offset before the rest can be acknowledged.
    pub awaits_sync: Option<Offset>,
}

impl Receiving {
    /// For a follower that subscribes at `here`.
    pub fn new(here: &Following) -> Self {
        Self { epoch: here.epoch, end: here.position.offset, acknowledged: None }
    }

    /// Whether `append` belongs at the end of a log that is at `here`. Otherwise the subscription
    /// has to end.
    pub fn accepts(&self, append: &Append, here: &Following) -> bool {
        here.epoch == self.epoch && here.position.offset == append.from
    }

    /// Whether something other than the stream has appended to a log that is at `here`.
    pub fn is_overtaken(&self, here: &Following) -> bool {
        here.epoch == self.epoch && here.position.offset > self.end
    }

    /// Notes that the records of `append` are in the log.
    pub fn appended(&mut self, append: &Append) {
        self.end = append.next;
    }

    /// Whether the last acknowledgement covers everything that has arrived.
    pub fn is_settled(&self) -> bool {
        self.acknowledged.is_some_and(|acknowledged| acknowledged.offset == self.end)
    }

    /// Decides what to acknowledge of a log that is synced up to `synced`. `None` if the
    /// subscription has to end, because something other than the stream has changed the log.
    ///
    /// The caller reads `synced` before `here`: in a later epoch, other records may be synced at
    /// the same offsets.
    pub fn acknowledge(
        &mut self,
        durability: Durability,
        synced: Offset,
        here: &Following,
    ) -> Option<Receipt> {
        if here.epoch != self.epoch || here.position.offset != self.end {
            return None;
        }
        let offset = if durability == Durability::Fsync { synced.min(self.end) } else { self.end };
        let acknowledgement = Acknowledgement { offset, log_start: here.log_start };
        let is_new = self.acknowledged.replace(acknowledgement) != Some(acknowledgement);
        let awaits_sync = (offset < self.end).then_some(self.end);
        Some(Receipt { acknowledgement, is_new, awaits_sync })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::NodeId;
    use crate::replica::Position;

    fn at(offset: i64) -> Following {
        Following {
            leader: NodeId(1),
            epoch: LeaderEpoch(3),
            position: Position { offset: Offset(offset), last_epoch: LeaderEpoch(2) },
            log_start: Offset(2),
            high_watermark: Offset(8),
        }
    }

    fn append(from: i64, next: i64) -> Append {
        let (from, next) = (Offset(from), Offset(next));
        Append { from, next, high_watermark: Offset(8), log_start: Offset(2) }
    }

    /// A follower that subscribed at offset 10, and has appended up to 15.
    fn receiving() -> Receiving {
        let mut receiving = Receiving::new(&at(10));
        receiving.appended(&append(10, 15));
        receiving
    }

    /// The acknowledged offset, whether it is new, and the offset whose sync is awaited.
    fn decide(it: &mut Receiving, durability: Durability, synced: i64) -> (i64, bool, Option<i64>) {
        let receipt = it.acknowledge(durability, Offset(synced), &at(15)).unwrap();
        (receipt.acknowledgement.offset.0, receipt.is_new, receipt.awaits_sync.map(|end| end.0))
    }

    #[test]
    fn an_append_fits_only_at_the_end_of_the_log_and_in_its_epoch() {
        let receiving = Receiving::new(&at(10));
        assert!(receiving.accepts(&append(10, 12), &at(10)));
        assert!(!receiving.accepts(&append(12, 15), &at(10)));
        assert!(!receiving.accepts(&append(8, 12), &at(10)));
        let later = Following { epoch: LeaderEpoch(4), ..at(10) };
        assert!(!receiving.accepts(&append(10, 12), &later));
    }

    #[test]
    fn in_fsync_mode_only_synced_records_are_acknowledged() {
        let it = &mut receiving();
        assert_eq!(decide(it, Durability::Fsync, 10), (10, true, Some(15)));
        assert_eq!(decide(it, Durability::Fsync, 10), (10, false, Some(15)));
        assert_eq!(decide(it, Durability::Fsync, 12), (12, true, Some(15)));
        assert!(!it.is_settled());
        assert_eq!(decide(it, Durability::Fsync, 15), (15, true, None));
        assert!(it.is_settled());
        assert_eq!(decide(it, Durability::Fsync, 20), (15, false, None));
    }

    #[test]
    fn in_page_cache_mode_appended_records_are_acknowledged() {
        assert_eq!(decide(&mut receiving(), Durability::PageCache, 10), (15, true, None));
    }

    #[test]
    fn a_new_log_start_offset_is_acknowledged() {
        let it = &mut receiving();
        decide(it, Durability::PageCache, 10);
        let trimmed = Following { log_start: Offset(5), ..at(15) };
        let receipt = it.acknowledge(Durability::PageCache, Offset(10), &trimmed).unwrap();
        assert_eq!((receipt.acknowledgement.log_start, receipt.is_new), (Offset(5), true));
    }

    #[test]
    fn a_log_that_something_else_has_changed_is_not_acknowledged() {
        for here in [at(12), at(20), Following { epoch: LeaderEpoch(4), ..at(15) }] {
            assert_eq!(receiving().acknowledge(Durability::Fsync, Offset(15), &here), None);
        }
    }
}
