//! The commands, replies and events of a transaction shard.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::transaction::{State, Transaction};
use crate::error::ErrorCode;
use crate::ids::{ProducerId, ProducerIdAndEpoch, TopicPartition, TransactionalId};

/// One request to a shard. Each gets exactly one reply.
#[derive(Clone, Debug)]
pub enum Command {
    /// InitProducerId.
    Init(Init),
    /// AddPartitionsToTxn, and AddOffsetsToTxn.
    Add(Add),
    /// The broker has refused this request for lack of memory.
    Refused(Add),
    /// EndTxn.
    End(End),
    /// Every partition has its marker.
    Ended(Marker),
    /// DescribeTransactions, of one id.
    Describe(TransactionalId),
    /// ListTransactions.
    List(ListFilter),
    /// Removes ids that are no longer used.
    Expire,
}

/// A producer begins, and ends what it has left open before.
#[derive(Clone, Debug)]
pub struct Init {
    /// Its name.
    pub id: TransactionalId,
    /// How long its transactions may take.
    pub timeout_ms: i32,
    /// Its previous id and epoch, if it resumes after an error (KIP-360).
    pub current: Option<ProducerIdAndEpoch>,
    /// An unused producer id, after [`Reply::NeedsProducerId`].
    pub fresh: Option<ProducerId>,
}

/// Partitions become part of a transaction.
#[derive(Clone, Debug)]
pub struct Add {
    /// Whose transaction.
    pub id: TransactionalId,
    /// The id and epoch that the producer has sent.
    pub producer: ProducerIdAndEpoch,
    /// The partitions.
    pub partitions: Vec<TopicPartition>,
    /// Only verifies that the partitions are in the transaction, without adding them.
    pub only_asks: bool,
}

/// A transaction is to be committed, or aborted.
#[derive(Clone, Debug)]
pub struct End {
    /// Whose transaction.
    pub id: TransactionalId,
    /// The id and epoch that the producer has sent.
    pub producer: ProducerIdAndEpoch,
    /// Committed, or else aborted.
    pub commits: bool,
    /// The client continues in a new epoch (KIP-890, EndTxn 5).
    pub raises_epoch: bool,
    /// An unused producer id, after [`Reply::NeedsProducerId`].
    pub fresh: Option<ProducerId>,
}

/// The marker that ends a transaction in its partitions' logs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Marker {
    /// Whose transaction.
    pub id: TransactionalId,
    /// The marker's producer. The marker fences its earlier epochs.
    pub producer: ProducerIdAndEpoch,
    /// Committed, or else aborted.
    pub commits: bool,
    /// The producer's next transaction has the marker's epoch, and this one had a lower epoch.
    pub raises_epoch: bool,
}

impl Marker {
    /// Whether a partition that rejects a marker with `error` needs none, because a newer producer
    /// or coordinator ends the transaction.
    pub fn is_late(error: ErrorCode) -> bool {
        matches!(error, ErrorCode::InvalidProducerEpoch | ErrorCode::TransactionCoordinatorFenced)
    }
}

/// Which transactions to list; an empty filter lets all through.
#[derive(Clone, Debug, Default)]
pub struct ListFilter {
    /// Their states.
    pub states: Vec<State>,
    /// Their producers. Flink lists all those of a topic, and all shards share this set.
    pub producers: Arc<BTreeSet<ProducerId>>,
    /// They have been open for longer than this many milliseconds.
    pub open_ms: Option<i64>,
}

/// A line of a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// Whose transaction.
    pub id: TransactionalId,
    /// The producer.
    pub producer: ProducerId,
    /// The state of the transaction.
    pub state: State,
}

/// A reply to one command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// To [`Init`] and [`End`]: the producer's id and epoch from now on.
    Producer(Result<ProducerIdAndEpoch, ErrorCode>),
    /// To the same: repeat the command with an unused producer id.
    NeedsProducerId,
    /// To [`Add`]: the partitions that are not part of the transaction, of those asked for.
    Missing(Result<Vec<TopicPartition>, ErrorCode>),
    /// To a description; `None` if the id is unknown.
    Described(Option<Box<Transaction>>),
    /// To a listing.
    Listed(Vec<Listed>),
    /// To a command without a response of its own.
    Done,
    /// The shard stopped before it could reply.
    Unavailable(ErrorCode),
}

/// Something that has happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The end of a transaction is decided: once the step's records are committed, these partitions
    /// are to get a marker.
    Ending {
        /// What to write.
        marker: Marker,
        /// Where.
        partitions: Vec<TopicPartition>,
    },
    /// A transaction was ended by its producer, or by the next one of its id.
    Decided {
        /// Committed, or else aborted.
        commits: bool,
    },
    /// A transaction took longer than it may, and is aborted.
    TimedOut(TransactionalId),
    /// Ids that were not used for long were forgotten.
    Expired(usize),
}
