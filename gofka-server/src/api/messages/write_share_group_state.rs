//! WriteShareGroupState (85), versions 0-1.

use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

super::messages! {
    api WriteShareGroupState, versions 0..=1, flexible from 0, older in the codec;
    request WriteShareGroupStateRequest { group_id: StrBytes, topics: Vec<WriteStateData> }
    response WriteShareGroupStateResponse { results: Vec<WriteStateResult> }
    struct WriteStateData { topic_id: Uuid, partitions: Vec<PartitionData> }
    struct PartitionData {
        partition: i32,
        state_epoch: i32,
        leader_epoch: i32,
        start_offset: i64,
        delivery_complete_count: i32 [1..] = -1,
        state_batches: Vec<StateBatch>,
    }
    struct StateBatch {
        first_offset: i64,
        last_offset: i64,
        delivery_state: i8,
        delivery_count: i16,
    }
    struct WriteStateResult { topic_id: Uuid, partitions: Vec<PartitionResult> }
    struct PartitionResult { partition: i32, error_code: i16, error_message: Option<StrBytes> }
}
