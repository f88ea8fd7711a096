//! StreamsGroupHeartbeat: a member joins with its topology, reports its tasks, or leaves.
//!
//! Called by `Shard::handle`. The handler has already done the checks that need only the request. A
//! rejected heartbeat changes nothing.

use std::collections::BTreeSet;
use std::sync::Arc;

use gofka_core::config::broker_setting;
use gofka_core::coordinator::{ReplyTo, Wait};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::time::Now;

use super::context::StreamsContext;
use super::decider::{Admitted, Decider, FollowUp};
use super::layout::Layout;
use super::membership::who;
use crate::collect_tree::CollectTree as _;
use crate::group::durable::streams::{Member, Named};
use crate::group::table::any_group::AnyGroup;
use crate::group::types::effects::{Effects, PendingReply};
use crate::group::types::ids::{Generation, InstanceId, MemberId};
use crate::group::types::member::MemberOf;
use crate::group::types::record::{
    CurrentTasks, StoredTopology, StreamsEpoch, StreamsProfile, StreamsRecord, TEXT_BYTES_MAX,
};
use crate::group::types::reply::{RebalanceReason, Reply};
use crate::group::types::streams::messages::{StreamsHeartbeat, StreamsHeartbeatReply};
use crate::group::types::streams::tasks::{Role, TaskId, Tasks, role_of};
use crate::group::types::streams::topology::Topology;

fn invalid<T>(text: impl Into<String>) -> Result<T, ApiError> {
    Err(ApiError::new(ErrorCode::InvalidRequest, text.into()))
}

impl StreamsContext<'_> {
    pub(in crate::group) fn streams_heartbeat(
        &mut self,
        now: Now,
        heartbeat: Box<StreamsHeartbeat>,
        to: ReplyTo,
        step: &mut Effects,
    ) {
        let MemberOf { group: id, generation, .. } = heartbeat.member.clone();
        let joins = generation == Generation::JOIN;
        let not_found = |text: String| Err(ApiError::new(ErrorCode::GroupIdNotFound, text));
        let outcome = match self.table.group(&id) {
            _ if has_long_text(&heartbeat) => invalid(format!(
                "A string in the request is longer than the limit of {TEXT_BYTES_MAX} bytes"
            )),
            Some(AnyGroup::Streams(_)) => {
                self.streams_decider(now, &id, step).heartbeat(*heartbeat, to)
            }
            None if joins => {
                let outcome = self.streams_decider(now, &id, step).heartbeat(*heartbeat, to);
                outcome.inspect_err(|_| drop(self.live.groups.remove(&id)))
            }
            Some(group @ AnyGroup::Classic(_)) if joins && group.is_empty() => {
                self.table.replace_classic_group(now, &id, [], step).map(|()| {
                    let next = FollowUp::Heartbeat(to, heartbeat);
                    self.live.follow_ups.push_back((id.clone(), next));
                })
            }
            None => not_found(format!("Streams group {id} not found.")),
            Some(_) => not_found(format!("Group {id} is not a streams group.")),
        };
        if let Err(error) = outcome {
            // The member acts on the response, so the state behind it must be committed.
            let wait = Wait::through(self.table.durable.visible_through(&id));
            step.answers.push(PendingReply {
                to,
                reply: Reply::StreamsHeartbeat(Err(error)),
                wait,
            });
            self.table.create_if_stored(id, now);
        }
    }
}

/// Whether a string is too long for a record key or a response.
fn has_long_text(heartbeat: &StreamsHeartbeat) -> bool {
    let StreamsHeartbeat { member, rack, topology, process, endpoint, tags, .. } = heartbeat;
    let mut texts = vec![member.group.as_str(), member.member.as_str()];
    texts.extend(member.instance.as_ref().map(InstanceId::as_str));
    texts.extend([rack, process].into_iter().filter_map(Option::as_deref));
    texts.extend(endpoint.as_ref().map(|(host, _)| &**host));
    let subtopologies = || topology.iter().flat_map(|it| &it.subtopologies);
    texts.extend(subtopologies().map(|(id, _)| &**id));
    let configs = subtopologies().flat_map(|(_, it)| it.internal()).map(|it| &it.configs);
    texts.extend(configs.chain(tags).flatten().flat_map(|(key, it)| [key.as_str(), it.as_str()]));
    texts.iter().any(|text| text.len() > TEXT_BYTES_MAX)
}

