//! Tracks the partitions with corrupt records on this broker until they are repaired.
//!
//! Reads report the records that fail their checks, and `replication/` repairs them.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::{Offset, TopicPartition};
use gofka_node::clock::timer_now;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

/// The time until a repair is tried again that no other replica could help with.
const RETRY: Duration = Duration::from_secs(30);
/// A read can meet corrupt records just before their repair, and report them or ask about them only
/// after it. For so long after a repair, a failed read is taken for such a late one.
const LATE_READS: Duration = Duration::from_secs(10);

/// The list of these partitions. Cheap to clone; clones share the list.
#[derive(Clone, Debug, Default)]
pub struct CorruptRecords(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    partitions: Mutex<HashMap<TopicPartition, State>>,
    /// The partitions that were repaired, and until when late reads are expected.
    just_repaired: Mutex<HashMap<TopicPartition, Instant>>,
    /// There is a new partition to repair.
    found: Notify,
}

#[derive(Clone, Copy, Debug)]
enum State {
    /// A read that began at this offset has met corrupt records.
    Found(Offset),
    /// No other replica could help. The next repair is not tried before this time.
    GivenUp(Instant),
}

impl CorruptRecords {
    /// Reports that a read of `partition` from `offset` on has met corrupt records.
    pub(super) fn found(&self, partition: &TopicPartition, offset: Offset) {
        let mut partitions = self.0.partitions.lock();
        match partitions.get(partition) {
            Some(State::Found(_)) => return,
            Some(State::GivenUp(until)) if timer_now() < *until => return,
            Some(State::GivenUp(_)) | None => {}
        }
        partitions.insert(partition.clone(), State::Found(offset));
        self.0.found.notify_one();
    }

    /// Whether a read of `partition` that has met corrupt records should be tried again: other
    /// replicas are being asked for these records, or have just provided them.
    pub(super) fn is_being_repaired(&self, partition: &TopicPartition) -> bool {
        let state = self.0.partitions.lock().get(partition).copied();
        match state {
            Some(State::Found(_)) => true,
            Some(State::GivenUp(_)) => false,
            None => self.was_just_repaired(partition),
        }
    }

    /// Whether a report about `partition` may come from a read that began before its last repair.
    pub fn was_just_repaired(&self, partition: &TopicPartition) -> bool {
        self.0.just_repaired.lock().get(partition).is_some_and(|until| timer_now() < *until)
    }

    /// Waits for a partition to repair, and gives it with the offset where the read began. The
    /// caller ends the repair with [`CorruptRecords::repaired`], [`CorruptRecords::dismiss`] or
    /// [`CorruptRecords::give_up`].
    pub async fn next(&self) -> (TopicPartition, Offset) {
        loop {
            let found = self.0.partitions.lock().iter().find_map(|(name, state)| match state {
                State::Found(offset) => Some((name.clone(), *offset)),
                State::GivenUp(_) => None,
            });
            match found {
                Some(found) => return found,
                None => self.0.found.notified().await,
            }
        }
    }

    /// Notes that all records of `partition` are as they were again.
    pub fn repaired(&self, partition: &TopicPartition) {
        let now = timer_now();
        let mut just_repaired = self.0.just_repaired.lock();
        just_repaired.retain(|_, until| now < *until);
        just_repaired.insert(partition.clone(), now + LATE_READS);
        drop(just_repaired);
        self.dismiss(partition);
    }

    /// Forgets a report that needs no repair: it came late, or the partition is gone.
    pub fn dismiss(&self, partition: &TopicPartition) {
        self.0.partitions.lock().remove(partition);
    }

    /// Notes that no other replica could help. For a while, reads of the corrupt records fail.
    pub fn give_up(&self, partition: &TopicPartition) {
        let state = State::GivenUp(timer_now() + RETRY);
        self.0.partitions.lock().insert(partition.clone(), state);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_that_asks_after_the_repair_has_ended_is_tried_again() {
        let records = CorruptRecords::default();
        let partition = TopicPartition::new("orders", 0);
        assert!(!records.is_being_repaired(&partition));
        records.found(&partition, Offset(3));
        assert!(!records.was_just_repaired(&partition));
        records.repaired(&partition);
        assert!(records.is_being_repaired(&partition));

        records.found(&partition, Offset(3));
        assert!(records.was_just_repaired(&partition), "the report may be a late one");
        records.give_up(&partition);
        assert!(!records.is_being_repaired(&partition));
    }
}
