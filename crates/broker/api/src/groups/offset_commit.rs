//! OffsetCommit (8), versions 2-10: commits a group's offsets.
//!
//! Behaviour: an unknown partition fails without affecting the others. The response waits until the
//! offsets are committed to `__consumer_offsets`.
//!
//! ACLs: Read on the group, and on each topic; only unauthorized topics fail.
//!
//! Version notes: 2-4 may set a retention time; 6 adds the leader epoch (KIP-320); 7 static members
//! (KIP-345); 9 GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH (KIP-848); 10 topic ids.

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_core::ids::PartitionIndex;
use gofka_groups::group::command::{ByTopic, Commit, MemberOf, OffsetToCommit};
use gofka_groups::group::{Command, Generation};
use gofka_requests::{Api, Outcome, Reply, RequestContext};
use gofka_wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitResponse, ResponsePartition, ResponseTopic,
};

use crate::common::group_wire::{
    CheckedTopics, committed, group_id, instance_id, member_id, offset_to_commit, same_for_all,
};
use crate::common::topic_naming::TopicNaming;

/// This API's entry in the API table.
pub const API: Api = Api::new::<OffsetCommitRequest>(2, 10);

const IDS_SINCE: i16 = 10;

/// Appends in stage one.
pub async fn handle(context: &RequestContext, request: OffsetCommitRequest) -> Outcome {
    let image = context.broker.controller.image();
    let mut naming = TopicNaming::new(image, context.api_version >= IDS_SINCE);
    let requested = requested(&mut naming, &request);
    if let Err(error) = context.check(Operation::Read, ResourceType::Group, &request.group_id) {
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
    let commit = Commit {
        member: MemberOf {
            group: group_id(&request.group_id),
            member: member_id(&request.member_id),
            instance: instance_id(request.group_instance_id.as_ref()),
            generation: Generation(request.generation_id_or_member_epoch),
        },
        transaction: None,
        knows_member_epochs: context.api_version >= 9,
        retention_ms: Some(request.retention_time_ms).filter(|retention| *retention != -1),
        topics,
    };
    let group = commit.member.group.clone();
    let groups = &context.broker.groups;
    let pending = groups.submit(group.as_str(), context.now, Command::Commit(commit));
    let context = context.clone();
    Outcome::later(async move { finish(&context, committed(pending).await) })
}

fn requested(naming: &mut TopicNaming, request: &OffsetCommitRequest) -> ByTopic<OffsetToCommit> {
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
    context.reply(&OffsetCommitResponse { throttle_time_ms: 0, topics }).with_errors(errors)
}
