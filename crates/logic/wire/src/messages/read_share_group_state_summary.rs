//! ReadShareGroupStateSummary (87), versions 0-1.

use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

super::messages! {
    api ReadShareGroupStateSummary, versions 0..=1, flexible from 0, older in the codec;
    request ReadShareGroupStateSummaryRequest {
        group_id: StrBytes,
        topics: Vec<ReadStateSummaryData>,
    }
    response ReadShareGroupStateSummaryResponse { results: Vec<ReadStateSummaryResult> }
    struct ReadStateSummaryData { topic_id: Uuid, partitions: Vec<PartitionData> }
    struct PartitionData { partition: i32, leader_epoch: i32 }
    struct ReadStateSummaryResult { topic_id: Uuid, partitions: Vec<PartitionResult> }
    struct PartitionResult {
        partition: i32,
        error_code: i16,
        error_message: Option<StrBytes>,
        state_epoch: i32,
        leader_epoch: i32,
        start_offset: i64,
        delivery_complete_count: i32 [1..] = -1,
    }
}
