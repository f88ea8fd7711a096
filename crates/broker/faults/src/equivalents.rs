//! What Kafka sends to one request, in the situation that a rule's error stands for.
//!
//! Many errors of an API reach only some of its requests: those of a version, of a group protocol,
//! or with `acks=all`. A client may treat any other error as fatal. The sources are the message
//! definitions of Kafka 4.4, and its `KafkaApis`, `Partition` and group coordinator. The node also
//! applies `RequestContext::known`, as it does to its own errors.

use gofka_core::error::ErrorCode as Code;
use gofka_wire::ApiKey;

use crate::api_table::{Cause, cause_of};
use crate::messages::{ClientRequest, Effect, Property};

/// `effect` as `request` can get it, or `None` if it can get nothing of the kind.
pub(crate) fn for_request(effect: Effect, request: &ClientRequest) -> Option<Effect> {
    let subject = &request.subject;
    match effect {
        Effect::Rebalance => subject.member.is_some().then_some(effect),
        // The leader does not wait for its followers, so only the connection can fail.
        Effect::Error(Code::NotEnoughReplicasAfterAppend | Code::RequestTimedOut)
            if request.api == ApiKey::Produce as i16 && !subject.has(Property::AcksAll) =>
        {
            Some(Effect::LoseResponse)
        }
        Effect::Error(error) => {
            let api = ApiKey::of(request.api)?;
            is_possible(api, error, request).then(|| Effect::Error(replaced(api, error, request)))
        }
        _ => Some(effect),
    }
}

fn is_possible(api: ApiKey, error: Code, request: &ClientRequest) -> bool {
    let subject = &request.subject;
    let is_transactional = !subject.transactional_ids.is_empty();
    match (api, error) {
        (_, Code::OutOfOrderSequenceNumber | Code::UnknownProducerId) => {
            subject.has(Property::Idempotent)
        }
        (ApiKey::Produce, Code::TransactionalIdAuthorizationFailed)
        | (
            _,
            Code::InvalidTxnState | Code::TransactionAbortable | Code::InvalidTransactionTimeout,
        ) => is_transactional,
        (ApiKey::CreateTopics, Code::ThrottlingQuotaExceeded) => request.version >= 6,
        (ApiKey::DeleteTopics, Code::ThrottlingQuotaExceeded) => request.version >= 5,
        (_, Code::GroupMaxSizeReached) => api == ApiKey::JoinGroup || subject.member.is_none(),
        (_, Code::ShareSessionLimitReached) => subject.has(Property::OpensShareSession),
        (_, Code::ShareSessionNotFound | Code::InvalidShareSessionEpoch) => {
            !subject.has(Property::OpensShareSession)
        }
        _ => match cause_of(error) {
            Some(Cause::Rebalance | Cause::MemberExpelled) => subject.member.is_some(),
            Some(Cause::ProducerFenced) => is_transactional,
            None => true,
        },
    }
}

fn replaced(api: ApiKey, error: Code, request: &ClientRequest) -> Code {
    let subject = &request.subject;
    let is_transactional = !subject.transactional_ids.is_empty();
    let topic_ids_since = match api {
        ApiKey::OffsetCommit => 10,
        ApiKey::TxnOffsetCommit => 6,
        _ => 13,
    };
    let (is_sent, otherwise) = match (api, error) {
        (_, Code::NotEnoughReplicas) => (subject.has(Property::AcksAll), Code::NotLeaderOrFollower),
        (ApiKey::Produce, Code::KafkaStorageError) => {
            (request.version >= 4, Code::NotLeaderOrFollower)
        }
        (_, Code::FencedLeaderEpoch | Code::UnknownLeaderEpoch) => {
            (subject.has(Property::LeaderEpoch), Code::NotLeaderOrFollower)
        }
        (_, Code::UnknownTopicId) => {
            (request.version >= topic_ids_since, Code::UnknownTopicOrPartition)
        }
        (_, Code::FencedInstanceId) => (subject.has(Property::StaticMember), Code::UnknownMemberId),
        (ApiKey::FindCoordinator, Code::TransactionalIdAuthorizationFailed) => {
            (is_transactional, Code::GroupAuthorizationFailed)
        }
        (ApiKey::InitProducerId, Code::TransactionalIdAuthorizationFailed) => {
            (is_transactional, Code::ClusterAuthorizationFailed)
        }
        (ApiKey::FindCoordinator, Code::GroupAuthorizationFailed)
        | (ApiKey::InitProducerId, Code::ClusterAuthorizationFailed) => {
            (!is_transactional, Code::TransactionalIdAuthorizationFailed)
        }
        // A producer without a transactional ID has no coordinator.
        (
            ApiKey::InitProducerId,
            Code::NotCoordinator | Code::CoordinatorNotAvailable | Code::ConcurrentTransactions,
        ) => (is_transactional, Code::CoordinatorLoadInProgress),
        _ => return error,
    };
    if is_sent { error } else { otherwise }
}

