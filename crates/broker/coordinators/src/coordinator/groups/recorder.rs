//! The recent rebalances of each group and their causes, for `gofka group explain` and the console.
//!
//! Written by `events.rs`, read by DescribeGroups. The history is only in memory, so it is lost
//! when a group moves to another coordinator.

use std::collections::{BTreeMap, VecDeque};

use gofka_core::time::TimestampMs;
use gofka_groups::group::reply::Move;
use gofka_groups::group::{Generation, GroupId, MemberId};
use parking_lot::Mutex;
use serde::Serialize;

/// Remembered of each group.
const CHANGES_MAX: usize = 32;
/// Groups that are remembered; the one that has been quiet for longest makes room.
const GROUPS_MAX: usize = 1_000;
/// Clients give reasons of their own, which may be long.
const DETAIL_CHARS_MAX: usize = 300;

/// Partitions that are remembered of each group as having moved; the oldest ones make room.
const MOVES_MAX: usize = 128;

/// Something that changed who reads what.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Change {
    /// In ms since 1970.
    pub time_ms: i64,
    /// The generation that it ended.
    pub generation: i32,
    /// As in `gofka_consumer_group_rebalances_total`.
    pub reason: &'static str,
    /// Who, and why in the client's words.
    pub detail: String,
    /// How many partitions the broker's assignor has moved for it, and for the changes just before.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub moved: Option<usize>,
    /// Some of these.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub moves: Vec<Moved>,
}

/// A partition that has changed hands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Moved {
    /// Not for those who may not describe it.
    pub topic: String,
    partition: i32,
    /// None where nobody had it, or who had it has gone.
    from: Option<String>,
    to: Option<String>,
}

impl Change {
    pub(super) fn new(
        time: TimestampMs,
        generation: Generation,
        reason: &'static str,
        detail: String,
    ) -> Self {
        let (time_ms, generation) = (time.0, generation.0);
        Self { time_ms, generation, reason, detail, moved: None, moves: Vec::new() }
    }
}

/// The last changes of the groups that this node coordinates.
#[derive(Debug, Default)]
pub(super) struct Recorder(Mutex<BTreeMap<GroupId, VecDeque<Change>>>);

impl Recorder {
    pub(super) fn note(&self, group: &GroupId, mut change: Change) {
        if let Some((end, _)) = change.detail.char_indices().nth(DETAIL_CHARS_MAX) {
            change.detail.truncate(end);
        }
        let mut groups = self.0.lock();
        if groups.len() >= GROUPS_MAX && !groups.contains_key(group) {
            let last = |changes: &VecDeque<Change>| changes.back().map(|change| change.time_ms);
            let quiet = groups.iter().min_by_key(|(_, changes)| last(changes));
            let quiet = quiet.map(|(group, _)| group.clone());
            quiet.map(|group| groups.remove(&group));
        }
        let changes = groups.entry(group.clone()).or_default();
        if changes.len() == CHANGES_MAX {
            changes.pop_front();
        }
        changes.push_back(change);
    }

    /// Notes what came on top of the last change, before the group was done with that.
    pub(super) fn note_more(&self, group: &GroupId, change: Change) {
        let last = self.0.lock().get(group).and_then(|it| it.back().map(|last| last.generation));
        self.note(group, Change { generation: last.unwrap_or(change.generation), ..change });
    }

    /// Notes what the last change has led to.
    pub(super) fn note_moves(&self, group: &GroupId, moved: usize, moves: &[Move]) {
        let mut groups = self.0.lock();
        let Some(changes) = groups.get_mut(group) else { return };
        let Some(last) = changes.back_mut() else { return };
        let id = |id: &MemberId| id.as_str().chars().take(DETAIL_CHARS_MAX / 2).collect();
        let told = moves.iter().map(|Move { partition, from, to }| Moved {
            topic: partition.topic.to_string(),
            partition: partition.partition.0,
            from: from.as_ref().map(id),
            to: to.as_ref().map(id),
        });
        // A share group assigns again when its partitions are set up.
        last.moved = Some(last.moved.unwrap_or(0) + moved);
        last.moves.extend(told);
        let mut room = MOVES_MAX;
        for change in changes.iter_mut().rev() {
            change.moves.truncate(room);
            change.moves.shrink_to_fit();
            room -= change.moves.len();
        }
    }

    pub(super) fn forget(&self, group: &GroupId) {
        self.0.lock().remove(group);
    }

    /// The newest first.
    pub(super) fn of(&self, group: &GroupId) -> Vec<Change> {
        self.0.lock().get(group).into_iter().flatten().rev().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(time_ms: i64) -> Change {
        Change::new(TimestampMs(time_ms), Generation(1), "member_left", "é".repeat(1_000))
    }

    #[test]
    fn the_last_changes_of_the_groups_that_changed_last_are_kept() {
        let recorder = Recorder::default();
        let group = |number: usize| GroupId::new(&format!("g{number}"));
        for number in 0..=GROUPS_MAX {
            recorder.note(&group(number), change(number as i64));
        }
        assert_eq!(recorder.of(&group(0)), []);
        for time_ms in 0..100 {
            recorder.note(&group(7), change(time_ms));
        }
        let found = recorder.of(&group(7));
        assert_eq!((found.len(), found[0].time_ms), (CHANGES_MAX, 99));
        assert_eq!(found[0].detail.chars().count(), DETAIL_CHARS_MAX);
        recorder.forget(&group(7));
        assert_eq!(recorder.of(&group(7)), []);
    }
}
