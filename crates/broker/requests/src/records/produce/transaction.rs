//! Checks, before a transactional produce appends, that its partitions are part of the transaction
//! (KIP-890).
//!
//! From version 12 on, the broker adds the partitions. In earlier versions the client adds them,
//! and the broker verifies that. The coordinator is asked once per transaction and partition: a
//! partition that has records of the transaction is part of it.

use std::collections::HashMap;
use std::sync::Arc;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{PartitionIndex, ProducerIdAndEpoch, Sequence, TopicPartition};
use gofka_core::record::{BatchHeader, BatchRejection};
use gofka_core::txn::Add;
use gofka_replicas::partition::{Partition, PartitionMap};
use gofka_storage::VerificationGuard;
use kafka_protocol::messages::ProduceRequest;

use super::find_topic;
use crate::RequestContext;
use crate::txn_wire::{Writing, transactional_id};

const WRITING: Writing = Writing { added_since: 12, again: ErrorCode::NotEnoughReplicas };

/// Whether the client may write the request's transactional records, if there are any.
pub(super) fn is_allowed(context: &RequestContext, request: &ProduceRequest) -> bool {
    let Some(id) = &request.transactional_id else { return true };
    if context.may(Operation::Write, ResourceType::TransactionalId, id.as_str()) {
        return true;
    }
    let partitions = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
    let batches = partitions.filter_map(|data| data.records.as_deref());
    let mut headers = batches.filter_map(|batch| BatchHeader::parse(batch).ok());
    !headers.any(|header| header.attributes.is_transactional())
}

/// For each partition with transactional records: its verification guard, or why the records must
/// not be appended.
#[derive(Debug, Default)]
pub(super) struct InTransaction(HashMap<TopicPartition, Result<VerificationGuard, ErrorCode>>);

impl InTransaction {
    /// Asks the transaction coordinator if necessary.
    pub(super) async fn find(
        context: &RequestContext,
        map: &PartitionMap,
        request: &ProduceRequest,
    ) -> Self {
        let mut found = Self::default();
        let mut owner = None;
        let mut new = Vec::new();
        for (partition, header) in transactional(context, map, request) {
            let producer = header.producer();
            let its = *owner.get_or_insert(producer) == producer;
            let seen = if its {
                see(partition, producer)
            } else {
                Err(ErrorCode::InvalidProducerIdMapping)
            };
            if seen.is_ok_and(|seen| !seen.is_open) {
                partition.log().expect_in_transaction(producer, first_expected(context, &header));
                new.push(partition);
            }
            found.0.insert(partition.name().clone(), seen);
        }
        let (Some(id), Some(producer)) = (&request.transactional_id, owner) else { return found };
        if new.is_empty() {
            return found;
        }
        let add = Add {
            id: transactional_id(id),
            producer,
            partitions: new.iter().map(|partition| partition.name().clone()).collect(),
            only_asks: WRITING.only_asks(context.api_version),
        };
        let see = || -> Vec<VerificationGuard> {
            new.iter().map(|partition| partition.log().verification_guard(producer)).collect()
        };
        let (seen, excluded) = tokio::select! {
            biased;
            included = context.broker.transactions.include(add, see) => included,
            () = new[0].outdated() => {
                for partition in &new {
                    found.0.insert(partition.name().clone(), Err(ErrorCode::NotLeaderOrFollower));
                }
                return found;
            }
        };
        for (partition, seen) in new.iter().zip(seen) {
            let name = partition.name();
            let outcome = match excluded.get(name) {
                Some(error) => Err(WRITING.translated(context, *error)),
                None => Ok(seen),
            };
            // A partition that is named twice may have been refused already.
            if let Some(found) = found.0.get_mut(name).filter(|found| found.is_ok()) {
                *found = outcome;
            }
        }
        found
    }

    /// The result for a partition; `None` if the request has no transactional records for it.
    pub(super) fn look(
        &self,
        name: &TopicPartition,
    ) -> Option<Result<VerificationGuard, ErrorCode>> {
        self.0.get(name).copied()
    }
}

/// The first sequence expected from a producer that the partition does not know: 0 if every
/// transaction end bumps the epoch. Older clients continue their sequence, and the partition may
/// have forgotten their state.
fn first_expected(context: &RequestContext, header: &BatchHeader) -> Sequence {
    if WRITING.only_asks(context.api_version) { header.base_sequence } else { Sequence(0) }
}

/// The state of the producer's transaction in `partition`. Fails if this broker is not the leader
/// yet and the transaction is not open there: the broker may be the leader by the time of the
/// append, and the coordinator would not have been told.
fn see(
    partition: &Partition,
    producer: ProducerIdAndEpoch,
) -> Result<VerificationGuard, ErrorCode> {
    if partition.is_suspended() || partition.may_be_outdated() {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    let seen = partition.log().verification_guard(producer);
    let is_known = seen.is_open || partition.leads();
    if is_known { Ok(seen) } else { Err(ErrorCode::NotLeaderOrFollower) }
}

/// The partitions that get a transactional batch, with its header. Skips topics that the client may
/// not write to.
fn transactional<'a>(
    context: &'a RequestContext,
    map: &'a PartitionMap,
    request: &'a ProduceRequest,
) -> impl Iterator<Item = (&'a Arc<Partition>, BatchHeader)> {
    let may_write = move |topic: &str| context.may(Operation::Write, ResourceType::Topic, topic);
    let topics = request.topic_data.iter().filter_map(move |topic| {
        let entry = find_topic(context.api_version, map, topic, &may_write);
        Some((entry.ok()?, &topic.partition_data))
    });
    topics.flat_map(|(topic, partitions)| {
        partitions.iter().filter_map(move |data| {
            let header = BatchHeader::parse(data.records.as_deref()?).ok()?;
            let partition = topic.get(PartitionIndex(data.index)).ok()?;
            header.attributes.is_transactional().then_some((partition, header))
        })
    })
}

/// Why a batch of the transaction is not appended.
pub(super) fn rejection(error: ErrorCode) -> BatchRejection {
    let message = match error {
        ErrorCode::InvalidTxnState | ErrorCode::TransactionAbortable => {
            "the partition is not part of the transaction"
        }
        ErrorCode::InvalidProducerIdMapping => {
            "the producer id does not belong to the transactional id"
        }
        ErrorCode::NotEnoughReplicas => {
            "the transaction coordinator could not verify that the partition is part of the \
             transaction"
        }
        _ => "",
    };
    BatchRejection::new(error, message)
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::{NodeId, ProducerEpoch, ProducerId};
    use gofka_replicas::partition::testing::Fixture;

    use super::*;

    #[tokio::test]
    async fn a_broker_that_leads_only_at_append_time_refuses_transactional_records() {
        let producer = ProducerIdAndEpoch { id: ProducerId(7), epoch: ProducerEpoch(0) };
        let mut fixture = Fixture::with_topic(1).await;
        assert!(see(&fixture.partition(0), producer).is_ok());
        fixture.change(0, |partition| partition.leader = Some(NodeId(9))).await;
        let refused = see(&fixture.partition(0), producer).unwrap_err();
        assert_eq!(refused, ErrorCode::NotLeaderOrFollower);
    }
}
