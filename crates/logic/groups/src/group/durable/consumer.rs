//! The state of one consumer group as replayed from its records, and queries on that state.
//!
//! Owned by `Durable`. **Invariant:** [`ConsumerGroup::replay`] is the only way to change it.

use std::collections::BTreeMap;
use std::sync::Arc;

use gofka_core::error::ErrorCode;
use gofka_core::ids::TopicName;
use gofka_core::time::TimestampMs;

use super::instances::Instances;
use crate::collect_tree::CollectTree as _;
use crate::group::assignor::Assignor;
use crate::group::settings::GroupSettings;
use crate::group::types::command::Commit;
use crate::group::types::ids::{Assignment, Generation, InstanceId, MemberId, TopicIdPartition};
use crate::group::types::record::{
    ConsumerRecord, CurrentAssignment, GroupEpoch, MemberState, ResolvedPattern, Subscription,
    TargetEpoch,
};
use crate::group::types::reply::{DescribedConsumer, DescribedConsumerGroup};

static NOTHING: Assignment = Assignment::new();

/// A consumer group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerGroup {
    pub(in crate::group) epoch: GroupEpoch,
    pub(in crate::group) target_epoch: TargetEpoch,
    pub(in crate::group) members: BTreeMap<MemberId, Member>,
    pub(in crate::group) targets: BTreeMap<MemberId, Assignment>,
    pub(in crate::group) patterns: BTreeMap<Arc<str>, ResolvedPattern>,
    instances: Instances,
    /// The owner of each partition. A member stays the owner until it acknowledges the revocation.
    owners: BTreeMap<TopicIdPartition, MemberId>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::group) struct Member {
    pub(in crate::group) subscription: Arc<Subscription>,
    pub(in crate::group) current: CurrentAssignment,
}

/// A member with its id.
pub(in crate::group) type Named<'a> = (&'a MemberId, &'a Member);

impl Member {
    pub(in crate::group) fn is_classic(&self) -> bool {
        self.subscription.classic.is_some()
    }

    /// The member's partitions, including those that it is revoking.
    pub(in crate::group) fn held(&self) -> impl Iterator<Item = TopicIdPartition> {
        self.current.assigned.keys().chain(self.current.revoking.keys()).copied()
    }

    /// The error for a request with the wrong epoch.
    fn stale(&self) -> ErrorCode {
        if self.is_classic() { ErrorCode::IllegalGeneration } else { ErrorCode::StaleMemberEpoch }
    }
}

impl Default for ConsumerGroup {
    fn default() -> Self {
        Self::NEW
    }
}

impl ConsumerGroup {
    /// A group before its first record.
    pub(in crate::group) const NEW: Self = Self {
        epoch: GroupEpoch { epoch: Generation::FIRST, topics_hash: 0 },
        target_epoch: TargetEpoch { epoch: Generation::FIRST, at: TimestampMs(0) },
        members: BTreeMap::new(),
        targets: BTreeMap::new(),
        patterns: BTreeMap::new(),
        instances: Instances::NONE,
        owners: BTreeMap::new(),
    };

    pub(in crate::group) fn replay(&mut self, record: ConsumerRecord) {
        match record {
            ConsumerRecord::Epoch(Some(epoch)) => self.epoch = epoch,
            ConsumerRecord::TargetEpoch(Some(epoch)) => self.target_epoch = epoch,
            ConsumerRecord::Epoch(None)
            | ConsumerRecord::TargetEpoch(None)
            | ConsumerRecord::Topics => {}
            ConsumerRecord::Member(id, subscription) => self.replay_member(&id, subscription),
            ConsumerRecord::Current(id, current) => self.replay_current(&id, current),
            ConsumerRecord::Target(id, Some(target)) => drop(self.targets.insert(id, target)),
            ConsumerRecord::Target(id, None) => drop(self.targets.remove(&id)),
            ConsumerRecord::Pattern(text, Some(it)) => drop(self.patterns.insert(text, it)),
            ConsumerRecord::Pattern(text, None) => drop(self.patterns.remove(&text)),
        }
    }

    fn replay_member(&mut self, id: &MemberId, subscription: Option<Arc<Subscription>>) {
        let before = self.members.get(id).and_then(|it| it.subscription.instance.as_ref());
        self.instances.change(
            id,
            before,
            subscription.as_ref().and_then(|it| it.instance.as_ref()),
        );
        let Some(subscription) = subscription else {
            self.replay_current(id, None);
            self.members.remove(id);
            return;
        };
        self.members.entry(id.clone()).or_default().subscription = subscription;
    }

    fn replay_current(&mut self, id: &MemberId, current: Option<CurrentAssignment>) {
        if current.is_none() && !self.members.contains_key(id) {
            return;
        }
        let member = self.members.entry(id.clone()).or_default();
        for partition in member.held() {
            if self.owners.get(&partition) == Some(id) {
                self.owners.remove(&partition);
            }
        }
        member.current = current.unwrap_or_default();
        self.owners.extend(member.held().map(|partition| (partition, id.clone())));
    }

    /// Its epoch.
    #[must_use]
    pub fn epoch(&self) -> Generation {
        self.epoch.epoch
    }

