//! The only place that maps errors that older clients do not know to errors that they do know. Such
//! a client would treat the original as an unknown error and would not recover.
//!
//! Called by handlers before they respond. The mappings are those of Apache Kafka 4.4.0
//! (`KafkaApis`, `ReplicaManager`, `OffsetMetadataManager`).

use gofka_core::error::ErrorCode;
use gofka_wire::ApiKey;

use crate::RequestContext;

impl RequestContext {
    /// `error`, mapped to one that clients of the request's version know.
    pub fn known(&self, error: ErrorCode) -> ErrorCode {
        known(self.api_key, self.api_version, error)
    }
}

/// `error`, mapped to one that clients of `api` at `version` know.
pub fn known(api: ApiKey, version: i16, error: ErrorCode) -> ErrorCode {
    let (since, before) = match (api, error) {
        // The client then looks up the leader again, and so finds a replica on a working disk.
        (ApiKey::Fetch, ErrorCode::KafkaStorageError) => (6, ErrorCode::NotLeaderOrFollower),
        // KIP-207
        (ApiKey::ListOffsets, ErrorCode::OffsetNotAvailable) => (5, ErrorCode::LeaderNotAvailable),
        // KIP-848
        (ApiKey::OffsetCommit, ErrorCode::GroupIdNotFound) => (9, ErrorCode::IllegalGeneration),
        (ApiKey::TxnOffsetCommit, ErrorCode::GroupIdNotFound | ErrorCode::StaleMemberEpoch) => {
            (6, ErrorCode::IllegalGeneration)
        }
        (ApiKey::DeleteTopics, ErrorCode::TopicDeletionDisabled) => (3, ErrorCode::InvalidRequest),
        // KIP-588
        (ApiKey::InitProducerId, ErrorCode::ProducerFenced) => (4, ErrorCode::InvalidProducerEpoch),
        (
            ApiKey::AddPartitionsToTxn | ApiKey::AddOffsetsToTxn | ApiKey::EndTxn,
            ErrorCode::ProducerFenced,
        ) => (2, ErrorCode::InvalidProducerEpoch),
        (ApiKey::TxnOffsetCommit, ErrorCode::CoordinatorLoadInProgress) => {
            (2, ErrorCode::CoordinatorNotAvailable)
        }
        // KIP-890
        (ApiKey::Produce, ErrorCode::TransactionAbortable) => (11, ErrorCode::InvalidTxnState),
        (ApiKey::TxnOffsetCommit, ErrorCode::TransactionAbortable) => {
            (4, ErrorCode::InvalidTxnState)
        }
        _ => return error,
    };
    if version < since { before } else { error }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_disk_sends_old_consumers_to_another_replica() {
        let told = |version| known(ApiKey::Fetch, version, ErrorCode::KafkaStorageError);
        assert_eq!(told(5), ErrorCode::NotLeaderOrFollower);
        assert_eq!(told(6), ErrorCode::KafkaStorageError);
        let other = known(ApiKey::Fetch, 4, ErrorCode::OffsetOutOfRange);
        assert_eq!(other, ErrorCode::OffsetOutOfRange);
    }
}
