//! The state of one streams group as replayed from its records, and queries on that state.
//!
//! Owned by `Durable`. **Invariant:** [`StreamsGroup::replay`] is the only way to change it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::TopicName;
use gofka_core::time::TimestampMs;

use super::instances::Instances;
use crate::collect_tree::CollectTree as _;
use crate::group::types::command::Commit;
use crate::group::types::ids::{Generation, InstanceId, MemberId};
use crate::group::types::member::MemberOf;
use crate::group::types::record::{
    CurrentTasks, MemberState, StreamsEpoch, StreamsProfile, StreamsRecord, TargetEpoch,
};
use crate::group::types::streams::tasks::{Role, TaskId, Tasks};
use crate::group::types::streams::topology::{Pairs, Topology};

static NOTHING: Tasks = Tasks::new();

/// A streams group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsGroup {
    pub(in crate::group) epoch: StreamsEpoch,
    pub(in crate::group) topology: Option<Arc<Topology>>,
    pub(in crate::group) description: Option<Bytes>,
    pub(in crate::group) target_epoch: TargetEpoch,
    pub(in crate::group) members: BTreeMap<MemberId, Member>,
    pub(in crate::group) targets: BTreeMap<MemberId, Tasks>,
    instances: Instances,
    /// Each topic that is read, and by which subtopology.
    readers: BTreeMap<TopicName, Arc<str>>,
    /// The owners of each task. A member stays an owner until it acknowledges the revocation.
    holders: BTreeMap<TaskId, BTreeSet<(Role, MemberId)>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::group) struct Member {
    pub(in crate::group) profile: Arc<StreamsProfile>,
    pub(in crate::group) current: CurrentTasks,
}

/// A member with its id.
pub(in crate::group) type Named<'a> = (&'a MemberId, &'a Member);

impl Member {
    /// The member's tasks, including those that it is revoking.
    fn held(&self) -> impl Iterator<Item = &(Role, TaskId)> {
        self.current.assigned.keys().chain(self.current.revoking.keys())
    }
}

impl Default for StreamsGroup {
    fn default() -> Self {
        Self::NEW
    }
}

impl StreamsGroup {
    /// A group before its first record.
    pub(in crate::group) const NEW: Self = Self {
        epoch: StreamsEpoch {
            epoch: Generation::FIRST,
            topics_hash: 0,
            validated: None,
            settings: Pairs::new(),
        },
        topology: None,
        description: None,
        target_epoch: TargetEpoch { epoch: Generation::FIRST, at: TimestampMs(0) },
        members: BTreeMap::new(),
        targets: BTreeMap::new(),
        instances: Instances::NONE,
        readers: BTreeMap::new(),
        holders: BTreeMap::new(),
    };

    pub(in crate::group) fn replay(&mut self, record: StreamsRecord) {
        match record {
            StreamsRecord::Epoch(Some(epoch)) => self.epoch = epoch,
            StreamsRecord::TargetEpoch(Some(epoch)) => self.target_epoch = epoch,
            StreamsRecord::Epoch(None) | StreamsRecord::TargetEpoch(None) => {}
            StreamsRecord::Topology(stored) => {
                let (topology, description) =
                    stored.map(|it| (it.topology, it.description)).unzip();
                let readers = topology.iter().flat_map(|it| it.readers());
                self.readers =
                    readers.map(|(topic, id)| (topic.clone(), id.clone())).collect_tree();
                (self.topology, self.description) = (topology, description.flatten());
            }
            StreamsRecord::Member(id, profile) => self.replay_member(&id, profile),
            StreamsRecord::Current(id, current) => self.replay_current(&id, current),
            StreamsRecord::Target(id, Some(target)) => drop(self.targets.insert(id, target)),
            StreamsRecord::Target(id, None) => drop(self.targets.remove(&id)),
        }
    }

    fn replay_member(&mut self, id: &MemberId, profile: Option<Arc<StreamsProfile>>) {
        let before = self.members.get(id).and_then(|it| it.profile.instance.as_ref());
        self.instances.change(id, before, profile.as_ref().and_then(|it| it.instance.as_ref()));
        let Some(profile) = profile else {
            self.replay_current(id, None);
            self.members.remove(id);
            return;
        };
        self.members.entry(id.clone()).or_default().profile = profile;
    }

