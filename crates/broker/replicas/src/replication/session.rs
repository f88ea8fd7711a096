//! A follower's side of a fetch session (KIP-227): what the leader knows already, so that a fetch
//! names only what has changed.

use std::collections::HashMap;

use gofka_core::fetch_session::{FINAL_EPOCH, INITIAL_EPOCH, NO_SESSION};
use gofka_core::ids::{PartitionIndex, TopicId};

use crate::partition::Following;

/// One partition.
pub(super) type Key = (TopicId, PartitionIndex);

/// The session with one leader.
#[derive(Debug)]
pub(super) struct Session {
    id: i32,
    epoch: i32,
    told: HashMap<Key, Following>,
}

/// What the next fetch says.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Request {
    pub(super) session_id: i32,
    pub(super) session_epoch: i32,
    pub(super) changed: Vec<(Key, Following)>,
    pub(super) forgotten: Vec<Key>,
}

impl Session {
    /// None yet.
    pub(super) fn new() -> Self {
        Self { id: NO_SESSION, epoch: INITIAL_EPOCH, told: HashMap::new() }
    }

    /// Whether the leader has to be told everything.
    pub(super) fn is_new(&self) -> bool {
        self.epoch == INITIAL_EPOCH
    }

    /// What to say next, where `looked_at` are the partitions that may have moved since the last
    /// time, or all of them for a new session; `None` for one that is not to be fetched.
    pub(super) fn next(
        &mut self,
        looked_at: impl IntoIterator<Item = (Key, Option<Following>)>,
    ) -> Request {
        if self.is_new() {
            self.told.clear();
        }
        let (session_id, session_epoch) = (self.id, self.epoch);
        let mut request = Request { session_id, session_epoch, ..Request::default() };
        for (key, following) in looked_at {
            match following {
                Some(following)
                    if self.told.get(&key).is_none_or(|told| moved(told, &following)) =>
                {
                    self.told.insert(key, following);
                    request.changed.push((key, following));
                }
                Some(_) => {}
                None => {
                    if self.told.remove(&key).is_some() {
                        request.forgotten.push(key);
                    }
                }
            }
        }
        // Those of one topic stand together on the wire.
        request.changed.sort_unstable_by_key(|(key, _)| *key);
        request
    }

    /// Whether there is anything to fetch.
    pub(super) fn is_empty(&self) -> bool {
        self.told.is_empty()
    }

    /// Where `key` was when it was asked for.
    pub(super) fn asked(&self, key: &Key) -> Option<Following> {
        self.told.get(key).copied()
    }

    /// Has the next fetch name `key` again: what the answer said of it was not taken over.
    pub(super) fn forget_told(&mut self, key: &Key) {
        if let Some(told) = self.told.get_mut(key) {
            told.position.offset = gofka_core::ids::Offset::NONE;
        }
    }

    /// Takes in the session that an answer names.
    pub(super) fn answered(&mut self, id: i32) {
        if id == NO_SESSION {
            // The leader has no room for one.
            (self.id, self.epoch) = (NO_SESSION, INITIAL_EPOCH);
            return;
        }
        self.id = id;
        self.epoch = if self.epoch == i32::MAX { 1 } else { self.epoch + 1 };
        assert_ne!(self.epoch, FINAL_EPOCH);
    }

    /// Begins anew with the next fetch, which ends the session that was.
    pub(super) fn restart(&mut self) {
        self.epoch = INITIAL_EPOCH;
    }
}

/// Whether the leader has to hear of it. What it has told of the high watermark itself it knows.
fn moved(told: &Following, now: &Following) -> bool {
    (told.epoch, told.position, told.log_start) != (now.epoch, now.position, now.log_start)
}

#[cfg(test)]
mod tests {
    use super::*;
    use gofka_core::ids::{LeaderEpoch, NodeId, Offset, Uuid};
    use gofka_core::replica::Position;

    fn key(index: i32) -> Key {
        (TopicId(Uuid::from_u128(1)), PartitionIndex(index))
    }

    fn at(offset: i64) -> Following {
        Following {
            leader: NodeId(1),
            epoch: LeaderEpoch(3),
            position: Position { offset: Offset(offset), last_epoch: LeaderEpoch(3) },
            log_start: Offset(0),
            high_watermark: Offset(0),
        }
    }

    fn shape(request: &Request) -> (i32, i32, Vec<i32>, Vec<i32>) {
        let changed = request.changed.iter().map(|((_, index), _)| index.0).collect();
        let forgotten = request.forgotten.iter().map(|(_, index)| index.0).collect();
        (request.session_id, request.session_epoch, changed, forgotten)
    }

    #[test]
    fn only_changed_partitions_are_sent_again() {
        let mut session = Session::new();
        let first = session.next([(key(0), Some(at(5))), (key(1), Some(at(5))), (key(2), None)]);
        assert_eq!(shape(&first), (0, 0, vec![0, 1], vec![]));
        session.answered(77);
        let second = session.next([(key(0), Some(at(6))), (key(1), Some(at(5)))]);
        assert_eq!(shape(&second), (77, 1, vec![0], vec![]));
        session.answered(77);
        let third = session.next([(key(1), None), (key(2), None)]);
        assert_eq!(shape(&third), (77, 2, vec![], vec![1]));
        session.forget_told(&key(0));
        session.answered(77);
        assert_eq!(shape(&session.next([(key(0), Some(at(6)))])), (77, 3, vec![0], vec![]));
    }

    #[test]
    fn a_session_that_is_gone_begins_with_everything() {
        let mut session = Session::new();
        session.next([(key(0), Some(at(5))), (key(1), Some(at(5)))]);
        session.answered(77);
        session.restart();
        assert!(session.is_new());
        let again = session.next([(key(0), Some(at(5))), (key(1), Some(at(5)))]);
        assert_eq!(shape(&again), (77, 0, vec![0, 1], vec![]), "the old one is named, to end it");
        session.answered(0);
        let without = session.next([(key(0), Some(at(5)))]);
        assert_eq!(shape(&without), (0, 0, vec![0], vec![]));
        assert!(session.asked(&key(1)).is_none());
    }
}
