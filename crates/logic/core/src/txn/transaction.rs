//! One transactional id: its producer, the state of its transaction, and the state transitions.
//!
//! Each transition returns the complete new state, which is then stored.

use std::collections::BTreeSet;

use super::command::Marker;
use crate::ids::{ProducerEpoch, ProducerId, ProducerIdAndEpoch, TopicPartition, TransactionalId};
use crate::time::TimestampMs;

/// The last epoch that a producer works in; one more is left to fence it.
const LAST_EPOCH: ProducerEpoch = ProducerEpoch(i16::MAX - 1);

/// The state of a transaction, numbered as in Kafka's records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// The producer has begun none.
    Empty = 0,
    /// Partitions are part of it.
    Ongoing = 1,
    /// It is committed, and its markers are being written.
    PrepareCommit = 2,
    /// It is aborted, and its markers are being written.
    PrepareAbort = 3,
    /// Everyone knows that it is committed.
    CompleteCommit = 4,
    /// Everyone knows that it is aborted.
    CompleteAbort = 5,
}

impl State {
    /// All of them.
    pub const ALL: [Self; 6] = [
        Self::Empty,
        Self::Ongoing,
        Self::PrepareCommit,
        Self::PrepareAbort,
        Self::CompleteCommit,
        Self::CompleteAbort,
    ];

    /// Kafka's name for the state.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Ongoing => "Ongoing",
            Self::PrepareCommit => "PrepareCommit",
            Self::PrepareAbort => "PrepareAbort",
            Self::CompleteCommit => "CompleteCommit",
            Self::CompleteAbort => "CompleteAbort",
        }
    }

    /// Whether its end is decided, but not all markers are written.
    pub const fn is_ending(self) -> bool {
        matches!(self, Self::PrepareCommit | Self::PrepareAbort)
    }

    /// For one whose end is decided: whether it is committed.
    pub(super) const fn commits(self) -> bool {
        matches!(self, Self::PrepareCommit | Self::CompleteCommit)
    }
}

/// Everything that is known of a transactional id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// The producer that may write.
    pub producer: ProducerIdAndEpoch,
    /// The previous epoch, if the producer may not know the current one; else -1.
    pub last_epoch: ProducerEpoch,
    /// The producer id before the last transition.
    pub previous_id: ProducerId,
    /// The producer id from the end of this transaction on, where its epochs are used up; else -1.
    pub next_id: ProducerId,
    /// The last end has raised the epoch (KIP-890).
    pub raised_epoch: bool,
    /// How long a transaction may take.
    pub timeout_ms: i32,
    /// The state of the transaction.
    pub state: State,
    /// The partitions that are part of it.
    pub partitions: BTreeSet<TopicPartition>,
    /// The last transition.
    pub updated_at: TimestampMs,
    /// When its first partition was added; -1 before.
    pub started_at: TimestampMs,
}

impl Transaction {
    pub(super) fn new(id: ProducerId, timeout_ms: i32, now: TimestampMs) -> Self {
        Self {
            producer: ProducerIdAndEpoch { id, epoch: ProducerEpoch(0) },
            last_epoch: ProducerEpoch::NONE,
            previous_id: ProducerId::NONE,
            next_id: ProducerId::NONE,
            raised_epoch: false,
            timeout_ms,
            state: State::Empty,
            partitions: BTreeSet::new(),
            updated_at: now,
            started_at: TimestampMs::NONE,
        }
    }

    /// The state after a transition to `state`, but for what that changes.
    fn next(&self, state: State, now: TimestampMs) -> Self {
        let previous_id = self.producer.id;
        Self { state, previous_id, updated_at: now, ..self.clone() }
    }

    /// Whether a producer that continues after an error may be this one (KIP-360).
    pub(super) fn may_be(&self, claimed: ProducerIdAndEpoch) -> bool {
        let is_its = claimed.id == self.producer.id
            || claimed.id == self.previous_id && claimed.epoch >= LAST_EPOCH;
        is_its && (claimed.epoch == self.producer.epoch || self.has_not_heard(claimed.epoch))
    }

    /// Whether the response with the current epoch was lost.
    pub(super) fn has_not_heard(&self, epoch: ProducerEpoch) -> bool {
        epoch == self.last_epoch && epoch != self.producer.epoch
    }

    /// Whether the producer id has no epoch left for another transaction.
    pub(super) fn needs_producer_id(&self) -> bool {
        self.producer.epoch >= LAST_EPOCH
    }

