//! ListOffsets, version 0: a descending list of offsets at which a consumer can start.
//!
//! Kafka lists the starts of segments before the requested time. Here, the list has the first
//! record at or after that time, or else the end of the log. The log start offset follows if the
//! client asks for several offsets.

use std::collections::HashMap;

use bytes::Bytes;
use gofka_requests::{Outcome, Reply, UndecodableBody, decode};
use gofka_wire::messages::Body;
use gofka_wire::messages::old::list_offsets::{
    ListOffsetsRequest, ListOffsetsResponse, RequestPartition, ResponsePartition,
};
use kafka_protocol::messages::TopicName;

use super::call::Call;

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

type ByPartition<T> = HashMap<(TopicName, i32), T>;

pub(super) async fn handle(mut call: Call, body: Bytes) -> Result<Outcome, UndecodableBody> {
    let request: ListOffsetsRequest = decode(call.old_version, body)?;

    // An end that is read after the search could lie behind a record of the requested time.
    let has_time = |asked: &RequestPartition| asked.timestamp >= 0;
    let Some(ends) = look_up(&mut call, &request, LATEST, has_time).await else {
        return Ok(Outcome::Close);
    };

    let outcome = call.send_encoded(call.encode(&request)?).await?;
    Ok(Outcome::later(async move {
        let reply = outcome.into_reply().await;
        respond(call, &request, reply, &ends).await.unwrap_or_else(Reply::close)
    }))
}

async fn respond(
    mut call: Call,
    request: &ListOffsetsRequest,
    reply: Reply,
    ends: &ByPartition<ResponsePartition>,
) -> Option<Reply> {
    let errors = reply.errors().to_vec();
    let mut response: ListOffsetsResponse =
        decode(call.context.api_version, reply.into_body()?).ok()?;
    let wants_more = |asked: &RequestPartition| asked.max_num_offsets > 1;
    let starts = look_up(&mut call, request, EARLIEST, wants_more).await?;

    let mut counts = ByPartition::new();
    for topic in &request.topics {
        for asked in &topic.partitions {
            let count = usize::try_from(asked.max_num_offsets).unwrap_or(0);
            counts.insert((topic.name.clone(), asked.partition_index), count);
        }
    }

    for topic in &mut response.topics {
        for result in topic.partitions.iter_mut().filter(|result| result.error_code == 0) {
            let key = (topic.name.clone(), result.partition_index);
            let first = if result.offset < 0 { ends.get(&key) } else { Some(&*result) };

            match offsets(first.into_iter().chain(starts.get(&key))) {
                Ok(offsets) => result.old_style_offsets = offsets,
                Err(code) => result.error_code = code,
            }
            result.old_style_offsets.truncate(counts.get(&key).copied().unwrap_or(0));
        }
    }
    Some(Reply::parts(response.parts(call.old_version)).with_errors(errors))
}

/// The descending offsets of these results, or the first error code.
fn offsets<'a>(results: impl Iterator<Item = &'a ResponsePartition>) -> Result<Vec<i64>, i16> {
    let mut offsets = Vec::new();
    for result in results {
        if result.error_code != 0 {
            return Err(result.error_code);
        }
        if offsets.last().is_none_or(|last| result.offset < *last) {
            offsets.push(result.offset);
        }
    }
    Ok(offsets)
}

/// Asks for `timestamp` in the `selected` partitions of the request.
async fn look_up(
    call: &mut Call,
    request: &ListOffsetsRequest,
    timestamp: i64,
    selected: fn(&RequestPartition) -> bool,
) -> Option<ByPartition<ResponsePartition>> {
    let mut further = request.clone();
    for topic in &mut further.topics {
        topic.partitions.retain(selected);
        topic.partitions.iter_mut().for_each(|asked| asked.timestamp = timestamp);
    }
    further.topics.retain(|topic| !topic.partitions.is_empty());

    let mut found = ByPartition::new();
    if further.topics.is_empty() {
        return Some(found);
    }

    let body = call.send_further(call.encode(&further)).await.into_body()?;
    let response: ListOffsetsResponse = decode(call.context.api_version, body).ok()?;
    for topic in response.topics {
        for result in topic.partitions {
            found.insert((topic.name.clone(), result.partition_index), result);
        }
    }
    Some(found)
}
