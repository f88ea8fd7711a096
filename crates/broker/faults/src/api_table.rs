//! For each API, what rules can select by and which errors they can inject.
//!
//! The errors are those that Apache Kafka returns for the API and that leave a state which the node
//! can reproduce exactly. `equivalents.rs` decides which requests of the API can get each.

#[allow(clippy::enum_glob_use, reason = "the table names most of the codes")]
use gofka_core::error::ErrorCode::{self, *};
use gofka_wire::ApiKey;

use crate::messages::REGISTRY_API;

/// A name that some requests have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Selector {
    Topic,
    Partition,
    Group,
    TransactionalId,
}

use Selector::{Group, Partition, Topic, TransactionalId};

/// The HTTP statuses that any request to a schema registry, or to a proxy before it, can get.
pub(crate) const REGISTRY_STATUSES: [u16; 8] = [401, 403, 408, 429, 500, 502, 503, 504];

const OF_LEADERS: &[ErrorCode] =
    &[UnknownTopicOrPartition, NotLeaderOrFollower, KafkaStorageError, TopicAuthorizationFailed];
const OF_READS: &[ErrorCode] = &[FencedLeaderEpoch, UnknownLeaderEpoch, ReplicaNotAvailable];
const OF_COORDINATORS: &[ErrorCode] =
    &[CoordinatorLoadInProgress, CoordinatorNotAvailable, NotCoordinator];
const OF_GROUPS: &[ErrorCode] = &[GroupAuthorizationFailed];
const OF_MEMBERS: &[ErrorCode] = &[UnknownMemberId, IllegalGeneration, FencedInstanceId];
const OF_EPOCHS: &[ErrorCode] = &[UnknownMemberId, FencedMemberEpoch];
const OF_COMMITS: &[ErrorCode] = &[
    UnknownTopicOrPartition,
    TopicAuthorizationFailed,
    OffsetMetadataTooLarge,
    InvalidCommitOffsetSize,
    StaleMemberEpoch,
    UnknownTopicId,
];
const OF_TRANSACTIONS: &[ErrorCode] = &[
    ConcurrentTransactions,
    ProducerFenced,
    InvalidTxnState,
    InvalidProducerIdMapping,
    TransactionalIdAuthorizationFailed,
];
const OF_PRODUCE: &[ErrorCode] = &[
    NotEnoughReplicas,
    NotEnoughReplicasAfterAppend,
    RequestTimedOut,
    MessageTooLarge,
    RecordListTooLarge,
    CorruptMessage,
    InvalidRecord,
    InvalidTimestamp,
    InvalidTopicException,
    OutOfOrderSequenceNumber,
    UnknownProducerId,
    InvalidProducerEpoch,
    InvalidTxnState,
    TransactionAbortable,
    TransactionalIdAuthorizationFailed,
    UnknownTopicId,
];
const OF_TOPIC_CHANGES: &[ErrorCode] =
    &[NotController, TopicAuthorizationFailed, ThrottlingQuotaExceeded, RequestTimedOut];
const OF_SHARE_SESSIONS: &[ErrorCode] = &[ShareSessionNotFound, InvalidShareSessionEpoch];

