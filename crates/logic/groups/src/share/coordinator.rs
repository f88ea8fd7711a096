//! The share coordinator: the state of the share partitions that belong to one partition of
//! `__share_group_state`.
//!
//! Partition leaders read and write the state; group coordinators initialize, describe and delete
//! it. The topic is not compacted: each share partition is periodically written as a snapshot, and
//! the records before all of the latest snapshots are deleted ([`Redundant`]).
//!
//! **Invariant:** within a state epoch the start offset never decreases, and a write is rejected if
//! its leader epoch is below that of the last reader.

mod entry;
mod restore;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gofka_core::coordinator::{PendingReply, ReplyTo, StateMachine, Step, Wait};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{LeaderEpoch, Offset, ProducerId, TopicId};
use gofka_core::time::{MonotonicMs, Now, TimestampMs};
use gofka_core::topic_name::SHARE_GROUP_STATE;

use self::entry::Entry;
use super::record::{BATCH_BYTES_MAX, bytes_of};
use super::state::combine;
use super::{
    Progress, ShareKey, ShareRecord, ShareState, Snapshot, StateBatch, StateEpoch, UNFINISHED_MAX,
    Update,
};
use crate::collect_tree::CollectTree as _;

/// A larger state is written as a snapshot only when the log is pruned, so that the bytes written
/// for an acknowledgement do not depend on the number of waiting records.
const FREQUENT_SNAPSHOT_BYTES_MAX: usize = 64 << 10;
/// The most batches in a state: enough for every unfinished record to lie between complete ones.
const BATCHES_MAX: usize = 3 * UNFINISHED_MAX as usize;

/// The limits of a shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CoordinatorSettings {
    /// The number of updates after which a snapshot is written.
    pub updates_per_snapshot: u32,
    /// The age at which a snapshot is rewritten, so that older records can be deleted.
    pub snapshot_age_max_ms: i64,
    /// The largest record that the topic accepts.
    pub record_bytes_max: usize,
}

/// An operation on one share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Initializes or resets the state. With [`Offset::NONE`], the leader chooses the start offset.
    Initialize(StateEpoch, Offset),
    /// Reads the state for a leader, which fences earlier leaders.
    Read(LeaderEpoch),
    /// Like `Read`, with one page of the batches from this offset on. See
    /// [`ShareState::next_page`].
    ReadPage(LeaderEpoch, Offset),
    /// Applies a leader's changes.
    Write(ShareState),
    /// Deletes the state.
    Delete,
    /// Returns the state without the batches.
    Summary,
}

/// A command for a shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// An operation on one share partition.
    Ask {
        /// The share partition.
        key: ShareKey,
        /// Whether the cluster has the partition.
        exists: bool,
        /// The operation.
        operation: Operation,
    },
    /// Topics were deleted.
    Forget(Vec<TopicId>),
    /// Rewrites old snapshots, and reports which records are [`Redundant`].
    Prune,
}

/// The state for an operation that reads it; otherwise an empty state.
pub type Reply = Result<ShareState, ApiError>;

/// No record before this offset is needed any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Redundant(pub Offset);

/// The share partitions of one partition of the topic.
#[derive(Debug)]
pub struct Shard {
    settings: Arc<CoordinatorSettings>,
    entries: BTreeMap<ShareKey, Entry>,
    last_record: Option<Offset>,
}

/// The record that a decision needs, if any, and its reply.
type Decision = Result<(Option<ShareRecord>, ShareState), ApiError>;

impl StateMachine for Shard {
    const TOPIC: &'static str = SHARE_GROUP_STATE;

    type Settings = CoordinatorSettings;
    type Command = Command;
    type Reply = Reply;
    type Record = ShareRecord;
    type Event = Redundant;

    fn new(settings: Arc<CoordinatorSettings>) -> Self {
        Self { settings, entries: BTreeMap::new(), last_record: None }
    }

    fn unavailable(error: ErrorCode) -> Reply {
        Err(error.into())
    }

    fn expire_command() -> Command {
        Command::Prune
    }

    fn replay(&mut self, at: Offset, _producer: Option<ProducerId>, record: ShareRecord) {
        self.last_record = Some(at);
        match record {
            ShareRecord::Snapshot(key, None) => drop(self.entries.remove(&key)),
            ShareRecord::Snapshot(key, Some(snapshot)) => {
                let entry = Entry::new(at, snapshot, self.entries.get(&key));
                self.entries.insert(key, entry);
            }
            ShareRecord::Part(key, part) => {
                let before = self.entries.get(&key);
                if part.index == 0 && !before.is_some_and(|entry| entry.is_whole) {
                    let mut entry = Entry::new(at, part.snapshot.clone(), before);
                    entry.is_whole = false;
                    self.entries.insert(key.clone(), entry);
                }
                if let Some(entry) = self.entries.get_mut(&key) {
                    entry.apply_part(at, part);
                }
            }
            ShareRecord::Update(key, update) => {
                // The update's snapshot was pruned: a later snapshot or a tombstone follows.
                let Some(entry) = self.entries.get_mut(&key) else { return };
                entry.apply(&update);
            }
        }
    }

