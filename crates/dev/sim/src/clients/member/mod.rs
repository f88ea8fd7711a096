//! A member of a group: it joins, reads its partitions from the committed offsets, and commits its
//! position. Occasionally it leaves and rejoins, in some worlds with the other protocol. `classic`
//! and `consumer` implement the two protocols. `streams` is a Kafka Streams thread, which reads and
//! commits through such a member.

mod classic;
mod consumer;
mod stores;
mod streams;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset, TopicName};
use gofka_core::time::MonotonicMs;
use gofka_core::topic_name::CONSUMER_OFFSETS;
use gofka_groups::group::command::{ByTopic, Commit, Fetch, MemberOf, OffsetToCommit};
use gofka_groups::group::reply::FetchedOffset;
use gofka_groups::group::{Command, Generation, GroupId, InstanceId, MemberId, Reply};

pub(crate) use consumer::cluster_view;
pub(crate) use streams::Thread;

use super::reading::Reading;
use super::{ANSWER_LIMIT, Client, View, pause};
use crate::fact::Fact;
use crate::messages::{Address, Call, Message, PartitionId};
use crate::node::Cx;
use crate::plan::GroupProtocol;

const SESSION_MS: i32 = 1_500;
const REBALANCE_MS: i32 = 1_000;
/// A join gets its response when all other members have joined or timed out.
const JOIN_LIMIT: Duration = Duration::from_secs(4);
/// Between two words to the coordinator.
const WORD_EVERY: Duration = Duration::from_millis(300);

pub(crate) struct Member {
    number: u32,
    topic: TopicName,
    view: View,
    phase: Phase,
    /// Until it starts over.
    protocol: Protocol,
    id: MemberId,
    instance: Option<InstanceId>,
    generation: Generation,
    /// One request to the coordinator at a time: none overtakes another.
    asked: Option<(Call, MonotonicMs)>,
    /// That request is a heartbeat of the newer protocol, whose response may be lost without harm.
    may_repeat: bool,
    reading: Reading,
    /// What was committed last.
    committed: Vec<(PartitionId, Offset)>,
    word_at: MonotonicMs,
    is_finishing: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Protocol {
    Classic,
    /// It is quiet once it is asked to report at the usual interval: its group has settled.
    Consumer {
        is_quiet: bool,
    },
    Streams,
}

/// The next step.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Phase {
    Join,
    /// With what the leader gives to each.
    Sync(Vec<(MemberId, Bytes)>),
    /// To ask from where on its partitions are to be read.
    Begin(Vec<PartitionId>),
    Work,
}

impl Member {
    pub(crate) fn new(number: u32, topic: &str, view: View) -> Self {
        Self {
            number,
            topic: TopicName::new(topic),
            view,
            phase: Phase::Join,
            protocol: Protocol::Classic,
            id: MemberId::new(""),
            instance: None,
            generation: Generation::NONE,
            asked: None,
            may_repeat: false,
            reading: Reading::default(),
            committed: Vec::new(),
            word_at: MonotonicMs(0),
            is_finishing: false,
        }
    }

    /// There is one group for each topic.
    fn group(&self) -> GroupId {
        GroupId::new(self.topic.as_str())
    }

    fn is_classic(&self) -> bool {
        self.protocol == Protocol::Classic
    }

    fn myself(&self) -> MemberOf {
        let (group, member, generation) = (self.group(), self.id.clone(), self.generation);
        MemberOf { group, member, instance: self.instance.clone(), generation }
    }

    /// It may be assigned partitions of its subscribed topic before its metadata has that topic.
    fn name_of(&self, partition: PartitionId) -> &TopicName {
        self.view.image().topic_by_id(partition.topic).map_or(&self.topic, |topic| &topic.name)
    }

    /// Partitions as requests list them.
    fn by_topic<T>(&self, all: impl Iterator<Item = (PartitionId, T)>) -> ByTopic<T> {
        let mut topics: BTreeMap<TopicName, Vec<_>> = BTreeMap::new();
        for (partition, item) in all {
            topics
                .entry(self.name_of(partition).clone())
                .or_default()
                .push((partition.index, item));
        }
        topics.into_iter().collect()
    }

    fn look_up(&self, cx: &mut Cx<'_>, partitions: &[PartitionId]) -> Command {
        cx.tell(Fact::LooksUp { client: self.number });
        let topics = Some(self.by_topic(partitions.iter().map(|partition| (*partition, ()))));
        Command::Fetch(Fetch { group: self.group(), member: None, topics, require_stable: false })
    }

