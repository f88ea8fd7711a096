//! A thread of a Kafka Streams application (KIP-1071). It joins with its topology, takes its
//! assigned tasks, and reports its tasks after a change or a failed request. It keeps revoked tasks
//! for a while, commits, and only then acknowledges. Occasionally it leaves, dies, or pauses for
//! longer than its session.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{Offset, TopicName};
use gofka_core::time::MonotonicMs;
use gofka_groups::group::command::MemberOf;
use gofka_groups::group::streams::{
    DescribedStreamsGroup, InternalTopic, Pairs, Role, StreamsHeartbeat, StreamsHeartbeatReply,
    Subtopology, Tasks, Topology,
};
use gofka_groups::group::{Command, Generation, InstanceId, MemberId, Reply};

use super::stores::{RECOVERY_LAG, REPORT_EVERY, Stores};
use super::{Member, Phase, Protocol, REBALANCE_MS, SESSION_MS, WORD_EVERY, cluster_view};
use crate::clients::{Client, View, pause};
use crate::fact::Fact;
use crate::messages::{Message, PartitionId};
use crate::node::Cx;
use crate::plan::{CHANGELOG_TOPIC, REPARTITION_TOPIC, SOURCE_TOPIC, SUBTOPOLOGIES, StreamsPlan};

pub(crate) struct Thread {
    member: Member,
    process: u32,
    plan: StreamsPlan,
    /// Its open tasks.
    held: Tasks,
    /// Its last assignment.
    told: Tasks,
    /// When it will have closed its revoked tasks.
    revokes_until: Option<MonotonicMs>,
    /// The tasks that it has reported, unless a request has failed since.
    sent: Option<Tasks>,
    stores: Stores,
    /// A commit for revoked tasks that is overtaken by heartbeats, as that of a producer can be.
    overtaken: Option<(Generation, Vec<(PartitionId, Offset)>)>,
    /// It does nothing until then.
    idle_until: MonotonicMs,
    /// The coordinator has described the group as at rest, and nothing has changed here since.
    has_seen_rest: bool,
}

/// The broker's settings for the application's group.
pub(super) fn settings(plan: StreamsPlan) -> [(String, String); 8] {
    [
        ("session.timeout.ms", SESSION_MS.to_string()),
        ("heartbeat.interval.ms", WORD_EVERY.as_millis().to_string()),
        ("initial.rebalance.delay.ms", plan.pause_ms.to_string()),
        ("assignment.interval.ms", plan.pause_ms.to_string()),
        ("num.standby.replicas", plan.standbys.to_string()),
        ("num.warmup.replicas", plan.warmups.to_string()),
        ("acceptable.recovery.lag", RECOVERY_LAG.to_string()),
        ("task.offset.interval.ms", REPORT_EVERY.as_millis().to_string()),
    ]
    .map(|(name, value)| (format!("group.streams.{name}"), value))
}

fn topology() -> Topology {
    let internal = |name, partitions| {
        let (name, configs) = (TopicName::new(name), Pairs::new());
        vec![InternalTopic { name, partitions, replication_factor: 3, configs }]
    };
    let first = Subtopology {
        sources: vec![TopicName::new(SOURCE_TOPIC)],
        changelogs: internal(CHANGELOG_TOPIC, 0),
        repartition_sinks: vec![TopicName::new(REPARTITION_TOPIC)],
        ..Subtopology::default()
    };
    let repartition_sources = internal(REPARTITION_TOPIC, 1);
    let second = Subtopology { repartition_sources, ..Subtopology::default() };
    let ids = SUBTOPOLOGIES.into_iter().map(|(id, _)| id.into());
    Topology { epoch: 0, subtopologies: ids.zip([first, second]).collect() }
}

/// Some milliseconds below `most` from now.
fn within(cx: &mut Cx<'_>, most: i32) -> MonotonicMs {
    cx.now.monotonic.after(Duration::from_millis(cx.random.below(most as u64)))
}

impl Thread {
    /// The process of each thread of the application: enough for the most standbys of a plan.
    pub(crate) const PROCESSES: [u32; 4] = [0, 0, 1, 2];

    pub(crate) fn new(number: u32, process: u32, plan: StreamsPlan, view: View) -> Self {
        let member = Member {
            protocol: Protocol::Streams,
            instance: plan.is_static.then(|| InstanceId::new(&number.to_string())),
            generation: Generation::JOIN,
            ..Member::new(number, SOURCE_TOPIC, view)
        };
        Self {
            member,
            process,
            plan,
            held: Tasks::new(),
            told: Tasks::new(),
            revokes_until: None,
            sent: None,
            stores: Stores::new(),
            overtaken: None,
            // One process after the other, so that tasks move away from their state.
            idle_until: MonotonicMs(u64::from(process) * 1_000).after(plan.begins),
            has_seen_rest: false,
        }
    }

