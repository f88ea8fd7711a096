//! OffsetFetch (9), versions 1-10: returns the committed offsets of groups.
//!
//! Behaviour: the offset is -1 if the partition has none or the group does not exist. Offsets are
//! returned only once they are committed, whether or not the client requires stable offsets. Each
//! group that exceeds the response size limit gets its own error. An offset of a deleted topic is
//! never returned for a new topic with the same name.
//!
//! ACLs: Describe on each group, and on each topic. An unauthorized topic gets its own error if the
//! request names it, and is omitted if the request is for all topics.
//!
//! Version notes: 2 adds null for all topics, and a top-level error; 5 the leader epoch (KIP-320);
//! 7 requiring stable offsets (KIP-447); 8 multiple groups (KIP-709); 9 members (KIP-848); 10 topic
//! ids.

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_coordinators::coordinator::PendingGroupReply;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicName};
use gofka_groups::group::command::{ByTopic, Fetch};
use gofka_groups::group::reply::FetchedOffset;
use gofka_groups::group::{Command, Generation, Reply as GroupReply};
use gofka_requests::budget::ResponseLimit;
use gofka_requests::{Api, Outcome, RequestContext, States};
use gofka_wire::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchResponse, RequestTopic, ResponseGroup, ResponsePartition,
    ResponseTopic,
};
use kafka_protocol::messages::GroupId;
use kafka_protocol::protocol::StrBytes;

use crate::common::group_wire::{group_id, member_id, same_for_all, unavailable};
use crate::common::topic_naming::TopicNaming;

/// This API's entry in the API table.
pub const API: Api = Api::new::<OffsetFetchRequest>(1, 10).sees(States::TRANSACTIONS);

const GROUP_ERROR_FROM: i16 = 2;
const UNSTABLE_FROM: i16 = 7;
const BATCHED_FROM: i16 = 8;
const IDS_FROM: i16 = 10;

/// The result for one partition: its offset, or an error.
type OffsetResult = Result<FetchedOffset, ErrorCode>;

/// The pending query for one group.
struct PendingQuery {
    pending: PendingGroupReply,
    /// Requested topics that the client may not describe; `None` if it requested all topics.
    refused: Option<ByTopic<()>>,
}

/// Reads in stage one; the response waits until the offsets it returns are committed.
pub async fn handle(context: &RequestContext, request: OffsetFetchRequest) -> Outcome {
    let require_stable = request.require_stable;
    let image = context.broker.controller.image();
    if context.api_version >= BATCHED_FROM {
        let mut budget = ResponseLimit::default();
        let mut groups = Vec::with_capacity(request.groups.len());
        for group in request.groups {
            budget.turn().await;
            let mut naming = TopicNaming::new(image.clone(), context.api_version >= IDS_FROM);
            let topics = group.topics.map(|topics| named(&mut naming, &topics));
            let member = (group.member_id.is_some() || group.member_epoch >= 0).then(|| {
                (member_id(&group.member_id.unwrap_or_default()), Generation(group.member_epoch))
            });
            let fetch = Fetch { group: group_id(&group.group_id), member, topics, require_stable };
            let asked = submit_within(&mut budget, context, fetch);
            groups.push((asked, naming, group.group_id));
        }
        return answer_groups(context.clone(), groups);
    }
    let mut naming = TopicNaming::new(image, false);
    let topics = request.topics.map(|topics| named(&mut naming, &topics));
    let group = group_id(&request.group_id);
    let asked =
        submit(context, Fetch { group, member: None, topics: topics.clone(), require_stable });
    answer_one(context.clone(), asked, naming, topics.unwrap_or_default())
}

fn named(naming: &mut TopicNaming, topics: &[RequestTopic]) -> ByTopic<()> {
    let topics = topics.iter().filter_map(|topic| {
        let indexes = || topic.partition_indexes.iter().copied();
        let (name, _) = naming.topic(&topic.name, topic.topic_id, &mut indexes())?;
        Some((name, indexes().map(|index| (PartitionIndex(index), ())).collect()))
    });
    topics.collect()
}

fn may_describe(context: &RequestContext, topic: &TopicName) -> bool {
    context.may(Operation::Describe, ResourceType::Topic, topic.as_str())
}

