//! The events of a world. The invariants see nothing else.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::rc::Rc;

use bytes::Bytes;
use gofka_core::ids::{LeaderEpoch, NodeId, Offset, ProducerEpoch, ProducerId};
use gofka_core::record::{Batch, records};
use gofka_core::time::{MonotonicMs, TimestampMs};
use gofka_groups::group::streams::Tasks;
use gofka_raft::MetadataImage;
use gofka_raft::record::MetadataRecord;

use crate::messages::{OffsetQuery, PartitionId};
use crate::schemas::{SchemaRequest, SchemaResponse};
use crate::store_fact::StoreFact;

/// The value of a record. Each is written once, in one record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Value {
    /// The client.
    pub client: u32,
    /// Which of its records, in the order in which it sends them.
    pub number: u32,
}

impl Value {
    /// As bytes in a record.
    pub(crate) fn to_bytes(self) -> [u8; 8] {
        ((u64::from(self.client) << 32) | u64::from(self.number)).to_be_bytes()
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let both = u64::from_be_bytes(bytes.try_into().ok()?);
        Some(Self { client: (both >> 32) as u32, number: both as u32 })
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.client, self.number)
    }
}

/// One batch in a log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Written {
    /// Offset of its first record.
    pub first: Offset,
    /// Offset of its last record.
    pub last: Offset,
    /// The leader epoch that it was written in.
    pub epoch: LeaderEpoch,
    /// The digest of all its bytes in the log.
    pub digest: u64,
    /// Its producer.
    pub producer: (ProducerId, ProducerEpoch),
    /// Of each of its records.
    pub timestamp: TimestampMs,
    /// The values that clients wrote; empty if a broker wrote the batch.
    pub values: Vec<Value>,
}

impl Written {
    /// What is known of `batch`.
    pub(crate) fn of(batch: &Batch) -> Self {
        let header = &batch.header;
        let mut hasher = DefaultHasher::new();
        batch.to_bytes().hash(&mut hasher);
        let records = records(batch, 1 << 20).unwrap_or_default();
        let value = |record: &gofka_core::record::Record| Value::from_bytes(record.value.as_ref()?);
        Self {
            first: header.base_offset,
            last: header.last_offset(),
            epoch: header.leader_epoch,
            digest: hasher.finish(),
            producer: (header.producer_id, header.producer_epoch),
            timestamp: header.max_timestamp,
            values: records.iter().filter_map(value).collect(),
        }
    }
}

/// The contents of a log before and after compaction.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Kept {
    /// Nothing from here on may have changed.
    pub(crate) up_to: Offset,
    pub(crate) before: Table,
    pub(crate) after: Table,
}

/// The last committed value of each key, and all batches that are not to be touched.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Table {
    pub(crate) latest: BTreeMap<Bytes, (Offset, Option<Bytes>)>,
    pub(crate) untouched: Vec<Written>,
}

/// The metadata after one more entry of its log.
#[derive(Clone, Debug)]
pub(crate) struct Metadata {
    pub(crate) image: Rc<MetadataImage>,
    /// What that entry has changed.
    pub(crate) records: Rc<[MetadataRecord]>,
}

impl Hash for Metadata {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.image.offset.hash(state);
    }
}

/// The creation or deletion of a topic with one of a few names.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct Change {
    /// The name.
    pub(crate) name: u8,
    /// Created, or else deleted.
    pub(crate) makes: bool,
}

/// The response that a client got for a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Outcome {
    /// It was done.
    Done,
    /// There was nothing to do.
    WasSo,
    /// It was not done.
    Refused,
    /// Nothing.
    Unknown,
}

/// A partition under one of its leaders.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Term {
    pub(crate) partition: PartitionId,
    pub(crate) epoch: LeaderEpoch,
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in epoch {}", self.partition, self.epoch)
    }
}

/// How a process ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum End {
    /// It was asked to, and has closed its logs.
    Closed,
    /// It was killed. What it wrote is there.
    Killed,
    /// With its machine, which has lost what was not synced.
    PowerLost,
    /// It had ended, and now its disk has lost records.
    Damaged,
}