    fn replay_current(&mut self, id: &MemberId, current: Option<CurrentTasks>) {
        if current.is_none() && !self.members.contains_key(id) {
            return;
        }
        let member = self.members.entry(id.clone()).or_default();
        for (role, task) in member.held() {
            let Some(holders) = self.holders.get_mut(task) else { continue };
            holders.remove(&(*role, id.clone()));
            if holders.is_empty() {
                self.holders.remove(task);
            }
        }
        member.current = current.unwrap_or_default();
        for (role, task) in member.held() {
            self.holders.entry(task.clone()).or_default().insert((*role, id.clone()));
        }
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
        } else if self.epoch.validated.is_none() {
            "NotReady"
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
        let CurrentTasks { state, epoch, .. } = member.current;
        state == MemberState::Stable && epoch == self.target_epoch.epoch
    }

    pub(in crate::group) fn target(&self, member: &MemberId) -> &Tasks {
        self.targets.get(member).unwrap_or(&NOTHING)
    }

    /// Whether a member can take a task now. Only one member may run a task as active, and only one
    /// member of each process may have the task's state open.
    pub(in crate::group) fn is_free(
        &self,
        (id, member): Named<'_>,
        (role, task): &(Role, TaskId),
    ) -> bool {
        let mut holders = self.holders.get(task).into_iter().flatten();
        holders.all(|(held_as, holder)| {
            let both_run = *role == Role::Active && *held_as == Role::Active;
            let is_beside = self.members[holder].profile.process == member.profile.process;
            holder == id || !(both_run || is_beside)
        })
    }

    /// The current member with this instance ID.
    pub(in crate::group) fn instance(&self, instance: &InstanceId) -> Option<Named<'_>> {
        self.members.get_key_value(self.instances.member(instance)?)
    }

    /// The member that sent a heartbeat. An instance ID belongs to its latest member.
    pub(in crate::group) fn claimed(&self, claim: &MemberOf) -> Result<Named<'_>, ApiError> {
        let MemberOf { group, member, instance, .. } = claim;
        let found = match instance {
            None => self.members.get_key_value(member),
            Some(instance) => self.instance(instance),
        };
        match found {
            Some(found) if found.0 == member => Ok(found),
            Some((owner, _)) => {
                let text = format!("The instance ID now belongs to member {owner}");
                Err(ApiError::new(ErrorCode::FencedInstanceId, text))
            }
            None => {
                let text = format!("Group {group} has no member {member}");
                Err(ApiError::new(ErrorCode::UnknownMemberId, text))
            }
        }
    }

    pub(in crate::group) fn is_subscribed(&self, topic: &TopicName) -> bool {
        !self.is_empty() && self.readers.contains_key(topic)
    }

    /// When its last member left, if it has none.
    pub(in crate::group) fn empty_since(&self) -> Option<TimestampMs> {
        self.is_empty().then_some(self.target_epoch.at)
    }

    /// Client id and host of each member.
    pub(in crate::group) fn clients(&self) -> impl Iterator<Item = (Arc<str>, Arc<str>)> {
        let profiles = self.members.values().map(|member| &member.profile);
        profiles.map(|it| (it.client_id.clone(), it.client_host.clone()))
    }

    /// Checks an offset commit as in a consumer group. A member owns a partition if it owns the
    /// active task that reads it.
    pub(in crate::group) fn validate_commit(&self, commit: &Commit) -> Result<(), ErrorCode> {
        if commit.needs_no_member(self.is_empty()) {
            return Ok(());
        }
        let member = self.members.get(&commit.member.member).ok_or(ErrorCode::UnknownMemberId)?;
        if !commit.knows_member_epochs {
            return Err(ErrorCode::UnsupportedVersion);
        }
        let (current, epoch) = (&member.current, commit.member.generation);
        let was_its_own = |topic: &TopicName, partition: i32| {
            let Some(subtopology) = self.readers.get(topic).cloned() else { return false };
            let task = (Role::Active, TaskId { subtopology, partition });
            let since = current.assigned.get(&task).or(current.revoking.get(&task));
            since.is_some_and(|since| *since <= epoch)
        };
        let were_its_own = || {
            let mut topics = commit.topics.iter();
            topics.all(|(topic, all)| all.iter().all(|(index, _)| was_its_own(topic, index.0)))
        };
        let is_valid = epoch == current.epoch || (epoch < current.epoch && were_its_own());
        if is_valid { Ok(()) } else { Err(ErrorCode::StaleMemberEpoch) }
    }

    /// Checks an offset fetch that identifies a member.
    pub(in crate::group) fn validate_fetch(
        &self,
        id: &MemberId,
        epoch: Generation,
    ) -> Result<(), ErrorCode> {
        let member = self.members.get(id).ok_or(ErrorCode::UnknownMemberId)?;
        if epoch == member.current.epoch { Ok(()) } else { Err(ErrorCode::StaleMemberEpoch) }
    }
}
