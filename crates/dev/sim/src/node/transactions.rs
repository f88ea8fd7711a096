//! A node's other work for transactions, as in the broker's `coordinator/transactions/`: it sends
//! markers to partitions, and as a leader it verifies with the coordinator that a partition is in a
//! transaction before it appends.

use std::collections::BTreeMap;

use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex, ProducerIdAndEpoch, TopicPartition};
use gofka_core::record::{BatchHeader, EndTransactionMarker};
use gofka_core::time::MonotonicMs;
use gofka_core::topic_name::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use gofka_core::txn::{Add, Command, Event, Marker, Reply, Shard};
use gofka_groups::group;
use gofka_raft::{MetadataImage, PartitionImage};
use gofka_storage::VerificationGuard;

use super::Node;
use super::coordinators::{Coordinators, Replicas, ShardEvent, ShardId};
use super::cx::Cx;
use super::replica::Replica;
use crate::Mutation;
use crate::messages::{Address, Call, InTransaction, Message, PartitionId, Produce, WriteMarker};

/// The time limit for another node's response.
pub(super) const ANSWER_LIMIT: std::time::Duration = std::time::Duration::from_millis(800);

/// The partition of an internal topic that `key` belongs to.
pub(crate) fn home(image: &MetadataImage, topic: &str, key: &str) -> Option<PartitionId> {
    let topic = image.topic(topic)?;
    let index = PartitionIndex((key.len() % topic.partitions.len().max(1)) as i32);
    Some(PartitionId { topic: topic.id, index })
}

pub(super) fn partition(image: &MetadataImage, id: PartitionId) -> Option<&PartitionImage> {
    image.topic_by_id(id.topic)?.partitions.get(id.index.0 as usize)
}

/// Something that is to be written in a transaction.
pub(super) enum Writes {
    Produce(Produce),
    Commit(PartitionId, Box<group::Command>),
}

/// The producer and the partition of a write.
pub(super) struct PendingWrite {
    pub(super) from: Address,
    pub(super) call: Call,
    pub(super) within: InTransaction,
    pub(super) writes: Writes,
}

impl PendingWrite {
    pub(super) fn partition(&self) -> PartitionId {
        match &self.writes {
            Writes::Produce(produce) => produce.partition,
            Writes::Commit(partition, _) => *partition,
        }
    }

    fn producer(&self) -> Option<ProducerIdAndEpoch> {
        match &self.writes {
            Writes::Produce(produce) => {
                BatchHeader::parse(&produce.records).ok().map(|header| header.producer())
            }
            Writes::Commit(_, command) => match &**command {
                group::Command::Commit(commit) => commit.transaction,
                _ => None,
            },
        }
    }

    pub(super) fn refuse(&self, cx: &mut Cx<'_>, error: ErrorCode) {
        let answer = match self.writes {
            Writes::Produce(_) => Message::Produced(self.call, Err(error)),
            Writes::Commit(..) => Message::GroupReply(self.call, group::Reply::Unavailable(error)),
        };
        cx.send(self.from, answer);
    }
}

/// What may be written now, if the transaction has not ended since it was seen.
pub(super) struct Ready {
    pub(super) wanted: PendingWrite,
    pub(super) seen: VerificationGuard,
}

impl Node {
    /// Writes something in a transaction, once the partition is part of that.
    pub(super) fn want(&mut self, cx: &mut Cx<'_>, wanted: PendingWrite) {
        let Some(replica) = self.broker.replicas.get(&wanted.partition()) else {
            return wanted.refuse(cx, ErrorCode::UnknownTopicId);
        };
        if let Err(error) = replica.check_epoch(LeaderEpoch::NONE) {
            return wanted.refuse(cx, error);
        }
        if let Some(ready) = self.transactions.want(cx, &self.image, replica, wanted) {
            self.write(cx, ready);
        }
    }

    pub(super) fn write(&mut self, cx: &mut Cx<'_>, Ready { wanted, seen }: Ready) {
        let replicas = &mut self.broker.replicas;
        let Some(replica) = replicas.get_mut(&wanted.partition()) else {
            return wanted.refuse(cx, ErrorCode::UnknownTopicId);
        };
        if replica.log.verification_guard(seen.producer) != seen {
            // The end of its last transaction has come meanwhile, or that of this one.
            return self.want(cx, wanted);
        }
        let to = (wanted.from, wanted.call);
        match wanted.writes {
            Writes::Produce(produce) => replica.produce(cx, to, produce, Some(seen)),
            Writes::Commit(partition, command) => {
                self.groups.submit(cx, replicas, to, partition, (*command, Some(seen)));
            }
        }
    }

    pub(super) fn mark(&mut self, cx: &mut Cx<'_>, from: Address, call: Call, asked: &WriteMarker) {
        let Some(replica) = self.broker.replicas.get_mut(&asked.partition) else {
            return cx.send(from, Message::Produced(call, Err(ErrorCode::UnknownTopicId)));
        };
        let appended = if replica.name.topic.as_str() == CONSUMER_OFFSETS {
            self.groups.end_transaction(cx, replica, asked)
        } else {
            replica.append_marker(cx, asked)
        };
        replica.answer_committed(cx, (from, call), appended);
    }
}

#[derive(Default)]
pub(super) struct Transactions {
    endings: Vec<Ending>,
    asked: BTreeMap<Call, (Ready, MonotonicMs)>,
}