    fn replay_marker(&mut self, _at: Offset, _producer: ProducerId, _committed: bool) {}

    fn loaded(&mut self, _now: Now) -> Step<Self> {
        Step::default()
    }

    fn stood_still(&mut self, _now: Now) -> Step<Self> {
        Step::default()
    }

    fn handle(&mut self, now: Now, to: ReplyTo, command: Command) -> Step<Self> {
        let mut step = Step::default();
        let mut reply = Ok(ShareState::default());
        match command {
            Command::Ask { key, exists, operation } => {
                reply = self.decide(key, exists, operation, now.wall).map(|(record, state)| {
                    step.records.extend(record);
                    state
                });
            }
            Command::Forget(ids) => {
                let mut topics = BTreeSet::new();
                topics.extend(ids);
                let gone = self.entries.keys().filter(|key| topics.contains(&key.partition.topic));
                step.records.extend(gone.map(|key| ShareRecord::Snapshot(key.clone(), None)));
            }
            Command::Prune => self.prune(now.wall, &mut step),
        }
        let wait =
            if step.records.is_empty() { Wait::through(self.last_record) } else { Wait::Records };
        step.answers.push(PendingReply { to, reply, wait });
        step
    }

    fn next_deadline(&self) -> Option<MonotonicMs> {
        None
    }

    fn on_timer(&mut self, _now: Now) -> Step<Self> {
        Step::default()
    }
}

impl Shard {
    /// The topics with state older than the maximum snapshot age. If a broker does not know such a
    /// topic, the topic was deleted; lagging metadata cannot explain it.
    #[must_use]
    pub fn old_topics(&self, now: TimestampMs) -> BTreeSet<TopicId> {
        let before = now.0.saturating_sub(self.settings.snapshot_age_max_ms);
        let old = self.entries.iter().filter(|(_, entry)| entry.snapshot.created.0 <= before);
        old.map(|(key, _)| key.partition.topic).collect_tree()
    }

    /// An upper bound of the memory that the batches take.
    #[cfg(test)]
    pub(super) fn memory(&self) -> usize {
        self.entries.values().map(|entry| entry.batches.memory()).sum()
    }

    /// The progress of each share partition that has a start offset.
    pub fn progress(&self, now: TimestampMs) -> impl Iterator<Item = (&ShareKey, Progress)> {
        let entries = self.entries.iter();
        entries.filter_map(move |(key, entry)| Some((key, entry.progress(now)?)))
    }

    fn decide(&self, key: ShareKey, exists: bool, asked: Operation, now: TimestampMs) -> Decision {
        let entry = self.entries.get(&key);
        check(&key, entry, &asked)?;
        let is_left_over = entry.is_some() && asked == Operation::Delete;
        if !exists && !is_left_over {
            let why = "The partition does not exist.";
            return Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, why));
        }
        let only = |record| Ok((record, ShareState::default()));
        match (asked, entry) {
            (Operation::Initialize(epoch, start), _) => {
                only(initialize(key, entry, epoch, start, now))
            }
            (_, None) => only(None),
            (Operation::Delete, Some(_)) => only(Some(ShareRecord::Snapshot(key, None))),
            (Operation::Summary, Some(entry)) => Ok((None, entry.summary())),
            (Operation::Read(leader_epoch), Some(entry)) => {
                let why = "The state of the share partition is too large for one response.";
                let too_large = || ApiError::new(ErrorCode::UnknownServerError, why);
                let state = entry.state().ok_or_else(too_large)?;
                Ok((self.fence(key, entry, leader_epoch, now)?, state))
            }
            (Operation::ReadPage(leader_epoch, from), Some(entry)) => {
                Ok((self.fence(key, entry, leader_epoch, now)?, entry.page(from)))
            }
            (Operation::Write(change), Some(entry)) => {
                let leader_epoch = entry.snapshot.state.leader_epoch;
                only(Some(self.write(key, entry, &ShareState { leader_epoch, ..change }, now)?))
            }
        }
    }

    /// The record that fences earlier leaders, if `leader_epoch` is new.
    fn fence(
        &self,
        key: ShareKey,
        entry: &Entry,
        leader_epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<Option<ShareRecord>, ApiError> {
        let change = ShareState { leader_epoch, ..entry.summary() };
        let is_new = leader_epoch != entry.snapshot.state.leader_epoch;
        is_new.then(|| self.write(key, entry, &change, now)).transpose()
    }

    /// The bytes that batches may take in one record.
    fn room(&self, key: &ShareKey) -> usize {
        self.settings.record_bytes_max.saturating_sub(key.group.as_str().len())
    }

    /// Returns an update, or a snapshot if one is due.
    fn write(
        &self,
        key: ShareKey,
        entry: &Entry,
        change: &ShareState,
        now: TimestampMs,
    ) -> Result<ShareRecord, ApiError> {
        let Snapshot { epoch, state, .. } = &entry.snapshot;
        let start = state.start.max(change.start);
        // The count is relative to its start offset, and only grows while that is unchanged.
        let (_, complete) = (state.start, state.complete).max((change.start, change.complete));
        let batches = combine(&[], &change.batches, start);
        let room = self.room(&key);
        if bytes_of(&batches) > room || entry.batches.count() + 2 * batches.len() > BATCHES_MAX {
            let why = "The write does not fit into one record, or the share partition is full.";
            return Err(ApiError::new(ErrorCode::UnknownServerError, why));
        }
        let bytes_after = entry.batches.bytes() + 2 * batches.len() * BATCH_BYTES_MAX;
        let is_small = bytes_after <= room.min(FREQUENT_SNAPSHOT_BYTES_MAX);
        let (leader_epoch, given_up) = (change.leader_epoch, state.given_up.max(change.given_up));
        let update =
            Update { snapshot_epoch: *epoch, leader_epoch, start, complete, given_up, batches };
        if !is_small || entry.updates < self.settings.updates_per_snapshot {
            return Ok(ShareRecord::Update(key, update));
        }
        let mut updated = entry.clone();
        updated.apply(&update);
        let state = ShareState { batches: updated.batches.to_vec(), ..updated.snapshot.state };
        let snapshot = Snapshot { epoch: epoch.wrapping_add(1), state, created: now, written: now };
        Ok(ShareRecord::Snapshot(key, Some(snapshot)))
    }

    fn prune(&self, now: TimestampMs, step: &mut Step<Self>) {
        let Some(end) = self.last_record.map(|last| last.plus(1)) else { return };
        // If nothing was written since the last pruning, copying snapshots would free nothing.
        let is_copy = |it: &Entry| it.updates == 0 && it.snapshot.created != it.snapshot.written;
        let is_idle = self.entries.values().all(is_copy);
        let mut needed = end;
        for (key, entry @ Entry { snapshot, at, .. }) in &self.entries {
            let age = now.0.saturating_sub(snapshot.written.0);
            if is_idle || (0..self.settings.snapshot_age_max_ms).contains(&age) {
                needed = needed.min(*at);
                continue;
            }
            step.records.append(&mut entry.copy(key, self.room(key), now));
        }
        step.events.push(Redundant(needed));
    }
}

