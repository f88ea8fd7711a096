//! The nodes of a cluster, the active controller, and the state of replication.
//!
//! Queries one broker with the Kafka protocol, so it also works with Apache Kafka.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use bytes::Bytes;
use gofka_client::blocking::{Client, wait};
use gofka_client::{PartitionName, address};
use gofka_core::error::ErrorCode;
use gofka_core::tagged_fields::{
    FAULT_RULES, STALLS, VERSIONS, WAITING_PARTITIONS, WaitingPartition,
};
use gofka_core::topic_name::CLUSTER_METADATA;
use gofka_core::user_messages::short_list;
use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{
    DescribeClusterRequest, DescribeQuorumRequest, MetadataRequest, MetadataResponse, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::moves::{self, Reassignment};
use crate::{List, Result, configs};

/// Describes the consequences of a controller quorum without a leader.
pub const LOST: &str = "the controller quorum has no leader: metadata cannot be changed, \
    partitions cannot fail over, and the status of other nodes may be out of date. Start the \
    voters that are down. If they run, check their /health, and whether this node reaches them";

const ALIASES: &[(&str, &str)] = &[
    ("state", "status"),
    ("metadata", "quorum_role"),
    ("leads", "leaders"),
    ("copies", "replicas"),
];

/// The state of a cluster.
pub struct Status {
    pub cluster: String,
    pub nodes: List,
    gone: Vec<i32>,
    /// The rack of each broker that has one.
    pub racks: BTreeMap<i32, String>,
    pub voters: BTreeSet<i32>,
    partitions: Partitions,
    waiting: Vec<WaitingPartition>,
    /// The settings that determine the durability of records in new topics.
    pub new_topics: Vec<String>,
    warning: Option<String>,
    /// The queried node has no active controller, so its view may be outdated.
    pub is_outdated: bool,
}

/// Partition counts, and the names of offline and under-replicated partitions.
#[derive(Default)]
struct Partitions {
    count: usize,
    offline: Vec<String>,
    under_replicated: Vec<String>,
    leads: BTreeMap<i32, usize>,
    copies: BTreeMap<i32, usize>,
}

/// The controller quorum.
#[derive(Default)]
struct Quorum {
    leader: Option<i32>,
    voters: BTreeSet<i32>,
    /// A majority of the voters is down, or no leader has been elected yet.
    is_lost: bool,
    /// The version of each node that responded to the queried node; `None` if its release does not
    /// report one.
    versions: BTreeMap<i32, Option<String>>,
    /// The stalled disks that the queried node knows of.
    stalls: Vec<(i32, String)>,
}

impl Status {
    pub fn query(client: &mut Client) -> Result<Self> {
        let connection = client.any();
        let metadata = connection.call(12, &MetadataRequest::default().with_topics(None))?;
        let brokers = wait(connection.registered_brokers())?;
        let quorum = Quorum::query(client)?;
        let moves =
            if quorum.is_lost { BTreeMap::new() } else { moves_of(client, &metadata.topics) };
        let partitions = Partitions::of(&metadata, &moves);
        let columns =
            &["node", "address", "state", "metadata", "leads", "copies", "version", "rack"];
        let racks = brokers.iter().filter_map(|it| Some((it.broker_id.0, it.rack.as_ref()?)));
        let racks: BTreeMap<i32, String> = racks.map(|(id, it)| (id, it.to_string())).collect();
        let mut list = List::new(columns);
        list.aliases = ALIASES;
        let gone = brokers.iter().filter(|broker| broker.is_fenced).map(|it| it.broker_id.0);
        let gone = gone.collect();
        let mut ids = BTreeSet::new();
        for broker in brokers {
            let id = broker.broker_id.0;
            ids.insert(id);
            let count = |counts: &BTreeMap<i32, usize>| counts.get(&id).copied().unwrap_or(0);
            list.push([
                id.into(),
                address(&broker.host, broker.port).into(),
                if broker.is_fenced { "gone" } else { "in service" }.into(),
                quorum.part_of(id).into(),
                count(&partitions.leads).into(),
                count(&partitions.copies).into(),
                quorum.version_of(id),
                json!(racks.get(&id)),
            ]);
        }
        for id in quorum.voters.difference(&ids) {
            let none = || Value::Null;
            let part = quorum.part_of(*id).into();
            let (state, version) = ("controller".into(), quorum.version_of(*id));
            list.push([(*id).into(), none(), state, part, none(), none(), version, none()]);
        }
        if racks.is_empty() {
            list.leave_out(&["rack"]);
        }
        let cluster = metadata.cluster_id.as_ref().map_or("", |id| id.as_str()).to_owned();
        let warning = quorum.warning(&ids);
        let is_outdated = quorum.is_lost;
        let there: Vec<i32> = metadata.brokers.iter().map(|broker| broker.node_id.0).collect();
        let new_topics = configs::of_new_topics(client, &there)?;
        let is_led = partitions.offline.is_empty();
        let waiting = if is_led { None } else { waiting_partitions(client)? };
        let waiting = waiting.unwrap_or_default();
        let (nodes, voters) = (list, quorum.voters);
        Ok(Self {
            cluster,
            nodes,
            gone,
            racks,
            voters,
            partitions,
            waiting,
            new_topics,
            warning,
            is_outdated,
        })
    }

    /// One sentence for each node that offline partitions are waiting for.
    pub fn waits(&self) -> Vec<String> {
        waits(&self.waiting)
    }

    /// Whether any partition lacks a leader.
    pub fn has_offline_partitions(&self) -> bool {
        !self.partitions.offline.is_empty()
    }

    /// A warning about the quorum or a stalled disk.
    pub fn warning(&self) -> Option<&str> {
        self.warning.as_deref()
    }

    /// The brokers that are down.
    pub fn gone(&self) -> &[i32] {
        &self.gone
    }

    /// The number of partitions, and a line each for the offline and the under-replicated ones.
    pub fn summary(&self) -> String {
        summary(self.partitions.count, &self.partitions.offline, &self.partitions.under_replicated)
    }

    /// Describes the offline and under-replicated partitions.
    pub fn problems(&self) -> Option<String> {
        let Partitions { offline, under_replicated, .. } = &self.partitions;
        let is_healthy = offline.is_empty() && under_replicated.is_empty();
        (!is_healthy).then(|| self.summary().trim().replace('\n', "; "))
    }

    pub fn to_json(&self) -> Value {
        json!({
            "cluster": self.cluster,
            "nodes": self.nodes.to_json(),
            "partitions": self.partitions.count,
            "leaderless": self.partitions.offline,
            "lacking": self.partitions.under_replicated,
            "offline": self.partitions.offline,
            "under_replicated": self.partitions.under_replicated,
            "waiting": self.waiting,
            "new_topics": self.new_topics,
            "warning": self.warning,
        })
    }
}

impl Partitions {
    /// The user's topics come first, because the lists of names are cut.
    fn of(metadata: &MetadataResponse, moves: &BTreeMap<PartitionName, Reassignment>) -> Self {
        let mut all = Self::default();
        let (internal, own): (Vec<_>, Vec<_>) =
            metadata.topics.iter().partition(|it| it.is_internal);
        for topic in own.into_iter().chain(internal) {
            let name = topic.name.as_ref().map_or("", |name| name.as_str());
            for partition in &topic.partitions {
                all.count += 1;
                *all.leads.entry(partition.leader_id.0).or_default() += 1;
                for replica in &partition.replica_nodes {
                    *all.copies.entry(replica.0).or_default() += 1;
                }
                let shown = format!("{name}-{}", partition.partition_index);
                if partition.leader_id.0 < 0 {
                    all.offline.push(shown);
                } else if moves::is_partition_under_replicated(name, partition, moves) {
                    all.under_replicated.push(shown);
                }
            }
        }
        all
    }
}

/// Whether the controller quorum is known to have no leader.
pub fn is_quorum_lost(client: &mut Client) -> bool {
    Quorum::query(client).is_ok_and(|quorum| quorum.is_lost)
}

/// The reassignments, if any replica of `topics` is out of sync. Without the permission to list
/// them, or without a quorum, there are none, and their new replicas count as out of sync.
pub fn moves_of(
    client: &mut Client,
    topics: &[MetadataResponseTopic],
) -> BTreeMap<PartitionName, Reassignment> {
    let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
    if partitions.all(|it| it.isr_nodes.len() >= it.replica_nodes.len()) || is_quorum_lost(client) {
        return BTreeMap::new();
    }
    moves::reassignments(client).unwrap_or_default()
}

impl Quorum {
    /// The quorum is empty if ZooKeeper stores the metadata.
    fn query(client: &mut Client) -> Result<Self> {
        let connection = client.any();
        if !connection.supports::<DescribeQuorumRequest>(0) {
            return Ok(Self::default());
        }
        let topic = TopicData::default()
            .with_topic_name(TopicName(StrBytes::from_static_str(CLUSTER_METADATA)))
            .with_partitions(vec![PartitionData::default()]);
        let mut request = DescribeQuorumRequest::default().with_topics(vec![topic]);
        request.unknown_tagged_fields.insert(VERSIONS, Bytes::new());
        let response = connection.call(2, &request)?;
        let versions = response.unknown_tagged_fields.get(&VERSIONS);
        let versions = versions.and_then(|json| serde_json::from_slice(json).ok());
        let versions = versions.unwrap_or_default();
        let stalls = response.unknown_tagged_fields.get(&STALLS);
        let stalls = stalls.and_then(|json| serde_json::from_slice(json).ok()).unwrap_or_default();
        let partition = response.topics.first().and_then(|topic| topic.partitions.first());
        let codes = [response.error_code, partition.map_or(0, |partition| partition.error_code)];
        // A client without permission cannot tell whether the quorum is lost.
        let is_lost = codes
            .iter()
            .any(|code| ![0, ErrorCode::ClusterAuthorizationFailed as i16].contains(code));
        let Some(partition) = partition.filter(|_| !is_lost) else {
            return Ok(Self { is_lost, versions, stalls, ..Self::default() });
        };
        let voters = partition.current_voters.iter().map(|voter| voter.replica_id.0);
        let leader = Some(partition.leader_id.0);
        Ok(Self { leader, voters: voters.collect(), is_lost, versions, stalls })
    }

    /// The most serious problem. A stalled disk comes first, because it causes the others.
    fn warning(&self, brokers: &BTreeSet<i32>) -> Option<String> {
        let mut problems: Vec<String> =
            self.stalls.iter().map(|(id, stall)| format!("on node {id}, {stall}")).collect();
        // Apache Kafka reports no versions.
        if !self.versions.is_empty() {
            let controllers = self.voters.difference(brokers);
            let silent = controllers.filter(|id| !self.versions.contains_key(id));
            problems.extend(
                silent.map(|id| format!("controller {id} does not respond; check its /health")),
            );
        }
        if !problems.is_empty() {
            return Some(problems.join("; "));
        }
        if self.is_lost { Some(LOST.to_owned()) } else { risk(brokers.len(), &self.voters) }
    }

    /// Has no value if the node is down, or if the queried node does not report versions.
    fn version_of(&self, id: i32) -> Value {
        let version = self.versions.get(&id);
        version.map_or(Value::Null, |it| it.as_deref().unwrap_or("older").into())
    }

    fn part_of(&self, id: i32) -> &'static str {
        if self.is_lost {
            return "no leader";
        }
        match (self.leader == Some(id), self.voters.contains(&id)) {
            (true, _) => "leads, votes",
            (false, true) => "votes",
            (false, false) => "follows",
        }
    }
}