fn undescribed(topology: &Arc<Topology>) -> StreamsRecord {
    StreamsRecord::Topology(Some(StoredTopology { topology: topology.clone(), description: None }))
}

fn covers(topology: &Topology, other: &Topology) -> bool {
    let topics: BTreeSet<_> = topology.topics().collect_tree();
    other.topics().all(|topic| topics.contains(topic))
}

impl<'a> Decider<'a> {
    fn heartbeat(&mut self, mut heartbeat: StreamsHeartbeat, to: ReplyTo) -> Result<(), ApiError> {
        if heartbeat.member.generation < Generation::JOIN {
            return self.leave(&heartbeat, to);
        }
        let (former, replaces) = self.former(&heartbeat)?;
        let topology = self.topology(heartbeat.topology.as_ref())?;
        let layout = self.layout(&topology);
        let mut owned = heartbeat.owned.iter().flatten().filter(|_| layout.problem.is_none());
        if let Some((_, task)) = owned.find(|(_, task)| !layout.has(task)) {
            return invalid(format!("Task {}_{} does not exist", task.subtopology, task.partition));
        }
        let id = heartbeat.member.member.clone();
        let before = former.map(|(_, member)| &*member.profile);
        let profile = Arc::new(profile(before, &heartbeat));
        let record = StreamsRecord::Member(id.clone(), Some(profile.clone()));
        let is_changed = before != Some(&profile);
        if is_changed || replaces {
            self.check_size(&record, "The member's metadata")?;
        }
        match former.filter(|_| replaces) {
            Some(former) => self.replace_member(former, &id, record),
            None if is_changed => self.record(record),
            None => {}
        }
        if self.group.topology.is_none() {
            self.record(undescribed(&topology));
        }
        if self.group.is_empty() {
            let delay = self.duration(broker_setting::GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS);
            self.live.pause = Some((self.now.monotonic, delay));
        }
        if before.and_then(|it| it.endpoint.as_ref()) != profile.endpoint.as_ref() {
            self.endpoints_change();
        }
        // The ID already belongs to another member, whose tasks are now unowned.
        let was_another =
            former.is_some_and(|it| *it.0 != id) && self.group.members.contains_key(&id);
        let before = before.filter(|_| !was_another);
        self.note_reports(&mut heartbeat, &layout);
        self.update_epoch((&id, before, &profile), &topology, &layout);
        let StreamsHeartbeat { member, owned, endpoints_epoch, is_recent, .. } = heartbeat;
        // A member with an older epoch has missed a response.
        let is_full = member.generation == Generation::JOIN
            || former.is_some_and(|(_, it)| it.current.epoch != member.generation);
        self.then(FollowUp::Assign);
        let admitted = Admitted { to, member: id, owned, endpoints_epoch, is_recent, is_full };
        self.then(FollowUp::Respond(admitted));
        Ok(())
    }

