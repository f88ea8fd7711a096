//! One session: its partitions in serving order, and their last reported state.

use std::collections::{BTreeMap, HashMap};

use super::{FetchTarget, SessionPartitionState};
use crate::ids::{Offset, PartitionIndex, TopicId, TopicName};
use crate::time::MonotonicMs;

/// A topic as the request names it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TopicKey {
    /// By name, below version 13.
    Name(TopicName),
    /// By id.
    Id(TopicId),
}

/// One partition as the request names it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionKey {
    /// The topic.
    pub topic: TopicKey,
    /// The partition of it.
    pub partition: PartitionIndex,
}

/// A partition in a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TargetState {
    /// Which one.
    pub key: PartitionKey,
    /// What the client requests from it.
    pub target: FetchTarget,
    /// As last reported.
    pub high_watermark: Offset,
    /// As last reported.
    pub log_start_offset: Offset,
    /// Consecutive responses without a change for it.
    silences: u8,
    turn: u64,
}

/// A partition is quiet after this many responses without it.
const QUIET_AFTER: u8 = 4;
/// With more partitions in the plans, one response is enough: few of them will change next.
const FEW: usize = 8;

/// One client's session.
#[derive(Debug)]
pub(super) struct Session {
    pub(super) epoch: i32,
    pub(super) uses_topic_ids: bool,
    pub(super) created: MonotonicMs,
    pub(super) last_used: MonotonicMs,
    /// Number of partitions when it was last used: what the eviction compares.
    pub(super) weight: usize,
    /// Served partitions move to the end, so that small responses reach every partition in turn.
    by_turn: BTreeMap<u64, TargetState>,
    turns: HashMap<PartitionKey, u64>,
    next_turn: u64,
    /// Partitions that were taken out, and will be put back.
    away: usize,
}

impl Session {
    pub(super) fn new(epoch: i32, uses_topic_ids: bool, now: MonotonicMs) -> Self {
        Self {
            epoch,
            uses_topic_ids,
            created: now,
            last_used: now,
            weight: 0,
            by_turn: BTreeMap::new(),
            turns: HashMap::new(),
            next_turn: 0,
            away: 0,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.turns.len() + self.away
    }

    /// Adds the partition, or updates its request.
    pub(super) fn want(&mut self, key: PartitionKey, target: FetchTarget) {
        if let Some(state) = self.turns.get(&key).and_then(|turn| self.by_turn.get_mut(turn)) {
            (state.target, state.silences) = (target, 0);
            return;
        }
        let state = TargetState {
            key,
            target,
            high_watermark: Offset::NONE,
            log_start_offset: Offset::NONE,
            silences: 0,
            turn: 0,
        };
        self.append(state);
    }

    pub(super) fn forget(&mut self, key: &PartitionKey) {
        if let Some(turn) = self.turns.remove(key) {
            self.by_turn.remove(&turn);
        }
    }

    pub(super) fn targets(&self) -> Vec<(PartitionKey, FetchTarget)> {
        self.by_turn.values().map(|state| (state.key.clone(), state.target)).collect()
    }

    /// Remembers the reported state of a partition, and returns whether it has changed. A partition
    /// that the client removed while its fetch waited is treated as if there were no session.
    pub(super) fn note(&mut self, key: &PartitionKey, news: &SessionPartitionState) -> bool {
        let mut tell = news.is_told_anyway();
        let Some(turn) = self.turns.get(key).copied() else {
            return tell;
        };
        let Some(state) = self.by_turn.get_mut(&turn) else {
            return tell;
        };
        if state.high_watermark != news.high_watermark {
            state.high_watermark = news.high_watermark;
            tell = true;
        }
        if state.log_start_offset != news.log_start_offset {
            state.log_start_offset = news.log_start_offset;
            tell = true;
        }
        state.silences = if tell { 0 } else { state.silences.saturating_add(1) };
        if news.is_error {
            // The end of the error is news.
            state.high_watermark = Offset::NONE;
        } else if let Some(known) = &mut state.target.known_high_watermark {
            *known = news.high_watermark;
        }
        if news.has_records
            && let Some(state) = self.by_turn.remove(&turn)
        {
            self.append(state);
        }
        tell
    }

    pub(super) fn take_quiet(&mut self, key: &PartitionKey) -> Option<TargetState> {
        let least = if self.turns.len() > FEW { 1 } else { QUIET_AFTER };
        let turn = self.turns.get(key).filter(|turn| self.by_turn[turn].silences >= least)?;
        let state = self.by_turn.remove(turn);
        self.turns.remove(key);
        self.away += 1;
        state
    }

    /// It has the turn that it had, before those that were served since.
    pub(super) fn put_back(&mut self, state: TargetState) {
        self.away -= 1;
        self.insert(TargetState { silences: 0, ..state });
    }

    fn append(&mut self, state: TargetState) {
        self.insert(TargetState { turn: self.next_turn, ..state });
        self.next_turn += 1;
    }

    fn insert(&mut self, state: TargetState) {
        self.turns.insert(state.key.clone(), state.turn);
        self.by_turn.insert(state.turn, state);
    }
}
