//! Finds the partitions whose leader responds but cannot serve them, such as after a disk failure.
//!
//! The commands retry these errors for many seconds. The console shows the other partitions.

use std::collections::BTreeMap;
use std::time::Duration;

use gofka_admin::{Result, check};
use gofka_client::blocking::Client;
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{BrokerId, ListOffsetsRequest, ListOffsetsResponse};

/// How often the leaders are asked again. A new leader has no end offset for a moment.
const RETRIES: usize = 2;
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The ListOffsets timestamp for the end of a log.
const LATEST: i64 = -1;
/// The errors of a partition that is unavailable.
pub(super) const CODES: &[i16] =
    &[ErrorCode::KafkaStorageError as i16, ErrorCode::OffsetNotAvailable as i16];

/// Removes the unavailable partitions from `topic`, and returns the reason for each.
pub(super) fn remove(
    client: &mut Client,
    topic: &mut MetadataResponseTopic,
) -> Result<BTreeMap<i32, String>> {
    let mut found = find(client, topic)?;
    for _ in 0..RETRIES {
        if found.is_empty() {
            break;
        }
        std::thread::park_timeout(RETRY_PAUSE);
        found = find(client, topic)?;
    }
    topic.partitions.retain(|it| !found.contains_key(&it.partition_index));
    Ok(found)
}

fn find(client: &mut Client, topic: &MetadataResponseTopic) -> Result<BTreeMap<i32, String>> {
    let request = |of_leader: BTreeMap<&str, Vec<i32>>| {
        let partitions = of_leader.into_values().flatten().map(|index| {
            ListOffsetsPartition::default().with_partition_index(index).with_timestamp(LATEST)
        });
        let asked = ListOffsetsTopic::default()
            .with_name(topic.name.clone().unwrap_or_default())
            .with_partitions(partitions.collect());
        ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![asked])
    };
    let codes = |response: &ListOffsetsResponse| {
        let partitions = response.topics.iter().flat_map(|it| &it.partitions);
        partitions.map(|it| it.error_code).filter(|it| !CODES.contains(it)).collect()
    };
    let responses = client.send_to_leaders(std::slice::from_ref(topic), 6, request, codes)?;
    let partitions = responses.iter().flat_map(|it| &it.topics).flat_map(|it| &it.partitions);
    let found = partitions.filter(|it| CODES.contains(&it.error_code)).filter_map(|it| {
        Some((it.partition_index, check("the end offset", it.error_code, None).err()?.message))
    });
    Ok(found.collect())
}