    /// The existing member that a heartbeat continues, and whether the sender replaces it.
    fn former(&self, heartbeat: &StreamsHeartbeat) -> Result<(Option<Named<'a>>, bool), ApiError> {
        let MemberOf { member: id, instance, generation: epoch, .. } = &heartbeat.member;
        if *epoch != Generation::JOIN {
            let itself = self.group.claimed(&heartbeat.member)?;
            check_epoch(itself.1, *epoch, heartbeat.owned.as_ref())?;
            return Ok((Some(itself), false));
        }
        let (itself, most) =
            (self.group.members.get_key_value(id), self.settings.streams_members_max);
        match instance.as_ref().and_then(|it| self.group.instance(it)) {
            Some(it) if it.1.current.epoch == Generation::AWAY => Ok((Some(it), true)),
            Some((owner, _)) if owner != id => {
                let text = format!(
                    "The instance ID is in use by member {owner}, which has not left the group"
                );
                Err(ApiError::new(ErrorCode::UnreleasedInstanceId, text))
            }
            _ if itself.is_none() && self.group.members.len() >= most => {
                let text = format!(
                    "The group is full: it has {most} members, which is the limit in \
                     group.streams.max.size"
                );
                Err(ApiError::new(ErrorCode::GroupMaxSizeReached, text))
            }
            _ => Ok((itself, false)),
        }
    }

    /// The group's topology, which is the one that its first member sent.
    fn topology(&self, brought: Option<&Arc<Topology>>) -> Result<Arc<Topology>, ApiError> {
        match (&self.group.topology, brought) {
            (Some(known), Some(brought)) if brought.epoch >= known.epoch && brought != known => {
                invalid("The group has a different topology. Use a new group for a new topology")
            }
            // The client's permissions were checked for the topics that it named.
            (Some(known), Some(brought)) if !covers(brought, known) => invalid(
                "The group has a newer topology, with topics that the member's topology does not \
                 have",
            ),
            (Some(known), _) => Ok(known.clone()),
            (None, Some(brought)) => {
                self.check_size(&undescribed(brought), "The topology")?;
                Ok(brought.clone())
            }
            (None, None) => invalid("A member that joins the group must send its topology"),
        }
    }

    fn check_size(&self, record: &StreamsRecord, what: &str) -> Result<(), ApiError> {
        if self.fits(record) {
            return Ok(());
        }
        invalid(format!("{what} is larger than max.message.bytes of __consumer_offsets"))
    }

    /// Raises the group's epoch if any input of the assignor has changed.
    fn update_epoch(
        &mut self,
        (id, before, profile): (&MemberId, Option<&StreamsProfile>, &StreamsProfile),
        topology: &Topology,
        layout: &Layout,
    ) {
        let known = &self.group.epoch;
        let epoch = StreamsEpoch {
            epoch: known.epoch,
            topics_hash: layout.topics_hash,
            validated: layout.problem.is_none().then_some(topology.epoch),
            settings: self.assignor_settings(),
        };
        let differs = |it: &StreamsProfile| {
            (it.topology_epoch, &it.process, &it.rack, &it.tags)
                != (profile.topology_epoch, &profile.process, &profile.rack, &profile.tags)
        };
        let (reason, detail) = match before {
            None => (RebalanceReason::MemberJoined, who(id, profile)),
            Some(it) if differs(it) => (RebalanceReason::MemberUpdated, who(id, profile)),
            _ if epoch == *known => {
                let task = self.warmed_up(id).filter(|_| !self.group.needs_assignment());
                let Some(TaskId { subtopology, partition }) = task else { return };
                let detail =
                    format!("task {subtopology}_{partition} has caught up on {}", who(id, profile));
                (RebalanceReason::TaskWarmedUp, detail)
            }
            _ if epoch.settings != known.settings => {
                (RebalanceReason::SettingsChanged, String::new())
            }
            _ => {
                let problem = layout.problem.as_ref().map(|(_, text)| text.clone());
                (RebalanceReason::TopicsChanged, problem.unwrap_or_default())
            }
        };
        self.raise_epoch(epoch, reason, detail);
    }

