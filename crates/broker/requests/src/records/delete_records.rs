//! DeleteRecords (21), versions 0-2: raises the log start offset (KIP-107).
//!
//! Behaviour: -1 means the high watermark; a higher offset is OFFSET_OUT_OF_RANGE; an offset below
//! the log start changes nothing. Refused for internal topics and for compact-only topics. Stage
//! one deletes, so that no later record of the connection is affected. Segments entirely below the
//! offset are removed immediately, so the work runs on a blocking thread. The response waits until
//! followers have done the same, so that none of them brings the records back. The start of a
//! tiered partition is in the metadata, so the controller raises it first. A backup that is under
//! way delays the deletion by at most half the request's timeout (ADR 30).
//!
//! ACLs: Delete on each topic.
//!
//! Version notes: 2 is flexible.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex};
use gofka_core::topic_name::is_internal;
use gofka_node::clock::timer_now;
use gofka_node::log;
use gofka_node::tasks::blocking;
use gofka_raft::TieringChange;
use gofka_replicas::partition::{Partition, PartitionMap, Partitions};
use kafka_protocol::messages::delete_records_request::DeleteRecordsTopic;
use kafka_protocol::messages::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsTopicResult,
};
use kafka_protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};
use tokio::time::timeout_at;

use crate::{Api, Outcome, RequestContext, States};

/// The row of the API table.
pub const API: Api = Api::new::<DeleteRecordsRequest>(0, 2)
    .changes(States::RECORDS)
    .sees(States::RECORDS.and(States::TRANSACTIONS));

const TO_THE_END: i64 = -1;

/// Deletes on a blocking thread.
pub async fn handle(context: &RequestContext, mut request: DeleteRecordsRequest) -> Outcome {
    let partitions = context.broker.partitions.clone();
    let time_limit = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let map = partitions.snapshot();
    let asking = context.clone();
    wait_for_backup(context, &map, &mut request, time_limit / 2).await;
    let refused = raise_tiered_starts(context, &map, &request).await;
    let deleted = blocking(move || {
        delete(&partitions, request, |topic, index| {
            if !asking.may(Operation::Delete, ResourceType::Topic, topic) {
                return Err(ErrorCode::TopicAuthorizationFailed);
            }
            refused.get(&(topic.to_owned(), index)).map_or(Ok(()), |code| Err(*code))
        })
    });
    let mut response = deleted.await;
    let context = context.clone();
    Outcome::later(async move {
        wait_for_followers(&map, &mut response, time_limit).await;
        context.reply(&response)
    })
}

/// Waits for a backup that needs the records. Replaces -1 in `request` first, so that records that
/// arrive during the wait are not deleted.
async fn wait_for_backup(
    context: &RequestContext,
    map: &PartitionMap,
    request: &mut DeleteRecordsRequest,
    limit: Duration,
) {
    if !context.broker.tiering.has_store() {
        return;
    }
    let mut affected = Vec::new();
    for topic in &mut request.topics {
        let name = topic.name.as_str();
        for entry in &mut topic.partitions {
            if let Ok((partition, start)) = checked(map, name, entry.partition_index, entry.offset)
            {
                entry.offset = start.0;
                if start > partition.log_start_offset()
                    && context.may(Operation::Delete, ResourceType::Topic, name)
                {
                    affected.push(&**partition);
                }
            }
        }
    }
    context.broker.tiering.before_deleting_records(&affected, limit).await;
}

/// Has the controller raise the start offsets of the tiered partitions in `request`, before their
/// local logs follow. Returns the errors, by topic and partition.
async fn raise_tiered_starts(
    context: &RequestContext,
    map: &PartitionMap,
    request: &DeleteRecordsRequest,
) -> HashMap<(String, i32), ErrorCode> {
    let (mut names, mut changes) = (Vec::new(), Vec::new());
    for topic in &request.topics {
        let name = topic.name.as_str();
        for (index, offset) in last_offsets(topic) {
            if let Ok((partition, start)) = checked(map, name, index, offset)
                && partition.config().tiering.is_some()
                && start > partition.log_start_offset()
                && context.may(Operation::Delete, ResourceType::Topic, name)
            {
                let (id, epoch) = (partition.id(), partition.leader_epoch());
                changes.push(TieringChange::RaiseStart { partition: id, epoch, start });
                names.push((name.to_owned(), index));
            }
        }
    }
    if changes.is_empty() {
        return HashMap::new();
    }
    let controller = &context.broker.controller;
    let results = controller.change_tiering(changes).await;
    context.broker.partitions.apply(controller.image()).await;
    names
        .into_iter()
        .zip(results)
        .filter_map(|(name, result)| Some((name, result.err()?.code)))
        .collect()
}

/// The offset for each partition. If a partition is named twice, the last entry applies.
fn last_offsets(topic: &DeleteRecordsTopic) -> BTreeMap<i32, i64> {
    topic.partitions.iter().map(|asked| (asked.partition_index, asked.offset)).collect()
}

