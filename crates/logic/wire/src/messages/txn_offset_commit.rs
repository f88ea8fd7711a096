//! TxnOffsetCommit (28), versions 0-6.

use kafka_protocol::messages::{GroupId, ProducerId, TopicName, TransactionalId};
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

use super::offset_commit::ResponsePartition;

super::messages! {
    api TxnOffsetCommit, versions 0..=6, flexible from 3, older in the codec;
    request TxnOffsetCommitRequest {
        transactional_id: TransactionalId,
        group_id: GroupId,
        producer_id: ProducerId,
        producer_epoch: i16,
        /// Or the member's epoch.
        generation_id: i32 [3..] = -1,
        member_id: StrBytes [3..],
        group_instance_id: Option<StrBytes> [3..],
        topics: Vec<RequestTopic>,
    }
    response TxnOffsetCommitResponse { throttle_time_ms: i32, topics: Vec<ResponseTopic> }
    struct RequestTopic {
        name: TopicName [0..=5],
        topic_id: Uuid [6..],
        partitions: Vec<RequestPartition>,
    }
    struct RequestPartition {
        partition_index: i32,
        committed_offset: i64,
        committed_leader_epoch: i32 [2..] = -1,
        committed_metadata: Option<StrBytes>,
    }
    struct ResponseTopic {
        name: TopicName [0..=5],
        topic_id: Uuid [6..],
        partitions: Vec<ResponsePartition>,
    }
}
