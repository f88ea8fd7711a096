//! The arguments that name partitions, and the state of the named partitions.

use std::collections::BTreeMap;

use clap::Args;
use gofka_admin::moves::{self, Reassignment, node_ids};
use gofka_admin::{Error, Result, fail, offsets};
use gofka_client::blocking::{Client, wait};
use gofka_client::{PartitionName, name_of};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;

/// Which partitions a command is about.
#[derive(Args, Debug, Default)]
pub(crate) struct Selection {
    /// The topics
    #[arg(value_name = "TOPIC")]
    names: Vec<String>,
    /// Another way to name a topic; can be repeated
    #[arg(short, long = "topic", value_name = "TOPIC")]
    topics: Vec<String>,
    /// Only these partitions of the topics
    #[arg(short, long = "partition", value_name = "N,...", value_delimiter = ',')]
    partitions: Vec<i32>,
    /// Only partitions that have a replica on this node
    #[arg(long, value_name = "ID")]
    pub(crate) node: Option<i32>,
    /// All topics, including internal topics
    #[arg(long, conflicts_with_all = ["names", "topics"])]
    all: bool,
}

/// The state of one partition.
#[derive(Debug)]
pub(crate) struct Partition {
    pub(crate) name: PartitionName,
    pub(crate) is_internal: bool,
    pub(crate) leader: Option<i32>,
    pub(crate) replicas: Vec<i32>,
    pub(crate) in_sync: Vec<i32>,
    /// The replicas whose node or disk is down.
    pub(crate) offline: Vec<i32>,
    pub(crate) reassignment: Option<Reassignment>,
}

impl Selection {
    /// All partitions of one topic.
    pub(crate) fn topic(name: &str) -> Self {
        Self { names: vec![name.to_owned()], ..Self::default() }
    }

    /// Whether the user has named no topic, partition or node, and has not passed `--all`.
    pub(crate) fn is_empty(&self) -> bool {
        !self.has_topics() && self.partitions.is_empty() && self.node.is_none()
    }

    fn has_topics(&self) -> bool {
        self.all || !self.names.is_empty() || !self.topics.is_empty()
    }

    /// The selected partitions, for a command that changes them.
    pub(crate) fn for_change(&self, client: &mut Client) -> Result<Vec<Partition>> {
        if !self.has_topics() {
            return Err("no topic was given; name the topics, or pass --all".into());
        }
        // A reassignment may end just before the metadata is read, or start just after it.
        let mut reassignments = moves::reassignments(client)?;
        let topics = self.metadata(client)?;
        reassignments.extend(moves::reassignments(client)?);
        Ok(self.partitions(&topics, &reassignments))
    }

    /// The metadata of the selected topics, or of all topics if none is named.
    pub(crate) fn metadata(&self, client: &mut Client) -> Result<Vec<MetadataResponseTopic>> {
        let mut names = [&self.names[..], &self.topics].concat();
        names.sort();
        names.dedup();
        let topics = client.topics((!names.is_empty()).then_some(&names[..]));
        let mut topics =
            topics.map_err(|why| partition_hint(client, &names).map_or(why.into(), Error::from))?;
        offsets::choose(&mut topics, &self.partitions)?;
        if let Some(node) = self.node {
            check_known(client, node)?;
        }
        Ok(topics)
    }

    /// The selected partitions of `topics`, in the order of their names.
    pub(crate) fn partitions(
        &self,
        topics: &[MetadataResponseTopic],
        reassignments: &BTreeMap<PartitionName, Reassignment>,
    ) -> Vec<Partition> {
        let mut all = Vec::new();
        for topic in topics {
            for partition in &topic.partitions {
                let name = (name_of(topic).to_owned(), partition.partition_index);
                all.push(Partition {
                    reassignment: reassignments.get(&name).cloned(),
                    name,
                    is_internal: topic.is_internal,
                    leader: Some(partition.leader_id.0).filter(|leader| *leader >= 0),
                    replicas: node_ids(&partition.replica_nodes),
                    in_sync: node_ids(&partition.isr_nodes),
                    offline: node_ids(&partition.offline_replicas),
                });
            }
        }
        all.retain(|partition| self.node.is_none_or(|node| partition.replicas.contains(&node)));
        all.sort_by(|a, b| a.name.cmp(&b.name));
        all
    }
}

impl Partition {
    pub(crate) fn is_under_replicated(&self) -> bool {
        moves::is_under_replicated((&self.replicas, &self.in_sync), self.reassignment.as_ref())
    }
}

/// Fails for a node that is not registered, because a mistyped ID would select nothing.
pub(crate) fn check_known(client: &mut Client, node: i32) -> Result<()> {
    if wait(client.any().registered_brokers())?.iter().any(|broker| broker.broker_id.0 == node) {
        return Ok(());
    }
    // An unregistered node may still have replicas, and older brokers list only live nodes.
    let topics = client.topics(None)?;
    let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
    if partitions.any(|partition| partition.replica_nodes.iter().any(|id| id.0 == node)) {
        return Ok(());
    }
    fail!("node {node} does not exist; run gofka cluster status to list the nodes")
}

/// The error for a name such as `orders-3` that is a partition and not a topic.
fn partition_hint(client: &mut Client, names: &[String]) -> Option<String> {
    let topics = client.topics(None).ok()?;
    let exists = |name: &str| topics.iter().any(|topic| name_of(topic) == name);
    names.iter().filter(|name| !exists(name)).find_map(|name| {
        let (topic, index) = name.rsplit_once(['-', ':', '/'])?;
        (exists(topic) && index.parse::<u32>().is_ok()).then(|| {
            format!("topic {name} does not exist; to name a partition, write {topic} -p {index}")
        })
    })
}
