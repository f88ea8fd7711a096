//! Asks the controller to elect partition leaders (KIP-183, KIP-460).
//!
//! Used by `gofka partition elect` and `gofka cluster recover`.

use gofka_admin::log_dirs::by_topic;
use gofka_admin::{Result, check, check_operation, first_errors};
use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::{CHANGE_MS, PartitionName, topic};
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::ElectLeadersRequest;
use kafka_protocol::messages::elect_leaders_request::TopicPartitions;

/// Kafka's `ElectionType`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Election {
    Preferred = 0,
    Unclean = 1,
}

/// Runs an election for each of `partitions`.
pub(crate) fn elect(
    client: &mut Client,
    election: Election,
    partitions: &[PartitionName],
) -> Result<()> {
    if partitions.is_empty() {
        return Ok(());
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
    first_errors(response.replica_election_results.iter().flat_map(|topic| {
        // The partition may have got its leader in the meantime.
        let needless = ErrorCode::ElectionNotNeeded.code();
        let results = topic.partition_result.iter().filter(move |it| it.error_code != needless);
        results.map(|result| {
            let name = format!("{}-{}", topic.topic.as_str(), result.partition_id);
            check(&name, result.error_code, result.error_message.as_ref())
        })
    }))
}
