//! Code shared by the group APIs: owned copies of request strings, partition checks before the
//! coordinator is called, and error responses.
//!
//! Called by the handlers of groups and offsets. Strings and bytes are copied out of the request,
//! because they would otherwise keep its whole frame alive.

use std::collections::HashSet;
use std::sync::Arc;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_coordinators::coordinator::PendingGroupReply;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicName};
use gofka_groups::group::command::{ByTopic, OffsetToCommit};
use gofka_groups::group::{Assignment, Command, GroupId, InstanceId, MemberId, Reply};
use gofka_node::log;
use gofka_raft::MetadataImage;
use gofka_requests::RequestContext;
use gofka_requests::budget::{ResponseLimit, TOO_MUCH};
use kafka_protocol::messages;
use kafka_protocol::protocol::StrBytes;

/// A string for a response.
pub(crate) fn text(value: &str) -> StrBytes {
    StrBytes::from_string(value.to_owned())
}

/// An owned copy of a request string.
pub(crate) fn shared(value: &StrBytes) -> Arc<str> {
    Arc::from(value.as_str())
}

/// The member's host, in Kafka's format.
pub(crate) fn client_host(context: &RequestContext) -> Arc<str> {
    format!("/{}", context.peer().ip().to_canonical()).into()
}

pub(crate) fn group_id(id: &messages::GroupId) -> GroupId {
    GroupId::new(id.as_str())
}

pub(crate) fn wire_group_id(id: &GroupId) -> messages::GroupId {
    messages::GroupId(text(id.as_str()))
}

pub(crate) fn member_id(id: &StrBytes) -> MemberId {
    MemberId::new(id.as_str())
}

pub(crate) fn instance_id(id: Option<&StrBytes>) -> Option<InstanceId> {
    id.map(|id| InstanceId::new(id.as_str()))
}

pub(crate) fn wire_topic(name: &TopicName) -> messages::TopicName {
    messages::TopicName(text(name.as_str()))
}

/// The partition indexes of each topic.
pub(crate) fn by_topic(assignment: &Assignment) -> Vec<(TopicId, Vec<i32>)> {
    let mut topics: Vec<(TopicId, Vec<i32>)> = Vec::new();
    for partition in assignment {
        match topics.last_mut().filter(|(topic, _)| *topic == partition.topic) {
            Some((_, indexes)) => indexes.push(partition.index.0),
            None => topics.push((partition.topic, vec![partition.index.0])),
        }
    }
    topics
}

/// The error for a reply of the wrong type for its command: the shard was unavailable.
pub(crate) fn unavailable(reply: &Reply) -> ErrorCode {
    match reply {
        Reply::Unavailable(error) => *error,
        other => {
            log::error!(
                reply = ?other,
                "internal error: the group coordinator returned the wrong type of response"
            );
            ErrorCode::UnknownServerError
        }
    }
}

/// Submits one describe command for each distinct group that the client may describe, as long as
/// `fits` finds space in the response. If `not_served` is set, every group gets that error.
pub(crate) async fn submit_describes(
    context: &RequestContext,
    ids: Vec<messages::GroupId>,
    not_served: Option<ApiError>,
    command: fn(GroupId) -> Command,
    fits: impl Fn(&mut ResponseLimit, &Reply) -> bool,
) -> Vec<(Result<PendingGroupReply, ApiError>, messages::GroupId)> {
    let submit = |budget: &mut ResponseLimit, id: &messages::GroupId| {
        not_served.clone().map_or(Ok(()), Err)?;
        context.check(Operation::Describe, ResourceType::Group, id)?;
        if id.is_empty() {
            return Err(ErrorCode::InvalidGroupId.into());
        }
        let too_much = || Err(ApiError::new(ErrorCode::InvalidRequest, TOO_MUCH));
        if budget.is_spent() {
            return too_much();
        }
        let mut pending = context.broker.groups.submit(id, context.now, command(group_id(id)));
        if pending.decided().is_none_or(|it| fits(budget, it)) { Ok(pending) } else { too_much() }
    };
    let (mut pending, mut seen) = (Vec::with_capacity(ids.len()), HashSet::new());
    let mut budget = ResponseLimit::default();
    for id in ids.into_iter().filter(|id| seen.insert(id.clone())) {
        budget.turn().await;
        pending.push((submit(&mut budget, &id), id));
    }
    pending
}

/// An offset that a request commits for a partition of this topic.
pub(crate) fn offset_to_commit(
    topic_id: TopicId,
    offset: i64,
    leader_epoch: i32,
    metadata: Option<&StrBytes>,
) -> OffsetToCommit {
    OffsetToCommit {
        offset: Offset(offset),
        leader_epoch: LeaderEpoch(leader_epoch),
        metadata: metadata.map(|text| text.as_str().to_owned()),
        committed_at: None,
        topic_id,
    }
}

/// Waits until the result of a commit may be sent to the client.
pub(crate) async fn committed(pending: PendingGroupReply) -> Result<ByTopic<ErrorCode>, ErrorCode> {
    match pending.reply().await {
        Reply::Commit(answered) => answered,
        other => Err(unavailable(&other)),
    }
}