/// Something that has happened.
#[derive(Clone, Debug, Hash)]
pub(crate) enum Fact {
    /// A process has begun, on the disk that the last one has left.
    Began { node: NodeId },
    /// A process has ended.
    Ended { node: NodeId, how: End },
    /// The nemesis has done something, or undone it.
    Fault(String),
    /// A firewall begins to reject all packets between a node and the others; `None` when it ends.
    Rejects(Option<NodeId>),
    /// The nodes that have started after an outage have had their time.
    Deadline { expects_leaders: bool },
    /// A broker has checked its lease, which is valid.
    HoldsLease { node: NodeId },
    /// A node was elected to lead the metadata quorum.
    Elected { node: NodeId, term: u64 },
    /// A node responds to a client; the metadata with the result ends at `end`.
    Told { node: NodeId, end: Offset },
    /// A node has applied an entry of the metadata log.
    Applied { node: NodeId, index: usize, term: u64, metadata: Metadata },
    /// A log was opened, with all that is in it.
    Opened { node: NodeId, partition: PartitionId, start: Offset, batches: Vec<Written> },
    /// Batches were appended, by the partition's leader or by a follower.
    Appended { node: NodeId, partition: PartitionId, leads: bool, batches: Vec<Written> },
    /// The end of a log was cut off.
    Cut { node: NodeId, partition: PartitionId, end: Offset },
    /// A log was removed, with its topic or because its partition has moved away.
    Removed { node: NodeId, partition: PartitionId },
    /// A log was synced: everything below `safe` is on the disk.
    Synced { node: NodeId, partition: PartitionId, safe: Offset },
    /// In `fsync` mode, a follower on a stream acknowledges the records before `offset`.
    FollowerAcknowledges { node: NodeId, partition: PartitionId, offset: Offset, synced: Offset },
    /// A node has begun to lead a partition, with a log that ends at `end`.
    Leads { node: NodeId, partition: PartitionId, epoch: LeaderEpoch, end: Offset },
    /// A high watermark has risen, and what is stable below it. With the in-sync replicas where the
    /// node leads, else without.
    Committed {
        node: NodeId,
        partition: PartitionId,
        epoch: LeaderEpoch,
        to: Offset,
        stable: Offset,
        isr: Vec<NodeId>,
    },
    /// A high watermark has risen above records from after a switch to `fsync`. The node learned of
    /// that from metadata that ends at `known`. `isr` is empty unless the node leads.
    CommitsAfterSwitch { partition: PartitionId, known: Offset, to: Offset, isr: Vec<NodeId> },
    /// The balancer has a report from the node whose disk is `full`, and has decided on its moves.
    TargetsChecked { full: NodeId, metadata: Metadata },
    /// A producer was given an id.
    Identified { client: u32, id: ProducerId },
    /// A producer has sent a record for the first time.
    Sent { partition: PartitionId, value: Value },
    /// A producer was told that a record is committed.
    Acknowledged { partition: PartitionId, value: Value, offset: Offset, timestamp: TimestampMs },
    /// A producer does not try any more to send a record; it may have got through.
    GivenUp { partition: PartitionId, value: Value },
    /// A client has requested the creation or deletion of a topic.
    Changes { call: u64, change: Change },
    /// The outcome, as far as the client knows.
    Changed { call: u64, outcome: Outcome },
    /// A member of a group was given partitions.
    Owns { client: u32, generation: i32, partitions: Vec<PartitionId> },
    /// A thread of Kafka Streams has these tasks open by now, and believes in this member epoch:
    /// 0 once it knows that it is no member.
    Holds { client: u32, process: u32, epoch: i32, tasks: Tasks },
    /// A member looks up what its group has committed.
    LooksUp { client: u32 },
    /// A member begins to read where its group has got to.
    Resumes { client: u32, partition: PartitionId, offset: Offset },
    /// A member is about to commit offsets, in the generation that it believes in.
    Commits { client: u32, generation: i32, offsets: Vec<(PartitionId, Offset)> },
    /// A member was told that the offsets are committed.
    HasCommitted { client: u32 },
    /// A client requests an offset of a partition, and stops waiting for an earlier response.
    Seeks { client: u32, partition: PartitionId },
    /// It was told the offset, if there is one up to the high watermark.
    Found {
        client: u32,
        partition: PartitionId,
        sought: OffsetQuery,
        offset: Option<Offset>,
        high_watermark: Offset,
    },
    /// A program is about to write the copy of a record, as a part of a transaction.
    Copies { transaction: u64, value: Value, of: (PartitionId, Offset) },
    /// It asks for that to be committed, or aborted.
    Ends { client: u32, transaction: u64, commits: bool },
    /// It was told that it is.
    HasEnded { transaction: u64, commits: bool },
    /// A consumer was shown what is committed of some more of a partition.
    ReadCommitted { client: u32, partition: PartitionId, values: Vec<Value> },
    /// A leader has locked records for a member of a share group, by its own clock.
    Locks { term: Term, offsets: Range<Offset>, lasts: Range<MonotonicMs> },
    /// It has applied the member's acknowledgement of one of them.
    Unlocks { term: Term, offset: Offset, accepts: bool },
    /// It tells the member that these are accepted or rejected permanently.
    DoneWith { term: Term, offsets: Vec<Offset> },
    /// The dead-letter topic has acknowledged the letters about these.
    DeadLetters { partition: PartitionId, offsets: Vec<Offset> },
    /// A client sends a request to the schema registry, and ignores responses to earlier ones.
    AsksRegistry { client: u32, request: SchemaRequest },
    /// It has received the response.
    RegistryResponded { client: u32, response: SchemaResponse },
    /// A log was compacted.
    Compacted { node: NodeId, partition: PartitionId, kept: Rc<Kept>, batches: Vec<Written> },
    /// A consumer has read records from `from` on, and was told the high watermark.
    Read {
        client: u32,
        partition: PartitionId,
        from: Offset,
        batches: Vec<Written>,
        high_watermark: Offset,
    },
    /// Something has happened in tiered storage.
    Store(StoreFact),
}