    fn next_command(&mut self, cx: &mut Cx<'_>) -> Option<Command> {
        Some(match &self.phase {
            Phase::Join => {
                if self.id.is_empty() {
                    self.protocol = match cx.plan.protocol {
                        GroupProtocol::Classic => Protocol::Classic,
                        GroupProtocol::Either if cx.random.below(2) == 0 => Protocol::Classic,
                        _ => Protocol::Consumer { is_quiet: false },
                    };
                }
                if self.is_classic() { self.join(cx) } else { self.join_by_heartbeat(cx) }
            }
            Phase::Sync(assignments) => self.sync(assignments.clone()),
            Phase::Begin(partitions) => self.look_up(cx, partitions),
            Phase::Work if cx.now.monotonic < self.word_at => return None,
            Phase::Work if !self.is_finishing && cx.random.permille(cx.plan.protocol.leaves()) => {
                let leave = if self.is_classic() {
                    self.leave()
                } else {
                    self.heartbeat(cx, Generation::NONE)
                };
                self.start_over();
                leave
            }
            Phase::Work => {
                self.word_at = cx.now.monotonic.after(WORD_EVERY);
                let is_new = self.reading.positions() != self.committed;
                // Only a heartbeat learns that other members want to join.
                if is_new && cx.random.below(2) == 0 {
                    Command::Commit(self.commit(cx))
                } else if self.is_classic() {
                    Command::Heartbeat(self.myself())
                } else {
                    self.heartbeat(cx, self.generation)
                }
            }
        })
    }

    fn commit(&mut self, cx: &mut Cx<'_>) -> Commit {
        self.committed = self.reading.positions();
        self.commit_in(cx, self.generation, self.committed.clone())
    }

    fn commit_in(
        &self,
        cx: &mut Cx<'_>,
        generation: Generation,
        offsets: Vec<(PartitionId, Offset)>,
    ) -> Commit {
        let offset = |(partition, offset): &(PartitionId, Offset)| {
            let commit = OffsetToCommit {
                offset: *offset,
                leader_epoch: LeaderEpoch::NONE,
                metadata: None,
                committed_at: None,
                topic_id: partition.topic,
            };
            (*partition, commit)
        };
        let topics = self.by_topic(offsets.iter().map(offset));
        cx.tell(Fact::Commits { client: self.number, generation: generation.0, offsets });
        Commit {
            member: MemberOf { generation, ..self.myself() },
            transaction: None,
            knows_member_epochs: true,
            retention_ms: None,
            topics,
        }
    }

    fn start_over(&mut self) {
        self.id = MemberId::new("");
        self.join_again();
    }

    fn join_again(&mut self) {
        self.phase = Phase::Join;
        self.reading = Reading::default();
        self.committed.clear();
    }

    fn fail(&mut self, error: ErrorCode) {
        match error {
            ErrorCode::RebalanceInProgress | ErrorCode::FencedMemberEpoch => self.join_again(),
            ErrorCode::UnknownMemberId
            | ErrorCode::IllegalGeneration
            | ErrorCode::GroupIdNotFound => self.start_over(),
            // Its next heartbeat brings its epoch.
            ErrorCode::StaleMemberEpoch => self.committed.clear(),
            _ => self.view.doubt(),
        }
    }

    fn replied(&mut self, cx: &mut Cx<'_>, reply: Reply) {
        match reply {
            Reply::Join(joined) if joined.error == ErrorCode::None => self.joined(joined),
            Reply::Join(joined) if joined.error == ErrorCode::MemberIdRequired => {
                self.id = joined.member;
            }
            Reply::Join(joined) => self.fail(joined.error),
            Reply::Sync(synced) if synced.error == ErrorCode::None => {
                let partitions = self.partitions(&synced.assignment);
                self.own(cx, &partitions);
                self.phase = Phase::Begin(partitions);
            }
            // The response to a leave arrives after the member has dropped its id.
            Reply::ConsumerHeartbeat(_) if self.id.is_empty() => {}
            Reply::ConsumerHeartbeat(Ok(told)) => self.follow(cx, told),
            Reply::ConsumerHeartbeat(Err(error)) => self.fail(error.code),
            Reply::Sync(synced) => self.fail(synced.error),
            Reply::Fetch(offsets) => self.begin(cx, &offsets),
            Reply::Commit(outcome) => {
                let outcomes = outcome.map(|topics| {
                    topics.into_iter().flat_map(|(_, partitions)| partitions).collect::<Vec<_>>()
                });
                match outcomes {
                    Ok(each) => match each.iter().find(|(_, error)| *error != ErrorCode::None) {
                        Some((_, error)) => self.fail(*error),
                        None => cx.tell(Fact::HasCommitted { client: self.number }),
                    },
                    Err(error) => self.fail(error),
                }
            }
            Reply::Heartbeat(error) if error != ErrorCode::None => self.fail(error),
            Reply::Unavailable(error) => self.fail(error),
            _ => {}
        }
    }

