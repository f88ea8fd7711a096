//! The parts of a shard that the streams protocol works on.
//!
//! `Shard` creates a context for each call.

use std::collections::{BTreeMap, VecDeque};

use gofka_core::time::Now;

use super::decider::{Decider, FollowUp, Live};
use crate::group::durable::streams::StreamsGroup;
use crate::group::table::GroupTable;
use crate::group::types::effects::Effects;
use crate::group::types::ids::GroupId;
use crate::group::types::record::{GroupRecord, StreamsRecord};

/// The state of a shard's streams groups that is not stored in the log.
#[derive(Debug, Default)]
pub(in crate::group) struct LiveStreams {
    pub(super) groups: BTreeMap<GroupId, Live>,
    pub(super) follow_ups: VecDeque<(GroupId, FollowUp)>,
}

/// The table of all groups, and the in-memory state of the streams groups.
pub(in crate::group) struct StreamsContext<'a> {
    pub(super) table: &'a mut GroupTable,
    pub(super) live: &'a mut LiveStreams,
}

impl LiveStreams {
    pub(in crate::group) fn context<'a>(
        &'a mut self,
        table: &'a mut GroupTable,
    ) -> StreamsContext<'a> {
        StreamsContext { table, live: self }
    }
}

impl StreamsContext<'_> {
    /// Creates a decider for a group that may not exist yet.
    pub(super) fn streams_decider<'a>(
        &'a mut self,
        now: Now,
        id: &'a GroupId,
        step: &'a mut Effects,
    ) -> Decider<'a> {
        static NEW: StreamsGroup = StreamsGroup::NEW;
        let (group, stored_at) =
            (self.table.durable.streams_group(id), self.table.durable.visible_through(id));
        let live = self.live.groups.entry(id.clone()).or_insert_with(|| {
            // Start above any endpoints epoch that an earlier coordinator has sent.
            let records = stored_at.filter(|_| group.is_some()).map_or(0, |at| at.0 + 1);
            let endpoints_epoch = i32::try_from(records % i64::from(i32::MAX)).unwrap_or(0);
            Live { endpoints_epoch, ..Live::default() }
        });
        Decider {
            id,
            group: group.unwrap_or(&NEW),
            stored_at,
            live,
            now,
            settings: &self.table.settings,
            cluster: &*self.table.cluster,
            timers: &mut self.table.timers,
            follow_ups: &mut self.live.follow_ups,
            step,
        }
    }

    /// Removes an empty streams group, if it exists, but keeps its offsets.
    pub(in crate::group) fn remove_streams_group(&mut self, id: &GroupId, step: &mut Effects) {
        if self.table.durable.streams_group(id).is_none() {
            return;
        }
        let parts = [
            StreamsRecord::TargetEpoch(None),
            StreamsRecord::Epoch(None),
            StreamsRecord::Topology(None),
        ];
        step.records.extend(parts.map(|part| GroupRecord::Streams { group: id.clone(), part }));
        self.live.groups.remove(id);
    }
}