impl fmt::Display for Fact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Began { node } => write!(f, "node {node} begins"),
            Self::Ended { node, how } => write!(f, "node {node} ends: {how:?}"),
            Self::Fault(what) => write!(f, "** {what}"),
            Self::Deadline { expects_leaders } => {
                write!(f, "** the partitions must have leaders by now: {expects_leaders}")
            }
            Self::Rejects(node) => write!(f, "** a firewall rejects the packets of {node:?}"),
            Self::HoldsLease { node } => write!(f, "node {node} holds its lease"),
            Self::Elected { node, term } => write!(f, "node {node} is elected in term {term}"),
            Self::Told { node, end } => write!(f, "node {node} tells of a change before {end}"),
            Self::Applied { node, index, term, metadata } => {
                let records = &metadata.records;
                write!(f, "node {node} applies entry {index} of term {term}: {records:?}")
            }
            Self::Opened { node, partition, start, batches } => {
                write!(f, "node {node} opens {partition} from {start}{}", Span(batches))
            }
            Self::Appended { node, partition, leads, batches } => {
                let how = if *leads { "writes" } else { "copies" };
                write!(f, "node {node} {how} {partition}{}", Span(batches))
            }
            Self::Cut { node, partition, end } => {
                write!(f, "node {node} cuts {partition} back to {end}")
            }
            Self::Removed { node, partition } => write!(f, "node {node} removes {partition}"),
            Self::Synced { node, partition, safe } => {
                write!(f, "node {node} has synced {partition} to {safe}")
            }
            Self::FollowerAcknowledges { node, partition, offset, .. } => {
                write!(f, "node {node} acknowledges {partition} to {offset}")
            }
            Self::Leads { node, partition, epoch, end } => {
                write!(f, "node {node} leads {partition} in epoch {epoch} from {end}")
            }
            Self::Committed { node, partition, epoch, to, isr, .. } => {
                write!(f, "node {node} has {partition} committed to {to} in epoch {epoch}")?;
                if isr.is_empty() { Ok(()) } else { write!(f, " by {isr:?}") }
            }
            Self::CommitsAfterSwitch { partition, to, .. } => {
                write!(f, "{partition} must be synced to {to}")
            }
            Self::TargetsChecked { full, .. } => write!(f, "the disk of node {full} is checked"),
            Self::Compacted { node, partition, batches, .. } => {
                write!(f, "node {node} compacts {partition}{}", Span(batches))
            }
            Self::Locks { term, offsets, .. } => {
                write!(f, "{}..{} of {term} are locked", offsets.start, offsets.end)
            }
            Self::Unlocks { term, offset, accepts } => {
                write!(f, "{offset} of {term} is unlocked, accepted: {accepts}")
            }
            Self::DoneWith { term, offsets } => write!(f, "{offsets:?} of {term} are done with"),
            Self::DeadLetters { partition, offsets } => {
                write!(f, "{offsets:?} of {partition} have dead letters")
            }
            Self::Store(fact) => fmt::Display::fmt(fact, f),
            _ => self.write_of_client(f),
        }
    }
}

