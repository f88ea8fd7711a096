//! The messages between processes and clients. A response repeats its request's call number.

use std::fmt;
use std::rc::Rc;

use bytes::Bytes;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{
    BrokerEpoch, LeaderEpoch, NodeId, Offset, PartitionIndex, ProducerIdAndEpoch, TopicId,
    TopicName, TopicPartition, TransactionalId,
};
use gofka_core::record::EndTransactionMarker;
use gofka_core::replica::{self, Append, Following, LeaderResponse, LogSummary, Position};
use gofka_core::time::TimestampMs;
use gofka_core::txn;
use gofka_groups::group::{self, MemberId};
use gofka_groups::share::{self, Acknowledgement, Acquired};
use gofka_raft::rollback::{Due, RollbackReport};
use gofka_raft::{
    AlterPartitions, BrokerHeartbeat, BrokerHeartbeatResult, BrokerRegistration, ConfigAlteration,
    CreatedTopic, LogComparison, MetadataImage, NewTopic, PartitionState, ProducerIdBlock,
    Reassignment, TieringChange, TopicRef,
};
use gofka_storage::AbortedTransaction;

use crate::quorum;

/// A partition, distinct from one of an earlier topic with the same name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct PartitionId {
    /// Its topic.
    pub topic: TopicId,
    /// Which one of it.
    pub index: PartitionIndex,
}

impl fmt::Display for PartitionId {
    /// Topics have small numbers for ids here.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "t{}-{}", self.topic.0.as_u128(), self.index)
    }
}

/// A sender or receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Address {
    /// The internal or the client port of a node.
    Node(NodeId),
    /// A client, by its number.
    Client(u32),
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(id) => write!(f, "node {id}"),
            Self::Client(number) => write!(f, "client {number}"),
        }
    }
}

/// The number of a request, unique for its asker.
pub(crate) type Call = u64;

#[derive(Clone, Debug)]
pub(crate) enum Message {
    Quorum(quorum::Message),
    /// What a member has seen of the voters. To the only voter, also all that it has stored.
    RollbackReport(Rc<(RollbackReport, Option<quorum::Stored>)>),
    /// Asks a broker for its logs of partitions that have no leader in these epochs.
    Summarize(Call, Vec<(PartitionId, LeaderEpoch)>),
    Summaries(Call, Vec<(PartitionId, LogSummary)>),
    /// To any node; one that does not lead the quorum sends it on.
    Request(Call, Request),
    Response(Call, Reply),
    /// A follower's fetch.
    Fetch(Call, Fetch),
    Fetched(Call, Fetched),
    /// A message of the subscription that its follower has given this number.
    Streamed(Call, PartitionId, Streamed),
    Produce(Call, Produce),
    Produced(Call, Result<Produced, ErrorCode>),
    /// A consumer's fetch.
    Read(Call, Read),
    Records(Call, Result<Readable, ErrorCode>),
    /// Asks for the offset of an end, or of a time.
    Find(Call, Find),
    Found(Call, Result<Found, ErrorCode>),
    /// Asks for the metadata that a node has.
    Look,
    Metadata(Rc<MetadataImage>),
    /// To the coordinator of groups that leads this partition.
    Group(Call, PartitionId, Box<group::Command>),
    /// The same for a commit in a transaction.
    GroupWithin(Call, PartitionId, InTransaction, Box<group::Command>),
    GroupReply(Call, group::Reply),
    /// To the coordinator of transactions that leads this partition.
    Transaction(Call, PartitionId, Box<txn::Command>),
    TransactionReply(Call, txn::Reply),
    /// The end of a transaction, for the leader of a partition. The response is that of a produce.
    Mark(Call, WriteMarker),
    /// To the share coordinator that leads this partition.
    ShareState(Call, PartitionId, Box<share::Command>),
    ShareStateReply(Call, share::Reply),
    /// A member of the share group asks for records.
    Acquire(Call, PartitionId, MemberId),
    Acquired(Call, Result<Delivery, ErrorCode>),
    /// It acknowledges each of them.
    Acknowledge(Call, PartitionId, MemberId, Vec<Acknowledgement>),
    Acknowledged(Call, Result<(), ErrorCode>),
    /// A request of this client to the schema registry. A node forwards it to the leader.
    Schemas(Call, Address, Box<gofka_registry::Request>),
    /// `None` if the client must try again.
    SchemasReply(Call, Option<gofka_registry::Response>),
    /// From the registry's shard to its own node: whether a response may be sent.
    SchemasCommitted(Call, bool),
}

impl Message {
    /// Whether it may be duplicated, as by a retry. No client retries a request that would take
    /// effect twice, or duplicates a response that redirects it to another node.
    pub(crate) fn may_double(&self) -> bool {
        !matches!(
            self,
            Self::Request(..) | Self::Response(..) | Self::Group(..) | Self::Transaction(..)
        )
    }
}

