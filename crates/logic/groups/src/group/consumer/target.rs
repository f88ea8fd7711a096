//! The target assignment, recomputed when the group's epoch has risen or its topics have changed.
//!
//! Called before each response to a member. Assignors run under the shard's lock, so larger groups
//! are reassigned less often.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use gofka_core::config::broker_setting;
use gofka_core::ids::{PartitionIndex, TopicName};

use super::decider::Decider;
use crate::collect_tree::CollectTree as _;
use crate::group::assignor::{Assignor, Candidate};
use crate::group::moves::moves;
use crate::group::types::cluster::TopicShape;
use crate::group::types::ids::{Assignment, Generation, MemberId, TopicIdPartition};
use crate::group::types::record::{ConsumerRecord, GroupEpoch, TargetEpoch};
use crate::group::types::reply::{Event, RebalanceReason};

/// After an assignment, a group pauses 1 ms per this many partitions, members and subscribed
/// topics.
const ITEMS_PER_MS: usize = 50;
/// Comparing a group's topics is this many times cheaper than an assignment.
const COMPARISONS_PER_ITEM: usize = 10;

/// The most elements in a heartbeat that every release accepts. A member must be able to report
/// all its partitions.
const ELEMENTS_MAX: usize = 100_000;

type Topics<'a> = BTreeMap<&'a TopicName, TopicShape>;

impl<'a> Decider<'a> {
    pub(super) fn assign(&mut self) {
        let is_compared = self.live.compared_with == Some(self.cluster.version());
        let mut needs_assignment = self.group.needs_assignment();
        if (is_compared && (!needs_assignment || self.is_too_soon()))
            || self.now.monotonic < self.live.rests_until
        {
            return;
        }
        let topics = self.topics();
        let mut epoch = self.group.epoch();
        let topics_hash = self.hash(&topics);
        self.live.compared_with = Some(self.cluster.version());
        if topics_hash != self.group.epoch.topics_hash {
            if !needs_assignment {
                self.raise_epoch(RebalanceReason::TopicsChanged, String::new());
                (epoch, needs_assignment) = (epoch.next(), true);
            }
            self.record(ConsumerRecord::Epoch(Some(GroupEpoch { epoch, topics_hash })));
        }
        if needs_assignment && !self.is_too_soon() {
            self.make_targets(epoch, &topics);
        } else {
            let named = self.group.members.values().map(|it| 1 + it.subscription.topics.len());
            let partitions = topics.values().map(|topic| topic.partitions);
            self.rest(named.chain(partitions).sum::<usize>() / COMPARISONS_PER_ITEM);
        }
    }

    /// Whether the group's assignment interval has not yet passed since the last assignment.
    fn is_too_soon(&self) -> bool {
        let wanted = self.duration(broker_setting::GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS);
        self.live.assigned_at.is_some_and(|at| self.now.monotonic.since(at) < wanted)
    }

    /// Pauses the group after work on `items` items, so that other groups can use the shard. A
    /// small group does not wait for the clock's next millisecond.
    fn rest(&mut self, items: usize) {
        self.live.rests_until =
            self.now.monotonic.after(Duration::from_millis((items / ITEMS_PER_MS) as u64));
    }

