//! Encodes the requests between brokers about share partitions, with Kafka's APIs.

use std::collections::BTreeMap;

use bytes::Bytes;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{LeaderEpoch, NodeId, Offset, TopicPartition};
use gofka_core::tagged_fields::{DUE, GIVEN_UP, SHARE_STATE_PAGE};
use gofka_core::time::TimestampMs;
use gofka_groups::share::{
    DeliveryState, Operation, Reply, ShareKey, ShareState, StateBatch, StateEpoch, unpack,
};
use gofka_node::wire::by_topic;
use gofka_replicas::replication::call_body;
use gofka_wire::messages::read_share_group_state_summary::{
    ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse,
};
use gofka_wire::messages::write_share_group_state::{
    self, WriteShareGroupStateRequest, WriteShareGroupStateResponse,
};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{
    DeleteShareGroupStateRequest, DeleteShareGroupStateResponse, InitializeShareGroupStateRequest,
    InitializeShareGroupStateResponse, ListOffsetsRequest, ListOffsetsResponse,
    ReadShareGroupStateRequest, ReadShareGroupStateResponse,
};
use kafka_protocol::protocol::{Decodable, Request, StrBytes};

const ENDS_VERSION: i16 = 7;
/// The timestamp that asks for the end.
const LATEST: i64 = -1;

/// Key and version of a call, and its body.
type Call = ((i16, i16), Vec<u8>);

/// A call about the one partition of `$key`, with these fields beside its index.
macro_rules! call {
    ($request:ty, $version:literal, $key:expr $(, $field:ident: $value:expr)*) => {{
        let mut request = <$request>::default();
        request.group_id = StrBytes::from_string($key.group.to_string()).into();
        let topic = only(&mut request.topics);
        topic.topic_id = $key.partition.topic.0;
        let partition = only(&mut topic.partitions);
        partition.partition = $key.partition.index.0;
        $(partition.$field = $value;)*
        encoded(&request, $version)
    }};
}

/// What the answer says of its one partition; an error is returned from the function.
macro_rules! result {
    ($response:ty, $version:literal, $answer:expr) => {{
        let mut response = <$response>::decode(&mut $answer, $version).ok()?;
        let result = response.results.pop()?.partitions.pop()?;
        if result.error_code != 0 {
            let message = result.error_message.map(|text| text.to_string());
            return Some(Err(ApiError { code: ErrorCode::from(result.error_code), message }));
        }
        result
    }};
}

/// Asks for `operation`.
#[allow(clippy::useless_conversion, reason = "the requests differ in the type of a group's id")]
pub(super) fn encode(key: &ShareKey, operation: &Operation) -> Call {
    match operation {
        Operation::Initialize(epoch, start) => {
            let (epoch, start) = (epoch.0, start.0);
            call!(InitializeShareGroupStateRequest, 0, key, state_epoch: epoch, start_offset: start)
        }
        Operation::Read(epoch) => call!(ReadShareGroupStateRequest, 0, key, leader_epoch: epoch.0),
        Operation::ReadPage(epoch, from) => {
            let page = [(SHARE_STATE_PAGE, Bytes::copy_from_slice(&from.0.to_be_bytes()))];
            call!(
                ReadShareGroupStateRequest, 0, key,
                leader_epoch: epoch.0,
                unknown_tagged_fields: page.into()
            )
        }
        Operation::Delete => call!(DeleteShareGroupStateRequest, 0, key),
        Operation::Summary => call!(ReadShareGroupStateSummaryRequest, 1, key),
        Operation::Write(state) => {
            let batches = state.batches.iter().map(|it| write_share_group_state::StateBatch {
                first_offset: it.first.0,
                last_offset: it.last.0,
                delivery_state: it.state as i8,
                delivery_count: it.count,
                due: it.due.map_or(-1, |due| due.0),
            });
            call!(
                WriteShareGroupStateRequest, 1, key,
                state_epoch: state.state_epoch.0,
                leader_epoch: state.leader_epoch.0,
                start_offset: state.start.0,
                delivery_complete_count: state.complete,
                given_up: state.given_up,
                state_batches: batches.collect()
            )
        }
    }
}