/// The error codes of a response.
pub(crate) fn codes(outcomes: &ByTopic<ErrorCode>) -> Vec<ErrorCode> {
    outcomes.iter().flat_map(|(_, partitions)| partitions).map(|(_, error)| *error).collect()
}

/// The same `outcome` for each partition of a request.
pub(crate) fn same_for_all<T, U: Clone>(requested: ByTopic<T>, outcome: &U) -> ByTopic<U> {
    let topics = requested.into_iter().map(|(topic, partitions)| {
        let partitions = partitions.into_iter().map(|(partition, _)| (partition, outcome.clone()));
        (topic, partitions.collect())
    });
    topics.collect()
}

/// A request's partitions, each with an error if the client may not read it, or if it does not
/// exist, in the order of the request.
pub(crate) struct CheckedTopics<T> {
    all: ByTopic<Option<ErrorCode>>,
    /// The partitions without an error, for the coordinator.
    pub(crate) known: ByTopic<T>,
}

impl<T> CheckedTopics<T> {
    pub(crate) fn new(
        context: &RequestContext,
        image: &MetadataImage,
        requested: ByTopic<T>,
    ) -> Self {
        let mut all = Vec::with_capacity(requested.len());
        let mut known = Vec::with_capacity(requested.len());
        for (topic, partitions) in requested {
            let may_read = context.may(Operation::Read, ResourceType::Topic, topic.as_str());
            let mut outcomes = Vec::with_capacity(partitions.len());
            let mut kept = Vec::with_capacity(partitions.len());
            for (partition, value) in partitions {
                let exists = image.partition(topic.as_str(), partition).is_some();
                let error = match (may_read, exists) {
                    (true, true) => None,
                    (true, false) => Some(ErrorCode::UnknownTopicOrPartition),
                    (false, _) => Some(ErrorCode::TopicAuthorizationFailed),
                };
                outcomes.push((partition, error));
                if error.is_none() {
                    kept.push((partition, value));
                }
            }
            if !kept.is_empty() {
                known.push((topic.clone(), kept));
            }
            // A topic without partitions is left out of the response, unless it is refused.
            if !outcomes.is_empty() || !may_read {
                all.push((topic, outcomes));
            }
        }
        Self { all, known }
    }

    /// The outcome of every partition: the coordinator's results for the partitions that it was
    /// given, in the same order, or its error for all of them.
    pub(crate) fn outcomes(
        self,
        answered: Result<ByTopic<ErrorCode>, ErrorCode>,
    ) -> ByTopic<ErrorCode> {
        let (mut answers, otherwise) = match answered {
            Ok(topics) => {
                let flat = topics.into_iter().flat_map(|(_, partitions)| partitions);
                (flat.map(|(_, error)| error).collect::<Vec<_>>(), ErrorCode::UnknownServerError)
            }
            Err(error) => (Vec::new(), error),
        };
        answers.reverse();
        let outcome = |(partition, error): (PartitionIndex, Option<ErrorCode>)| {
            let error = error.unwrap_or_else(|| answers.pop().unwrap_or(otherwise));
            (partition, error)
        };
        let mut outcome = outcome;
        self.all
            .into_iter()
            .map(|(topic, partitions)| (topic, partitions.into_iter().map(&mut outcome).collect()))
            .collect()
    }
}

/// Whether every version of `api` can encode what `response` builds for it.
#[cfg(test)]
pub(crate) fn assert_encodes<R: kafka_protocol::protocol::Encodable>(
    api: &gofka_requests::Api,
    response: impl Fn(i16) -> R,
) {
    for version in api.lowest()..=api.highest() {
        let encoded = response(version).encode(&mut bytes::BytesMut::new(), version);
        assert!(encoded.is_ok(), "{api:?} version {version}: {encoded:?}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_request_is_answered_for_each_partition() {
        let requested = vec![
            (TopicName::new("t"), vec![(PartitionIndex(0), "a"), (PartitionIndex(3), "b")]),
            (TopicName::new("u"), Vec::new()),
        ];
        let error = ErrorCode::GroupAuthorizationFailed;
        let expected = vec![
            (TopicName::new("t"), vec![(PartitionIndex(0), error), (PartitionIndex(3), error)]),
            (TopicName::new("u"), Vec::new()),
        ];
        assert_eq!(same_for_all(requested, &error), expected);
    }

    #[test]
    fn answers_find_their_partitions_between_unknown_ones() {
        let checked = CheckedTopics::<()> {
            all: vec![(
                TopicName::new("t"),
                vec![
                    (PartitionIndex(9), Some(ErrorCode::UnknownTopicOrPartition)),
                    (PartitionIndex(0), None),
                    (PartitionIndex(1), None),
                ],
            )],
            known: Vec::new(),
        };
        let answered = vec![(
            TopicName::new("t"),
            vec![
                (PartitionIndex(0), ErrorCode::None),
                (PartitionIndex(1), ErrorCode::OffsetMetadataTooLarge),
            ],
        )];
        let outcomes = checked.outcomes(Ok(answered));
        let errors: Vec<_> = outcomes[0].1.iter().map(|(_, error)| *error).collect();
        let expected = [
            ErrorCode::UnknownTopicOrPartition,
            ErrorCode::None,
            ErrorCode::OffsetMetadataTooLarge,
        ];
        assert_eq!(errors, expected);
    }
}
