//! A program that copies one topic into another exactly once: its consumed offsets and its writes
//! are one transaction. Two instances share one transactional id, as when the first is presumed
//! dead, and each fences the other whenever it starts.
//!
//! It also reads the output topic with `read_committed`.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{
    LeaderEpoch, Offset, PartitionIndex, ProducerId, ProducerIdAndEpoch, Sequence, TopicId,
    TopicName, TopicPartition, TransactionalId,
};
use gofka_core::record::{BatchBuilder, Compression, NewRecord, TimestampType, split};
use gofka_core::time::MonotonicMs;
use gofka_core::topic_name::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use gofka_core::txn::{self, Add, End, Init};
use gofka_groups::group::command::{Commit, Fetch, MemberOf, OffsetToCommit};
use gofka_groups::group::reply::FetchedOffset;
use gofka_groups::group::{self, Generation, GroupId, MemberId};

use super::reading::Reading;
use super::{ANSWER_LIMIT, Client, View, pause};
use crate::fact::{Fact, Value, Written};
use crate::messages::{
    Address, Call, InTransaction, Message, PartitionId, Produce, Read, Readable,
};
use crate::node::{Cx, home};
use crate::plan::COPIES_TOPIC;

/// How long a transaction may take.
const TIMEOUT_MS: i32 = 1_500;

pub(crate) struct Copier {
    number: u32,
    topic: TopicName,
    id: TransactionalId,
    view: View,
    phase: Phase,
    /// One request at a time.
    asked: Option<(Call, MonotonicMs)>,
    /// Nothing is asked before.
    rests_until: MonotonicMs,
    /// It gets a new epoch after each transaction (KIP-890).
    raises_epoch: bool,
    producer: ProducerIdAndEpoch,
    /// The next sequence of each partition.
    sequences: BTreeMap<PartitionId, i32>,
    positions: BTreeMap<PartitionId, Offset>,
    /// The partition that it reads just now.
    reads: PartitionId,
    written: u32,
    copies: Reading,
    is_finishing: bool,
}

/// The next step.
enum Phase {
    /// Becomes the active copier.
    Begin,
    /// To ask how far that one has got.
    Locate,
    Read,
    /// To have partitions added, where the client does that itself.
    Add(Work),
    Write(Work),
    Commit(Work),
    End(Work),
    /// Nothing any more.
    Done,
}

/// A transaction.
struct Work {
    number: u64,
    /// Its next offset once that is committed.
    next: (PartitionId, Offset),
    writes: VecDeque<(PartitionId, Bytes)>,
    commits: bool,
    /// Its end was asked for.
    is_told: bool,
}

fn group() -> GroupId {
    GroupId::new("copies of a topic")
}

impl Copier {
    pub(crate) fn new(number: u32, topic: &str, view: View) -> Self {
        Self {
            number,
            topic: TopicName::new(topic),
            id: TransactionalId::new("copier"),
            view,
            phase: Phase::Begin,
            asked: None,
            rests_until: MonotonicMs(0),
            raises_epoch: false,
            producer: ProducerIdAndEpoch::NONE,
            sequences: BTreeMap::new(),
            positions: BTreeMap::new(),
            reads: PartitionId { topic: TopicId::NONE, index: PartitionIndex(0) },
            written: 0,
            copies: Reading::of_committed(),
            is_finishing: false,
        }
    }

    fn within(&self) -> InTransaction {
        InTransaction { id: self.id.clone(), only_asks: !self.raises_epoch }
    }

