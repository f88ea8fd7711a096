//! OffsetFetch (9), versions 1-10. Topics are alike in the form for one group and in that for many.

use kafka_protocol::messages::{GroupId, TopicName};
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

super::messages! {
    api OffsetFetch, versions 1..=10, flexible from 6, older in the codec;
    request OffsetFetchRequest {
        group_id: GroupId [0..=7],
        topics: Option<Vec<RequestTopic>> [0..=7] = Some(Vec::new()),
        groups: Vec<RequestGroup> [8..],
        require_stable: bool [7..],
    }
    response OffsetFetchResponse {
        throttle_time_ms: i32 [3..],
        topics: Vec<ResponseTopic> [0..=7],
        error_code: i16 [2..=7],
        groups: Vec<ResponseGroup> [8..],
    }
    struct RequestGroup {
        group_id: GroupId,
        member_id: Option<StrBytes> [9..],
        member_epoch: i32 [9..] = -1,
        topics: Option<Vec<RequestTopic>>,
    }
    struct RequestTopic {
        name: TopicName [0..=9],
        topic_id: Uuid [10..],
        partition_indexes: Vec<i32>,
    }
    struct ResponseGroup { group_id: GroupId, topics: Vec<ResponseTopic>, error_code: i16 }
    struct ResponseTopic {
        name: TopicName [0..=9],
        topic_id: Uuid [10..],
        partitions: Vec<ResponsePartition>,
    }
    struct ResponsePartition {
        partition_index: i32,
        committed_offset: i64,
        committed_leader_epoch: i32 [5..] = -1,
        metadata: Option<StrBytes>,
        error_code: i16,
    }
}