    /// If a group changes its protocol while it is empty, its generations restart and no longer
    /// order the owners. Then the offsets show a second owner.
    fn own(&self, cx: &mut Cx<'_>, partitions: &[PartitionId]) {
        if cx.plan.protocol != GroupProtocol::Either || self.protocol == Protocol::Streams {
            let (client, generation) = (self.number, self.generation.0);
            cx.tell(Fact::Owns { client, generation, partitions: partitions.to_vec() });
        }
    }

    fn begin(&mut self, cx: &mut Cx<'_>, offsets: &ByTopic<FetchedOffset>) {
        let Phase::Begin(partitions) = std::mem::replace(&mut self.phase, Phase::Work) else {
            return;
        };
        let known: BTreeMap<_, _> = offsets
            .iter()
            .flat_map(|(topic, each)| each.iter().map(move |(index, it)| ((topic, *index), it)))
            .collect();
        for partition in partitions {
            let offset = match known.get(&(self.name_of(partition), partition.index)) {
                Some(FetchedOffset::Committed(committed)) => committed.offset,
                _ => Offset::ZERO,
            };
            cx.tell(Fact::Resumes { client: self.number, partition, offset });
            self.reading.begin(partition, offset);
        }
    }

    /// Drops a request that has timed out, and returns whether there was one.
    fn times_out(&mut self, cx: &Cx<'_>) -> bool {
        let is_late = self.asked.take_if(|(_, limit)| *limit <= cx.now.monotonic).is_some();
        if is_late {
            self.view.doubt();
        }
        is_late
    }

    /// Where its next request goes, once it may send one.
    fn coordinator(&mut self) -> Option<(Address, PartitionId)> {
        let partitions = self.view.partitions(CONSUMER_OFFSETS);
        let partition = partitions.get(self.topic.as_str().len() % partitions.len().max(1));
        let partition = *partition.filter(|_| self.asked.is_none())?;
        Some((self.view.leader(partition)?.0, partition))
    }

    fn ask(
        &mut self,
        cx: &mut Cx<'_>,
        (node, partition): (Address, PartitionId),
        command: Command,
    ) {
        self.may_repeat = matches!(command, Command::ConsumerHeartbeat(_));
        let limit = if matches!(command, Command::Join(_)) { JOIN_LIMIT } else { ANSWER_LIMIT };
        let call = cx.call();
        self.asked = Some((call, cx.now.monotonic.after(limit)));
        cx.send(node, Message::Group(call, partition, Box::new(command)));
    }

    /// Takes in metadata and records; gives the reply that it has waited for, if that is one.
    fn hear(&mut self, cx: &mut Cx<'_>, message: Message) -> Option<Reply> {
        match message {
            Message::Metadata(image) => self.view.learn(image),
            Message::Records(call, found) => {
                self.reading.records(cx, &mut self.view, self.number, call, found);
            }
            Message::GroupReply(call, reply) => {
                return self.asked.take_if(|(it, _)| *it == call).map(|_| reply);
            }
            _ => {}
        }
        None
    }
}

impl Client for Member {
    fn wake(&mut self, cx: &mut Cx<'_>) {
        self.view.look(cx);
        // The request may still take effect; in another generation it would be rejected.
        if self.times_out(cx) && !self.may_repeat {
            self.start_over();
        }
        self.reading.read(cx, &mut self.view);
        if let Some(coordinator) = self.coordinator()
            && let Some(command) = self.next_command(cx)
        {
            self.ask(cx, coordinator, command);
        }
        pause(cx, 100);
    }

    fn receive(&mut self, cx: &mut Cx<'_>, message: Message) {
        if let Some(reply) = self.hear(cx, message) {
            self.replied(cx, reply);
        }
    }

    fn finish(&mut self) {
        self.is_finishing = true;
    }

    fn unfinished(&self) -> Option<String> {
        let has_committed = self.reading.positions() == self.committed;
        let works = self.phase == Phase::Work
            && self.reading.is_at_end()
            && has_committed
            && self.protocol != Protocol::Consumer { is_quiet: false };
        (!works).then(|| format!("member {} is at {:?}", self.number, self.phase))
    }
}
