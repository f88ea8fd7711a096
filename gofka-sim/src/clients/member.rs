//! A member of a consumer group: it joins, takes its part of the partitions, reads them from where
//! the group has got to, and commits how far it is. Now and then it leaves and comes back.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gofka_core::error::ErrorCode;
use gofka_core::group::command::{
    Commit, Fetch, Join, Leave, Leaver, MemberOf, OffsetToCommit, Protocol, Sync,
};
use gofka_core::group::reply::{FetchedOffset, JoinReply};
use gofka_core::group::{Command, Generation, GroupId, MemberId, Reply};
use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex, TopicName};
use gofka_core::time::MonotonicMs;
use gofka_core::topic_name::CONSUMER_OFFSETS;

use super::reading::Reading;
use super::{ANSWER_LIMIT, Client, View, pause};
use crate::fact::Fact;
use crate::messages::{Call, Message, PartitionId};
use crate::node::Cx;

const SESSION_MS: i32 = 1_500;
const REBALANCE_MS: i32 = 1_000;
/// A join is answered when all others have joined, or have been given up.
const JOIN_LIMIT: Duration = Duration::from_secs(4);
/// Between two words to the coordinator.
const WORD_EVERY: Duration = Duration::from_millis(300);

pub(crate) struct Member {
    number: u32,
    topic: TopicName,
    view: View,
    phase: Phase,
    id: MemberId,
    generation: Generation,
    /// One request to the coordinator at a time: none overtakes another.
    asked: Option<(Call, MonotonicMs)>,
    reading: Reading,
    /// What was committed last.
    committed: Vec<(PartitionId, Offset)>,
    word_at: MonotonicMs,
    is_finishing: bool,
}

/// What comes next.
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
            id: MemberId::new(""),
            generation: Generation::NONE,
            asked: None,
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

    fn myself(&self) -> MemberOf {
        let (group, member, generation) = (self.group(), self.id.clone(), self.generation);
        MemberOf { group, member, instance: None, generation }
    }

    fn next_command(&mut self, cx: &mut Cx<'_>) -> Option<Command> {
        Some(match &self.phase {
            Phase::Join => Command::Join(self.join(cx)),
            Phase::Sync(assignments) => Command::Sync(Sync {
                member: self.myself(),
                protocol_type: None,
                protocol_name: None,
                assignments: assignments.clone(),
            }),
            Phase::Begin(partitions) => {
                cx.tell(Fact::LooksUp { client: self.number });
                let indexes = partitions.iter().map(|partition| (partition.index, ())).collect();
                let topics = Some(vec![(self.topic.clone(), indexes)]);
                Command::Fetch(Fetch {
                    group: self.group(),
                    member: None,
                    topics,
                    require_stable: false,
                })
            }
            Phase::Work if cx.now.monotonic < self.word_at => return None,
            Phase::Work if !self.is_finishing && cx.random.permille(10) => {
                let member = self.id.clone();
                let leaver = Leaver { member, instance: None, reason: None };
                let leave = Leave { group: self.group(), members: vec![leaver] };
                self.start_over();
                Command::Leave(leave)
            }
            Phase::Work => {
                self.word_at = cx.now.monotonic.after(WORD_EVERY);
                let is_new = self.reading.positions() != self.committed;
                // Only a heartbeat hears of others that want to join.
                if is_new && cx.random.below(2) == 0 {
                    Command::Commit(self.commit(cx))
                } else {
                    Command::Heartbeat(self.myself())
                }
            }
        })
    }

    fn join(&self, cx: &Cx<'_>) -> Join {
        Join {
            group: self.group(),
            member: self.id.clone(),
            instance: None,
            protocol_type: Arc::from("consumer"),
            protocols: vec![Protocol { name: Arc::from("range"), metadata: Bytes::new() }],
            session_timeout_ms: SESSION_MS,
            rebalance_timeout_ms: REBALANCE_MS,
            client_id: Arc::from(self.number.to_string().as_str()),
            client_host: Arc::from("/"),
            reason: None,
            knows_member_id_required: true,
            knows_skip_assignment: true,
            fresh: cx.numbers.id(),
        }
    }

    fn commit(&mut self, cx: &mut Cx<'_>) -> Commit {
        self.committed = self.reading.positions();
        let offset = |(partition, offset): &(PartitionId, Offset)| {
            let commit = OffsetToCommit {
                offset: *offset,
                leader_epoch: LeaderEpoch::NONE,
                metadata: None,
                committed_at: None,
                topic_id: partition.topic,
            };
            (partition.index, commit)
        };
        let offsets = self.committed.iter().map(offset).collect();
        let (client, generation) = (self.number, self.generation.0);
        cx.tell(Fact::Commits { client, generation, offsets: self.committed.clone() });
        Commit {
            member: self.myself(),
            transaction: None,
            knows_member_epochs: true,
            retention_ms: None,
            topics: vec![(self.topic.clone(), offsets)],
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
            ErrorCode::RebalanceInProgress => self.join_again(),
            ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration => self.start_over(),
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
                let (client, generation) = (self.number, self.generation.0);
                let partitions = self.partitions(&synced.assignment);
                cx.tell(Fact::Owns { client, generation, partitions: partitions.clone() });
                self.phase = Phase::Begin(partitions);
            }
            Reply::Sync(synced) => self.fail(synced.error),
            Reply::Fetch(offsets) => self.begin(cx, offsets),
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

    /// The leader gives the partitions to the members in turn.
    fn joined(&mut self, joined: JoinReply) {
        self.generation = joined.generation;
        let mut given: Vec<(MemberId, Vec<u8>)> =
            joined.members.into_iter().map(|other| (other.member, Vec::new())).collect();
        if !given.is_empty() {
            let count = given.len();
            for (at, partition) in self.view.partitions(self.topic.as_str()).iter().enumerate() {
                given[at % count].1.extend(partition.index.0.to_be_bytes());
            }
        }
        let given = given.into_iter().map(|(member, indexes)| (member, Bytes::from(indexes)));
        self.phase = Phase::Sync(given.collect());
    }

    fn partitions(&mut self, assignment: &[u8]) -> Vec<PartitionId> {
        let index = |four: &[u8]| four.try_into().map(i32::from_be_bytes).map(PartitionIndex).ok();
        let given: Vec<_> = assignment.chunks(4).filter_map(index).collect();
        let all = self.view.partitions(self.topic.as_str());
        all.into_iter().filter(|partition| given.contains(&partition.index)).collect()
    }

    fn begin(
        &mut self,
        cx: &mut Cx<'_>,
        offsets: Vec<(TopicName, Vec<(PartitionIndex, FetchedOffset)>)>,
    ) {
        let Phase::Begin(partitions) = std::mem::replace(&mut self.phase, Phase::Work) else {
            return;
        };
        let known: BTreeMap<PartitionIndex, FetchedOffset> =
            offsets.into_iter().flat_map(|(_, partitions)| partitions).collect();
        for partition in partitions {
            let offset = match known.get(&partition.index) {
                Some(FetchedOffset::Committed(committed)) => committed.offset,
                _ => Offset::ZERO,
            };
            cx.tell(Fact::Resumes { client: self.number, partition, offset });
            self.reading.begin(partition, offset);
        }
    }
}

