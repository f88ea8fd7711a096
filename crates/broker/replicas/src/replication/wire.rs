//! A follower's Fetch on the wire, by the codec crate.

use std::time::Duration;

use bytes::Bytes;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex, ProducerId, TopicId, TopicPartition};
use gofka_core::replica::LeaderResponse;
use gofka_core::tagged_fields::{ONLY_VERIFIED, REPAIR, STRICT_MAX_BYTES};
use gofka_wire::ApiKey;
use gofka_wire::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic,
};
use kafka_protocol::messages::fetch_request::{
    FetchPartition, FetchTopic, ForgottenTopic, ReplicaState,
};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::{FetchRequest, FetchResponse};
use kafka_protocol::protocol::{Decodable, StrBytes};

use super::session::{Key, Request};
use super::{ReplicationOptions, call_body};
use crate::partition::Following;

/// The version that members of a cluster speak.
const VERSION: i16 = 18;
const LIST_OFFSETS_VERSION: i16 = 7;

/// A call of Fetch.
pub(super) const FETCH: (i16, i16) = (ApiKey::Fetch as i16, VERSION);
/// A call of ListOffsets.
pub(super) const LIST_OFFSETS: (i16, i16) = (ApiKey::ListOffsets as i16, LIST_OFFSETS_VERSION);

/// Stands for the high watermark in ListOffsets.
pub(super) const LATEST: i64 = -1;
/// Stands for the first offset that is still there.
pub(super) const EARLIEST: i64 = -2;

/// What a copy is to have: all records, or only those up to the first open transaction.
pub(super) const ALL: i8 = 0;
pub(super) const COMMITTED: i8 = 1;

/// One partition of a Fetch response.
pub(super) struct FetchedPartition {
    pub(super) key: Key,
    pub(super) answer: LeaderResponse,
    pub(super) records: Bytes,
    /// Producers, with the first offset of each of their transactions in `records` that was
    /// aborted; only with `COMMITTED`.
    pub(super) aborted: Vec<(ProducerId, Offset)>,
}

/// The whole answer.
pub(super) struct Response {
    pub(super) error: ErrorCode,
    pub(super) session_id: i32,
    pub(super) partitions: Vec<FetchedPartition>,
}

/// The bytes of records that a follower asks for, unless its settings allow less.
#[derive(Clone, Copy, Debug)]
pub(super) enum ResponseSize {
    /// The first batch may be larger.
    About(i32),
    AtMost(i32),
}

/// The body of `request`, which waits for records at most so long.
pub(super) fn encode(
    options: &ReplicationOptions,
    request: &Request,
    wait: Duration,
    size: ResponseSize,
) -> Vec<u8> {
    let settings = &options.settings;
    let mut topics: Vec<FetchTopic> = Vec::new();
    for ((topic, index), following) in &request.changed {
        if topics.last().is_none_or(|last| last.topic_id != topic.0) {
            topics.push(FetchTopic::default().with_topic_id(topic.0));
        }
        let partition = partition(*index, following, settings.partition_max_bytes);
        topics.last_mut().expect("one was pushed").partitions.push(partition);
    }
    let forgotten = request.forgotten.iter().map(|(topic, index)| {
        ForgottenTopic::default().with_topic_id(topic.0).with_partitions(vec![index.0])
    });
    let replica = ReplicaState::default()
        .with_replica_id(options.node.0.into())
        .with_replica_epoch(options.epoch.0);

    let (ResponseSize::About(max_bytes) | ResponseSize::AtMost(max_bytes)) = size;
    let mut request = FetchRequest::default()
        .with_replica_state(replica)
        .with_max_wait_ms(i32::try_from(wait.as_millis()).unwrap_or(i32::MAX))
        .with_min_bytes(settings.min_bytes)
        .with_max_bytes(settings.response_max_bytes.min(max_bytes))
        .with_session_id(request.session_id)
        .with_session_epoch(request.session_epoch)
        .with_topics(topics)
        .with_forgotten_topics_data(forgotten.collect());
    if let ResponseSize::AtMost(_) = size {
        request.unknown_tagged_fields.insert(STRICT_MAX_BYTES, Bytes::new());
    }
    call_body(&request, VERSION)
}

/// The body of a request for one partition's committed batch at `from`, which any replica answers:
/// it is a consumer's, without a session.
pub(super) fn encode_batch(key: Key, from: Offset, isolation: i8) -> Vec<u8> {
    call_body(&consumer_request(key, from, 1).with_isolation_level(isolation), VERSION)
}

