//! Connects to the source, and reads its metadata and its offsets. Nothing here retries: the tasks
//! that call it connect again after a [`Problem`].

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use gofka_client::{
    Client, Config, Connection, Credentials, Mechanism, PartitionName, address, name_of, topic,
};
use gofka_core::ids::Offset;
use gofka_mirror::cut_over::Ends;
use gofka_mirror::source_state::Unread;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{ListOffsetsRequest, MetadataRequest, MetadataResponse};

use super::problem::Problem;
use super::run::Run;
use super::tls::Connector;

/// The timestamps with which ListOffsets returns the log start offset, and the high watermark.
pub(super) const EARLIEST: i64 = -2;
pub(super) const LATEST: i64 = -1;
/// Stands for `LATEST` with `read_committed`: the last stable offset.
pub(super) const STABLE: i64 = i64::MIN;

impl Run {
    pub(super) fn client_config(&self) -> Result<Config, Problem> {
        let source = &self.definition.source;
        let known = self.known_brokers.lock().clone();
        let others = known.iter().filter(|it| !source.servers.split(',').any(|given| given == *it));
        let servers: Vec<&str> =
            [&source.servers].into_iter().chain(others).map(|it| &**it).collect();
        let mut config = Config::new(&servers.join(","));
        (config.client_id, config.settings_flag) = ("gofka-mirror", "--source-config");
        if let Some(tls) = &source.tls {
            config.tls = Some(Arc::new(Connector::new(tls)?));
        }
        if let Some(login) = source.login.clone() {
            let mechanism = Mechanism::ALL.into_iter().find(|it| it.name() == login.mechanism);
            let mechanism =
                mechanism.ok_or(Problem("the SASL mechanism is not supported".into()))?;
            config.credentials =
                Some(Credentials { mechanism, user: login.user, password: login.password });
        }
        Ok(config)
    }

    pub(super) async fn connect_with(&self, config: Config) -> Result<Client, Problem> {
        let mut client = Client::connect(config).await?;
        self.metadata(&mut client, Some(Vec::new())).await?;
        Ok(client)
    }

    /// The `idle` client, or a new one.
    pub(super) async fn connect(&self, idle: Option<Client>) -> Result<Client, Problem> {
        match idle {
            Some(client) => Ok(client),
            None => self.connect_with(self.client_config()?).await,
        }
    }

    /// Replaces `client` if `result` is a failure, because a service may close the connection on a
    /// request that it does not support.
    pub(super) async fn recover<T>(
        &self,
        client: &mut Client,
        result: Result<T, Problem>,
    ) -> Result<Result<T, Unread>, Problem> {
        if result.is_err() {
            *client = self.connect(None).await?;
        }
        Ok(result.map_err(Unread::from))
    }

    /// The named topics, or all of them. Their partitions are in order. Fails if the address leads
    /// to another cluster by now.
    pub(super) async fn metadata(
        &self,
        client: &mut Client,
        names: Option<Vec<String>>,
    ) -> Result<MetadataResponse, Problem> {
        let named = |name: String| MetadataRequestTopic::default().with_name(Some(topic(&name)));
        let request = MetadataRequest::default()
            .with_topics(names.map(|names| names.into_iter().map(named).collect()))
            .with_allow_auto_topic_creation(false);
        let mut response = client.metadata(&request).await?;
        let (found, expected) = (cluster_id(&response), &self.definition.source_id);
        if !expected.is_empty() && found != expected {
            return Err(Problem(format!(
                "{} belongs to the cluster {found:?}, but the source is {expected:?}; correct the \
                 address with gofka mirror alter --source",
                client.any().address()
            )));
        }
        let brokers = response.brokers.iter().take(16).map(|it| address(&it.host, it.port));
        *self.known_brokers.lock() = brokers.collect();
        for topic in &mut response.topics {
            topic.partitions.sort_by_key(|partition| partition.partition_index);
        }
        Ok(response)
    }
}

/// A name that `pattern` matches. A broker checks the permission before it looks for a name, so its
/// response shows whether it hides such names from the user.
pub(super) fn probe_name(pattern: &str) -> String {
    pattern.replace('*', "gofka-probe")
}

pub(super) fn cluster_id(response: &MetadataResponse) -> &str {
    response.cluster_id.as_deref().unwrap_or_default()
}

/// Whether the source has described the topic with all its partitions.
pub(super) fn is_complete(topic: &MetadataResponseTopic) -> bool {
    let mut partitions = topic.partitions.iter().zip(0..);
    topic.error_code == 0
        && !topic.partitions.is_empty()
        && partitions.all(|(partition, index)| partition.partition_index == index)
}

/// The offset at `timestamp` of those `partitions` for which this broker can tell it.
pub(super) async fn list_offsets(
    connection: &mut Connection,
    partitions: &[PartitionName],
    timestamp: i64,
) -> Result<HashMap<PartitionName, Offset>, Problem> {
    let is_committed = timestamp == STABLE;
    let timestamp = if is_committed { LATEST } else { timestamp };
    let mut by_topic: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for (name, index) in partitions {
        let partition = ListOffsetsPartition::default().with_partition_index(*index);
        by_topic.entry(name).or_default().push(partition.with_timestamp(timestamp));
    }
    let mut request = ListOffsetsRequest::default()
        .with_replica_id((-1).into())
        .with_isolation_level(i8::from(is_committed));
    for (name, partitions) in by_topic {
        let named = ListOffsetsTopic::default().with_name(topic(name));
        request.topics.push(named.with_partitions(partitions));
    }
    let mut offsets = HashMap::new();
    for topic in connection.send(5, &request).await?.topics {
        // -1 means that no record is as new as the time, or else that the offset is unknown.
        let is_known = |offset| offset >= 0 || timestamp >= 0;
        for it in topic.partitions.iter().filter(|it| it.error_code == 0 && is_known(it.offset)) {
            offsets.insert((topic.name.to_string(), it.partition_index), Offset(it.offset));
        }
    }
    Ok(offsets)
}

/// The same for whole topics. A topic is missing if the offset of any of its partitions is.
pub(super) async fn offsets(
    client: &mut Client,
    topics: &[MetadataResponseTopic],
    timestamp: i64,
) -> Result<Ends, Problem> {
    let mut by_leader: BTreeMap<i32, Vec<PartitionName>> = BTreeMap::new();
    for topic in topics {
        for it in topic.partitions.iter().filter(|it| it.leader_id.0 >= 0) {
            let name = (name_of(topic).to_owned(), it.partition_index);
            by_leader.entry(it.leader_id.0).or_default().push(name);
        }
    }
    let mut found = HashMap::new();
    for (leader, partitions) in by_leader {
        found.extend(list_offsets(client.node(leader).await?, &partitions, timestamp).await?);
    }
    let of_topic = |topic: &MetadataResponseTopic| {
        let name = name_of(topic).to_owned();
        let each = topic.partitions.iter().map(|it| found.get(&(name.clone(), it.partition_index)));
        let offsets = each.map(Option::<&Offset>::copied).collect::<Option<_>>()?;
        Some((name, offsets))
    };
    Ok(topics.iter().filter(|it| is_complete(it)).filter_map(of_topic).collect())
}