/// Waits, within `time_limit`, until no live replica has what was deleted.
async fn wait_for_followers(
    map: &PartitionMap,
    response: &mut DeleteRecordsResponse,
    time_limit: Duration,
) {
    let deadline = timer_now() + time_limit;
    for topic in &mut response.topics {
        let Ok(found) = map.topic(topic.name.as_str()) else { continue };
        for answer in topic.partitions.iter_mut().filter(|answer| answer.error_code == 0) {
            let Ok(partition) = found.get(PartitionIndex(answer.partition_index)) else { continue };
            let removed = partition.removed(Offset(answer.low_watermark));
            let code = match timeout_at(deadline, removed).await {
                Ok(Ok(())) => continue,
                Ok(Err(code)) => code,
                Err(_) => ErrorCode::RequestTimedOut,
            };
            answer.error_code = code.code();
            answer.low_watermark = -1;
        }
    }
}

fn delete(
    partitions: &Partitions,
    request: DeleteRecordsRequest,
    check: impl Fn(&str, i32) -> Result<(), ErrorCode>,
) -> DeleteRecordsResponse {
    let map = partitions.snapshot();
    let topics = request.topics.into_iter().map(|topic| {
        let name = topic.name.as_str();
        let partitions = last_offsets(&topic).into_iter().map(|(partition, offset)| {
            let answer = DeleteRecordsPartitionResult::default()
                .with_partition_index(partition)
                .with_low_watermark(-1);
            match check(name, partition).and_then(|()| delete_one(&map, name, partition, offset)) {
                Ok(start) => answer.with_low_watermark(start.0),
                Err(code) => answer.with_error_code(code.code()),
            }
        });
        let partitions = partitions.collect();
        DeleteRecordsTopicResult::default().with_name(topic.name).with_partitions(partitions)
    });
    let mut topics: Vec<_> = topics.collect();
    make_sure(partitions, &map, &mut topics);
    DeleteRecordsResponse::default().with_topics(topics)
}

/// Checkpoints the log start offsets, so that the deletion survives a crash; a partition gets an
/// error if that fails. Waits only for the log directories of the requested partitions.
fn make_sure(partitions: &Partitions, map: &PartitionMap, topics: &mut [DeleteRecordsTopicResult]) {
    let dirs = partitions.dirs();
    let mut checkpointed: BTreeMap<usize, ErrorCode> = BTreeMap::new();
    for topic in topics {
        let Ok(found) = map.topic(topic.name.as_str()) else { continue };
        for answer in topic.partitions.iter_mut().filter(|answer| answer.error_code == 0) {
            let Ok(partition) = found.get(PartitionIndex(answer.partition_index)) else { continue };
            let dir = dirs.number_of(partition.log());
            let code = *checkpointed.entry(dir).or_insert_with(|| {
                dirs.checkpoint_log_starts(dir).map_or_else(
                    |error| {
                        log::error!(%error, "could not write the log start offset checkpoint");
                        error.code()
                    },
                    |()| ErrorCode::None,
                )
            });
            if code != ErrorCode::None {
                answer.error_code = code.code();
                answer.low_watermark = -1;
            }
        }
    }
}

/// The partition and its new log start offset, if the deletion is valid.
fn checked<'a>(
    map: &'a PartitionMap,
    topic: &str,
    index: i32,
    offset: i64,
) -> Result<(&'a Arc<Partition>, Offset), ErrorCode> {
    if is_internal(topic) {
        return Err(ErrorCode::InvalidTopicException);
    }
    let partition = map.topic(topic)?.get(PartitionIndex(index))?;
    partition.check_leader(LeaderEpoch::NONE)?;
    // Without a cleanup policy, this is the only way to free disk space.
    let policy = partition.config().cleanup_policy;
    if policy.compact && !policy.delete {
        return Err(ErrorCode::PolicyViolation);
    }
    let end = partition.high_watermark();
    let offset = if offset == TO_THE_END { end } else { Offset(offset) };
    if offset < Offset::ZERO || offset > end {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    Ok((partition, offset))
}

fn delete_one(
    map: &PartitionMap,
    topic: &str,
    index: i32,
    offset: i64,
) -> Result<Offset, ErrorCode> {
    let (partition, mut offset) = checked(map, topic, index, offset)?;
    if partition.config().tiering.is_some() {
        // The high watermark may have moved since the controller raised the start.
        offset = partition.log_start_offset();
    }
    if offset > partition.log().log_start_offset() {
        partition
            .trimming(|log| log.set_log_start_offset(offset))
            .map_err(|error| partition.storage_failure(&error, "record deletion"))?;
    }
    Ok(partition.log_start_offset())
}

#[cfg(test)]
#[path = "delete_records_tests.rs"]
mod tests;
