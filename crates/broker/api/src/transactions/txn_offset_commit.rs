//! TxnOffsetCommit (28), versions 0-6: commits a group's offsets in a transaction (KIP-98).
//!
//! Behaviour: like OffsetCommit, but the offsets take effect when the transaction commits. The
//! group's partition of `__consumer_offsets` must be part of the transaction: from version 5 on the
//! broker adds it; in earlier versions the broker only verifies this (KIP-890).
//!
//! ACLs: Write on the transactional id, then Read on the group, and on each topic; only
//! unauthorized topics fail.
//!
//! Version notes: 2 adds the leader epoch; 3 the member and its generation (KIP-447), flexible; 4
//! TRANSACTION_ABORTABLE (KIP-890); 6 topic ids, GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH.

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_core::ids::PartitionIndex;
use gofka_core::txn::Add;
use gofka_groups::group::command::{ByTopic, Commit, MemberOf, OffsetToCommit};
use gofka_groups::group::{Command, Generation};
use gofka_requests::txn_wire::{Writing, producer, transactional_id};
use gofka_requests::{Api, Outcome, Reply, RequestContext, States};
use gofka_storage::VerificationGuard;
use gofka_wire::messages::offset_commit::ResponsePartition;
use gofka_wire::messages::txn_offset_commit::{
    ResponseTopic, TxnOffsetCommitRequest, TxnOffsetCommitResponse,
};

use crate::common::group_wire::{
    CheckedTopics, committed, group_id, instance_id, member_id, offset_to_commit, same_for_all,
};
use crate::common::topic_naming::TopicNaming;

/// This API's entry in the API table.
pub const API: Api = Api::new::<TxnOffsetCommitRequest>(0, 6).sees(States::TRANSACTIONS);

const WRITING: Writing = Writing { added_since: 5, again: ErrorCode::CoordinatorLoadInProgress };
const IDS_SINCE: i16 = 6;

/// Appends in stage one, once the partition is part of the transaction.
pub async fn handle(context: &RequestContext, request: TxnOffsetCommitRequest) -> Outcome {
    let image = context.broker.controller.image();
    let mut naming = TopicNaming::new(image, context.api_version >= IDS_SINCE);
    let requested = requested(&mut naming, &request);
    if let Err(error) = check(context, &request) {
        return Outcome::Now(answer(context, naming, same_for_all(requested, &error), error));
    }
    let mut checked = CheckedTopics::new(context, &naming.image, requested);
    let topics = std::mem::take(&mut checked.known);
    let finish = move |context: &RequestContext, answered| {
        answer(context, naming, checked.outcomes(answered), ErrorCode::UnknownTopicId)
    };
    if topics.is_empty() {
        return Outcome::Now(finish(context, Ok(Vec::new())));
    }
    let seen = match see(context, &request).await {
        Ok(seen) => seen,
        Err(error) => return Outcome::Now(finish(context, Err(error))),
    };
    let group = group_id(&request.group_id);
    let commit = Command::Commit(Commit {
        member: MemberOf {
            group: group.clone(),
            member: member_id(&request.member_id),
            instance: instance_id(request.group_instance_id.as_ref()),
            generation: Generation(request.generation_id),
        },
        transaction: Some(seen.producer),
        knows_member_epochs: true,
        retention_ms: None,
        topics,
    });
    let groups = &context.broker.groups;
    let pending = groups.submit_in_transaction(&group, context.now, commit, seen);
    let context = context.clone();
    Outcome::later(async move { finish(&context, committed(pending).await) })
}

fn check(context: &RequestContext, request: &TxnOffsetCommitRequest) -> Result<(), ErrorCode> {
    context.check(Operation::Write, ResourceType::TransactionalId, &request.transactional_id)?;
    context.check(Operation::Read, ResourceType::Group, &request.group_id)
}

/// Ensures that the group's partition is part of the transaction; returns its verification guard.
async fn see(
    context: &RequestContext,
    request: &TxnOffsetCommitRequest,
) -> Result<VerificationGuard, ErrorCode> {
    let producer = producer(request.producer_id, request.producer_epoch);
    let group = group_id(&request.group_id);
    let partition = context.broker.groups.partition_here(&group)?;
    let see = || partition.log().verification_guard(producer);
    let seen = see();
    if seen.is_open {
        return Ok(seen);
    }
    let add = Add {
        id: transactional_id(&request.transactional_id),
        producer,
        partitions: vec![partition.name().clone()],
        only_asks: WRITING.only_asks(context.api_version),
    };
    let (seen, excluded) = tokio::select! {
        biased;
        included = context.broker.transactions.include(add, see) => included,
        () = partition.outdated() => return Err(ErrorCode::NotCoordinator),
    };
    match excluded.into_values().next() {
        // The transaction coordinator does not know the topic yet.
        Some(ErrorCode::UnknownTopicOrPartition) => Err(WRITING.again),
        Some(error) => Err(WRITING.translated(context, error)),
        None => Ok(seen),
    }
}

fn requested(
    naming: &mut TopicNaming,
    request: &TxnOffsetCommitRequest,
) -> ByTopic<OffsetToCommit> {
    let topics = request.topics.iter().filter_map(|topic| {
        let indexes = &mut topic.partitions.iter().map(|partition| partition.partition_index);
        let (name, topic_id) = naming.topic(&topic.name, topic.topic_id, indexes)?;
        let partitions = topic.partitions.iter().map(|partition| {
            let offset = offset_to_commit(
                topic_id,
                partition.committed_offset,
                partition.committed_leader_epoch,
                partition.committed_metadata.as_ref(),
            );
            (PartitionIndex(partition.partition_index), offset)
        });
        Some((name, partitions.collect()))
    });
    topics.collect()
}

/// `unknown` is the error for topics with unknown ids.
fn answer(
    context: &RequestContext,
    naming: TopicNaming,
    outcomes: ByTopic<ErrorCode>,
    unknown: ErrorCode,
) -> Reply {
    let mut errors = Vec::new();
    let mut topics = Vec::with_capacity(outcomes.len());
    for (name, topic_id, partitions) in naming.answered(outcomes, &unknown) {
        let partitions = partitions.into_iter().map(|(partition, error)| {
            let error = context.known(error);
            errors.push(error);
            ResponsePartition { partition_index: partition.0, error_code: error.code() }
        });
        topics.push(ResponseTopic { name, topic_id, partitions: partitions.collect() });
    }
    context.reply(&TxnOffsetCommitResponse { throttle_time_ms: 0, topics }).with_errors(errors)
}