    /// The topics that members subscribe to, and that exist.
    fn topics(&self) -> Topics<'a> {
        let named = self.group.members.values().flat_map(|member| &member.subscription.topics);
        let matched = self.group.patterns.values().flat_map(|resolved| &resolved.topics);
        let names: BTreeSet<&TopicName> = named.chain(matched).collect_tree();
        names.into_iter().filter_map(|name| Some((name, self.cluster.topic(name)?))).collect_tree()
    }

    /// Hashes everything in `topics` that an assignor uses. Another release may hash differently,
    /// which costs a group one extra epoch in which no partition moves.
    fn hash(&self, topics: &Topics<'_>) -> i64 {
        if topics.is_empty() {
            return 0;
        }
        let has_racks = self.group.members.values().any(|it| it.subscription.rack.is_some());
        let mut hasher = DefaultHasher::new();
        for topic in topics.values() {
            topic.hash(&mut hasher);
            for index in
                (0..).map(PartitionIndex).take(if has_racks { topic.partitions } else { 0 })
            {
                let mut racks = self.cluster.racks(TopicIdPartition { topic: topic.id, index });
                racks.sort_unstable();
                racks.hash(&mut hasher);
            }
        }
        hasher.finish().cast_signed()
    }

    fn make_targets(&mut self, epoch: Generation, topics: &Topics<'_>) {
        let group = self.group;
        let shapes: Vec<TopicShape> = topics.values().copied().collect();
        let numbers: BTreeMap<&TopicName, usize> = topics.keys().copied().zip(0..).collect_tree();
        let shift = usize::from(std::mem::take(&mut self.live.rotates));
        let predecessors = group.members.keys().cycle().skip(shift);
        let candidates =
            group.members.iter().zip(predecessors).map(|((id, member), predecessor)| {
                let names = self.topics_of(id, &member.subscription);
                Candidate {
                    instance: member.subscription.instance.as_ref(),
                    rack: member.subscription.rack.as_deref(),
                    topics: names.filter_map(|name| numbers.get(name).copied()).collect_tree(),
                    before: group.target(predecessor),
                }
            });
        let candidates: Vec<Candidate<'_>> = candidates.collect();
        let assignor = group.assignor(self.settings);
        let mut targets = assignor.assign(&candidates, &shapes, self.cluster);
        for (id, target) in group.members.keys().zip(&mut targets) {
            self.cut_to_size(epoch, id, target);
        }
        self.tell_moves(epoch, assignor, &targets);
        for (id, target) in group.members.keys().zip(targets) {
            if group.targets.get(id) != Some(&target) {
                self.record(ConsumerRecord::Target(id.clone(), Some(target)));
            }
        }
        self.record(ConsumerRecord::TargetEpoch(Some(TargetEpoch { epoch, at: self.now.wall })));
        let items = candidates.iter().map(|it| 1 + it.topics.len()).sum::<usize>()
            + shapes.iter().map(|topic| topic.partitions).sum::<usize>();
        self.rest(items);
        self.live.assigned_at = Some(self.now.monotonic);
        self.live.changed_at = Some(self.now.monotonic);
    }

    /// Drops the partitions that do not fit into one member's record or heartbeat.
    fn cut_to_size(&mut self, generation: Generation, id: &MemberId, target: &mut Assignment) {
        /// The sizes of a partition with its epoch, and of a topic that is both kept and revoked.
        const PARTITION_BYTES: usize = 8;
        const TOPIC_BYTES: usize = 60;
        let room = self.settings.record_bytes_max.saturating_sub(self.id.as_str().len());
        let mut room = room.saturating_sub(id.as_str().len());
        let named = self.group.members[id].subscription.topics.len();
        let (mut elements, mut last) = (named, None);
        let too_many = target.iter().copied().find(|partition| {
            let is_first = last.replace(partition.topic) != Some(partition.topic);
            let left = room.checked_sub(PARTITION_BYTES + if is_first { TOPIC_BYTES } else { 0 });
            room = left.unwrap_or(0);
            elements += 1 + usize::from(is_first);
            left.is_none() || elements > ELEMENTS_MAX
        });
        if let Some(from) = too_many {
            let unread = target.split_off(&from).len();
            let detail = format!(
                "{unread} partitions of member {id} stay unassigned until more members join"
            );
            let (group, reason) = (self.id.clone(), RebalanceReason::AssignmentTooLarge);
            self.step.events.push(Event::Rebalance { group, generation, reason, detail });
        }
    }

    fn tell_moves(&mut self, epoch: Generation, assignor: Assignor, targets: &[Assignment]) {
        let members = self.group.members.keys().zip(targets);
        let members = members.map(|(id, now)| (id, self.group.target(id), now));
        let (moved, moves) = moves(self.cluster, members);
        let (group, assignor) = (self.id.clone(), assignor.name());
        self.step.events.push(Event::Assigned { group, epoch, assignor, moved, moves });
    }
}
