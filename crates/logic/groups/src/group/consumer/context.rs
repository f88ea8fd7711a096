//! The parts of a shard that the consumer protocol works on.
//!
//! `Shard` creates a context for each call.

use std::collections::{BTreeMap, VecDeque};

use gofka_core::time::Now;

use super::decider::{Decider, FollowUp, Live};
use crate::group::durable::consumer::ConsumerGroup;
use crate::group::table::GroupTable;
use crate::group::types::effects::Effects;
use crate::group::types::ids::GroupId;
use crate::group::types::record::{ConsumerRecord, GroupRecord};
use crate::group::types::timer::Timer;

/// The state of a shard's consumer groups that is not stored in the log.
#[derive(Debug, Default)]
pub(in crate::group) struct LiveConsumers {
    pub(in crate::group) groups: BTreeMap<GroupId, Live>,
    /// The decisions to make as soon as the last step is replayed.
    pub(super) follow_ups: VecDeque<(GroupId, FollowUp)>,
}

/// The table of all groups, and the in-memory state of the consumer groups.
pub(in crate::group) struct ConsumerContext<'a> {
    pub(super) table: &'a mut GroupTable,
    pub(super) live: &'a mut LiveConsumers,
}

impl LiveConsumers {
    pub(in crate::group) fn context<'a>(
        &'a mut self,
        table: &'a mut GroupTable,
    ) -> ConsumerContext<'a> {
        ConsumerContext { table, live: self }
    }
}

impl ConsumerContext<'_> {
    /// Creates a decider for a group that may not exist yet.
    pub(super) fn decider<'a>(
        &'a mut self,
        now: Now,
        id: &'a GroupId,
        step: &'a mut Effects,
    ) -> Decider<'a> {
        static NEW: ConsumerGroup = ConsumerGroup::NEW;
        Decider {
            id,
            group: self.table.durable.consumer_group(id).unwrap_or(&NEW),
            stored_at: self.table.durable.visible_through(id),
            live: self.live.groups.entry(id.clone()).or_default(),
            now,
            settings: &self.table.settings,
            cluster: &*self.table.cluster,
            timers: &mut self.table.timers,
            follow_ups: &mut self.live.follow_ups,
            step,
        }
    }

    /// Removes a consumer group, if it exists, but keeps its offsets.
    pub(in crate::group) fn remove_consumer_group(&mut self, id: &GroupId, step: &mut Effects) {
        let Some(group) = self.table.durable.consumer_group(id) else { return };
        step.records.extend(in_group(id, group.tombstones()));
        for member in group.members.keys() {
            self.table.timers.cancel(&Timer::Session(id.clone(), member.clone()));
            self.table.timers.cancel(&Timer::Rebalance(id.clone(), member.clone()));
        }
        self.live.groups.remove(id);
    }
}

pub(super) fn in_group(
    id: &GroupId,
    parts: Vec<ConsumerRecord>,
) -> impl Iterator<Item = GroupRecord> {
    parts.into_iter().map(|part| GroupRecord::Consumer { group: id.clone(), part })
}