impl Client for Member {
    fn wake(&mut self, cx: &mut Cx<'_>) {
        self.view.look(cx);
        if self.asked.is_some_and(|(_, limit)| limit <= cx.now.monotonic) {
            // What was asked may still be done: in another generation it would be refused.
            self.asked = None;
            self.view.doubt();
            self.start_over();
        }
        self.reading.read(cx, &mut self.view);
        let partitions = self.view.partitions(CONSUMER_OFFSETS);
        let coordinator = partitions.get(self.topic.as_str().len() % partitions.len().max(1));
        if self.asked.is_none()
            && let Some(partition) = coordinator
            && let Some((node, _)) = self.view.leader(*partition)
            && let Some(command) = self.next_command(cx)
        {
            let limit = if self.phase == Phase::Join { JOIN_LIMIT } else { ANSWER_LIMIT };
            let call = cx.call();
            self.asked = Some((call, cx.now.monotonic.after(limit)));
            cx.send(node, Message::Group(call, *partition, Box::new(command)));
        }
        pause(cx, 100);
    }

    fn receive(&mut self, cx: &mut Cx<'_>, message: Message) {
        match message {
            Message::Metadata(image) => self.view.learn(image),
            Message::Records(call, found) => {
                self.reading.records(cx, &mut self.view, self.number, call, found);
            }
            Message::GroupReply(call, reply) if self.asked.is_some_and(|(it, _)| it == call) => {
                self.asked = None;
                self.replied(cx, reply);
            }
            _ => {}
        }
    }

    fn finish(&mut self) {
        self.is_finishing = true;
    }

    fn unfinished(&self) -> Option<String> {
        let has_committed = self.reading.positions() == self.committed;
        let works = self.phase == Phase::Work && self.reading.is_at_end() && has_committed;
        (!works).then(|| format!("member {} is at {:?}", self.number, self.phase))
    }
}