/// The same for `max_bytes` of all records. See [`REPAIR`] for `only_verified`.
pub(super) fn encode_repair(
    key: Key,
    from: Offset,
    max_bytes: i32,
    only_verified: bool,
) -> Vec<u8> {
    let value = Bytes::from_static(if only_verified { ONLY_VERIFIED } else { &[] });

    let mut request = consumer_request(key, from, max_bytes);
    request.unknown_tagged_fields.insert(REPAIR, value);
    call_body(&request, VERSION)
}

fn consumer_request((topic, index): Key, from: Offset, max_bytes: i32) -> FetchRequest {
    const NO_SESSION: i32 = -1;
    let partition = FetchPartition::default()
        .with_partition(index.0)
        .with_fetch_offset(from.0)
        .with_partition_max_bytes(max_bytes);
    let topic = FetchTopic::default().with_topic_id(topic.0).with_partitions(vec![partition]);
    FetchRequest::default()
        .with_session_epoch(NO_SESSION)
        .with_max_bytes(max_bytes)
        .with_topics(vec![topic])
}

/// The body of a ListOffsets for the offset of `partition` that stands for `timestamp`.
pub(super) fn encode_offset(partition: &TopicPartition, timestamp: i64) -> Vec<u8> {
    let partition_index = partition.partition.0;
    let asked = ListOffsetsPartition { partition_index, current_leader_epoch: -1, timestamp };
    let name = StrBytes::from_string(partition.topic.as_str().to_owned()).into();
    let topics = vec![ListOffsetsTopic { name, partitions: vec![asked] }];
    let request = ListOffsetsRequest { replica_id: (-1).into(), topics, ..Default::default() };
    call_body(&request, LIST_OFFSETS_VERSION)
}

/// The body of a ListOffsets without partitions.
pub(super) fn encode_no_offsets() -> Vec<u8> {
    let request = ListOffsetsRequest { replica_id: (-1).into(), ..Default::default() };
    call_body(&request, LIST_OFFSETS_VERSION)
}

/// The offset in a response to [`encode_offset`]; `None` where it tells none.
pub(super) fn decode_offset(mut body: Bytes) -> Option<Offset> {
    let response = ListOffsetsResponse::decode(&mut body, LIST_OFFSETS_VERSION).ok()?;
    let partition = response.topics.first()?.partitions.first()?;
    (code(partition.error_code) == ErrorCode::None).then_some(Offset(partition.offset))
}

fn partition(index: PartitionIndex, at: &Following, max_bytes: i32) -> FetchPartition {
    FetchPartition::default()
        .with_partition(index.0)
        .with_current_leader_epoch(at.epoch.0)
        .with_fetch_offset(at.position.offset.0)
        .with_last_fetched_epoch(at.position.last_epoch.0)
        .with_log_start_offset(at.log_start.0)
        .with_partition_max_bytes(max_bytes)
        .with_high_watermark(at.high_watermark.0)
}

/// Reads an answer; `None` where it is none.
pub(super) fn decode(mut body: Bytes) -> Option<Response> {
    let response = FetchResponse::decode(&mut body, VERSION).ok()?;
    let partitions = response.responses.into_iter().flat_map(|topic| {
        let id = TopicId(topic.topic_id);
        topic.partitions.into_iter().map(move |partition| answered(id, partition))
    });
    Some(Response {
        error: code(response.error_code),
        session_id: response.session_id,
        partitions: partitions.collect(),
    })
}

fn answered(topic: TopicId, partition: PartitionData) -> FetchedPartition {
    let diverging = &partition.diverging_epoch;
    let parted = (diverging.end_offset >= 0)
        .then_some((LeaderEpoch(diverging.epoch), Offset(diverging.end_offset)));
    let aborted = partition.aborted_transactions.into_iter().flatten();
    let aborted = aborted.map(|it| (ProducerId(it.producer_id.0), Offset(it.first_offset)));
    FetchedPartition {
        aborted: aborted.collect(),
        key: (topic, PartitionIndex(partition.partition_index)),
        answer: LeaderResponse {
            error: code(partition.error_code),
            diverging: parted,
            high_watermark: Offset(partition.high_watermark),
            log_start: Offset(partition.log_start_offset),
        },
        records: partition.records.unwrap_or_default(),
    }
}

fn code(number: i16) -> ErrorCode {
    ErrorCode::from_code(number).unwrap_or(ErrorCode::UnknownServerError)
}
