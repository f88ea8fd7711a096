//! The log directories of the nodes, with their free space and the size of each replica.
//!
//! Used by the commands that show sizes or move replicas, and by the web console. A node that does
//! not respond is left out, so that callers can still show everything else.

use std::collections::BTreeMap;
use std::time::Duration;

use gofka_auth::authorizer::Operation;
use gofka_client::blocking::{Client, wait};
use gofka_client::{PartitionName, name_of, topic};
use gofka_core::error::ErrorCode;
use gofka_core::user_messages::short_list;
use gofka_wire::messages::describe_log_dirs::{
    DescribableLogDirTopic, DescribeLogDirsRequest, DescribeLogDirsResponse,
};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;

use crate::{Result, check_operation};

/// How long to wait for a node if the sizes only add to other output.
pub const SHORT_WAIT: Duration = Duration::from_secs(2);
/// How long to wait for a node if a decision depends on its response.
pub const LONG_WAIT: Duration = Duration::from_secs(30);

/// The log directories of the nodes that responded.
#[derive(Debug, Default)]
pub struct LogDirs {
    /// In the order of node IDs.
    pub dirs: Vec<LogDir>,
    /// Why each of the other live nodes reported nothing.
    pub failures: BTreeMap<i32, String>,
    replicas: BTreeMap<PartitionName, Vec<Replica>>,
}

/// One log directory of one node.
#[derive(Debug)]
pub struct LogDir {
    pub node: i32,
    pub path: String,
    pub is_offline: bool,
    /// The directory takes no new replicas (KIP-1066).
    pub is_cordoned: bool,
    /// The size of the file system; unknown before Apache Kafka 3.3.
    pub total_bytes: Option<u64>,
    /// The free space of the file system.
    pub usable_bytes: Option<u64>,
    /// The sum of the sizes of the requested replicas in this directory.
    pub used_bytes: u64,
}

/// One replica on one disk.
#[derive(Debug)]
pub struct Replica {
    pub node: i32,
    /// The path of the log directory.
    pub dir: String,
    pub size_bytes: u64,
    /// This is the unfinished copy of a move between log directories.
    pub is_future: bool,
}

impl LogDirs {
    /// Asks all live nodes at the same time about all partitions, and waits at most `timeout`.
    pub fn of_all(client: &mut Client, timeout: Duration) -> Result<Self> {
        Self::query(client, None, timeout)
    }

    /// Like `of_all`, for the partitions that `topics` contains.
    pub fn of_topics(
        client: &mut Client,
        topics: &[MetadataResponseTopic],
        timeout: Duration,
    ) -> Result<Self> {
        let topics = topics.iter().map(|found| DescribableLogDirTopic {
            topic: topic(name_of(found)),
            partitions: found.partitions.iter().map(|it| it.partition_index).collect(),
        });
        Self::query(client, Some(topics.collect()), timeout)
    }

