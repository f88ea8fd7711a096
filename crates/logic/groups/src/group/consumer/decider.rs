//! One step of a decision about a consumer group, and the state that is kept between steps.
//!
//! The other files of `consumer` add the methods for each request to [`Decider`].

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use gofka_core::config::Setting;
use gofka_core::coordinator::{ReplyTo, Wait};
use gofka_core::ids::{Offset, TopicName};
use gofka_core::time::{MonotonicMs, Now};

use crate::group::durable::consumer::ConsumerGroup;
use crate::group::settings::GroupSettings;
use crate::group::types::cluster::{self, ClusterView};
use crate::group::types::command::{ConsumerHeartbeat, Join};
use crate::group::types::effects::{Effects, PendingReply};
use crate::group::types::ids::{Assignment, GroupId, MemberId};
use crate::group::types::record::{ConsumerRecord, GroupEpoch, GroupRecord};
use crate::group::types::reply::{Event, RebalanceReason, Reply};
use crate::group::types::timer::Timers;

/// The in-memory state of a consumer group, which is not stored in its records.
#[derive(Debug, Default)]
pub(in crate::group) struct Live {
    /// When the group last needed or got a new target assignment.
    pub(super) changed_at: Option<MonotonicMs>,
    /// When the group last got a new target assignment.
    pub(super) assigned_at: Option<MonotonicMs>,
    /// The group's topics are not checked again before this time.
    pub(super) rests_until: MonotonicMs,
    /// The version of the cluster that its topics were last compared with.
    pub(super) compared_with: Option<Offset>,
    /// Which topics each member with a regular expression may see.
    pub(super) sights: BTreeMap<MemberId, TopicVisibility>,
    /// After a forced rebalance: the members that have not yet been told to revoke everything.
    pub(super) must_revoke: BTreeSet<MemberId>,
    /// After a forced rebalance: the next assignment offers each member another one's partitions.
    pub(super) rotates: bool,
}

/// The next step of a decision.
#[derive(Debug)]
pub(super) enum FollowUp {
    /// The group has become a consumer group for this heartbeat.
    Heartbeat(ReplyTo, Box<ConsumerHeartbeat>),
    /// The group has become a classic one for this join.
    Join(ReplyTo, Box<Join>),
    /// Members have left or changed: remove the state that only they needed.
    Tidy,
    /// Compute a new target assignment, if the group needs one.
    Assign,
    /// Respond to the heartbeat of an admitted member.
    AnswerHeartbeat(Admitted),
    /// Respond to the join of an admitted classic member.
    AnswerJoin(Joined),
    /// Tell a classic member whether it has to rejoin.
    AnswerClassicHeartbeat(ReplyTo, MemberId),
}

/// A heartbeat whose member is in the group.
#[derive(Debug)]
pub(super) struct Admitted {
    pub(super) to: ReplyTo,
    pub(super) member: MemberId,
    pub(super) owned: Option<Assignment>,
    pub(super) resubscribed: bool,
    /// A full request, such as the one after a lost response. It gets a full response.
    pub(super) is_full: bool,
}

/// A join whose member is in the group.
#[derive(Debug)]
pub(super) struct Joined {
    pub(super) to: ReplyTo,
    /// The request, with the member ID filled in if it had none.
    pub(super) join: Box<Join>,
    pub(super) owned: Assignment,
    pub(super) resubscribed: bool,
}

/// Which of the topics that match its regular expression a member may see.
#[derive(Debug)]
pub(super) struct TopicVisibility {
    pub(super) pattern: Arc<str>,
    /// The version of the topics and ACLs that this is valid for.
    pub(super) version: Offset,
    pub(super) hidden: BTreeSet<TopicName>,
}

/// One step of a decision about one group: the group's replayed state, and the step's outputs.
pub(in crate::group) struct Decider<'a> {
    pub(super) id: &'a GroupId,
    pub(super) group: &'a ConsumerGroup,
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
    pub(super) fn record(&mut self, part: ConsumerRecord) {
        self.step.records.push(GroupRecord::Consumer { group: self.id.clone(), part });
    }

    /// Whether the record is within the log's size limit.
    pub(super) fn fits(&self, part: &ConsumerRecord) -> bool {
        let (key, value) = part.encode(self.id);
        key.len() + value.map_or(0, |value| value.len()) <= self.settings.record_bytes_max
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

    /// A duration setting of the group, identified by the matching broker setting.
    pub(super) fn duration(&self, setting: Setting<i64>) -> Duration {
        cluster::duration(&self.cluster.settings(self.id), setting)
    }

    /// Marks the group as needing a new target assignment. The epoch rises by one per step, however
    /// often this is called.
    pub(super) fn raise_epoch(&mut self, reason: RebalanceReason, detail: String) {
        let (group, generation) = (self.id.clone(), self.group.epoch());
        let raised = GroupEpoch { epoch: generation.next(), ..self.group.epoch };
        self.record(ConsumerRecord::Epoch(Some(raised)));
        self.live.changed_at = Some(self.now.monotonic);
        self.step.events.push(Event::Rebalance { group, generation, reason, detail });
    }
}
