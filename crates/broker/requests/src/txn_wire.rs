//! Code shared by the transaction APIs: conversions from wire types, and calls to the transaction
//! coordinator.
//!
//! Called by the transaction handlers.

use gofka_core::error::ErrorCode;
use gofka_core::ids::{
    PartitionIndex, ProducerEpoch, ProducerId, ProducerIdAndEpoch, TopicPartition, TransactionalId,
};
use gofka_core::txn::{Command, Reply};
use gofka_node::log;
use kafka_protocol::messages;

use crate::RequestContext;

pub fn transactional_id(id: &messages::TransactionalId) -> TransactionalId {
    TransactionalId::new(id.as_str())
}

pub fn producer(id: messages::ProducerId, epoch: i16) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch { id: ProducerId(id.0), epoch: ProducerEpoch(epoch) }
}

/// Truncates an overlong topic name so that it is still too long, because the name is compared and
/// hashed for each partition. Responses use the name from the request.
pub fn bounded(topic: &str) -> &str {
    let beyond = topic.char_indices().find(|(at, _)| *at > gofka_core::topic_name::LENGTH_MAX);
    beyond.map_or(topic, |(at, _)| &topic[..at])
}

/// The partitions `indexes` of a topic, whose name is [`bounded`].
pub fn partitions(topic: &str, indexes: &[i32]) -> impl Iterator<Item = TopicPartition> {
    let topic = gofka_core::ids::TopicName::new(bounded(topic));
    let name = move |index: &i32| TopicPartition {
        topic: topic.clone(),
        partition: PartitionIndex(*index),
    };
    indexes.iter().map(name)
}

/// The version-dependent behaviour of an API that writes in transactions (KIP-890).
pub struct Writing {
    /// From this version on, the broker adds partitions to the transaction; before, it verifies.
    pub added_since: i16,
    /// An error that makes all clients retry the same request on the same broker.
    pub again: ErrorCode,
}

impl Writing {
    pub fn only_asks(&self, version: i16) -> bool {
        version < self.added_since
    }

    /// Maps the reason why a partition is not in the transaction to an error that the client knows.
    pub fn translated(&self, context: &RequestContext, error: ErrorCode) -> ErrorCode {
        match error {
            ErrorCode::ConcurrentTransactions if !self.only_asks(context.api_version) => error,
            // It is unknown whether the partition is in the transaction.
            ErrorCode::ConcurrentTransactions
            | ErrorCode::NetworkException
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::NotCoordinator
            | ErrorCode::OperationNotAttempted => self.again,
            ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
            error => context.known(error),
        }
    }
}

/// Asks the local coordinator of `id` for the producer id and epoch to use from now on. `command`
/// receives an unused producer id if it needs one.
pub async fn ask_for_producer(
    context: &RequestContext,
    id: &TransactionalId,
    command: impl Fn(Option<ProducerId>) -> Command,
) -> Result<ProducerIdAndEpoch, ErrorCode> {
    let broker = &context.broker;
    let mut fresh = None;
    loop {
        let command = command(fresh);
        let pending = broker.transactions.submit(id.as_str(), broker.clock.now(), command);
        match pending.reply().await {
            Reply::Producer(producer) => return producer,
            Reply::NeedsProducerId if fresh.is_none() => {
                fresh = Some(broker.producer_ids.next().await?);
            }
            other => return Err(unavailable(&other)),
        }
    }
}

/// The error for a reply of the wrong type for its command: the shard was unavailable.
pub fn unavailable(reply: &Reply) -> ErrorCode {
    match reply {
        Reply::Unavailable(error) => *error,
        other => {
            log::error!(
                reply = ?other,
                "internal error: the transaction coordinator returned the wrong type of response"
            );
            ErrorCode::UnknownServerError
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_that_are_too_long_are_cut_and_they_stay_too_long() {
        for (letter, count, bytes) in [("a", 249, 249), ("a", 1 << 20, 250), ("€", 1000, 252)] {
            let name = partitions(&letter.repeat(count), &[0]).next().unwrap();
            assert_eq!(name.topic.as_str().len(), bytes);
        }
    }
}