    /// The request of this phase, and its receiver.
    fn next(&mut self, cx: &mut Cx<'_>, call: Call) -> Option<(Address, Message)> {
        let transactions = home(self.view.image(), TRANSACTION_STATE, self.id.as_str());
        let groups = home(self.view.image(), CONSUMER_OFFSETS, group().as_str());
        let (Some(transactions), Some(groups)) = (transactions, groups) else {
            self.view.doubt();
            return None;
        };
        let ask = |command| Message::Transaction(call, transactions, Box::new(command));
        let (id, producer, raises_epoch) = (self.id.clone(), self.producer, self.raises_epoch);
        let (partition, message) = match &mut self.phase {
            Phase::Begin => {
                self.raises_epoch = cx.random.below(2) == 0;
                let fresh = Some(ProducerId(1_000_000 + call as i64));
                let init = Init { id, timeout_ms: TIMEOUT_MS, current: None, fresh };
                (transactions, ask(txn::Command::Init(init)))
            }
            Phase::Locate => {
                let partitions = self.view.partitions(self.topic.as_str());
                if partitions.is_empty() {
                    self.view.doubt();
                    return None;
                }
                let indexes = partitions.iter().map(|partition| (partition.index, ()));
                let topics = Some(vec![(self.topic.clone(), indexes.collect())]);
                let fetch = Fetch { group: group(), member: None, topics, require_stable: true };
                let fetch = Box::new(group::Command::Fetch(fetch));
                (groups, Message::Group(call, groups, fetch))
            }
            Phase::Read => {
                let places: Vec<_> = self.positions.iter().collect();
                let (partition, from) = cx.random.pick(&places).copied()?;
                let (partition, from) = (*partition, *from);
                self.reads = partition;
                let leader_epoch = self.view.leader(partition)?.1;
                let read = Read { partition, from, leader_epoch, committed: false };
                (partition, Message::Read(call, read))
            }
            Phase::Add(work) => {
                let to =
                    |partition: &PartitionId| TopicPartition::new(COPIES_TOPIC, partition.index.0);
                let mut partitions: Vec<_> = work.writes.iter().map(|(it, _)| to(it)).collect();
                partitions.push(TopicPartition::new(CONSUMER_OFFSETS, groups.index.0));
                let add = Add { id, producer, partitions, only_asks: false };
                (transactions, ask(txn::Command::Add(add)))
            }
            Phase::Write(work) => {
                let (partition, records) = work.writes.front()?.clone();
                let within = Some(InTransaction { id, only_asks: !raises_epoch });
                (partition, Message::Produce(call, Produce { partition, records, within }))
            }
            Phase::Commit(work) => {
                let next = work.next;
                let commit = Box::new(group::Command::Commit(self.commit(next)));
                (groups, Message::GroupWithin(call, groups, self.within(), commit))
            }
            Phase::End(work) => {
                let (client, transaction, commits) = (self.number, work.number, work.commits);
                if !std::mem::replace(&mut work.is_told, true) {
                    cx.tell(Fact::Ends { client, transaction, commits });
                }
                let end = End { id, producer, commits, raises_epoch, fresh: None };
                (transactions, ask(txn::Command::End(end)))
            }
            Phase::Done => return None,
        };
        Some((self.view.leader(partition)?.0, message))
    }

    fn commit(&self, (partition, offset): (PartitionId, Offset)) -> Commit {
        let offset = OffsetToCommit {
            offset,
            leader_epoch: LeaderEpoch::NONE,
            metadata: None,
            committed_at: None,
            topic_id: partition.topic,
        };
        Commit {
            member: MemberOf {
                group: group(),
                member: MemberId::new(""),
                instance: None,
                generation: Generation::NONE,
            },
            transaction: Some(self.producer),
            knows_member_epochs: true,
            retention_ms: None,
            topics: vec![(self.topic.clone(), vec![(partition.index, offset)])],
        }
    }

