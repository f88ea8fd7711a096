//! Chooses the ID of a new schema.
//!
//! Normally, it follows the highest ID of its context. A cluster that has had a mirror holds
//! records with the IDs of other registries, and cannot know all of them. Its registry therefore
//! counts from a random point, far above the IDs of a registry that counts from 1.

use gofka_core::ids::TopicId;

use super::{Context, Store};
use crate::record::{IdRange, Record};
use crate::stored_schema::hash;

/// The distance from the known IDs of another registry, which may have assigned more.
const SKIPPED_IDS: i32 = 1_000_000;

/// A range starts at a multiple of the step, from 100 million to 2 billion.
const RANGE_START_MIN: i32 = 100_000_000;
const RANGE_STEP: i32 = 1_000;
const RANGE_COUNT: u128 = 1_900_000;

impl Store {
    /// The records that keep a restored registry from assigning the original's later IDs.
    pub fn records_after_restore(&self) -> Vec<Record> {
        let skip = |(name, context): &(String, Context)| {
            Record::highest_id(name, context.highest_id.saturating_add(SKIPPED_IDS), None)
        };
        self.contexts.iter().map(skip).collect()
    }

    /// The same store in a cluster that was restored `count` times. Its originals may have had
    /// contexts that their backups lack.
    #[must_use]
    pub fn after_restores(&self, count: usize) -> Self {
        let id_floor = SKIPPED_IDS.saturating_mul(i32::try_from(count).unwrap_or(i32::MAX));
        Self { id_floor, ..self.clone() }
    }

    /// The same store in a cluster that has had a mirror, where `_schemas` has the ID `topic`. A
    /// restored cluster and a new copy of the topic may lack IDs that were assigned in the earlier
    /// range, so each gets another range.
    #[must_use]
    pub fn with_own_range(&self, cluster_id: &str, topic: TopicId) -> Self {
        let seed = u128::from_be_bytes(hash([cluster_id, &topic.0.to_string()]));
        let index = i32::try_from(seed % RANGE_COUNT).expect("the count is small");
        Self { range_start: Some(RANGE_START_MIN + index * RANGE_STEP), ..self.clone() }
    }

    /// The ID of the next schema in `context`; `None` if all are used.
    pub(crate) fn next_id(&self, context: &str) -> Option<i32> {
        let last = match (self.contexts.get(context), self.range_start) {
            (Some(context), Some(start)) => context.last_in_range(start),
            (Some(context), None) => context.highest_id,
            (None, Some(start)) => start,
            (None, None) => self.id_floor,
        };
        last.checked_add(1)
    }

    /// The record that advances the registry's own range, if `id` is its next ID.
    pub(crate) fn range_record(&self, context: &str, id: i32) -> Option<Record> {
        let range = IdRange { start: self.range_start?, last: id };
        let highest = self.highest_id(context).unwrap_or(0).max(id);
        let is_next = self.next_id(context) == Some(id);
        is_next.then(|| Record::highest_id(context, highest, Some(range)))
    }

    /// The record that keeps the IDs of `context` from being assigned again after compaction.
    pub(crate) fn highest_id_record(&self, context: &str) -> Record {
        let range = self.contexts.get(context).and_then(|context| context.range);
        Record::highest_id(context, self.highest_id(context).unwrap_or(0), range)
    }
}

impl Context {
    /// The ID after which the range from `start` continues. It passes the nearby IDs of another
    /// registry, such as one that has imported this registry's schemas and counts on from there.
    fn last_in_range(&self, start: i32) -> i32 {
        let assigned = self.range.filter(|range| range.start == start).map(|range| range.last);
        let checked = assigned.unwrap_or(start - SKIPPED_IDS);
        let uses = self.uses.starting_at(&|(id, ..)| *id <= checked);
        let highest = Some(self.highest_id).filter(|id| *id > checked);
        let mut last = assigned.unwrap_or(start);
        for foreign in uses.map(|((id, ..), ())| *id).chain(highest) {
            if foreign > last.saturating_add(SKIPPED_IDS) {
                break;
            }
            last = foreign.saturating_add(SKIPPED_IDS);
        }
        last
    }
}
