//! Deletes the oldest records of a topic (KIP-107).

use std::collections::BTreeMap;

use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::{CHANGE_MS, Offsets, name_of, topic};
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};

use crate::{Result, check_operation, fail, first_errors};

/// Deletes the records before `starts` in the partitions of the one topic in `topics`.
pub fn delete_before(
    client: &mut Client,
    topics: &[MetadataResponseTopic],
    starts: &Offsets,
) -> Result<()> {
    let name = topics.first().map_or("", name_of);
    let request = |led: BTreeMap<&str, Vec<i32>>| {
        let partitions = led.into_values().flatten().filter_map(|index| {
            let offset = *starts.get(&(name.to_owned(), index))?;
            Some(DeleteRecordsPartition::default().with_partition_index(index).with_offset(offset))
        });
        let topic = DeleteRecordsTopic::default().with_name(topic(name));
        let topics = vec![topic.with_partitions(partitions.collect())];
        DeleteRecordsRequest::default().with_topics(topics).with_timeout_ms(CHANGE_MS)
    };
    let codes = |response: &DeleteRecordsResponse| {
        response.topics.iter().flat_map(|it| &it.partitions).map(|it| it.error_code).collect()
    };
    let responses = client.send_to_leaders(topics, 2, request, codes)?;
    if responses.iter().flat_map(codes).any(|code| code == ErrorCode::PolicyViolation.code()) {
        return fail!(
            "topic {name} is only compacted and cannot be trimmed; first set \
                 cleanup.policy=compact,delete (POLICY_VIOLATION)"
        );
    }
    let results = responses.iter().flat_map(|it| &it.topics).flat_map(|it| &it.partitions);
    first_errors(results.map(|result| {
        let what = format!("{name}-{}", result.partition_index);
        check_operation(Operation::Delete, &what, result.error_code, None)
    }))
}