    /// A producer begins in the next epoch, or under the `fresh` id. `goes_on` is set where it is
    /// the one of now.
    pub(super) fn begun(
        &self,
        fresh: Option<ProducerId>,
        goes_on: bool,
        timeout_ms: i32,
        now: TimestampMs,
    ) -> Self {
        let producer = match fresh {
            Some(id) => ProducerIdAndEpoch { id, epoch: ProducerEpoch(0) },
            None => self.raised(),
        };
        let last_epoch = if goes_on { self.producer.epoch } else { ProducerEpoch::NONE };
        let previous_id = self.producer.id;
        Self { producer, last_epoch, previous_id, ..self.begun_again(timeout_ms, now) }
    }

    /// The same producer begins as it has before.
    pub(super) fn begun_again(&self, timeout_ms: i32, now: TimestampMs) -> Self {
        Self {
            timeout_ms,
            raised_epoch: false,
            started_at: TimestampMs::NONE,
            previous_id: self.previous_id,
            ..self.next(State::Empty, now)
        }
    }

    fn raised(&self) -> ProducerIdAndEpoch {
        let ProducerIdAndEpoch { id, epoch } = self.producer;
        ProducerIdAndEpoch { id, epoch: ProducerEpoch(epoch.0.saturating_add(1)) }
    }

    pub(super) fn with_partitions(&self, added: Vec<TopicPartition>, now: TimestampMs) -> Self {
        let mut next = self.next(State::Ongoing, now);
        next.partitions.extend(added);
        if self.state != State::Ongoing {
            next.started_at = now;
            // Its producer knows its epoch, so requests in the previous one are late.
            (next.last_epoch, next.raised_epoch) = (ProducerEpoch::NONE, false);
        }
        next
    }

    /// Its end is decided. `fresh` is the producer's id from the end of it on.
    pub(super) fn ending(
        &self,
        commits: bool,
        raises_epoch: bool,
        fresh: Option<ProducerId>,
        now: TimestampMs,
    ) -> Self {
        let state = if commits { State::PrepareCommit } else { State::PrepareAbort };
        let mut next = self.next(state, now);
        next.raised_epoch = raises_epoch;
        if raises_epoch {
            next.last_epoch = self.producer.epoch;
            next.producer = self.raised();
            next.next_id = fresh.unwrap_or(ProducerId::NONE);
        }
        if self.started_at == TimestampMs::NONE {
            next.started_at = now;
        }
        next
    }

    /// It is aborted without its producer, which continues in the next epoch if it `may_go_on`.
    pub(super) fn fenced(&self, may_go_on: bool, now: TimestampMs) -> Self {
        if may_go_on && !self.needs_producer_id() {
            return self.ending(false, true, None, now);
        }
        let mut next = self.next(State::PrepareAbort, now);
        (next.producer, next.last_epoch) = (self.raised(), ProducerEpoch::NONE);
        next.raised_epoch = false;
        next
    }

    /// Every partition knows of its end.
    pub(super) fn ended(&self, now: TimestampMs) -> Self {
        let commits = self.state.commits();
        let state = if commits { State::CompleteCommit } else { State::CompleteAbort };
        let mut next = self.next(state, now);
        next.partitions.clear();
        next.producer = self.after_end();
        next.next_id = ProducerId::NONE;
        next
    }

    /// The producer's id and epoch after its transaction has ended.
    pub(super) fn after_end(&self) -> ProducerIdAndEpoch {
        if self.next_id == ProducerId::NONE {
            return self.producer;
        }
        ProducerIdAndEpoch { id: self.next_id, epoch: ProducerEpoch(0) }
    }

    /// Whether the producer goes under this name once its transaction has ended, and not before.
    pub(super) fn is_to_be(&self, claimed: ProducerIdAndEpoch) -> bool {
        self.next_id != ProducerId::NONE && claimed == self.after_end()
    }

    /// Whether an end that raises the epoch, requested by `claimed`, repeats the last one because
    /// its response was lost.
    pub(super) fn has_ended_for(&self, claimed: ProducerIdAndEpoch) -> bool {
        let has_new_id = self.previous_id == claimed.id && self.producer.epoch == ProducerEpoch(0);
        let is_its = self.producer.id == claimed.id || has_new_id;
        self.raised_epoch && claimed.epoch == self.last_epoch && is_its
    }

    /// The marker for its partitions.
    pub(super) fn marker(&self, id: &TransactionalId) -> Marker {
        Marker {
            id: id.clone(),
            producer: self.producer,
            commits: self.state.commits(),
            raises_epoch: self.raised_epoch,
        }
    }
}
