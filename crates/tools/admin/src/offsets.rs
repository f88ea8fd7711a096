//! Gets the offsets of partitions from their leaders.

use std::collections::BTreeMap;

use gofka_client::blocking::Client;
use gofka_client::{Offsets, topic};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{BrokerId, ListOffsetsRequest, ListOffsetsResponse, TopicName};

use crate::offset_spec::as_time;
use crate::{OffsetSpec, Result, check, fail};

/// The ListOffsets timestamps for the two ends of a log.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
/// The timestamp for the first offset on the disk, from version 8 on (KIP-405).
const EARLIEST_LOCAL: i64 = -4;
const MAX_TIMESTAMP: i64 = -3;
const LATEST_TIERED: i64 = -5;

/// The isolation levels: `read_uncommitted` and `read_committed`.
const ALL: i8 = 0;
const COMMITTED: i8 = 1;

/// Resolves `spec` in every partition of `topics`, clamped to the partition's offset range.
pub fn resolve(
    client: &mut Client,
    topics: &[MetadataResponseTopic],
    spec: OffsetSpec,
) -> Result<Offsets> {
    let ends = match spec {
        OffsetSpec::Beginning => Offsets::new(),
        _ => list(client, topics, LATEST, ALL)?,
    };
    before(client, topics, spec, ends)
}

/// The first offsets on the leaders' disks; empty if the brokers do not report them. A fetch below
/// such an offset returns no records until the leader has downloaded them from tiered storage.
pub(crate) fn local_starts(client: &mut Client, topics: &[MetadataResponseTopic]) -> Offsets {
    if !client.any().supports::<ListOffsetsRequest>(8) {
        return Offsets::new();
    }
    list(client, topics, EARLIEST_LOCAL, ALL).unwrap_or_default()
}

/// Like `resolve`, with `ends` as the end offsets.
pub fn before(
    client: &mut Client,
    topics: &[MetadataResponseTopic],
    spec: OffsetSpec,
    mut ends: Offsets,
) -> Result<Offsets> {
    if let OffsetSpec::At(offset) = spec
        && ends.values().all(|end| *end < offset)
        && let Some(time) = as_time(offset)
    {
        return fail!(
            "offset {offset} is past the end of every partition and looks like a time; write \
             {time} if you mean that time, or \"end\" if you mean the end of the log"
        );
    }
    match spec {
        OffsetSpec::Beginning => return list(client, topics, EARLIEST, ALL),
        OffsetSpec::End => {}
        OffsetSpec::At(_) | OffsetSpec::Last(_) => {
            let begins = list(client, topics, EARLIEST, ALL)?;
            for (partition, end) in &mut ends {
                let begin = begins.get(partition).copied().unwrap_or(*end);
                let wanted = match spec {
                    OffsetSpec::At(offset) => offset,
                    OffsetSpec::Last(records) => end.saturating_sub(records),
                    _ => unreachable!("matched above"),
                };
                // Records may have been deleted between the two requests.
                *end = wanted.min(*end).max(begin);
            }
        }
        OffsetSpec::Since(time_ms) | OffsetSpec::Ago(time_ms) => {
            let found = list(client, topics, time_ms, ALL)?;
            // The offset is negative if no record is that recent.
            for (partition, offset) in found.into_iter().filter(|(_, offset)| *offset >= 0) {
                ends.insert(partition, offset);
            }
        }
    }
    Ok(ends)
}

/// The offsets for a time, or for one of the negative timestamps of ListOffsets down to -5. An
/// offset is negative if the partition has no such record.
pub fn at_timestamp(
    client: &mut Client,
    topics: &[MetadataResponseTopic],
    timestamp: i64,
) -> Result<Offsets> {
    list(client, topics, timestamp, ALL)
}

/// The last stable offset of every partition: the limit for `read_committed` consumers, at the
/// start of the first open transaction.
pub fn stable(client: &mut Client, topics: &[MetadataResponseTopic]) -> Result<Offsets> {
    list(client, topics, LATEST, COMMITTED)
}

/// Groups offsets by topic for a request; `partition` maps each partition index and offset.
pub fn by_topic<P>(
    offsets: &Offsets,
    partition: impl Fn(i32, i64) -> P,
) -> impl Iterator<Item = (TopicName, Vec<P>)> {
    let mut topics: BTreeMap<&str, Vec<P>> = BTreeMap::new();
    for ((name, index), offset) in offsets {
        topics.entry(name).or_default().push(partition(*index, *offset));
    }
    topics.into_iter().map(|(name, partitions)| (topic(name), partitions))
}

/// The topics with only the partitions that have a leader; the others cannot be queried.
pub fn led(topics: &[MetadataResponseTopic]) -> Vec<MetadataResponseTopic> {
    let mut topics = topics.to_vec();
    for topic in &mut topics {
        topic.partitions.retain(|partition| partition.leader_id.0 >= 0);
    }
    topics
}

/// Keeps only these partitions, or all if none are given.
pub fn choose(topics: &mut [MetadataResponseTopic], partitions: &[i32]) -> Result<()> {
    if partitions.is_empty() {
        return Ok(());
    }
    let is_there = |index: &&i32| {
        let mut all = topics.iter().flat_map(|topic| &topic.partitions);
        all.any(|partition| partition.partition_index == **index)
    };
    if let Some(missing) = partitions.iter().find(|index| !is_there(index)) {
        return fail!(
            "partition {missing} does not exist; run gofka topic describe to list the partitions"
        );
    }
    for topic in topics {
        topic.partitions.retain(|partition| partitions.contains(&partition.partition_index));
    }
    Ok(())
}

/// The leaders' responses to ListOffsets with this timestamp.
fn list(
    client: &mut Client,
    topics: &[MetadataResponseTopic],
    timestamp: i64,
    isolation: i8,
) -> Result<Offsets> {
    let asked = |index| {
        ListOffsetsPartition::default().with_partition_index(index).with_timestamp(timestamp)
    };
    let request = |topics: BTreeMap<&str, Vec<i32>>| {
        let topics = topics.into_iter().map(|(name, partitions)| {
            let partitions = partitions.into_iter().map(asked).collect();
            ListOffsetsTopic::default().with_name(topic(name)).with_partitions(partitions)
        });
        ListOffsetsRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_isolation_level(isolation)
            .with_topics(topics.collect())
    };
    let codes = |response: &ListOffsetsResponse| {
        response.topics.iter().flat_map(|it| &it.partitions).map(|it| it.error_code).collect()
    };
    let version = match timestamp {
        MAX_TIMESTAMP => 7,
        EARLIEST_LOCAL => 8,
        LATEST_TIERED => 9,
        _ => 6,
    };
    let mut offsets = Offsets::new();
    for response in client
        .send_to_leaders(topics, version, request, codes)?
        .into_iter()
        .flat_map(|it| it.topics)
    {
        for partition in response.partitions {
            let name = response.name.as_str().to_owned();
            let what = format!("offsets of {name}-{}", partition.partition_index);
            check(&what, partition.error_code, None)?;
            offsets.insert((name, partition.partition_index), partition.offset);
        }
    }
    Ok(offsets)
}
