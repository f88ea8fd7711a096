//! Checks whether any readable record follows an offset. Transaction markers and aborted records
//! also occupy offsets. Clients never receive them, and most commit the offset after the last
//! record received, so a group that has read everything would otherwise always show lag.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use gofka_core::ids::{Offset, ProducerId};
use gofka_core::record::{NextSeen, skip_unseen};
use gofka_core::time::TimestampMs;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::{BrokerId, FetchRequest, FetchResponse};

use super::nodes::{Nodes, name_of, topic};
use super::offsets::{self, Offsets};

/// The maximum number of fetches per partition, each for `PARTITION_BYTES` or one batch.
const ROUNDS: usize = 10;
const PARTITION_BYTES: i32 = 4 << 10;
const ANSWER_BYTES: i32 = 16 << 20;
const COMMITTED: i8 = 1;
/// The pause after a response that a quota or a download from tiered storage has left empty.
pub(super) const EMPTY_PAUSE: Duration = Duration::from_millis(100);

/// Times by topic and partition.
type Times = BTreeMap<(String, i32), TimestampMs>;

/// The offset of the next record that consumers receive from each of these offsets on; if there is
/// none, the end of the committed data.
pub(super) fn next_records(nodes: &mut Nodes, from: &Offsets) -> Result<Offsets, String> {
    Ok(look(nodes, from, ROUNDS)?.0)
}

/// The first timestamp of the batch with the next record from each of these offsets on, if there is
/// such a record and this user may read it.
pub(super) fn next_made(nodes: &mut Nodes, from: &Offsets) -> Result<Times, String> {
    // A round may return only one partition's large batch.
    Ok(look(nodes, from, ROUNDS + from.len())?.1)
}

fn look(nodes: &mut Nodes, from: &Offsets, rounds: usize) -> Result<(Offsets, Times), String> {
    let (mut next, mut times) = (from.clone(), Times::new());
    let mut left: Offsets = from.clone();
    let mut names: Vec<String> = from.keys().map(|(name, _)| name.clone()).collect();
    names.dedup();
    let mut topics = nodes.topics(Some(&names))?;
    for _ in 0..rounds {
        for topic in &mut topics {
            let name = name_of(topic).to_owned();
            let is_left = |index| left.contains_key(&(name.clone(), index));
            topic.partitions.retain(|partition| is_left(partition.partition_index));
        }
        if left.is_empty() {
            break;
        }
        let request = |its: BTreeMap<&str, Vec<i32>>| fetch(its, &left);
        let answers = offsets::ask_leaders(nodes, &topics, 12, request, error_codes)?;
        let mut moved = Offsets::new();
        for answered in answers.into_iter().flat_map(|answer| answer.responses) {
            for partition in answered.partitions {
                let key = (answered.topic.as_str().to_owned(), partition.partition_index);
                let Some(at) = left.get(&key).copied() else { continue };
                // Only the first partition of a fetch gets a batch that exceeds its size limit.
                let waits = partition.last_stable_offset > at
                    && partition.records.as_ref().is_none_or(Bytes::is_empty);
                let NextSeen { offset: Offset(offset), made } = go_on(partition, at);
                times.extend(made.map(|made| (key.clone(), made)));
                if offset > at {
                    next.insert(key.clone(), offset);
                }
                if waits || offset > at && made.is_none() {
                    moved.insert(key, offset);
                }
            }
        }
        if moved == left {
            std::thread::park_timeout(EMPTY_PAUSE);
        }
        left = moved;
    }
    Ok((next, times))
}

/// The error code of each partition in a response.
pub(super) fn error_codes(answer: &FetchResponse) -> Vec<i16> {
    answer.responses.iter().flat_map(|it| &it.partitions).map(|it| it.error_code).collect()
}

/// A request for the committed records of these partitions that does not wait for new ones. With
/// a minimum size, the broker does wait a moment for a download from tiered storage.
pub(super) fn fetch(partitions: BTreeMap<&str, Vec<i32>>, from: &Offsets) -> FetchRequest {
    const NO_SESSION: i32 = -1;
    let topics = partitions.into_iter().map(|(name, indexes)| {
        let asked = indexes.into_iter().map(|index| {
            FetchPartition::default()
                .with_partition(index)
                .with_fetch_offset(from[&(name.to_owned(), index)])
                .with_partition_max_bytes(PARTITION_BYTES)
        });
        FetchTopic::default().with_topic(topic(name)).with_partitions(asked.collect())
    });
    FetchRequest::default()
        .with_replica_id(BrokerId(-1))
        .with_min_bytes(1)
        .with_max_bytes(ANSWER_BYTES)
        .with_isolation_level(COMMITTED)
        .with_session_epoch(NO_SESSION)
        .with_topics(topics.collect())
}

/// Where a consumer resumes from `at`, and whether a record is there.
fn go_on(answered: PartitionData, at: i64) -> NextSeen {
    let aborted = answered.aborted_transactions.into_iter().flatten();
    let aborted = aborted.map(|it| (ProducerId(it.producer_id.0), Offset(it.first_offset)));
    let records = answered.records.unwrap_or_default();
    skip_unseen(&records, Offset(at), aborted.collect())
}