    /// Turns the records read from a partition into a transaction.
    fn read(&mut self, cx: &mut Cx<'_>, partition: PartitionId, found: Readable) {
        let batches = split(found.records).expect("a leader sends batches");
        let outputs = self.view.partitions(COPIES_TOPIC);
        let (Some(last), false) = (batches.last(), outputs.is_empty()) else { return };
        let end = last.header.next_offset();
        let position = self.positions.get(&partition).copied().unwrap_or_default();
        let number = cx.call();
        let mut copies: BTreeMap<PartitionId, Vec<Value>> = BTreeMap::new();
        for batch in batches.iter().map(Written::of) {
            let offsets = (batch.first.0..).map(Offset).take(batch.values.len());
            for offset in offsets.filter(|offset| *offset >= position) {
                let value = Value { client: self.number, number: self.written };
                self.written += 1;
                let to = *cx.random.pick(&outputs).expect("there is one");
                cx.tell(Fact::Copies { transaction: number, value, of: (partition, offset) });
                copies.entry(to).or_default().push(value);
            }
        }
        let writes = copies.into_iter().map(|(to, values)| (to, self.batch(cx, to, &values)));
        let writes = writes.collect();
        let commits = !cx.random.permille(150);
        let work = Work { number, next: (partition, end), writes, commits, is_told: false };
        self.phase = if self.raises_epoch { Phase::Write(work) } else { Phase::Add(work) };
    }

    fn batch(&mut self, cx: &Cx<'_>, to: PartitionId, values: &[Value]) -> Bytes {
        let next = self.sequences.entry(to).or_default();
        let kind = TimestampType::CreateTime;
        let mut builder = BatchBuilder::new(Offset::ZERO, Compression::None, kind)
            .producer(self.producer.id, self.producer.epoch, Sequence(*next))
            .transactional();
        for value in values {
            let (timestamp, value) = (cx.now.wall, value.to_bytes());
            builder.push(&NewRecord { timestamp, value: Some(&value), ..NewRecord::default() });
        }
        *next += values.len() as i32;
        builder.build()
    }

    /// Adopts the producer id and epoch for its next transaction.
    fn become_producer(&mut self, producer: ProducerIdAndEpoch) {
        if producer != self.producer {
            self.sequences.clear();
        }
        self.producer = producer;
    }

    /// Handles an error: it retries, or restarts if it cannot continue.
    fn fail(&mut self, cx: &mut Cx<'_>, error: ErrorCode) {
        self.view.doubt();
        let over = [
            ErrorCode::ProducerFenced,
            ErrorCode::InvalidProducerEpoch,
            ErrorCode::InvalidProducerIdMapping,
            ErrorCode::InvalidTxnState,
            ErrorCode::TransactionAbortable,
            ErrorCode::OutOfOrderSequenceNumber,
        ];
        if over.contains(&error) {
            let wait = Duration::from_millis(cx.random.between(200, 3_000));
            self.rests_until = cx.now.monotonic.after(wait);
            self.phase = if self.is_finishing { Phase::Done } else { Phase::Begin };
        }
    }

    fn transaction_replied(&mut self, cx: &mut Cx<'_>, reply: txn::Reply) {
        match (std::mem::replace(&mut self.phase, Phase::Begin), reply) {
            (Phase::Begin, txn::Reply::Producer(Ok(producer))) => {
                self.sequences.clear();
                self.producer = producer;
                self.phase = Phase::Locate;
            }
            (Phase::Add(work), txn::Reply::Missing(Ok(_))) => self.phase = Phase::Write(work),
            (Phase::End(work), txn::Reply::Producer(Ok(producer))) => {
                let (transaction, commits) = (work.number, work.commits);
                cx.tell(Fact::HasEnded { transaction, commits });
                self.become_producer(producer);
                if commits {
                    self.positions.insert(work.next.0, work.next.1);
                }
                self.phase = Phase::Read;
            }
            (phase, reply) => {
                self.phase = phase;
                let error = match reply {
                    txn::Reply::Producer(Err(error))
                    | txn::Reply::Missing(Err(error))
                    | txn::Reply::Unavailable(error) => error,
                    _ => ErrorCode::UnknownServerError,
                };
                self.fail(cx, error);
            }
        }
    }

