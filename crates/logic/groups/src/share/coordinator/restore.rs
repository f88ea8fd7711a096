//! Fits the state of share partitions to restored partitions, which may end before offsets that
//! the state mentions. New records will get those offsets, and must not count as delivered.

use gofka_core::ids::{Offset, PartitionIndex, TopicId};
use gofka_core::time::TimestampMs;

use super::Shard;
use super::entry::Entry;
use crate::group::TopicIdPartition;
use crate::share::{
    DeliveryState, ShareKey, ShareRecord, ShareState, Snapshot, StateBatch, StateEpoch,
};

impl Shard {
    /// The share partitions that have state, each with its state epoch.
    pub fn state_epochs(&self) -> impl Iterator<Item = (&ShareKey, StateEpoch)> {
        self.entries.iter().map(|(key, entry)| (key, entry.snapshot.state.state_epoch))
    }

    /// The state of each share partition of `topic`, without what lies past its restored end.
    pub fn states_of(
        &self,
        topic: TopicId,
        end_of: &dyn Fn(PartitionIndex) -> Offset,
    ) -> Vec<(ShareKey, ShareState)> {
        let entries = self.entries.iter().filter(|(key, _)| key.partition.topic == topic);
        entries
            .map(|(key, entry)| (key.clone(), state_before(entry, end_of(key.partition.index))))
            .collect()
    }

    /// The records that remove all state at and after the end of each restored partition.
    pub fn records_after_restore(
        &self,
        end_of: impl Fn(TopicIdPartition) -> Option<Offset>,
        now: TimestampMs,
    ) -> Vec<ShareRecord> {
        let mut records = Vec::new();
        for (key, entry) in &self.entries {
            let Some(end) = end_of(key.partition) else { continue };
            if entry.snapshot.state.start > end || entry.batches.iter_from(end).next().is_some() {
                // A snapshot in parts would not replace the batches that are already there.
                records.push(ShareRecord::Snapshot(key.clone(), None));
                records.extend(cut(entry, end).copy(key, self.room(key), now));
            }
        }
        records
    }
}

fn cut(entry: &Entry, end: Offset) -> Entry {
    Entry::new(
        entry.at,
        Snapshot { state: state_before(entry, end), ..entry.snapshot },
        Some(entry),
    )
}

fn state_before(entry: &Entry, end: Offset) -> ShareState {
    let before_end = entry.batches.iter_from(Offset::ZERO).take_while(|it| it.first < end);
    let batches: Vec<StateBatch> =
        before_end.map(|it| StateBatch { last: it.last.min(end.plus(-1)), ..it }).collect();
    let is_complete = |batch: &&StateBatch| {
        matches!(batch.state, DeliveryState::Acknowledged | DeliveryState::Archived)
    };
    let complete: i64 = batches.iter().filter(is_complete).map(StateBatch::len).sum();
    ShareState {
        start: entry.snapshot.state.start.min(end),
        complete: i32::try_from(complete).unwrap_or(i32::MAX),
        batches,
        ..entry.snapshot.state
    }
}
