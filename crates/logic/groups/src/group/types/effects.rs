//! The output of one command, timer or follow-up, which the protocols fill in.

use gofka_core::ids::ProducerIdAndEpoch;

use super::record::GroupRecord;
use super::reply::{Event, Reply};

/// A reply and what it waits for.
pub type PendingReply = gofka_core::coordinator::PendingReply<Reply>;

/// The contents of the coordinator's `Step`. That type is generic over the shard, which the
/// protocols do not import, so the shard converts this one.
#[derive(Debug, Default)]
pub(in crate::group) struct Effects {
    /// The records to append and then replay, in this order.
    pub(in crate::group) records: Vec<GroupRecord>,
    /// The producer whose transaction the records belong to, if any.
    pub(in crate::group) transaction: Option<ProducerIdAndEpoch>,
    /// The replies to this request and to others that were waiting.
    pub(in crate::group) answers: Vec<PendingReply>,
    /// The events for logs, metrics and the share coordinators.
    pub(in crate::group) events: Vec<Event>,
}