/// Rejects malformed or fenced operations, with the checks in Kafka's order.
fn check(key: &ShareKey, entry: Option<&Entry>, asked: &Operation) -> Result<(), ApiError> {
    let invalid = |why| Err(ApiError::new(ErrorCode::InvalidRequest, why));
    let (leader_epoch, state_epoch, batches): (_, _, &[StateBatch]) = match asked {
        Operation::Initialize(epoch, _) => (None, Some(*epoch), &[]),
        Operation::Read(epoch) | Operation::ReadPage(epoch, _) => (Some(*epoch), None, &[]),
        Operation::Write(it) => (Some(it.leader_epoch), Some(it.state_epoch), &it.batches),
        Operation::Delete | Operation::Summary => (None, None, &[]),
    };
    ShareKey::check_group(key.group.as_str())?;
    if key.partition.index.0 < 0 {
        return invalid("The partition number must not be negative.");
    }
    if leader_epoch.is_some_and(|it| it.0 < 0) || state_epoch.is_some_and(|it| it.0 < 0) {
        return invalid("The leader epoch and the state epoch must not be negative.");
    }
    if !batches.iter().all(StateBatch::is_valid) {
        return invalid("A state batch has invalid offsets.");
    }
    match entry {
        None if leader_epoch.is_some() => invalid("The share partition is not initialized."),
        Some(entry) if leader_epoch.is_some_and(|it| it < entry.fence) => Err(ApiError::new(
            ErrorCode::FencedLeaderEpoch,
            "A leader with a newer epoch has already read the state.",
        )),
        Some(entry) if state_epoch.is_some_and(|it| it < entry.snapshot.state.state_epoch) => {
            Err(ApiError::new(
                ErrorCode::FencedStateEpoch,
                "The state epoch is outdated, because the share partition has been reset.",
            ))
        }
        _ => Ok(()),
    }
}

fn initialize(
    key: ShareKey,
    entry: Option<&Entry>,
    state_epoch: StateEpoch,
    start: Offset,
    now: TimestampMs,
) -> Option<ShareRecord> {
    let before = entry.map(|entry| &entry.snapshot);
    if start == Offset::NONE && before.is_some_and(|it| it.state.state_epoch == state_epoch) {
        // A late retry must not undo the deliveries made in the meantime.
        return None;
    }
    let complete = if start == Offset::NONE { -1 } else { 0 };
    let state = ShareState { state_epoch, start, complete, ..ShareState::default() };
    let epoch = before.map_or(0, |before| before.epoch.wrapping_add(1));
    Some(ShareRecord::Snapshot(key, Some(Snapshot { epoch, state, created: now, written: now })))
}