fn summary(partitions: usize, offline: &[String], under_replicated: &[String]) -> String {
    let mut out = format!("{partitions} partitions");
    if offline.is_empty() && under_replicated.is_empty() {
        out.push_str(", all with every copy in sync\n");
    } else {
        out.push('\n');
    }
    for (what, list) in [("offline", offline), ("under-replicated", under_replicated)] {
        if !list.is_empty() {
            let noun = if list.len() == 1 { "partition" } else { "partitions" };
            let _ = writeln!(out, "{} {what} {noun}: {}", list.len(), short_list(list, 10));
        }
    }
    out
}

/// The effect of losing one voter, if there are too few. Two voters are no better than one, because
/// neither is a majority alone.
fn risk(brokers: usize, voters: &BTreeSet<i32>) -> Option<String> {
    let names: Vec<String> = voters.iter().map(ToString::to_string).collect();
    if brokers < 2 || names.is_empty() || names.len() > 2 {
        return None;
    }
    let lost = names.join(" or ");
    Some(format!(
        "if node {lost} goes down, metadata cannot be changed and partitions cannot fail over; add \
         voters until the controller quorum has three"
    ))
}

/// The partitions without a leader; `None` if the broker does not list them.
pub fn waiting_partitions(client: &mut Client) -> Result<Option<Vec<WaitingPartition>>> {
    tagged_field(client, WAITING_PARTITIONS)
}

