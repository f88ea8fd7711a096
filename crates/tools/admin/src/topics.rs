//! Creates, lists, grows and deletes topics.

use gofka_client::blocking::Client;
use gofka_client::{CHANGE_MS, name_of, topic};
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreateTopicsRequest, CreateTopicsResponse,
    DeleteTopicsRequest, DeleteTopicsResponse,
};

use crate::{List, Result, all_done, check, cluster_status, moves};

pub fn create(
    client: &mut Client,
    names: &[String],
    model: &CreatableTopic,
    if_not_exists: bool,
) -> Result<()> {
    let topics = names.iter().map(|name| model.clone().with_name(topic(name)));
    let request =
        CreateTopicsRequest::default().with_topics(topics.collect()).with_timeout_ms(CHANGE_MS);
    let codes = |response: &CreateTopicsResponse| {
        response.topics.iter().map(|result| result.error_code).collect()
    };
    let mut results = client.send_to_controller(7, &request, codes)?.topics;
    results.retain(|it| !if_not_exists || it.error_code != ErrorCode::TopicAlreadyExists.code());
    all_done(results.into_iter().map(|result| {
        check(&format!("topic {}", *result.name), result.error_code, result.error_message.as_ref())
    }))
}

/// A summary row for each topic.
pub fn overview(client: &mut Client, topics: &[MetadataResponseTopic]) -> List {
    let moving = cluster_status::moves_of(client, topics);
    let mut list = List::new(&["topic", "partitions", "copies", "lacking_copies"]);
    list.aliases = &[("copies", "replication_factor"), ("lacking_copies", "under_replicated")];
    for found in topics {
        let partitions = &found.partitions;
        let copies = partitions.iter().map(|partition| partition.replica_nodes.len()).max();
        let under_replicated = partitions.iter().filter(|partition| {
            moves::is_partition_under_replicated(name_of(found), partition, &moving)
        });
        list.push([
            name_of(found).into(),
            partitions.len().into(),
            copies.unwrap_or(0).into(),
            under_replicated.count().into(),
        ]);
    }
    list
}

pub fn add_partitions(
    client: &mut Client,
    name: &str,
    count: i32,
    validate_only: bool,
) -> Result<()> {
    let wanted = CreatePartitionsTopic::default()
        .with_name(topic(name))
        .with_count(count)
        .with_assignments(None);
    let request = CreatePartitionsRequest::default()
        .with_topics(vec![wanted])
        .with_timeout_ms(CHANGE_MS)
        .with_validate_only(validate_only);
    let codes = |response: &CreatePartitionsResponse| {
        response.results.iter().map(|result| result.error_code).collect()
    };
    all_done(client.send_to_controller(3, &request, codes)?.results.into_iter().map(|result| {
        check(&format!("topic {name}"), result.error_code, result.error_message.as_ref())
    }))
}

/// `warn` gets a sentence for each topic that was deleted without a last backup.
pub fn delete(client: &mut Client, names: &[String], warn: &mut dyn FnMut(String)) -> Result<()> {
    // Version 5 is the newest with a plain list of names; topic IDs would need another request.
    let request = DeleteTopicsRequest::default()
        .with_topic_names(names.iter().map(|name| topic(name)).collect())
        .with_timeout_ms(CHANGE_MS);
    let codes = |response: &DeleteTopicsResponse| {
        response.responses.iter().map(|result| result.error_code).collect()
    };
    let response = client.send_to_controller(5, &request, codes)?;
    all_done(response.responses.into_iter().map(|result| {
        let name = result.name.as_ref().map_or("", |name| name.as_str());
        if let (0, Some(why)) = (result.error_code, &result.error_message)
            && !why.is_empty()
        {
            warn(format!("topic {name} is deleted, and {why}"));
        }
        check(&format!("topic {name}"), result.error_code, result.error_message.as_ref())
    }))
}