/// A request to the active controller.
#[derive(Clone, Debug)]
pub(crate) enum Request {
    /// The response has the end offset of the metadata.
    Nothing,
    Register(BrokerRegistration),
    Heartbeat(BrokerHeartbeat),
    AlterPartitions(AlterPartitions),
    ProducerIds(NodeId),
    CreateTopic(NewTopic),
    DeleteTopic(TopicRef),
    AlterConfig(ConfigAlteration),
    Reassign(Reassignment),
    ElectPreferred(TopicPartition),
    ElectByLogs(Vec<LogComparison>, Due),
    ChangeTiering(TieringChange),
}

/// A response of the active controller.
#[derive(Clone, Debug)]
pub(crate) enum Response {
    Registered(Result<BrokerEpoch, ApiError>),
    Alive(Result<BrokerHeartbeatResult, ApiError>),
    Altered(Result<Vec<Result<PartitionState, ApiError>>, ApiError>),
    ProducerIds(ProducerIdBlock),
    Created(Result<CreatedTopic, ApiError>),
    Deleted(Result<(TopicName, TopicId), ApiError>),
    /// Done or rejected; the caller does not care which.
    Done,
}

/// The outcome of a request to the controller.
#[derive(Clone, Debug)]
pub(crate) enum Reply {
    /// It was decided; the response reflects the metadata up to this offset.
    Decided(Box<Response>, Offset),
    /// Not here. To a client: it is not known whether it was done.
    Elsewhere,
}

/// What a follower asks its leader for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fetch {
    pub(crate) partition: PartitionId,
    pub(crate) replica: NodeId,
    pub(crate) broker_epoch: BrokerEpoch,
    pub(crate) leader_epoch: LeaderEpoch,
    pub(crate) position: Position,
    pub(crate) log_start: Offset,
    /// The high watermark that the follower knows. A newer one triggers a response.
    pub(crate) high_watermark: Offset,
}

impl Fetch {
    pub(crate) fn refused(&self, call: Call, error: ErrorCode, log_start: Offset) -> Message {
        let high_watermark = Offset::NONE;
        let answer = LeaderResponse { error, diverging: None, high_watermark, log_start };
        let partition = self.partition;
        Message::Fetched(call, Fetched { partition, answer, records: Bytes::new() })
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Fetched {
    pub(crate) partition: PartitionId,
    pub(crate) answer: LeaderResponse,
    pub(crate) records: Bytes,
}

/// The messages of a replication stream.
#[derive(Clone, Debug)]
pub(crate) enum Streamed {
    Subscribe(BrokerEpoch, Following),
    Append(Append, Bytes),
    /// With the bytes of all records that have arrived.
    Acknowledge(replica::Acknowledgement, u64),
    /// From either side.
    End,
}

#[derive(Clone, Debug)]
pub(crate) struct Produce {
    pub(crate) partition: PartitionId,
    pub(crate) records: Bytes,
    /// The transaction of the records.
    pub(crate) within: Option<InTransaction>,
}

/// A transaction that something is written in.
#[derive(Clone, Debug)]
pub(crate) struct InTransaction {
    pub(crate) id: TransactionalId,
    /// The client adds partitions itself: the leader only asks whether it has.
    pub(crate) only_asks: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct WriteMarker {
    pub(crate) partition: PartitionId,
    pub(crate) producer: ProducerIdAndEpoch,
    pub(crate) marker: EndTransactionMarker,
    pub(crate) number: i64,
    pub(crate) raises_epoch: bool,
    pub(crate) leader_epoch: LeaderEpoch,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Produced {
    pub(crate) first: Offset,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Read {
    pub(crate) partition: PartitionId,
    pub(crate) from: Offset,
    /// The epoch that the client believes in.
    pub(crate) leader_epoch: LeaderEpoch,
    /// Nothing of a transaction that is open.
    pub(crate) committed: bool,
}

/// The offset that a client looks up in a partition.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) enum OffsetQuery {
    Earliest,
    Latest,
    /// The first record of this time, or of a later one.
    Time(TimestampMs),
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Find {
    pub(crate) partition: PartitionId,
    pub(crate) sought: OffsetQuery,
    pub(crate) leader_epoch: LeaderEpoch,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Found {
    pub(crate) offset: Option<Offset>,
    pub(crate) high_watermark: Offset,
}

#[derive(Clone, Debug)]
pub(crate) struct Readable {
    pub(crate) records: Bytes,
    pub(crate) high_watermark: Offset,
    /// For `read_committed` consumers: the aborted transactions among the records.
    pub(crate) aborted: Vec<AbortedTransaction>,
}

/// What a member of the share group gets.
#[derive(Clone, Debug)]
pub(crate) struct Delivery {
    pub(crate) ranges: Vec<Acquired>,
    /// The group is done with all of the partition.
    pub(crate) is_at_end: bool,
}
