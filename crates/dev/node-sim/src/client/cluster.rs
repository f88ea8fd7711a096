//! The client's requests about its topic as a whole.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use gofka_client::{Client, Config, text, topic};
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{CreateTopicsRequest, ElectLeadersRequest};

use crate::links::{NODES, nodes_at};

pub(crate) const TOPIC: &str = "orders";
pub(super) const PARTITIONS: i32 = 3;
const SETTINGS: [(&str, &str); 3] =
    [("min.insync.replicas", "2"), ("internal.segment.bytes", "250000"), ("retention.ms", "-1")];

/// The number in each record of a partition, by its offset.
pub(super) type Records = BTreeMap<i64, u64>;

pub(super) async fn connect() -> Result<Client> {
    Ok(Client::connect(Config::new(&nodes_at(9_092))).await?)
}

pub(super) async fn describe(client: &mut Client) -> Result<MetadataResponseTopic> {
    client.topics(Some(&[TOPIC.to_owned()])).await?.pop().context("the topic is missing")
}

pub(super) fn leader_of(topic: &MetadataResponseTopic, index: i32) -> Result<i32> {
    let partition = topic.partitions.iter().find(|partition| partition.partition_index == index);
    Ok(partition.context("the partition is missing")?.leader_id.0)
}

pub(super) async fn create_topic() -> Result<()> {
    let settings = SETTINGS.map(|(name, value)| {
        CreatableTopicConfig::default().with_name(text(name)).with_value(Some(text(value)))
    });
    let new = CreatableTopic::default()
        .with_name(topic(TOPIC))
        .with_num_partitions(PARTITIONS)
        .with_replication_factor(NODES as i16)
        .with_configs(settings.into());
    let request = CreateTopicsRequest::default().with_timeout_ms(1_000).with_topics(vec![new]);

    let response = connect().await?.any().send(7, &request).await?;
    let code = response.topics.first().context("the response has no topic")?.error_code;
    ensure!([0, ErrorCode::TopicAlreadyExists.code()].contains(&code), "error {code}");
    Ok(())
}

/// Fails unless all replicas are in sync, and each node leads its own partition again.
pub(super) async fn settle() -> Result<()> {
    let mut client = connect().await?;
    let partitions = describe(&mut client).await?.partitions;
    for partition in &partitions {
        ensure!(partition.isr_nodes.len() == NODES, "{partition:?}");
    }

    let all = ElectLeadersRequest::default().with_topic_partitions(None);
    client.any().send(2, &all).await?;
    for partition in &partitions {
        ensure!(partition.leader_id == partition.replica_nodes[0], "{partition:?}");
    }
    Ok(())
}