type Row = (ApiKey, &'static [Selector], &'static [&'static [ErrorCode]]);

#[rustfmt::skip]
const ROWS: &[Row] = &[
    (ApiKey::Produce, &[Topic, Partition, TransactionalId], &[OF_LEADERS, OF_PRODUCE]),
    (ApiKey::Fetch, &[Topic, Partition],
        &[OF_LEADERS, OF_READS, &[OffsetOutOfRange, CorruptMessage, UnknownTopicId]]),
    (ApiKey::ListOffsets, &[Topic, Partition], &[OF_LEADERS, OF_READS, &[OffsetNotAvailable]]),
    (ApiKey::Metadata, &[Topic], &[&[
        UnknownTopicOrPartition, LeaderNotAvailable, InvalidTopicException,
        TopicAuthorizationFailed,
    ]]),
    (ApiKey::OffsetCommit, &[Topic, Partition, Group],
        &[OF_COORDINATORS, OF_GROUPS, OF_MEMBERS, OF_COMMITS, &[RebalanceInProgress]]),
    (ApiKey::OffsetFetch, &[Group],
        &[OF_COORDINATORS, OF_GROUPS, &[StaleMemberEpoch, UnknownMemberId]]),
    (ApiKey::FindCoordinator, &[Group, TransactionalId],
        &[OF_GROUPS, &[CoordinatorNotAvailable, TransactionalIdAuthorizationFailed]]),
    (ApiKey::JoinGroup, &[Group], &[OF_COORDINATORS, OF_GROUPS, &[
        UnknownMemberId, FencedInstanceId, InconsistentGroupProtocol, InvalidSessionTimeout,
        GroupMaxSizeReached,
    ]]),
    (ApiKey::Heartbeat, &[Group],
        &[OF_GROUPS, OF_MEMBERS, &[CoordinatorNotAvailable, NotCoordinator, RebalanceInProgress]]),
    (ApiKey::LeaveGroup, &[Group], &[OF_COORDINATORS, OF_GROUPS]),
    (ApiKey::SyncGroup, &[Group],
        &[OF_GROUPS, OF_MEMBERS, &[CoordinatorNotAvailable, NotCoordinator, RebalanceInProgress]]),
    (ApiKey::CreateTopics, &[Topic],
        &[OF_TOPIC_CHANGES, &[PolicyViolation, InvalidReplicationFactor]]),
    (ApiKey::DeleteTopics, &[Topic], &[OF_TOPIC_CHANGES, &[TopicDeletionDisabled]]),
    (ApiKey::InitProducerId, &[TransactionalId], &[OF_COORDINATORS, &[
        ConcurrentTransactions, InvalidTransactionTimeout, TransactionalIdAuthorizationFailed,
        ClusterAuthorizationFailed,
    ]]),
    (ApiKey::AddPartitionsToTxn, &[Topic, Partition, TransactionalId],
        &[OF_COORDINATORS, OF_TRANSACTIONS, &[UnknownTopicOrPartition, TopicAuthorizationFailed]]),
    (ApiKey::AddOffsetsToTxn, &[Group, TransactionalId],
        &[OF_COORDINATORS, OF_TRANSACTIONS, OF_GROUPS]),
    (ApiKey::EndTxn, &[TransactionalId], &[OF_COORDINATORS, OF_TRANSACTIONS]),
    (ApiKey::TxnOffsetCommit, &[Topic, Partition, Group, TransactionalId],
        &[OF_COORDINATORS, OF_GROUPS, OF_MEMBERS, OF_COMMITS, &[
            InvalidProducerEpoch, InvalidTxnState, TransactionAbortable,
            TransactionalIdAuthorizationFailed,
        ]]),
    (ApiKey::ConsumerGroupHeartbeat, &[Group],
        &[OF_COORDINATORS, OF_GROUPS, OF_EPOCHS, &[GroupMaxSizeReached]]),
    (ApiKey::ShareGroupHeartbeat, &[Group],
        &[OF_COORDINATORS, OF_GROUPS, OF_EPOCHS, &[GroupMaxSizeReached]]),
    (ApiKey::ShareFetch, &[Group], &[OF_GROUPS, OF_SHARE_SESSIONS, &[ShareSessionLimitReached]]),
    (ApiKey::ShareAcknowledge, &[Group], &[OF_GROUPS, OF_SHARE_SESSIONS]),
    (ApiKey::StreamsGroupHeartbeat, &[Group],
        &[OF_COORDINATORS, OF_GROUPS, OF_EPOCHS, &[GroupMaxSizeReached]]),
];

fn row(api: ApiKey) -> Option<&'static Row> {
    ROWS.iter().find(|row| row.0 == api)
}

pub(crate) fn has_selector(api: i16, selector: Selector) -> bool {
    ApiKey::of(api).and_then(row).is_some_and(|row| row.1.contains(&selector))
}

/// Whether requests of `api` can have the ID of a group member that stays in its group.
pub(crate) fn names_member(api: i16) -> bool {
    ApiKey::of(api).is_some_and(|api| errors_of(api).contains(&UnknownMemberId))
}

pub(crate) fn api_name(api: i16) -> String {
    match ApiKey::of(api) {
        Some(api) => format!("{api:?}"),
        Option::None if api == REGISTRY_API => "SchemaRegistry".to_owned(),
        Option::None => api.to_string(),
    }
}

/// Whether `error` is about the sender or its coordinator, so that no partition can succeed.
pub(crate) fn fails_all_partitions(error: ErrorCode) -> bool {
    OF_COORDINATORS.contains(&error)
        || matches!(error, GroupAuthorizationFailed | TransactionalIdAuthorizationFailed)
        || matches!(cause_of(error), Some(Cause::Rebalance | Cause::MemberExpelled))
}

/// The errors that a rule can inject into responses of `api`.
pub fn errors_of(api: ApiKey) -> Vec<ErrorCode> {
    row(api).map(|row| row.2.concat()).unwrap_or_default()
}

/// Whether Kafka returns `error` after the request has taken effect.
pub fn is_after_effect(error: ErrorCode) -> bool {
    matches!(error, NotEnoughReplicasAfterAppend | RequestTimedOut)
}

/// What must really have happened for an error to be true.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    Rebalance,
    MemberExpelled,
    ProducerFenced,
}

pub(crate) fn cause_of(error: ErrorCode) -> Option<Cause> {
    match error {
        RebalanceInProgress | StaleMemberEpoch => Some(Cause::Rebalance),
        UnknownMemberId | IllegalGeneration | FencedInstanceId | FencedMemberEpoch => {
            Some(Cause::MemberExpelled)
        }
        ProducerFenced | InvalidProducerEpoch => Some(Cause::ProducerFenced),
        _ => Option::None,
    }
}