impl Fact {
    fn write_of_client(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Identified { client, id } => write!(f, "client {client} gets producer id {id}"),
            Self::Sent { partition, value } => write!(f, "{value} is sent to {partition}"),
            Self::Acknowledged { partition, value, offset, .. } => {
                write!(f, "{value} is acknowledged at {offset} of {partition}")
            }
            Self::GivenUp { partition, value } => write!(f, "{value} to {partition} is given up"),
            Self::Changes { call, change } => write!(f, "request {call}: {change:?}"),
            Self::Changed { call, outcome } => write!(f, "request {call}: {outcome:?}"),
            Self::Owns { client, generation, partitions } => {
                write!(f, "client {client} owns {partitions:?} in generation {generation}")
            }
            Self::Holds { client, process, epoch, tasks } => {
                write!(f, "client {client} of process {process} holds in epoch {epoch}:")?;
                tasks.iter().try_for_each(|(role, task)| {
                    write!(f, " {role:?} {}_{}", task.subtopology, task.partition)
                })
            }
            Self::LooksUp { client } => write!(f, "client {client} looks up where to begin"),
            Self::Resumes { client, partition, offset } => {
                write!(f, "client {client} resumes {partition} at {offset}")
            }
            Self::Commits { client, generation, offsets } => {
                write!(f, "client {client} commits {offsets:?} in generation {generation}")
            }
            Self::HasCommitted { client } => write!(f, "client {client} has committed"),
            Self::Seeks { client, partition } => {
                write!(f, "client {client} looks for an offset of {partition}")
            }
            Self::Found { client, partition, sought, offset, high_watermark } => {
                write!(f, "client {client} finds {sought:?} at {offset:?} of {partition}")?;
                write!(f, " of {high_watermark}")
            }
            Self::Copies { transaction, value, of: (partition, offset) } => {
                write!(f, "{value} copies {offset} of {partition} in transaction {transaction}")
            }
            Self::Ends { client, transaction, commits } => {
                write!(f, "client {client} ends transaction {transaction}, commits: {commits}")
            }
            Self::HasEnded { transaction, commits } => {
                write!(f, "transaction {transaction} has ended, committed: {commits}")
            }
            Self::ReadCommitted { client, partition, values } => {
                write!(f, "client {client} reads {} values of {partition}", values.len())
            }
            Self::Read { client, partition, from, batches, high_watermark } => {
                write!(f, "client {client} reads {partition} from {from}{}", Span(batches))?;
                write!(f, " of {high_watermark}")
            }
            Self::AsksRegistry { client, request } => write!(f, "client {client}: {request:?}"),
            Self::RegistryResponded { client, response } => {
                write!(f, "client {client} is told {response:?}")
            }
            _ => Ok(()),
        }
    }
}

/// Batches in a few words.
struct Span<'a>(&'a [Written]);

impl fmt::Display for Span<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Some(first), Some(last)) = (self.0.first(), self.0.last()) else { return Ok(()) };
        write!(f, ", {}..={} of epoch {}", first.first, last.last, last.epoch)
    }
}