    fn group_replied(&mut self, cx: &mut Cx<'_>, reply: group::Reply) {
        match (std::mem::replace(&mut self.phase, Phase::Begin), reply) {
            (Phase::Locate, group::Reply::Fetch(topics)) => {
                let offsets = topics.into_iter().flat_map(|(_, partitions)| partitions);
                let offsets: BTreeMap<PartitionIndex, FetchedOffset> = offsets.collect();
                self.phase = Phase::Locate;
                if offsets.values().any(|offset| *offset == FetchedOffset::Unstable) {
                    return;
                }
                let place = |partition: PartitionId| match offsets.get(&partition.index) {
                    Some(FetchedOffset::Committed(committed)) => (partition, committed.offset),
                    _ => (partition, Offset::ZERO),
                };
                let partitions = self.view.partitions(self.topic.as_str());
                self.positions = partitions.into_iter().map(place).collect();
                self.phase = Phase::Read;
            }
            (Phase::Commit(work), group::Reply::Commit(Ok(_))) => self.phase = Phase::End(work),
            (phase, reply) => {
                self.phase = phase;
                let error = match reply {
                    group::Reply::Commit(Err(error)) | group::Reply::Unavailable(error) => error,
                    _ => ErrorCode::UnknownServerError,
                };
                self.fail(cx, error);
            }
        }
    }

    fn produced(&mut self, cx: &mut Cx<'_>, outcome: Result<(), ErrorCode>) {
        match (std::mem::replace(&mut self.phase, Phase::Begin), outcome) {
            (Phase::Write(mut work), Ok(())) => {
                work.writes.pop_front();
                let is_over = work.writes.is_empty();
                self.phase = if is_over { Phase::Commit(work) } else { Phase::Write(work) };
            }
            (phase, outcome) => {
                self.phase = phase;
                self.fail(cx, outcome.err().unwrap_or(ErrorCode::UnknownServerError));
            }
        }
    }
}

impl Client for Copier {
    fn wake(&mut self, cx: &mut Cx<'_>) {
        self.view.look(cx);
        for partition in self.view.partitions(COPIES_TOPIC) {
            self.copies.begin(partition, Offset::ZERO);
        }
        self.copies.read(cx, &mut self.view);
        let now = cx.now.monotonic;
        if self.asked.take_if(|(_, limit)| *limit <= now).is_some() {
            self.view.doubt();
        }
        if self.is_finishing && matches!(self.phase, Phase::Begin | Phase::Locate | Phase::Read) {
            self.phase = Phase::Done;
        } else if self.asked.is_none() && !self.is_finishing && cx.random.permille(5) {
            // It restarts, and abandons its transaction.
            self.phase = Phase::Begin;
        }
        if self.asked.is_none() && now >= self.rests_until {
            let call = cx.call();
            if let Some((to, message)) = self.next(cx, call) {
                self.asked = Some((call, now.after(ANSWER_LIMIT)));
                cx.send(to, message);
            }
        }
        pause(cx, 30);
    }

    fn receive(&mut self, cx: &mut Cx<'_>, message: Message) {
        let call = match &message {
            Message::Metadata(_) => None,
            Message::Records(call, _)
            | Message::TransactionReply(call, _)
            | Message::GroupReply(call, _)
            | Message::Produced(call, _) => Some(*call),
            _ => return,
        };
        let is_its = self.asked.take_if(|(asked, _)| Some(*asked) == call).is_some();
        match message {
            Message::Metadata(image) => self.view.learn(image),
            Message::Records(_, found) if is_its => match (&self.phase, found) {
                (Phase::Read, Ok(found)) => self.read(cx, self.reads, found),
                (_, found) => self.fail(cx, found.err().unwrap_or(ErrorCode::None)),
            },
            Message::Records(call, found) => {
                self.copies.records(cx, &mut self.view, self.number, call, found);
            }
            Message::TransactionReply(_, reply) if is_its => self.transaction_replied(cx, reply),
            Message::GroupReply(_, reply) if is_its => self.group_replied(cx, reply),
            Message::Produced(_, outcome) if is_its => self.produced(cx, outcome.map(|_| ())),
            _ => {}
        }
    }

    fn finish(&mut self) {
        self.is_finishing = true;
    }

    fn unfinished(&self) -> Option<String> {
        if !matches!(self.phase, Phase::Done) {
            return Some(format!("copier {} is not done", self.number));
        }
        (!self.copies.is_at_end()).then(|| format!("copier {} reads old copies", self.number))
    }
}
