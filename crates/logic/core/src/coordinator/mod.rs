//! What the state machines of coordinators have in common: groups, transactions and shares.
//!
//! A state machine holds the state of one partition of an internal topic. It decides a command and
//! returns a [`Step`]: records, replies and events. Its [`Runner`] appends the records, passes each
//! to [`StateMachine::replay`], and reports what must be committed before a reply is sent. After a
//! failed append, the machine is dropped and loaded again from its log by [`replay_batch`].
//!
//! **Invariant:** only `replay` and `replay_marker` change durable state (what a restart restores).
//! Only the other methods change timers and waiting requests.
//!
//! No clocks, no randomness, no IO: time and fresh ids come with the calls.

mod append;
mod growth;
mod replay;
mod runner;
mod timers;
mod wire;

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

use crate::error::ErrorCode;
use crate::ids::{Offset, ProducerId, ProducerIdAndEpoch};
use crate::time::{MonotonicMs, Now};

pub use append::ShardLog;
pub use append::batch_bytes;
pub use growth::{Growth, GrowthKind};
pub use replay::{Skipped, replay_batch};
pub use runner::{DecidedReply, Runner};
pub use timers::Timers;
pub use wire::RecordError;
pub use wire::{Reader, Writer, exactly};

/// One type of coordinator, for one partition of its topic.
pub trait StateMachine: fmt::Debug + Sized {
    /// The topic that keeps the records.
    const TOPIC: &'static str;

    /// The limits that it works within.
    type Settings;
    /// A command. Each gets exactly one reply.
    type Command;
    /// The reply to a command.
    type Reply: fmt::Debug;
    /// A record of its log.
    type Record: LogRecord;
    /// An event for logs and metrics, or a task for the owner.
    type Event;

    /// An empty one. Replay its log, then call [`Self::loaded`].
    fn new(settings: Arc<Self::Settings>) -> Self;

    /// The reply to a command that cannot be decided.
    fn unavailable(error: ErrorCode) -> Self::Reply;

    /// The periodic command that removes unused state.
    fn expire_command() -> Self::Command;

    /// Applies one record of the log, at load or just appended. `producer` is set when the record
    /// belongs to a transaction.
    fn replay(&mut self, at: Offset, producer: Option<ProducerId>, record: Self::Record);

    /// Applies the end of a transaction that wrote to this partition.
    fn replay_marker(&mut self, at: Offset, producer: ProducerId, committed: bool);

    /// Activates the state after the whole log has been replayed.
    fn loaded(&mut self, now: Now) -> Step<Self>;

    /// The process was paused, so it has missed heartbeats.
    fn stood_still(&mut self, now: Now) -> Step<Self>;

    /// Decides one command. Its reply, under `to`, may come with a later step.
    fn handle(&mut self, now: Now, to: ReplyTo, command: Self::Command) -> Step<Self>;

    /// Continues a decision that needs the last step's records replayed. Called after each step,
    /// before anything else, until it returns `None`.
    fn proceed(&mut self, _now: Now) -> Option<Step<Self>> {
        None
    }

    /// When [`Self::on_timer`] has to be called next.
    fn next_deadline(&self) -> Option<MonotonicMs>;

    /// Runs the timers that are due.
    fn on_timer(&mut self, now: Now) -> Step<Self>;
}

/// A record in Kafka's own bytes: a key with a type prefix, a value with a version prefix, and no
/// value for a tombstone.
pub trait LogRecord: Sized {
    /// Key and value.
    fn encode(&self) -> (Bytes, Option<Bytes>);

    /// Reads key and value.
    fn decode(key: Option<&[u8]>, value: Option<&[u8]>) -> Result<Decoded<Self>, RecordError>;
}

/// A record as it was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decoded<Record> {
    /// One that the machine knows.
    Known(Record),
    /// One of another type, which is passed over.
    Other(i16),
}

/// Names the request that a reply belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReplyTo(pub u64);

/// The result of a command or a timer.
#[derive(Debug)]
pub struct Step<M: StateMachine> {
    /// To be appended in this order, then given to [`StateMachine::replay`].
    pub records: Vec<M::Record>,
    /// Whose transaction the records belong to, where they do.
    pub transaction: Option<ProducerIdAndEpoch>,
    /// Replies, of this request and of others that waited.
    pub answers: Vec<PendingReply<M::Reply>>,
    /// The events of this step.
    pub events: Vec<M::Event>,
}

impl<M: StateMachine> Default for Step<M> {
    fn default() -> Self {
        Self { records: Vec::new(), transaction: None, answers: Vec::new(), events: Vec::new() }
    }
}

/// A reply and what it waits for.
#[derive(Debug, PartialEq, Eq)]
pub struct PendingReply<Reply> {
    /// The request.
    pub to: ReplyTo,
    /// The reply.
    pub reply: Reply,
    /// What must be committed before it is sent.
    pub wait: Wait,
}

/// What must be committed before a reply is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// Nothing.
    No,
    /// The records of the same step.
    Records,
    /// The log up to and including this record.
    Through(Offset),
}

impl Wait {
    /// Waits for `record`, if there is one.
    #[must_use]
    pub fn through(record: Option<Offset>) -> Self {
        record.map_or(Self::No, Self::Through)
    }
}