    /// Keeps the reported state that no record stores. Offsets are kept only for existing tasks.
    fn note_reports(&mut self, heartbeat: &mut StreamsHeartbeat, layout: &Layout) {
        let id = &heartbeat.member.member;
        if heartbeat.shuts_down {
            self.shut_down(id);
        }
        let report = self.live.reports.entry(id.clone()).or_default();
        report.tells_ends |= heartbeat.is_recent && heartbeat.end_offsets.is_some();
        let sent = [heartbeat.offsets.take(), heartbeat.end_offsets.take()];
        for (kept, offsets) in report.offsets.iter_mut().zip(sent) {
            let Some(offsets) = offsets else { continue };
            *kept = offsets;
            kept.retain(|task, _| layout.has(task));
        }
    }

    fn shut_down(&mut self, by: &MemberId) {
        self.live.shut_down_by.get_or_insert_with(|| by.clone());
    }

    fn leave(&mut self, heartbeat: &StreamsHeartbeat, to: ReplyTo) -> Result<(), ApiError> {
        let claim = &heartbeat.member;
        let (id, member) = self.group.claimed(claim)?;
        if heartbeat.shuts_down {
            self.shut_down(id);
        }
        if claim.generation == Generation::AWAY && claim.instance.is_some() {
            // Its tasks are kept for the next incarnation, whose epochs start again.
            let assigned = member.current.assigned.keys();
            let assigned = assigned.map(|it| (it.clone(), Generation::JOIN)).collect_tree();
            let CurrentTasks { previous_epoch, state, .. } = member.current;
            let (epoch, revoking) = (Generation::AWAY, [].into());
            let current = CurrentTasks { epoch, previous_epoch, state, assigned, revoking };
            self.record(StreamsRecord::Current(id.clone(), Some(current)));
            self.timers(id).end_deadline();
        } else {
            self.remove_member(id, RebalanceReason::MemberLeft);
        }
        let reply = StreamsHeartbeatReply { epoch: claim.generation, ..Default::default() };
        self.answer(to, Reply::StreamsHeartbeat(Ok(reply)));
        Ok(())
    }
}

/// A member may be one epoch behind if it owns only assigned tasks: a response was lost. That
/// response may have changed the role of one of its standby or warm-up tasks.
fn check_epoch(member: &Member, epoch: Generation, owned: Option<&Tasks>) -> Result<(), ApiError> {
    let current = &member.current;
    let is_its_own = |(role, task): &(Role, TaskId)| {
        role_of(&current.assigned, task).is_some_and(|now| now == *role || *role != Role::Active)
    };
    let is_behind = epoch < current.epoch && epoch == current.previous_epoch;
    if epoch == current.epoch || (is_behind && owned.is_some_and(|it| it.iter().all(is_its_own))) {
        return Ok(());
    }
    let text = format!(
        "The member epoch is {}, not {epoch}. The member must release its tasks and rejoin the \
         group",
        current.epoch
    );
    Err(ApiError::new(ErrorCode::FencedMemberEpoch, text))
}

/// The member's profile after this heartbeat.
fn profile(before: Option<&StreamsProfile>, heartbeat: &StreamsHeartbeat) -> StreamsProfile {
    // A member without a process ID counts as its own process.
    let process = heartbeat.member.member.as_str().into();
    let blank = StreamsProfile { process, ..StreamsProfile::default() };
    let before = before.unwrap_or(&blank);
    let joins = heartbeat.member.generation == Generation::JOIN;
    StreamsProfile {
        instance: heartbeat.member.instance.clone().or(before.instance.clone()),
        rack: heartbeat.rack.clone().or(before.rack.clone()),
        client_id: heartbeat.client_id.clone(),
        client_host: heartbeat.client_host.clone(),
        rebalance_timeout_ms: heartbeat.rebalance_timeout_ms.unwrap_or(before.rebalance_timeout_ms),
        topology_epoch: heartbeat.topology.as_ref().map_or(before.topology_epoch, |it| it.epoch),
        process: heartbeat.process.as_ref().unwrap_or(&before.process).clone(),
        endpoint: heartbeat.endpoint.clone().or(before.endpoint.clone().filter(|_| !joins)),
        tags: heartbeat.tags.as_ref().unwrap_or(&before.tags).clone(),
    }
}
