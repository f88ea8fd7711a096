//! `kafka-topics --describe`.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use gofka_admin::cluster_status::moves_of;
use gofka_admin::configs::{self, Resource};
use gofka_admin::moves::{Reassignment, node_ids};
use gofka_admin::{Result, check};
use gofka_client::blocking::Client;
use gofka_client::{name_of, topic};
use kafka_protocol::messages::DescribeTopicPartitionsRequest;
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult as Setting;
use kafka_protocol::messages::describe_topic_partitions_request::{Cursor, TopicRequest};
use kafka_protocol::messages::metadata_response::{
    MetadataResponsePartition as Partition, MetadataResponseTopic,
};

use crate::Stop;
use crate::commands::kafka_tool::flags::Flags;
use crate::commands::kafka_tool::java::{self, joined};
use crate::output::print;

/// Kafka's `ConfigSource` of a setting that nobody has set.
const DEFAULT_CONFIG: i8 = 5;

const UNDER_REPLICATED: &str = "under-replicated-partitions";
const UNAVAILABLE: &str = "unavailable-partitions";
const UNDER_MIN_ISR: &str = "under-min-isr-partitions";
const AT_MIN_ISR: &str = "at-min-isr-partitions";

/// Which lines are printed.
pub(super) struct Filter {
    /// The flags that select partitions. With any of them, topics have no line of their own.
    problems: Vec<(&'static str, String)>,
    only_overrides: bool,
}

impl Filter {
    pub(super) fn from_flags(flags: &mut Flags) -> Self {
        let problems = flags.take(&[UNDER_REPLICATED, UNAVAILABLE, UNDER_MIN_ISR, AT_MIN_ISR]);
        Self {
            only_overrides: problems.is_empty() && flags.switch("topics-with-overrides"),
            problems,
        }
    }

    fn shows(&self, partition: &Partition, factor: usize, min_isr: usize) -> bool {
        let in_sync = partition.isr_nodes.len();
        let is_offline = partition.leader_id.0 < 0;
        let has_problem = self.problems.iter().any(|(flag, _)| match *flag {
            UNDER_REPLICATED => in_sync < factor,
            UNAVAILABLE => is_offline,
            UNDER_MIN_ISR => is_offline || in_sync < min_isr,
            _ => in_sync == min_isr,
        });
        has_problem || (self.problems.is_empty() && !self.only_overrides)
    }
}

pub(super) fn run(
    client: &mut Client,
    topics: &[MetadataResponseTopic],
    filter: &Filter,
) -> Result<(), Stop> {
    let moving = moves_of(client, topics);
    for topic in topics {
        let name = name_of(topic);
        let settings = configs::describe(client, &Resource::topic(name), false)?;
        let min_isr = configs::value(Some(&settings), "min.insync.replicas");
        let min_isr = min_isr.and_then(|value| value.parse().ok()).unwrap_or(1);
        let overrides = overrides(&settings);
        let has_heading =
            filter.problems.is_empty() && !(filter.only_overrides && overrides.is_empty());
        let mut partitions = BTreeMap::new();
        partitions.extend(
            topic.partitions.iter().map(|partition| (partition.partition_index, partition)),
        );
        for (index, partition) in partitions {
            let reassignment = moving.get(&(name.to_owned(), index));
            let factor =
                reassignment.map_or(partition.replica_nodes.len(), |moving| moving.origin().len());
            if index == 0 && has_heading {
                print(&format!(
                    "Topic: {name}\tTopicId: {}\tPartitionCount: {}\tReplicationFactor: {factor}\t\
                     Configs: {overrides}",
                    java::uuid(topic.topic_id.as_bytes()),
                    topic.partitions.len()
                ))?;
            }
            if filter.shows(partition, factor, min_isr) {
                let [eligible, last_known] = eligible_leaders(client, name, partition)?;
                let replicas = replicas(partition, reassignment);
                print(&format!(
                    "\tTopic: {name}\tPartition: {index}\t{replicas}\tElr: {eligible}\t\
                     LastKnownElr: {last_known}"
                ))?;
            }
        }
    }
    Ok(())
}

fn overrides(settings: &[Setting]) -> String {
    let mut pairs = BTreeMap::new();
    for setting in settings.iter().filter(|setting| setting.config_source != DEFAULT_CONFIG) {
        let position = (java::bucket(&setting.name, settings.len()), pairs.len());
        pairs.insert(
            position,
            format!("{}={}", setting.name, setting.value.as_deref().unwrap_or("null")),
        );
    }
    pairs.into_values().collect::<Vec<_>>().join(",")
}

fn replicas(partition: &Partition, reassignment: Option<&Reassignment>) -> String {
    let leader = partition.leader_id.0;
    let mut text = format!(
        "Leader: {}\tReplicas: {}\tIsr: {}",
        if leader < 0 { "none".to_owned() } else { leader.to_string() },
        joined(&node_ids(&partition.replica_nodes)),
        joined(&node_ids(&partition.isr_nodes))
    );
    if let Some(Reassignment { adding, removing, .. }) = reassignment {
        let _ = write!(text, "\tAdding Replicas: {}", joined(adding));
        let _ = write!(text, "\tRemoving Replicas: {}", joined(removing));
    }
    text
}

/// The eligible leader replicas of KIP-966 and the last known ones, which Metadata lacks.
fn eligible_leaders(client: &mut Client, name: &str, partition: &Partition) -> Result<[String; 2]> {
    if !client.any().supports::<DescribeTopicPartitionsRequest>(0) {
        return Ok(["N/A", "N/A"].map(str::to_owned));
    }
    if partition.isr_nodes.len() == partition.replica_nodes.len() {
        return Ok(Default::default());
    }
    let cursor = Cursor::default().with_topic_name(topic(name));
    let request = DescribeTopicPartitionsRequest::default()
        .with_topics(vec![TopicRequest::default().with_name(topic(name))])
        .with_cursor(Some(cursor.with_partition_index(partition.partition_index)))
        .with_response_partition_limit(1);
    let found = client.any().call(0, &request)?.topics.pop().unwrap_or_default();
    check(&format!("topic {name}"), found.error_code, None)?;
    let found = found.partitions.into_iter().next().unwrap_or_default();
    let lists = [found.eligible_leader_replicas, found.last_known_elr];
    Ok(lists.map(|ids| ids.map_or_else(|| "N/A".to_owned(), |ids| joined(&node_ids(&ids)))))
}