    /// Like `of_all`, for these partitions.
    pub fn of_partitions<'a>(
        client: &mut Client,
        partitions: impl IntoIterator<Item = &'a PartitionName>,
        timeout: Duration,
    ) -> Result<Self> {
        Self::query(client, Some(requested(partitions)), timeout)
    }

    /// Asks one node about these partitions, and fails if it does not respond.
    pub fn of_node<'a>(
        client: &mut Client,
        node: i32,
        partitions: impl IntoIterator<Item = &'a PartitionName>,
    ) -> Result<Self> {
        let topics = Some(requested(partitions));
        let request = DescribeLogDirsRequest { topics, ..Default::default() };
        let mut all = Self::default();
        all.add(node, client.node(node)?.call(5, &request)?)?;
        Ok(all)
    }

    fn query(
        client: &mut Client,
        topics: Option<Vec<DescribableLogDirTopic>>,
        timeout: Duration,
    ) -> Result<Self> {
        let request = DescribeLogDirsRequest { topics, ..Default::default() };
        let mut all = Self::default();
        let responses = client.on_each_node(timeout, async |it| Ok(it.send(5, &request).await?));
        for (node, response) in wait(responses)? {
            if let Err(why) = response.and_then(|response| all.add(node, response)) {
                all.failures.insert(node, why.message);
            }
        }
        Ok(all)
    }

    fn add(&mut self, node: i32, response: DescribeLogDirsResponse) -> Result<()> {
        // Before version 3, a broker denies the request by listing no directory.
        let code = match response.error_code {
            0 if response.results.is_empty() => ErrorCode::ClusterAuthorizationFailed.code(),
            code => code,
        };
        let what = format!("log directories of node {node}");
        check_operation(Operation::Describe, &what, code, None)?;
        for result in response.results {
            let mut dir = LogDir {
                node,
                path: result.log_dir.to_string(),
                is_offline: result.error_code != 0,
                is_cordoned: result.is_cordoned,
                total_bytes: u64::try_from(result.total_bytes).ok().filter(|bytes| *bytes > 0),
                usable_bytes: None,
                used_bytes: 0,
            };
            dir.usable_bytes = dir.total_bytes.and(u64::try_from(result.usable_bytes).ok());
            for found in result.topics {
                for partition in found.partitions {
                    let size_bytes = u64::try_from(partition.partition_size).unwrap_or(0);
                    dir.used_bytes += size_bytes;
                    let (dir, is_future) = (dir.path.clone(), partition.is_future_key);
                    let name = (found.name.to_string(), partition.partition_index);
                    let replica = Replica { node, dir, size_bytes, is_future };
                    self.replicas.entry(name).or_default().push(replica);
                }
            }
            self.dirs.push(dir);
        }
        Ok(())
    }

    /// Every reported replica, including future replicas, in the order of partition names.
    pub fn replicas(&self) -> impl Iterator<Item = (&PartitionName, &Replica)> {
        self.replicas.iter().flat_map(|(name, all)| all.iter().map(move |one| (name, one)))
    }

    /// The replica of a partition that `node` serves.
    pub fn replica(&self, partition: &PartitionName, node: i32) -> Option<&Replica> {
        self.replicas.get(partition)?.iter().find(|it| it.node == node && !it.is_future)
    }

    /// The unfinished copy of a partition that `node` is moving to another log directory.
    pub fn future(&self, partition: &PartitionName, node: i32) -> Option<&Replica> {
        self.replicas.get(partition)?.iter().find(|it| it.node == node && it.is_future)
    }

    /// The size of a partition's largest replica; `None` if no node reported one.
    pub fn partition_bytes(&self, partition: &PartitionName) -> Option<u64> {
        self.replicas.get(partition)?.iter().map(|replica| replica.size_bytes).max()
    }

    /// The size of a topic, counting one replica of each partition; `None` if the size of any
    /// partition is unknown.
    pub fn topic_bytes(&self, topic: &MetadataResponseTopic) -> Option<u64> {
        let name = |index| (name_of(topic).to_owned(), index);
        topic.partitions.iter().map(|it| self.partition_bytes(&name(it.partition_index))).sum()
    }
}

fn requested<'a>(
    partitions: impl IntoIterator<Item = &'a PartitionName>,
) -> Vec<DescribableLogDirTopic> {
    let topics = by_topic(partitions.into_iter().map(|name| (name, name.1))).into_iter();
    topics
        .map(|(name, partitions)| DescribableLogDirTopic { topic: topic(name), partitions })
        .collect()
}

/// A partition's name in messages, such as `orders-0`.
pub fn shown((topic, index): &PartitionName) -> String {
    format!("{topic}-{index}")
}

/// The first names of a list that may be long, and the number of the others.
pub fn first_names(partitions: &[PartitionName]) -> String {
    short_list(partitions.iter().map(shown), 5)
}

/// Groups one value for each partition by topic, as requests need them.
pub fn by_topic<'a, T>(
    values: impl IntoIterator<Item = (&'a PartitionName, T)>,
) -> BTreeMap<&'a str, Vec<T>> {
    let mut topics: BTreeMap<&str, Vec<T>> = BTreeMap::new();
    for ((name, _), value) in values {
        topics.entry(name).or_default().push(value);
    }
    topics
}
