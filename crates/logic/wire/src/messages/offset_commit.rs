//! OffsetCommit (8), versions 2-10.

use kafka_protocol::messages::{GroupId, TopicName};
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

super::messages! {
    api OffsetCommit, versions 2..=10, flexible from 8, older in the codec;
    request OffsetCommitRequest {
        group_id: GroupId,
        generation_id_or_member_epoch: i32 = -1,
        member_id: StrBytes,
        group_instance_id: Option<StrBytes> [7..],
        retention_time_ms: i64 [0..=4] = -1,
        topics: Vec<RequestTopic>,
    }
    response OffsetCommitResponse { throttle_time_ms: i32 [3..], topics: Vec<ResponseTopic> }
    struct RequestTopic {
        name: TopicName [0..=9],
        topic_id: Uuid [10..],
        partitions: Vec<RequestPartition>,
    }
    struct RequestPartition {
        partition_index: i32,
        committed_offset: i64,
        committed_leader_epoch: i32 [6..] = -1,
        committed_metadata: Option<StrBytes>,
    }
    struct ResponseTopic {
        name: TopicName [0..=9],
        topic_id: Uuid [10..],
        partitions: Vec<ResponsePartition>,
    }
    struct ResponsePartition { partition_index: i32, error_code: i16 }
}