/// Queries a group's offsets, if the client may describe the group.
fn submit(context: &RequestContext, fetch: Fetch) -> Result<PendingQuery, ErrorCode> {
    let group = fetch.group.clone();
    context.check(Operation::Describe, ResourceType::Group, group.as_str())?;
    let (topics, refused) = match fetch.topics {
        Some(named) => {
            let (seen, refused): (ByTopic<()>, ByTopic<()>) =
                named.into_iter().partition(|(topic, _)| may_describe(context, topic));
            (Some(seen), Some(refused))
        }
        None => (None, None),
    };
    let fetch = Fetch { topics, ..fetch };
    let groups = &context.broker.groups;
    let pending = groups.submit(group.as_str(), context.now, Command::Fetch(fetch));
    Ok(PendingQuery { pending, refused })
}

/// Like [`submit`], but only if the offsets fit in the response.
fn submit_within(
    budget: &mut ResponseLimit,
    context: &RequestContext,
    fetch: Fetch,
) -> Result<PendingQuery, ErrorCode> {
    if budget.is_spent() {
        return Err(ErrorCode::InvalidRequest);
    }
    let mut asked = submit(context, fetch)?;
    if let Some(GroupReply::Fetch(topics)) = asked.pending.decided() {
        let partitions = topics.iter().flat_map(|(_, partitions)| partitions);
        let (mut structures, mut bytes) = (1 + topics.len(), 0);
        for (_, fetched) in partitions {
            structures += 1;
            if let FetchedOffset::Committed(committed) = fetched {
                bytes += committed.metadata.len();
            }
        }
        if !budget.take(structures, bytes) {
            return Err(ErrorCode::InvalidRequest);
        }
    }
    Ok(asked)
}

/// The results for a group's partitions.
async fn told(
    context: &RequestContext,
    naming: &TopicNaming,
    asked: Result<PendingQuery, ErrorCode>,
) -> Result<ByTopic<OffsetResult>, ErrorCode> {
    let PendingQuery { pending, refused } = asked?;
    let image = context.broker.controller.image();
    let topics = match pending.reply().await {
        GroupReply::Fetch(topics) => topics,
        other => {
            return Err(match unavailable(&other) {
                // Older clients do not expect this error from OffsetFetch.
                ErrorCode::CoordinatorNotAvailable => ErrorCode::NotCoordinator,
                error => error,
            });
        }
    };
    let mut told: ByTopic<OffsetResult> = Vec::with_capacity(topics.len());
    for (topic, partitions) in topics {
        // A request for all topics omits those that the client may not describe.
        if refused.is_none()
            && !context.is_allowed(Operation::Describe, ResourceType::Topic, topic.as_str())
        {
            continue;
        }
        let id = naming.id_of(topic.as_str());
        // The restore may not have stored the group's offsets yet.
        let is_restoring =
            context.api_version >= UNSTABLE_FROM && image.restore_source(topic.as_str()).is_some();
        let partitions = partitions.into_iter().map(|(partition, mut fetched)| {
            forget_former(id, &mut fetched);
            if is_restoring && matches!(fetched, FetchedOffset::None) {
                fetched = FetchedOffset::Unstable;
            }
            (partition, Ok(fetched))
        });
        told.push((topic, partitions.collect()));
    }
    let error: OffsetResult = Err(ErrorCode::TopicAuthorizationFailed);
    told.extend(same_for_all(refused.unwrap_or_default(), &error));
    Ok(told)
}

/// An offset of a deleted topic does not apply to a new topic with the same name.
fn forget_former(current: Option<TopicId>, fetched: &mut FetchedOffset) {
    let FetchedOffset::Committed(committed) = fetched else { return };
    let former = committed.topic_id;
    if former != TopicId::NONE && current.is_some_and(|current| current != former) {
        *fetched = FetchedOffset::None;
    }
}

fn answer_groups(
    context: RequestContext,
    groups: Vec<(Result<PendingQuery, ErrorCode>, TopicNaming, GroupId)>,
) -> Outcome {
    Outcome::later(async move {
        let mut response = OffsetFetchResponse::default();
        let mut codes = Vec::new();
        for (asked, naming, group_id) in groups {
            let (topics, error) = match told(&context, &naming, asked).await {
                Ok(topics) => (answered(naming, topics, &mut codes), ErrorCode::None),
                Err(error) => (Vec::new(), error),
            };
            codes.push(error);
            response.groups.push(ResponseGroup { group_id, topics, error_code: error.code() });
        }
        context.reply(&response).with_errors(codes)
    })
}

