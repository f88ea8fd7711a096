//! The requests that several workloads share.

use anyhow::{Context, Result, ensure};
use gofka_client::{Client, Config, Connection, Target, group_id, text, topic};
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use kafka_protocol::messages::{CreateTopicsRequest, ElectLeadersRequest, OffsetFetchRequest};

use super::waiting::{LoadTime, retry};
use crate::links::{NODES, RESTORED, address_of, nodes_at};

#[derive(Clone, Copy)]
pub(super) enum Cluster {
    Original,
    /// The single node that was restored from a backup.
    Restored,
}

impl Cluster {
    pub(super) async fn connect(self) -> Result<Client> {
        match self {
            Self::Original => connect().await,
            Self::Restored => connect_to(RESTORED).await,
        }
    }
}

pub(super) async fn connect_to(host: usize) -> Result<Client> {
    Ok(Client::connect(Config::new(&format!("{}:9092", address_of(host, 0)))).await?)
}

/// Connects to a random node, so that no fault keeps the client away for long.
pub(super) async fn connect() -> Result<Client> {
    let servers = nodes_at(9_092);
    let mut servers: Vec<&str> = servers.split(',').collect();
    fastrand::shuffle(&mut servers);

    Ok(Client::connect(Config::new(&servers.join(","))).await?)
}

/// Runs `work` with the `kept` client or a new one, which it keeps only if the work succeeds.
pub(super) async fn with_client<T>(
    kept: &mut Option<Client>,
    work: impl AsyncFnOnce(&mut Client) -> Result<T>,
) -> Result<T> {
    let mut client = match kept.take() {
        Some(client) => client,
        None => connect().await?,
    };

    let result = work(&mut client).await?;
    *kept = Some(client);
    Ok(result)
}

pub(super) fn check(code: i16) -> Result<()> {
    Ok(gofka_client::Error::check("the request has failed", code, None, None)?)
}

/// The error code of the response, if the request has got one.
pub(super) fn code_of(error: &anyhow::Error) -> Option<ErrorCode> {
    error.downcast_ref::<gofka_client::Error>()?.code()
}

pub(super) async fn describe(client: &mut Client, name: &str) -> Result<MetadataResponseTopic> {
    let topic = client.topics(Some(&[name.to_owned()])).await?.pop();
    topic.filter(|topic| !topic.partitions.is_empty()).context("the topic is missing")
}

pub(super) async fn leader<'a>(
    client: &'a mut Client,
    topic: &MetadataResponseTopic,
    index: i32,
) -> Result<&'a mut Connection> {
    let partition = topic.partitions.iter().find(|partition| partition.partition_index == index);
    Ok(client.node(partition.context("the partition is missing")?.leader_id.0).await?)
}

pub(super) async fn create_topic(name: &str, partitions: i32, settings: &[(&str, &str)]) {
    let settings = settings.iter().chain(&[("min.insync.replicas", "2")]).map(|(name, value)| {
        CreatableTopicConfig::default().with_name(text(name)).with_value(Some(text(value)))
    });
    let new = CreatableTopic::default()
        .with_name(topic(name))
        .with_num_partitions(partitions)
        .with_replication_factor(NODES as i16)
        .with_configs(settings.collect());
    let request = CreateTopicsRequest::default().with_timeout_ms(1_000).with_topics(vec![new]);

    retry("create a topic", async || {
        let response = connect().await?.any().send(7, &request).await?;
        let code = response.topics.first().context("the response has no topic")?.error_code;
        if code == ErrorCode::TopicAlreadyExists.code() { Ok(()) } else { check(code) }
    })
    .await;
}

pub(super) async fn elect_preferred_leaders(client: &mut Client) -> Result<()> {
    let all = ElectLeadersRequest::default().with_topic_partitions(None);
    check(client.any().send(2, &all).await?.error_code)
}

/// Waits until the load has ended, all replicas are in sync, and the preferred ones lead.
pub(super) async fn settle(time: LoadTime) {
    assert!(time.is_over());

    retry("see all replicas in sync and the preferred leaders", async || {
        let mut client = connect().await?;
        let topics = client.topics(None).await?;
        for (topic, partition) in topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|partition| (gofka_client::name_of(topic), partition))
        }) {
            let replicas = &partition.replica_nodes;
            ensure!(partition.isr_nodes.len() == replicas.len(), "{topic} {partition:?}");
            if partition.leader_id != replicas[0] {
                elect_preferred_leaders(&mut client).await?;
                anyhow::bail!("{topic} {partition:?}");
            }
        }
        Ok(())
    })
    .await;
}

/// Waits for open transactions. Returns -1 if the group has no offset.
pub(super) async fn committed_offset(cluster: Cluster, group: &str, name: &str, index: i32) -> i64 {
    retry("fetch a committed offset", async || {
        fetch_offset(&mut cluster.connect().await?, group, name, index).await
    })
    .await
}

pub(super) async fn fetch_offset(
    client: &mut Client,
    group: &str,
    name: &str,
    index: i32,
) -> Result<i64> {
    let wanted = OffsetFetchRequestTopic::default()
        .with_name(topic(name))
        .with_partition_indexes(vec![index]);
    let request = OffsetFetchRequest::default()
        .with_group_id(group_id(group))
        .with_topics(Some(vec![wanted]))
        .with_require_stable(true);

    let response = client.send_once(Target::Group(group), 7, &request, |_| Vec::new()).await?;
    check(response.error_code)?;

    let found = response.topics.first().and_then(|topic| topic.partitions.first());
    let found = found.context("the response has no partition")?;
    check(found.error_code)?;
    Ok(found.committed_offset)
}
