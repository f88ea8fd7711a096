//! Asks the controller to elect partition leaders (KIP-183, KIP-460).
//!
//! Used by `gofka partition elect` and `gofka cluster recover`.

use std::collections::BTreeMap;

use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::{CHANGE_MS, PartitionName, topic};
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::ElectLeadersRequest;
use kafka_protocol::messages::elect_leaders_request::TopicPartitions;

use crate::log_dirs::by_topic;
use crate::{Error, Result, check, check_operation, first_errors};

/// Kafka's `ElectionType`.
#[derive(Clone, Copy, Debug)]
pub enum Election {
    Preferred = 0,
    Unclean = 1,
}

/// Runs an election for each of `partitions`.
pub fn elect(client: &mut Client, election: Election, partitions: &[PartitionName]) -> Result<()> {
    first_errors(try_each(client, election, partitions)?.into_values().map(Err))
}

/// Runs an election for each of `partitions`, and returns why some of them have failed.
pub fn try_each(
    client: &mut Client,
    election: Election,
    partitions: &[PartitionName],
) -> Result<BTreeMap<PartitionName, Error>> {
    let mut failures = BTreeMap::new();
    if partitions.is_empty() {
        return Ok(failures);
    }
    let topics = by_topic(partitions.iter().map(|name| (name, name.1))).into_iter();
    let topics = topics.map(|(name, indexes)| {
        TopicPartitions::default().with_topic(topic(name)).with_partitions(indexes)
    });
    let request = ElectLeadersRequest::default()
        .with_election_type(election as i8)
        .with_topic_partitions(Some(topics.collect()))
        .with_timeout_ms(CHANGE_MS);
    let response = client.send_to_controller(2, &request, |response| vec![response.error_code])?;
    check_operation(Operation::Alter, "the election", response.error_code, None)?;

    for topic in &response.replica_election_results {
        // The partition may have got its leader in the meantime.
        let needless = ErrorCode::ElectionNotNeeded.code();
        for result in topic.partition_result.iter().filter(|it| it.error_code != needless) {
            let (topic, index) = (topic.topic.to_string(), result.partition_id);
            let message = result.error_message.as_ref();
            if let Err(error) = check(&format!("{topic}-{index}"), result.error_code, message) {
                failures.insert((topic, index), error);
            }
        }
    }
    Ok(failures)
}