/// The fault rules and the state of chaos; `None` if the broker has no fault injection.
pub fn fault_rules(client: &mut Client) -> Result<Option<Value>> {
    tagged_field(client, FAULT_RULES)
}

fn tagged_field<T: DeserializeOwned>(client: &mut Client, tag: i32) -> Result<Option<T>> {
    let connection = client.any();
    if !connection.supports::<DescribeClusterRequest>(0) {
        return Ok(None);
    }
    let mut request = DescribeClusterRequest::default();
    request.unknown_tagged_fields.insert(tag, Bytes::new());
    let response = connection.call(2, &request)?;
    let json = response.unknown_tagged_fields.get(&tag);
    Ok(json.and_then(|json| serde_json::from_slice(json).ok()))
}

/// One sentence for each node that partitions wait for.
pub fn waits(waiting: &[WaitingPartition]) -> Vec<String> {
    let mut counts: BTreeMap<i32, usize> = BTreeMap::new();
    for node in waiting.iter().flat_map(|partition| &partition.waiting_for) {
        *counts.entry(*node).or_default() += 1;
    }
    let sentence = |(node, count)| {
        format!(
            "waiting for node {node}, which may have records of {} that no available replica has: \
             start it, or run `gofka cluster recover` if it cannot come back",
            partitions(count)
        )
    };
    counts.into_iter().map(sentence).collect()
}

pub fn partitions(count: usize) -> String {
    format!("{count} partition{}", if count == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dedicated_controller_that_is_stalled_or_silent_is_reported() {
        let brokers = BTreeSet::from([7]);
        let mut quorum = Quorum { voters: [1, 2, 3].into(), ..Quorum::default() };
        assert_eq!(quorum.warning(&brokers), None);
        quorum.versions = [(1, None), (2, None), (7, None)].into();
        quorum.stalls = vec![(1, "the disk is stalled".to_owned())];
        let expected =
            "on node 1, the disk is stalled; controller 3 does not respond; check its /health";
        assert_eq!(quorum.warning(&brokers).as_deref(), Some(expected));
    }

    #[test]
    fn fewer_than_three_voters_cause_a_warning() {
        let risk = |brokers, voters: &[i32]| risk(brokers, &voters.iter().copied().collect());
        assert!(risk(2, &[0]).unwrap().starts_with("if node 0 goes down"));
        assert!(risk(2, &[0, 1]).unwrap().starts_with("if node 0 or 1 goes down"));
        for (brokers, voters) in [(1, &[0][..]), (3, &[0, 1, 2]), (2, &[])] {
            assert_eq!(risk(brokers, voters), None);
        }
    }
}
