//! One step of a decision about a streams group, and the state that is kept between steps.
//!
//! The other files of `streams` add the methods for each request to [`Decider`].

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use gofka_core::config::Setting;
use gofka_core::coordinator::{ReplyTo, Wait};
use gofka_core::ids::Offset;
use gofka_core::time::{MonotonicMs, Now};

use super::layout::Layout;
use crate::group::durable::streams::StreamsGroup;
use crate::group::settings::GroupSettings;
use crate::group::types::cluster::{self, ClusterView};
use crate::group::types::command::Join;
use crate::group::types::effects::{Effects, PendingReply};
use crate::group::types::ids::{GroupId, MemberId};
use crate::group::types::record::{GroupRecord, StreamsRecord, TEXT_BYTES_MAX};
use crate::group::types::reply::Reply;
use crate::group::types::streams::messages::{StreamsHeartbeat, TaskOffsets};
use crate::group::types::streams::tasks::Tasks;
use crate::group::types::streams::topology::Topology;
use crate::group::types::timer::Timers;

/// The in-memory state of a streams group with members, which is not stored in its records.
#[derive(Debug, Default)]
pub(super) struct Live {
    pub(super) layout: Option<Arc<Layout>>,
    /// When the group last needed or got a new target assignment.
    pub(super) changed_at: Option<MonotonicMs>,
    /// When assignment was paused, and for how long.
    pub(super) pause: Option<(MonotonicMs, Duration)>,
    /// The member that requested a shutdown of the application.
    pub(super) shut_down_by: Option<MemberId>,
    /// Rises, with a record each time, when the partitions of an endpoint change.
    pub(super) endpoints_epoch: i32,
    /// When a topology description was last requested, and the pause before the next request.
    pub(super) asked: Option<(MonotonicMs, Duration)>,
    /// What each member has reported about its local state.
    pub(super) reports: BTreeMap<MemberId, Report>,
}

/// What a member has reported about its local state.
#[derive(Debug, Default)]
pub(super) struct Report {
    /// The task offsets and the task end offsets.
    pub(super) offsets: [TaskOffsets; 2],
    /// Whether the client reports when it has caught up. Such a client sends end offsets, even if
    /// only an empty list, in its first heartbeat to a coordinator.
    pub(super) tells_ends: bool,
}

/// The next step of a decision.
#[derive(Debug)]
pub(super) enum FollowUp {
    /// An empty classic group was removed for this heartbeat.
    Heartbeat(ReplyTo, Box<StreamsHeartbeat>),
    /// The streams group was removed for this classic member.
    Join(ReplyTo, Box<Join>),
    /// A member has left, possibly the last one.
    Tidy,
    /// Compute a new target assignment, if the group needs one.
    Assign,
    /// Respond to the heartbeat of an admitted member.
    Respond(Admitted),
}

/// A heartbeat whose member is in the group.
#[derive(Debug)]
pub(super) struct Admitted {
    pub(super) to: ReplyTo,
    pub(super) member: MemberId,
    pub(super) owned: Option<Tasks>,
    pub(super) endpoints_epoch: i32,
    pub(super) is_recent: bool,
    /// The response includes the member's tasks even if they have not changed.
    pub(super) is_full: bool,
}

/// One step of a decision about one group.
pub(super) struct Decider<'a> {
    pub(super) id: &'a GroupId,
    pub(super) group: &'a StreamsGroup,
    /// The offset of the group's last record.
    pub(super) stored_at: Option<Offset>,
    pub(super) live: &'a mut Live,
    pub(super) now: Now,
    pub(super) settings: &'a GroupSettings,
    pub(super) cluster: &'a dyn ClusterView,
    pub(super) timers: &'a mut Timers,
    pub(super) follow_ups: &'a mut VecDeque<(GroupId, FollowUp)>,
    pub(super) step: &'a mut Effects,
}

impl Decider<'_> {
    pub(super) fn record(&mut self, part: StreamsRecord) {
        self.step.records.push(GroupRecord::Streams { group: self.id.clone(), part });
    }

    pub(super) fn then(&mut self, next: FollowUp) {
        self.follow_ups.push_back((self.id.clone(), next));
    }

    /// Responds once all of the group's records are committed.
    pub(super) fn answer(&mut self, to: ReplyTo, reply: Reply) {
        let has_written = !self.step.records.is_empty();
        let wait = if has_written { Wait::Records } else { Wait::through(self.stored_at) };
        self.step.answers.push(PendingReply { to, reply, wait });
    }

    /// Whether the record is within the log's size limit.
    pub(super) fn fits(&self, record: &StreamsRecord) -> bool {
        let (key, value) = record.encode(self.id);
        key.len() + value.map_or(0, |value| value.len()) <= self.settings.record_bytes_max
    }

    /// A setting of the group, identified by the matching broker setting.
    pub(super) fn setting<T>(&self, setting: Setting<T>) -> String {
        self.setting_named(setting.name())
    }

    /// Like `setting`, for a name that is built at run time.
    pub(super) fn setting_named(&self, name: &str) -> String {
        cluster::setting(&self.cluster.settings(self.id), name).unwrap_or_default()
    }

    pub(super) fn duration(&self, setting: Setting<i64>) -> Duration {
        cluster::duration(&self.cluster.settings(self.id), setting)
    }

    /// The current layout of `topology`. The group's layout is cached until the cluster changes.
    pub(super) fn layout(&mut self, topology: &Topology) -> Arc<Layout> {
        let is_kept = self.group.topology.is_some();
        let known = self.live.layout.as_ref().filter(|it| it.version == self.cluster.version());
        if let Some(layout) = known.filter(|_| is_kept) {
            return layout.clone();
        }
        let key_bytes =
            self.id.as_str().len() + TEXT_BYTES_MAX.min(self.settings.record_bytes_max / 2);
        let room = self.settings.record_bytes_max.saturating_sub(key_bytes);
        self.live.layout.insert(Arc::new(Layout::new(topology, self.cluster, room))).clone()
    }

    pub(super) fn endpoints_change(&mut self) {
        self.live.endpoints_epoch = self.live.endpoints_epoch.checked_add(1).unwrap_or(1);
    }
}
