//! WriteShareGroupState (85), versions 0-1.

use gofka_core::tagged_fields::{DUE, GIVEN_UP};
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
        given_up: i64 [1..] as tag GIVEN_UP,
    }
    struct StateBatch {
        first_offset: i64,
        last_offset: i64,
        delivery_state: i8,
        delivery_count: i16,
        due: i64 [1..] as tag DUE = -1,
    }
    struct WriteStateResult { topic_id: Uuid, partitions: Vec<PartitionResult> }
    struct PartitionResult { partition: i32, error_code: i16, error_message: Option<StrBytes> }
}