/// A transaction whose markers are being written.
struct Ending {
    shard: ShardId,
    marker: Marker,
    decided: Offset,
    left: Vec<TopicPartition>,
    asked: BTreeMap<Call, (TopicPartition, MonotonicMs)>,
}

impl Transactions {
    /// Finds out whether the partition is part of the transaction: at once where that has records
    /// there already.
    pub(super) fn want(
        &mut self,
        cx: &mut Cx<'_>,
        image: &MetadataImage,
        replica: &Replica,
        wanted: PendingWrite,
    ) -> Option<Ready> {
        let Some(producer) = wanted.producer() else {
            wanted.refuse(cx, ErrorCode::InvalidRecord);
            return None;
        };
        let seen = replica.log.verification_guard(producer);
        let ready = Ready { wanted, seen };
        if seen.is_open || cx.has(Mutation::NobodyAsksForTransactions) {
            return Some(ready);
        }
        let id = ready.wanted.within.id.clone();
        let home = home(image, TRANSACTION_STATE, id.as_str());
        let leader = home.and_then(|home| partition(image, home)?.leader);
        let (Some(home), Some(leader)) = (home, leader) else {
            ready.wanted.refuse(cx, ErrorCode::NotEnoughReplicas);
            return None;
        };
        let add = Add {
            id,
            producer,
            partitions: vec![replica.name.clone()],
            only_asks: ready.wanted.within.only_asks,
        };
        let call = cx.call();
        self.asked.insert(call, (ready, cx.now.monotonic.after(ANSWER_LIMIT)));
        let ask = Message::Transaction(call, home, Box::new(Command::Add(add)));
        cx.send(Address::Node(leader), ask);
        None
    }

    /// Applies a coordinator's response: the write may proceed now, or has to be verified again.
    pub(super) fn told(&mut self, cx: &mut Cx<'_>, call: Call, reply: Reply) -> Option<Ready> {
        let (ready, _) = self.asked.remove(&call)?;
        let error = match reply {
            Reply::Missing(Ok(missing)) if missing.is_empty() => return Some(ready),
            Reply::Missing(Ok(_)) => ErrorCode::TransactionAbortable,
            Reply::Missing(Err(error)) => error,
            _ => ErrorCode::NotEnoughReplicas,
        };
        ready.wanted.refuse(cx, error);
        None
    }

    /// Notes which transactions are to be ended.
    pub(super) fn take(&mut self, events: Vec<ShardEvent<Event>>) {
        for ShardEvent { shard, event, decided } in events {
            if let Event::Ending { marker, partitions } = event {
                let asked = BTreeMap::new();
                self.endings.push(Ending { shard, marker, decided, left: partitions, asked });
            }
        }
    }

    /// Takes the response to a marker.
    pub(super) fn marked(&mut self, call: Call, outcome: Result<(), ErrorCode>) {
        for ending in &mut self.endings {
            let Some((name, _)) = ending.asked.remove(&call) else { continue };
            if outcome.err().is_none_or(Marker::is_late) {
                ending.left.retain(|left| *left != name);
            }
        }
    }

    /// Sends markers to the partitions, and notifies the coordinator once all have theirs.
    pub(super) fn follow(
        &mut self,
        cx: &mut Cx<'_>,
        image: &MetadataImage,
        replicas: &mut Replicas,
        shards: &mut Coordinators<Shard>,
    ) {
        let now = cx.now.monotonic;
        self.asked.retain(|_, (ready, limit)| {
            let waits = *limit > now;
            if !waits {
                ready.wanted.refuse(cx, ErrorCode::NotEnoughReplicas);
            }
            waits
        });
        self.endings.retain(|ending| shards.is_here(ending.shard));
        for ending in &mut self.endings {
            let committed = replicas.get(&ending.shard.partition).map(Replica::high_watermark);
            if committed.is_some_and(|committed| committed >= ending.decided) {
                ending.tell(cx, image);
            }
        }
        for ending in self.endings.extract_if(.., |ending| ending.left.is_empty()) {
            shards.command(cx, replicas, ending.shard, Command::Ended(ending.marker));
        }
    }
}

impl Ending {
    fn tell(&mut self, cx: &mut Cx<'_>, image: &MetadataImage) {
        let now = cx.now.monotonic;
        self.asked.retain(|_, (_, limit)| *limit > now);
        let of = |name: &TopicPartition| {
            let topic = image.topic(name.topic.as_str())?;
            let id = PartitionId { topic: topic.id, index: name.partition };
            Some((id, partition(image, id)?))
        };
        // A deleted partition needs no marker.
        self.left.retain(|name| of(name).is_some());
        for name in &self.left {
            let is_asked = self.asked.values().any(|(asked, _)| asked == name);
            let Some((partition, state)) = of(name).filter(|_| !is_asked) else { continue };
            let Some(leader) = state.leader else { continue };
            let (commits, coordinator_epoch) = (self.marker.commits, self.shard.epoch.0);
            let marker = WriteMarker {
                partition,
                producer: self.marker.producer,
                marker: EndTransactionMarker { commits, coordinator_epoch },
                number: self.decided.0,
                raises_epoch: self.marker.raises_epoch,
                leader_epoch: state.leader_epoch,
            };
            let call = cx.call();
            self.asked.insert(call, (name.clone(), now.after(ANSWER_LIMIT)));
            cx.send(Address::Node(leader), Message::Mark(call, marker));
        }
    }
}