fn answer_one(
    context: RequestContext,
    asked: Result<PendingQuery, ErrorCode>,
    naming: TopicNaming,
    requested: ByTopic<()>,
) -> Outcome {
    Outcome::later(async move {
        let (topics, error) = match told(&context, &naming, asked).await {
            Ok(topics) => (topics, ErrorCode::None),
            Err(error) if context.api_version >= GROUP_ERROR_FROM => (Vec::new(), error),
            Err(error) => (same_for_all(requested, &Err(error)), error),
        };
        let mut codes = vec![error];
        let topics = answered(naming, topics, &mut codes);
        let response =
            OffsetFetchResponse { topics, error_code: error.code(), ..Default::default() };
        context.reply(&response).with_errors(codes)
    })
}

/// Builds the topics of a response, and appends the partitions' errors to `errors`.
fn answered(
    naming: TopicNaming,
    topics: ByTopic<OffsetResult>,
    errors: &mut Vec<ErrorCode>,
) -> Vec<ResponseTopic> {
    let topics = naming.answered(topics, &Err(ErrorCode::UnknownTopicId)).into_iter();
    let topics = topics.map(|(name, topic_id, partitions)| {
        errors.extend(partitions.iter().filter_map(|(_, told)| told.as_ref().err()));
        let partitions = partitions.into_iter().map(|(index, told)| partition(index, told));
        ResponseTopic { name, topic_id, partitions: partitions.collect() }
    });
    topics.collect()
}

fn partition(index: PartitionIndex, told: OffsetResult) -> ResponsePartition {
    let none = |error| (Offset::NONE, LeaderEpoch::NONE, StrBytes::default(), error);
    let (offset, epoch, metadata, error) = match told {
        Ok(FetchedOffset::Committed(it)) => {
            (it.offset, it.leader_epoch, StrBytes::from_string(it.metadata), ErrorCode::None)
        }
        Ok(FetchedOffset::None) => none(ErrorCode::None),
        Ok(FetchedOffset::Unstable) => none(ErrorCode::UnstableOffsetCommit),
        Err(error) => none(error),
    };
    ResponsePartition {
        partition_index: index.0,
        committed_offset: offset.0,
        committed_leader_epoch: epoch.0,
        metadata: Some(metadata),
        error_code: error.code(),
    }
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::Uuid;
    use gofka_core::time::TimestampMs;
    use gofka_groups::group::record::CommittedOffset;

    use super::*;

    fn committed() -> CommittedOffset {
        CommittedOffset {
            offset: Offset(5),
            leader_epoch: LeaderEpoch(2),
            metadata: "note".to_owned(),
            committed_at: TimestampMs(0),
            expires_at: None,
            topic_id: TopicId::NONE,
        }
    }

    #[test]
    fn an_offset_of_a_former_topic_is_not_shown() {
        let (own, other) = (TopicId(Uuid::from_bytes([1; 16])), TopicId(Uuid::from_bytes([2; 16])));
        for (stored, current, shown) in [
            (own, Some(own), true),
            (own, Some(other), false),
            (own, None, true),
            (TopicId::NONE, Some(own), true),
        ] {
            let committed = CommittedOffset { topic_id: stored, ..committed() };
            let mut fetched = FetchedOffset::Committed(committed);
            forget_former(current, &mut fetched);
            assert_eq!(fetched != FetchedOffset::None, shown, "{stored} {current:?}");
        }
    }

    #[test]
    fn a_partition_without_an_offset_is_no_error_unless_it_is_refused() {
        let refused = ErrorCode::TopicAuthorizationFailed;
        for (told, error) in [(Ok(FetchedOffset::None), 0), (Err(refused), refused.code())] {
            let partition = partition(PartitionIndex(0), told);
            assert_eq!((partition.committed_offset, partition.error_code), (-1, error));
            assert_eq!(partition.metadata, Some(StrBytes::default()));
        }
    }
}