    fn next_command(&mut self, cx: &mut Cx<'_>) -> Option<Command> {
        let (now, member) = (cx.now.monotonic, &mut self.member);
        match &member.phase {
            Phase::Begin(partitions) => return Some(member.look_up(cx, partitions)),
            Phase::Work => {}
            _ => {
                if member.id.is_empty() {
                    member.id = MemberId::new(&cx.numbers.id().to_string());
                }
                return Some(self.heartbeat(cx, Generation::JOIN));
            }
        }
        if self.revokes_until.take_if(|until| *until <= now).is_some() {
            return self.revoke(cx);
        }
        let (epoch, is_finishing) = (member.generation, member.is_finishing);
        if member.word_at <= now {
            if !is_finishing && cx.random.permille(25) {
                return self.fall_out(cx);
            }
            return Some(self.heartbeat(cx, epoch));
        }
        if !cx.random.permille(150) {
            None
        } else if let Some((then, offsets)) = self.overtaken.take_if(|(then, _)| *then < epoch) {
            Some(Command::Commit(member.commit_in(cx, then, offsets)))
        } else if member.reading.positions() != member.committed {
            Some(Command::Commit(member.commit(cx)))
        } else {
            is_finishing.then(|| Command::DescribeStreamsGroup(member.group()))
        }
    }

    fn heartbeat(&mut self, cx: &Cx<'_>, generation: Generation) -> Command {
        let (member, joins) = (&self.member, generation == Generation::JOIN);
        let are_new = self.sent.replace(self.held.clone()).as_ref() != Some(&self.held);
        let [offsets, end_offsets] = self.stores.report(cx.now.monotonic, &self.held, are_new);
        Command::StreamsHeartbeat(Box::new(StreamsHeartbeat {
            member: MemberOf { generation, ..member.myself() },
            rack: None,
            rebalance_timeout_ms: joins.then_some(REBALANCE_MS),
            topology: joins.then(|| Arc::new(topology())),
            owned: (joins || are_new).then(|| self.held.clone()),
            process: joins.then(|| self.process.to_string().into()),
            endpoint: None,
            tags: joins.then(Pairs::new),
            offsets,
            end_offsets,
            shuts_down: false,
            is_recent: true,
            endpoints_epoch: -1,
            client_id: member.number.to_string().into(),
            client_host: "/".into(),
            cluster: cluster_view(member.view.image(), cx.plan),
        }))
    }

    /// It stands still with its tasks, or is without them for a while: it has died, or has left to
    /// come back as the same member or as a new one.
    fn fall_out(&mut self, cx: &mut Cx<'_>) -> Option<Command> {
        self.idle_until = within(cx, 2 * SESSION_MS);
        let how = cx.random.below(4);
        if how == 0 {
            // The first that it does afterwards may be a commit.
            self.member.word_at = self.idle_until.after(WORD_EVERY);
            return None;
        }
        self.lose_all(cx);
        let keeps_tasks = self.plan.is_static && cx.random.below(4) > 0;
        let epoch = if keeps_tasks { Generation::AWAY } else { Generation::NONE };
        let leave = (how > 1).then(|| self.heartbeat(cx, epoch));
        self.tell_again();
        if how < 3 {
            self.member.start_over();
            if cx.random.below(2) == 0 {
                self.stores.wipe();
            }
        }
        leave
    }

    /// Closes its revoked tasks, and returns their commit.
    fn revoke(&mut self, cx: &mut Cx<'_>) -> Option<Command> {
        let (epoch, mut offsets) = (self.member.generation, self.member.reading.positions());
        self.hold(cx, epoch, self.told.clone());
        self.read(cx);
        let kept = self.member.reading.positions();
        offsets.retain(|position| !kept.contains(position));
        if offsets.is_empty() {
            None
        } else if cx.random.below(3) == 0 {
            self.overtaken = Some((epoch, offsets));
            None
        } else {
            Some(Command::Commit(self.member.commit_in(cx, epoch, offsets)))
        }
    }

    /// New tasks are acknowledged at once.
    fn hold(&mut self, cx: &mut Cx<'_>, epoch: Generation, tasks: Tasks) {
        if tasks != self.held {
            self.member.word_at = cx.now.monotonic;
        } else if epoch == self.member.generation {
            return;
        }
        (self.member.generation, self.held, self.has_seen_rest) = (epoch, tasks.clone(), false);
        let (client, process) = (self.member.number, self.process);
        cx.tell(Fact::Holds { client, process, epoch: epoch.0, tasks });
    }