/// The reply to `operation`; `None` where the answer cannot be read.
pub(super) fn decode(operation: &Operation, mut answer: Bytes) -> Option<Reply> {
    let mut state = ShareState::default();
    match operation {
        Operation::Initialize(..) => drop(result!(InitializeShareGroupStateResponse, 0, answer)),
        Operation::Write(_) => drop(result!(WriteShareGroupStateResponse, 1, answer)),
        Operation::Delete => drop(result!(DeleteShareGroupStateResponse, 0, answer)),
        Operation::Read(_) | Operation::ReadPage(..) => {
            let read = result!(ReadShareGroupStateResponse, 0, answer);
            state.state_epoch = StateEpoch(read.state_epoch);
            state.start = Offset(read.start_offset);
            state.given_up = tagged(&read.unknown_tagged_fields, GIVEN_UP).unwrap_or(0);
            for batch in read.state_batches {
                state.batches.push(StateBatch {
                    first: Offset(batch.first_offset),
                    last: Offset(batch.last_offset),
                    state: DeliveryState::from_code(batch.delivery_state)?,
                    count: batch.delivery_count,
                    due: tagged(&batch.unknown_tagged_fields, DUE).map(TimestampMs),
                });
            }
            if let Some(packed) = read.unknown_tagged_fields.get(&SHARE_STATE_PAGE) {
                state.batches = unpack(packed)?;
            } else if let Operation::ReadPage(_, from) = operation {
                // Release 0.2.0 always sends the whole state.
                state.batches.retain(|batch| batch.last >= *from);
            }
        }
        Operation::Summary => {
            let read = result!(ReadShareGroupStateSummaryResponse, 1, answer);
            state.state_epoch = StateEpoch(read.state_epoch);
            state.leader_epoch = LeaderEpoch(read.leader_epoch);
            state.start = Offset(read.start_offset);
            state.complete = read.delivery_complete_count;
        }
    }
    Some(Ok(state))
}

fn tagged(fields: &BTreeMap<i32, Bytes>, tag: i32) -> Option<i64> {
    Some(i64::from_be_bytes(fields.get(&tag)?.as_ref().try_into().ok()?))
}

/// Asks a leader where these partitions end.
pub(super) fn encode_ends(partitions: &[TopicPartition]) -> Call {
    let topics = by_topic(partitions).map(|(name, indexes)| {
        let latest = |index| {
            ListOffsetsPartition::default().with_partition_index(index).with_timestamp(LATEST)
        };
        let partitions = indexes.into_iter().map(latest).collect();
        ListOffsetsTopic::default().with_name(name).with_partitions(partitions)
    });
    let request = ListOffsetsRequest::default().with_replica_id(NodeId::NONE.0.into());
    encoded(&request.with_topics(topics.collect()), ENDS_VERSION)
}

/// The ends that it has told.
pub(super) fn decode_ends(mut answer: Bytes) -> Vec<(TopicPartition, Offset)> {
    let response = ListOffsetsResponse::decode(&mut answer, ENDS_VERSION).unwrap_or_default();
    let ends = response.topics.iter().flat_map(|topic| {
        let told = topic.partitions.iter().filter(|it| it.error_code == 0);
        told.map(|it| (TopicPartition::new(&topic.name, it.partition_index), Offset(it.offset)))
    });
    ends.collect()
}

/// Gives an empty list its one element.
fn only<T: Default>(list: &mut Vec<T>) -> &mut T {
    list.push(T::default());
    &mut list[0]
}

fn encoded<R: Request>(request: &R, version: i16) -> Call {
    ((R::KEY, version), call_body(request, version))
}
