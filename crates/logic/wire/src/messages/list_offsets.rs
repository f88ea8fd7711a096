//! ListOffsets (2), versions 1-11.

use kafka_protocol::messages::{BrokerId, TopicName};

super::messages! {
    api ListOffsets, versions 1..=11, flexible from 6, older in the codec;
    request ListOffsetsRequest {
        replica_id: BrokerId,
        isolation_level: i8 [2..],
        topics: Vec<ListOffsetsTopic>,
        timeout_ms: i32 [10..],
    }
    response ListOffsetsResponse {
        throttle_time_ms: i32 [2..],
        topics: Vec<ListOffsetsTopicResponse>,
    }
    struct ListOffsetsTopic { name: TopicName, partitions: Vec<ListOffsetsPartition> }
    struct ListOffsetsPartition {
        partition_index: i32,
        current_leader_epoch: i32 [4..] = -1,
        timestamp: i64,
    }
    struct ListOffsetsTopicResponse {
        name: TopicName,
        partitions: Vec<ListOffsetsPartitionResponse>,
    }
    struct ListOffsetsPartitionResponse {
        partition_index: i32,
        error_code: i16,
        timestamp: i64 = -1,
        offset: i64 = -1,
        leader_epoch: i32 [4..] = -1,
    }
}