    /// Reads the partitions of its active tasks, as far as its metadata has their topics.
    fn read(&mut self, cx: &mut Cx<'_>) {
        let mut partitions = Vec::new();
        for (_, task) in self.held.iter().filter(|(role, _)| *role == Role::Active) {
            let read = SUBTOPOLOGIES.into_iter().find(|(id, _)| **id == *task.subtopology);
            let (_, topic) = read.expect("a task is of the topology");
            partitions.extend(self.member.view.partitions(topic).get(task.partition as usize));
        }
        self.member.read_only(cx, partitions);
    }

    /// It is no member, and joins with nothing.
    fn lose_all(&mut self, cx: &mut Cx<'_>) {
        self.hold(cx, Generation::JOIN, Tasks::new());
        (self.told, self.revokes_until, self.overtaken) = (Tasks::new(), None, None);
        self.member.join_again();
        self.tell_again();
    }

    fn tell_again(&mut self) {
        self.sent = None;
        self.stores.tell_again();
    }

    fn follow(&mut self, cx: &mut Cx<'_>, told: StreamsHeartbeatReply) {
        self.member.word_at = cx.now.monotonic.after(told.interval);
        if let Some(tasks) = told.tasks {
            self.told = tasks;
        }
        let is_closed = |held @ (role, task): &_| {
            // A copy becomes something else as it is.
            let stays = *role != Role::Active && self.told.iter().any(|(_, it)| it == task);
            !stays && !self.told.contains(held)
        };
        let closes = self.held.iter().any(is_closed);
        if closes && self.revokes_until.is_none() {
            let is_slow = !self.member.is_finishing && cx.random.permille(50);
            let most = if is_slow { 2 * REBALANCE_MS } else { REBALANCE_MS / 4 };
            self.revokes_until = Some(within(cx, most));
        }
        self.hold(cx, told.epoch, if closes { &self.held } else { &self.told }.clone());
        self.read(cx);
    }

    fn refused(&mut self, cx: &mut Cx<'_>, error: &ApiError) {
        match error.code {
            ErrorCode::FencedMemberEpoch | ErrorCode::UnknownMemberId => self.lose_all(cx),
            // The program ends, and is started again until the session of the dead one is over.
            ErrorCode::UnreleasedInstanceId => {
                self.idle_until = within(cx, SESSION_MS / 3);
                self.member.start_over();
                self.tell_again();
            }
            _ => panic!("Kafka Streams ends with {error}"),
        }
    }

    /// Whether `group` is stable, with only the living threads and exactly the expected tasks.
    fn is_at_rest(&self, group: &DescribedStreamsGroup) -> bool {
        let all = || group.members.iter().flat_map(|member| &member.tasks);
        let count = |role| all().filter(|(its, _)| *its == role).count();
        let source = self.member.view.image().topic(SOURCE_TOPIC);
        let standbys = source.map(|topic| topic.partitions.len() * self.plan.standbys);
        group.state == "Stable"
            && group.members.len() == Self::PROCESSES.len()
            && group.members.iter().any(|it| it.member == self.member.id && it.tasks == self.held)
            && (Some(count(Role::Standby)), count(Role::Warmup)) == (standbys, 0)
    }
}

impl Client for Thread {
    fn wake(&mut self, cx: &mut Cx<'_>) {
        pause(cx, 100);
        self.stores.restore(cx.now.monotonic, &self.held, !self.member.is_finishing);
        if cx.now.monotonic < self.idle_until && !self.member.is_finishing {
            return;
        }
        self.member.view.look(cx);
        if self.member.times_out(cx) {
            self.tell_again();
        }
        self.member.reading.read(cx, &mut self.member.view);
        if let Some(coordinator) = self.member.coordinator()
            && let Some(command) = self.next_command(cx)
        {
            self.member.ask(cx, coordinator, command);
        }
    }

    fn receive(&mut self, cx: &mut Cx<'_>, message: Message) {
        match self.member.hear(cx, message) {
            Some(Reply::StreamsHeartbeat(Ok(told))) if told.epoch > Generation::JOIN => {
                self.follow(cx, told);
            }
            Some(Reply::StreamsHeartbeat(Err(error))) => self.refused(cx, &error),
            Some(Reply::Commit(Err(ErrorCode::UnknownMemberId))) => self.lose_all(cx),
            Some(Reply::DescribeStreamsGroup(group)) => {
                self.has_seen_rest = group.is_some_and(|group| self.is_at_rest(&group));
            }
            Some(Reply::Unavailable(_)) => {
                self.member.view.doubt();
                self.tell_again();
            }
            Some(reply) => self.member.replied(cx, reply),
            None => {}
        }
    }

    fn finish(&mut self) {
        self.member.finish();
    }

    fn unfinished(&self) -> Option<String> {
        let waits =
            || format!("thread {} has {:?} in a restless group", self.member.number, self.held);
        (!self.has_seen_rest).then(waits).or_else(|| self.member.unfinished())
    }
}
