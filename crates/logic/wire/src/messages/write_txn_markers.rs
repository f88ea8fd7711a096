//! WriteTxnMarkers (27), versions 1-2.

use gofka_core::tagged_fields::{MARKER_LEADER_EPOCHS, MARKER_NUMBER, MARKER_TOPIC_ID};
use kafka_protocol::messages::{ProducerId, TopicName};
use uuid::Uuid;

super::messages! {
    api WriteTxnMarkers, versions 1..=2, flexible from 1, older in the codec;
    request WriteTxnMarkersRequest { markers: Vec<Marker> }
    response WriteTxnMarkersResponse { markers: Vec<MarkerResult> }
    struct Marker {
        producer_id: ProducerId,
        producer_epoch: i16,
        transaction_result: bool,
        topics: Vec<MarkerTopic>,
        coordinator_epoch: i32,
        transaction_version: i8 [2..],
        number: i64 as tag MARKER_NUMBER = -1,
    }
    struct MarkerTopic {
        name: TopicName,
        partition_indexes: Vec<i32>,
        topic_id: Uuid as tag MARKER_TOPIC_ID,
        leader_epochs: Vec<i32> as tag MARKER_LEADER_EPOCHS,
    }
    struct MarkerResult { producer_id: ProducerId, topics: Vec<TopicResult> }
    struct TopicResult { name: TopicName, partitions: Vec<PartitionResult> }
    struct PartitionResult { partition_index: i32, error_code: i16 }
}