    /// Whether it has no members.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Kafka's name for its state.
    #[must_use]
    pub fn state(&self) -> &'static str {
        if self.is_empty() {
            "Empty"
        } else if self.needs_assignment() {
            "Assigning"
        } else if self.members.values().all(|member| self.is_reconciled(member)) {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    pub(in crate::group) fn needs_assignment(&self) -> bool {
        self.epoch.epoch > self.target_epoch.epoch
    }

    /// Whether `member` has its target.
    pub(in crate::group) fn is_reconciled(&self, member: &Member) -> bool {
        let CurrentAssignment { state, epoch, .. } = member.current;
        state == MemberState::Stable && epoch == self.target_epoch.epoch
    }

    pub(in crate::group) fn target(&self, member: &MemberId) -> &Assignment {
        self.targets.get(member).unwrap_or(&NOTHING)
    }

    pub(in crate::group) fn owner(&self, partition: TopicIdPartition) -> Option<&MemberId> {
        self.owners.get(&partition)
    }

    /// The current member with this instance ID.
    pub(in crate::group) fn instance(&self, instance: &InstanceId) -> Option<Named<'_>> {
        self.members.get_key_value(self.instances.member(instance)?)
    }

    /// The member that sent a request. An instance ID belongs to its latest member.
    pub(in crate::group) fn member(
        &self,
        id: &MemberId,
        instance: Option<&InstanceId>,
    ) -> Result<&Member, ErrorCode> {
        let Some(instance) = instance else {
            return self.members.get(id).ok_or(ErrorCode::UnknownMemberId);
        };
        let (owner, member) = self.instance(instance).ok_or(ErrorCode::UnknownMemberId)?;
        if owner == id { Ok(member) } else { Err(ErrorCode::FencedInstanceId) }
    }

    /// The configured assignor that most members prefer; the earlier one on a tie.
    pub(in crate::group) fn assignor(&self, settings: &GroupSettings) -> Assignor {
        let votes = |assignor: &&Assignor| {
            let wants = |it: &&Member| it.subscription.assignor.as_deref() == Some(assignor.name());
            self.members.values().filter(wants).count()
        };
        settings.assignors.iter().rev().max_by_key(votes).copied().unwrap_or(Assignor::Uniform)
    }

    pub(in crate::group) fn is_subscribed(&self, topic: &TopicName) -> bool {
        self.members.values().any(|member| member.subscription.topics.contains(topic))
            || self.patterns.values().any(|resolved| resolved.topics.contains(topic))
    }

    /// When its last member left, if it has none.
    pub(in crate::group) fn empty_since(&self) -> Option<TimestampMs> {
        self.is_empty().then_some(self.target_epoch.at)
    }

    /// Client id and host of each member.
    pub(in crate::group) fn clients(&self) -> impl Iterator<Item = (Arc<str>, Arc<str>)> {
        let subscriptions = self.members.values().map(|member| &member.subscription);
        subscriptions.map(|it| (it.client_id.clone(), it.client_host.clone()))
    }

    /// Checks an offset commit. A non-member may commit while the group is empty, or in a
    /// transaction, because older `TxnOffsetCommit` versions carry no member. A member with an
    /// older epoch may commit for partitions that it owned in that epoch and still owns (KIP-1251).
    pub(in crate::group) fn validate_commit(&self, commit: &Commit) -> Result<(), ErrorCode> {
        let (claim, epoch) = (&commit.member, commit.member.generation);
        if commit.needs_no_member(self.is_empty()) {
            return Ok(());
        }
        // A replaced static member must be fenced, or it would rejoin and take its instance ID
        // back.
        let instance = claim.instance.as_ref().filter(|it| self.instances.member(it).is_some());
        let member = self.member(&claim.member, instance)?;
        if !commit.knows_member_epochs && !member.is_classic() {
            return Err(ErrorCode::UnsupportedVersion);
        }
        let current = &member.current;
        let was_its_own = |partition: TopicIdPartition| {
            let since = current.assigned.get(&partition).or(current.revoking.get(&partition));
            since.is_some_and(|since| *since <= epoch)
        };
        let mut partitions = commit.topics.iter().flat_map(|(_, partitions)| partitions);
        let is_valid = epoch == current.epoch
            || (epoch < current.epoch
                && partitions.all(|(index, offset)| {
                    was_its_own(TopicIdPartition { topic: offset.topic_id, index: *index })
                }));
        if is_valid { Ok(()) } else { Err(member.stale()) }
    }

    /// Checks an offset fetch that identifies a member.
    pub(in crate::group) fn validate_fetch(
        &self,
        id: &MemberId,
        epoch: Generation,
    ) -> Result<(), ErrorCode> {
        let member = self.member(id, None)?;
        if epoch == member.current.epoch { Ok(()) } else { Err(member.stale()) }
    }

    pub(in crate::group) fn describe(&self, settings: &GroupSettings) -> DescribedConsumerGroup {
        let describe = |(id, member): (&MemberId, &Member)| DescribedConsumer {
            member: id.clone(),
            epoch: member.current.epoch,
            subscription: member.subscription.clone(),
            assignment: member.held().collect_tree(),
            target: self.target(id).clone(),
        };
        DescribedConsumerGroup {
            state: self.state(),
            epoch: self.epoch.epoch,
            target_epoch: self.target_epoch.epoch,
            assignor: self.assignor(settings).name(),
            members: self.members.iter().map(describe).collect(),
        }
    }

    /// The tombstones that delete the group, in the order that Kafka requires.
    pub(in crate::group) fn tombstones(&self) -> Vec<ConsumerRecord> {
        let members = || self.members.keys().cloned();
        let mut records: Vec<_> = members().map(|id| ConsumerRecord::Current(id, None)).collect();
        records.extend(self.targets.keys().map(|id| ConsumerRecord::Target(id.clone(), None)));
        records.push(ConsumerRecord::TargetEpoch(None));
        records.extend(members().map(|id| ConsumerRecord::Member(id, None)));
        records.extend(self.patterns.keys().map(|it| ConsumerRecord::Pattern(it.clone(), None)));
        records.extend([ConsumerRecord::Topics, ConsumerRecord::Epoch(None)]);
        records
    }
}