/// `error` as a commit of this member gets it. The members of consumer and streams groups have
/// member epochs, unless they use the classic protocol. Only their coordinator knows that.
pub fn for_member(api: ApiKey, error: Code, has_member_epoch: bool) -> Code {
    if !matches!(api, ApiKey::OffsetCommit | ApiKey::TxnOffsetCommit) {
        return error;
    }
    match (error, has_member_epoch) {
        (Code::RebalanceInProgress, true) => Code::StaleMemberEpoch,
        (Code::IllegalGeneration | Code::FencedInstanceId, true) => Code::UnknownMemberId,
        (Code::StaleMemberEpoch, false) if api == ApiKey::OffsetCommit => Code::RebalanceInProgress,
        (Code::StaleMemberEpoch, false) => Code::IllegalGeneration,
        _ => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::Subject;

    /// What a request without a transactional ID gets, if it has only `property`.
    fn sent(api: ApiKey, version: i16, property: Option<Property>, error: Code) -> Option<Effect> {
        let properties = property.into_iter().collect();
        let subject = Subject { member: Some("m".into()), properties, ..Subject::default() };
        let request = ClientRequest { api: api as i16, version, subject, ..Default::default() };
        for_request(Effect::Error(error), &request)
    }

    #[test]
    fn an_error_reaches_only_requests_that_kafka_sends_it_to() {
        let not_leader = Some(Effect::Error(Code::NotLeaderOrFollower));
        let unknown_member = Some(Effect::Error(Code::UnknownMemberId));
        for (api, error, property, otherwise) in [
            (ApiKey::Produce, Code::NotEnoughReplicas, Property::AcksAll, not_leader),
            (ApiKey::Produce, Code::RequestTimedOut, Property::AcksAll, Some(Effect::LoseResponse)),
            (ApiKey::Produce, Code::OutOfOrderSequenceNumber, Property::Idempotent, None),
            (ApiKey::Fetch, Code::FencedLeaderEpoch, Property::LeaderEpoch, not_leader),
            (ApiKey::Heartbeat, Code::FencedInstanceId, Property::StaticMember, unknown_member),
            (ApiKey::ShareFetch, Code::ShareSessionLimitReached, Property::OpensShareSession, None),
        ] {
            assert_eq!(sent(api, 9, Some(property), error), Some(Effect::Error(error)));
            assert_eq!(sent(api, 9, None, error), otherwise, "{error:?}");
        }
        assert_eq!(sent(ApiKey::Produce, 12, None, Code::InvalidTxnState), None);
        let loading = Some(Effect::Error(Code::CoordinatorLoadInProgress));
        assert_eq!(sent(ApiKey::InitProducerId, 4, None, Code::NotCoordinator), loading);
    }

    #[test]
    fn an_error_reaches_only_versions_that_know_it() {
        for (api, error, since, before) in [
            (ApiKey::Produce, Code::KafkaStorageError, 4, Some(Code::NotLeaderOrFollower)),
            (ApiKey::Fetch, Code::UnknownTopicId, 13, Some(Code::UnknownTopicOrPartition)),
            (ApiKey::OffsetCommit, Code::UnknownTopicId, 10, Some(Code::UnknownTopicOrPartition)),
            (ApiKey::CreateTopics, Code::ThrottlingQuotaExceeded, 6, None),
        ] {
            assert_eq!(sent(api, since, None, error), Some(Effect::Error(error)));
            assert_eq!(sent(api, since - 1, None, error), before.map(Effect::Error), "{error:?}");
        }
    }

    #[test]
    fn a_commit_gets_the_error_of_its_group_protocol() {
        for error in [Code::RebalanceInProgress, Code::StaleMemberEpoch] {
            assert_eq!(for_member(ApiKey::OffsetCommit, error, true), Code::StaleMemberEpoch);
            assert_eq!(for_member(ApiKey::OffsetCommit, error, false), Code::RebalanceInProgress);
        }
        let expelled = for_member(ApiKey::OffsetCommit, Code::IllegalGeneration, true);
        assert_eq!(expelled, Code::UnknownMemberId);
    }
}
