//! Reconciles a member with its target assignment, and builds its heartbeat response.
//!
//! The member first revokes tasks, then its epoch rises and it receives the tasks that other
//! members have released. A task that only changes role on a member is never removed in between, so
//! its state stays open.

use std::time::Duration;

use gofka_core::config::broker_setting;
use gofka_core::ids::TopicName;

use super::decider::{Admitted, Decider};
use super::layout::Layout;
use super::target::TAGS;
use crate::collect_tree::CollectTree as _;
use crate::group::durable::streams::Named;
use crate::group::interval::sooner;
use crate::group::types::ids::{Generation, MemberId};
use crate::group::types::record::{
    CurrentTasks, HeldTasks, MemberState, StreamsProfile, StreamsRecord,
};
use crate::group::types::reply::Reply;
use crate::group::types::streams::messages::{EndpointPartitions, Status, StreamsHeartbeatReply};
use crate::group::types::streams::tasks::{Role, TaskId, Tasks, by_subtopology, role_of};
use crate::group::types::streams::topology::{Subtopology, Topology};

impl Decider<'_> {
    pub(super) fn answer_admitted(&mut self, admitted: &Admitted) {
        let Admitted { to, member: id, owned, endpoints_epoch, is_recent, is_full } = admitted;
        let (group, member) = (self.group, &self.group.members[id]);
        let topology = group.topology.clone().unwrap_or_default();
        let layout = self.layout(&topology);
        let moved = (!group.is_reconciled(member)).then(|| self.next((id, member), owned.as_ref()));
        let moved = moved.filter(|next| *next != member.current);
        let current = moved.as_ref().unwrap_or(&member.current);
        if moved.is_some() {
            self.record(StreamsRecord::Current(id.clone(), moved.clone()));
        }
        self.start_session(id);
        if current.state != MemberState::Unrevoked || current.revoking != member.current.revoking {
            self.timers(id).end_deadline();
        }
        if current.state == MemberState::Unrevoked {
            self.timers(id).start_deadline(member.profile.rebalance_timeout_ms);
        }
        let is_news =
            moved.is_some() && !current.assigned.keys().eq(member.current.assigned.keys());
        if is_news && member.profile.endpoint.is_some() {
            self.endpoints_change();
        }
        // A member that missed a response reports the tasks that it owns.
        let differs = owned.as_ref().is_some_and(|it| !it.iter().eq(current.assigned.keys()));
        let is_told = *is_full || is_news || differs;
        let reply = StreamsHeartbeatReply {
            epoch: current.epoch,
            interval: self.interval(current, &layout),
            offsets_interval: self.offsets_interval((id, member)),
            recovery_lag: Some(self.recovery_lag()),
            statuses: self.statuses(&member.profile, &topology, &layout),
            tasks: is_told.then(|| current.assigned.keys().cloned().collect_tree()),
            wants_description: *is_recent && self.asks_for_description(&member.profile),
            endpoints_epoch: self.live.endpoints_epoch,
            endpoints: (*endpoints_epoch != self.live.endpoints_epoch)
                .then(|| self.endpoints((id, current), &topology, &layout)),
            missing: layout.missing.clone(),
        };
        self.answer(*to, Reply::StreamsHeartbeat(Ok(reply)));
    }

    /// Advances the member as far as its reported tasks allow.
    fn next(&self, (id, member): Named<'_>, owned: Option<&Tasks>) -> CurrentTasks {
        let current = &member.current;
        if has_any(owned, &current.revoking, &current.assigned) {
            return current.clone();
        }
        let target = self.group.target(id);
        let wanted_as = |task: &TaskId| {
            Role::ALL.into_iter().find(|role| target.contains(&(*role, task.clone())))
        };
        let (mut assigned, mut revoking) = (HeldTasks::new(), HeldTasks::new());
        for (held @ (role, task), since) in &current.assigned {
            let wanted = wanted_as(task);
            // A standby or warm-up task stays until it can take its target role.
            if wanted.is_some_and(|wanted| wanted == *role || *role != Role::Active) {
                assigned.insert(held.clone(), *since);
            } else {
                revoking.insert(held.clone(), *since);
                assigned.extend(wanted.map(|role| ((role, task.clone()), Generation::JOIN)));
            }
        }
        let CurrentTasks { epoch, previous_epoch, .. } = *current;
        if has_any(owned, &revoking, &assigned) {
            let state = MemberState::Unrevoked;
            return CurrentTasks { epoch, previous_epoch, state, assigned, revoking };
        }
        let (target_epoch, mut state) = (self.group.target_epoch.epoch, MemberState::Stable);
        for wanted @ (role, task) in target {
            if assigned.contains_key(wanted) {
                continue;
            }
            if !self.group.is_free((id, member), wanted) {
                state = MemberState::Unreleased;
                continue;
            }
            for role in Role::ALL {
                assigned.remove(&(role, task.clone()));
            }
            let since = if *role == Role::Active { target_epoch } else { Generation::JOIN };
            assigned.insert(wanted.clone(), since);
        }
        CurrentTasks {
            epoch: target_epoch,
            previous_epoch: if epoch == target_epoch { previous_epoch } else { epoch },
            state,
            assigned,
            revoking: HeldTasks::new(),
        }
    }

    /// The next heartbeat interval: shorter after a change, as in a consumer group, but not while
    /// topics have a problem, because Kafka Streams waits two intervals for a missing source topic.
    fn interval(&mut self, current: &CurrentTasks, layout: &Layout) -> Duration {
        let usual = self.duration(broker_setting::GROUP_STREAMS_HEARTBEAT_INTERVAL_MS);
        let waits = current.state != MemberState::Stable || self.group.needs_assignment();
        if waits {
            self.live.changed_at.get_or_insert(self.now.monotonic);
        }
        let changed_at = self.live.changed_at.filter(|_| layout.problem.is_none());
        let Some(changed_at) = changed_at else { return usual };
        sooner(self.now.monotonic.since(changed_at), waits, self.group.members.len()).min(usual)
    }

    fn statuses(
        &self,
        profile: &StreamsProfile,
        topology: &Topology,
        layout: &Layout,
    ) -> Vec<(Status, String)> {
        let mut statuses = Vec::new();
        if profile.topology_epoch < topology.epoch {
            let text = format!(
                "The member's topology is outdated: the group has topology epoch {}",
                topology.epoch
            );
            statuses.push((Status::StaleTopology, text));
        }
        if self.group.needs_assignment() {
            let text = "The assignment is delayed briefly while the group waits for more changes";
            statuses.push((Status::AssignmentDelayed, text.to_owned()));
        }
        statuses.extend(layout.problem.clone());
        if let Some(member) = &self.live.shut_down_by {
            let text = format!("Member {member} has requested a shutdown of the whole application");
            statuses.push((Status::ShutdownApplication, text));
        }
        let tags = self.group.epoch.settings.get(TAGS).into_iter().flat_map(|it| it.split(','));
        let lacked: Vec<&str> =
            tags.map(str::trim).filter(|tag| !profile.tags.contains_key(*tag)).collect();
        if !lacked.is_empty() {
            let text = format!(
                "The member is missing tags that the group requires: client.tag.{}",
                lacked.join(", client.tag.")
            );
            statuses.push((Status::MissingClientTags, text));
        }
        statuses
    }

    /// The partitions of each member with an endpoint. The requesting member's tasks are passed in,
    /// because they are not replayed yet.
    fn endpoints(
        &self,
        (asker, its): (&MemberId, &CurrentTasks),
        topology: &Topology,
        layout: &Layout,
    ) -> Vec<EndpointPartitions> {
        let of_member = |(id, member): Named<'_>| {
            let endpoint = member.profile.endpoint.clone()?;
            let current = if id == asker { its } else { &member.current };
            let role = |role: Role| role.min(Role::Standby);
            let tasks =
                current.assigned.keys().map(|(its, it)| (role(*its), it.clone())).collect_tree();
            let [active, standby] =
                [Role::Active, Role::Standby].map(|role| read_by(&tasks, role, topology, layout));
            Some(EndpointPartitions { endpoint, active, standby })
        };
        self.group.members.iter().filter_map(of_member).collect()
    }
}

/// Whether a member still owns a task that it has to revoke. A member that reports no tasks still
/// owns the same ones; one that missed a response may own a task in its previous role.
fn has_any(owned: Option<&Tasks>, revoking: &HeldTasks, assigned: &HeldTasks) -> bool {
    let Some(owned) = owned else { return !revoking.is_empty() };
    let is_leaving = |task| role_of(revoking, task).is_some() && role_of(assigned, task).is_none();
    owned.iter().any(|held| revoking.contains_key(held) || is_leaving(&held.1))
}

/// The partitions that the tasks of one role read.
fn read_by(
    tasks: &Tasks,
    role: Role,
    topology: &Topology,
    layout: &Layout,
) -> Vec<(TopicName, Vec<i32>)> {
    let mut read = Vec::new();
    for (id, partitions) in by_subtopology(tasks, role) {
        for topic in topology.subtopologies.get(id).into_iter().flat_map(Subtopology::inputs) {
            let count = layout.count(topic);
            let has = &partitions[..partitions.partition_point(|it| *it < count)];
            if !has.is_empty() {
                read.push((topic.clone(), has.to_vec()));
            }
        }
    }
    read
}
