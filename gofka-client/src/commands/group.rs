//! `gofka group`: groups of consumers, how far behind they are, and where they go on.

use std::collections::{BTreeMap, BTreeSet};

use clap::{Parser, Subcommand};
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    DeleteGroupsRequest, ListGroupsRequest, OffsetCommitRequest, OffsetFetchRequest,
};
use kafka_protocol::protocol::StrBytes;
use serde_json::Value;

use super::errors::{all_done, check};
use super::members::{described, id, is_missing, missing};
use super::nodes::{Nodes, name_of, topic};
use super::offset_spec::{OFFSET_SPECS, OffsetSpec};
use super::offsets::{self, Offsets};
use super::output::{List, Output};
use super::{Reach, Stop, explain, progress, unread};
use crate::clock;

/// Where so few offsets are left, they may be nothing but markers of transactions.
const UNCLEAR_MAX: i64 = 1_000;

#[derive(Parser, Debug)]
pub(super) struct Line {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    output: Output,
}

#[derive(Subcommand, Debug)]
enum Action {
    /// All groups and their states
    ///
    /// Example: gofka group list
    List,
    /// The members of groups, and what each of them reads
    ///
    /// Example: gofka group describe billing
    Describe {
        /// Their names
        #[arg(value_name = "GROUP", required = true)]
        groups: Vec<String>,
    },
    /// Why a group rebalanced, the newest change first
    ///
    /// Example: gofka group explain billing
    Explain {
        /// Its name
        group: String,
        /// Which partitions went from whom to whom, where the broker assigns them
        #[arg(long)]
        partitions: bool,
    },
    /// How many records groups have still to read, by partition
    ///
    /// Example: gofka group lag billing
    Lag {
        /// Their names [default: all]
        #[arg(value_name = "GROUP")]
        groups: Vec<String>,
    },
    /// Set where a group without members goes on
    ///
    /// Example: gofka group reset billing --topic orders --to 2026-01-31T12:00:00Z
    Reset {
        /// Its name
        group: String,
        /// Only there; may be repeated [default: all topics that it has read]
        #[arg(long = "topic", value_name = "NAME")]
        topics: Vec<String>,
        /// The place in every partition
        #[arg(long, value_name = "PLACE", long_help = OFFSET_SPECS, allow_hyphen_values = true)]
        to: OffsetSpec,
        /// Show what would change, and change nothing
        #[arg(long)]
        dry_run: bool,
    },
    /// Forget groups without members, and where they were
    ///
    /// Example: gofka group delete billing
    Delete {
        /// Their names
        #[arg(value_name = "GROUP", required = true)]
        groups: Vec<String>,
    },
}

impl Line {
    pub(super) fn run(self) -> Result<(), Stop> {
        let mut nodes = Nodes::connect(&self.reach.access()?)?;
        let list = match self.action {
            Action::List => list(&mut nodes)?,
            Action::Describe { groups } => describe(&mut nodes, &groups)?,
            Action::Explain { group, partitions: false } => {
                return explain::explain(&mut nodes, &group, self.output);
            }
            Action::Explain { group, .. } => {
                return explain::moves(&mut nodes, &group, self.output);
            }
            Action::Lag { groups } if groups.is_empty() => {
                let mut all = names(&mut nodes)?;
                // Share groups have no offsets that are theirs.
                all.retain(|_, (_, kind)| kind != "share");
                let all: Vec<String> = all.into_keys().collect();
                lag(&mut nodes, &all, false)?
            }
            Action::Lag { groups } => lag(&mut nodes, &groups, true)?,
            Action::Reset { group, topics, to, dry_run } => {
                reset(&mut nodes, &group, topics, to, dry_run)?
            }
            Action::Delete { groups } => return Ok(delete(&mut nodes, &groups)?),
        };
        self.output.print_found(&list)
    }
}

/// State and type of every group, by name.
pub(super) fn names(nodes: &mut Nodes) -> Result<BTreeMap<String, (String, String)>, String> {
    let mut found = BTreeMap::new();
    for id in progress::over("nodes", nodes.ids()?) {
        // A broker tells of the groups that it coordinates.
        let answer = nodes.settle(
            |nodes| nodes.node(id)?.ask(5, &ListGroupsRequest::default()),
            |answer| vec![answer.error_code],
        )?;
        check(&format!("groups of node {id}"), answer.error_code, None)?;
        found.extend(answer.groups.into_iter().map(|group| {
            let text = |text: &StrBytes| text.as_str().to_owned();
            (text(&group.group_id), (text(&group.group_state), text(&group.group_type)))
        }));
    }
    Ok(found)
}

fn list(nodes: &mut Nodes) -> Result<List, String> {
    let mut list = List::new(&["group", "state", "type"]);
    for (group, (state, kind)) in names(nodes)? {
        list.push([group.into(), state.into(), kind.into()]);
    }
    Ok(list)
}

pub(super) fn describe(nodes: &mut Nodes, groups: &[String]) -> Result<List, String> {
    let columns = &["group", "state", "member", "client", "host", "partitions"];
    let mut list = List::new(columns);
    for group in progress::over("groups", groups) {
        let described = described(nodes, group)?;
        let state = described.state.as_str();
        if described.members.is_empty() {
            let nothing = || Value::Null;
            list.push([
                group.as_str().into(),
                state.into(),
                nothing(),
                nothing(),
                nothing(),
                nothing(),
            ]);
        }
        for member in described.members {
            let partitions = member.partitions.iter();
            let partitions = partitions.map(|(topic, index)| format!("{topic}-{index}"));
            list.push([
                group.as_str().into(),
                state.into(),
                member.id.into(),
                member.client.into(),
                member.host.into(),
                partitions.collect(),
            ]);
        }
    }
    Ok(list)
}

/// Where the group goes on.
fn committed(nodes: &mut Nodes, group: &str) -> Result<Offsets, String> {
    // Version 7 is the newest that asks for one group.
    let request = OffsetFetchRequest::default().with_group_id(id(group)).with_topics(None);
    let answer = nodes.ask_coordinator(
        group,
        |coordinator| coordinator.ask(7, &request),
        |answer| {
            let partitions = answer.topics.iter().flat_map(|it| &it.partitions);
            partitions.map(|it| it.error_code).chain([answer.error_code]).collect()
        },
    )?;
    check(&format!("group {group}"), answer.error_code, None)?;
    let mut offsets = Offsets::new();
    for found in answer.topics {
        for partition in found.partitions {
            let name = found.name.as_str().to_owned();
            check(&name, partition.error_code, None)?;
            if partition.committed_offset >= 0 {
                offsets.insert((name, partition.partition_index), partition.committed_offset);
            }
        }
    }
    Ok(offsets)
}

/// How far `groups` are behind. `are_named` where a person gave their names, which may be wrong.
pub(super) fn lag(nodes: &mut Nodes, groups: &[String], are_named: bool) -> Result<List, String> {
    let mut found = Vec::new();
    for group in progress::over("groups", groups) {
        let committed = committed(nodes, group)?;
        let members = match described(nodes, group) {
            Ok(found) => found.members,
            // Else a name that is wrong looks like a group that is done.
            Err(why) if committed.is_empty() && are_named => return Err(why),
            Err(_) => Vec::new(),
        };
        let mut readers = BTreeMap::new();
        for member in members {
            let partitions = member.partitions.into_iter();
            readers.extend(partitions.map(|partition| (partition, member.client.clone())));
        }
        found.push((group, committed, readers));
    }
    let all =
        found.iter().flat_map(|(_, committed, readers)| committed.keys().chain(readers.keys()));
    let ends = ends(nodes, &all.collect::<Vec<_>>())?;
    let mut list = List::new(&["group", "topic", "partition", "committed", "end", "lag", "client"]);
    for (group, committed, readers) in &found {
        let behind = behind(nodes, committed, &ends)?;
        let topics: BTreeSet<&str> = committed.keys().map(|(topic, _)| topic.as_str()).collect();
        let mut partitions: BTreeSet<&(String, i32)> = readers.keys().collect();
        // Those too of which it has read nothing yet.
        partitions.extend(ends.keys().filter(|(topic, _)| topics.contains(topic.as_str())));
        for partition in partitions {
            // Of a topic that is gone nothing is left to read.
            let Some(end) = ends.get(partition).copied() else { continue };
            let at = committed.get(partition);
            list.push([
                group.as_str().into(),
                partition.0.as_str().into(),
                partition.1.into(),
                at.map_or(Value::Null, |at| (*at).into()),
                end.into(),
                behind.get(partition).copied().into(),
                readers.get(partition).map_or(Value::Null, |client| client.as_str().into()),
            ]);
        }
    }
    Ok(list)
}

/// The high watermarks of those partitions that exist; none where nobody leads.
fn ends(
    nodes: &mut Nodes,
    partitions: &[&(String, i32)],
) -> Result<BTreeMap<(String, i32), Option<i64>>, String> {
    let mut topics = nodes.topics(None)?;
    let names: BTreeSet<&str> = partitions.iter().map(|partition| partition.0.as_str()).collect();
    topics.retain(|topic| names.contains(name_of(topic)));
    let found = offsets::resolve(nodes, &offsets::led(&topics), OffsetSpec::End)?;
    let all = topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|it| (name_of(topic).to_owned(), it.partition_index))
    });
    Ok(all.map(|partition| (partition.clone(), found.get(&partition).copied())).collect())
}

/// How much each of `groups` has still to read; those are missing that have read nothing.
pub(super) fn lags(nodes: &mut Nodes, groups: &[String]) -> Result<BTreeMap<String, i64>, String> {
    let mut committed_by = Vec::new();
    for group in groups {
        committed_by.push((group, committed(nodes, group)?));
    }
    let partitions: Vec<_> = committed_by.iter().flat_map(|(_, offsets)| offsets.keys()).collect();
    let ends = ends(nodes, &partitions)?;
    let mut lags = BTreeMap::new();
    for (group, offsets) in &committed_by {
        if !offsets.is_empty() {
            lags.insert((*group).clone(), behind(nodes, offsets, &ends)?.values().sum());
        }
    }
    Ok(lags)
}

/// How many records a group has still to read in each partition where it has committed something.
fn behind(
    nodes: &mut Nodes,
    committed: &Offsets,
    ends: &BTreeMap<(String, i32), Option<i64>>,
) -> Result<Offsets, String> {
    let behind = committed.iter().filter_map(|(partition, at)| {
        let end = ends.get(partition).copied().flatten()?;
        Some((partition.clone(), (end - at).max(0)))
    });
    let mut behind: Offsets = behind.collect();
    let mut unclear = committed.clone();
    unclear.retain(|partition, _| {
        behind.get(partition).is_some_and(|records| (1..=UNCLEAR_MAX).contains(records))
    });
    if unclear.is_empty() {
        return Ok(behind);
    }
    for (partition, next) in unread::next_records(nodes, &unclear)? {
        if ends[&partition].is_some_and(|end| next >= end) {
            behind.insert(partition, 0);
        }
    }
    Ok(behind)
}

fn reset(
    nodes: &mut Nodes,
    group: &str,
    mut topics: Vec<String>,
    spec: OffsetSpec,
    dry_run: bool,
) -> Result<List, String> {
    let committed = committed(nodes, group)?;
    if topics.is_empty() {
        topics = committed.keys().map(|(topic, _)| topic.clone()).collect();
        topics.dedup();
    }
    if topics.is_empty() {
        return Err(format!(
            "group {group} has read nothing yet; --topic names what it shall read"
        ));
    }
    let topics = nodes.topics(Some(&topics))?;
    let wanted = offsets::resolve(nodes, &topics, spec.at(clock::now()))?;
    if !dry_run {
        commit(nodes, group, &wanted)?;
    }
    let mut list = List::new(&["topic", "partition", "from", "to"]);
    for (partition, to) in &wanted {
        let from = committed.get(partition).map_or(Value::Null, |from| (*from).into());
        list.push([partition.0.as_str().into(), partition.1.into(), from, (*to).into()]);
    }
    Ok(list)
}

fn commit(nodes: &mut Nodes, group: &str, offsets: &Offsets) -> Result<(), String> {
    let mut topics: BTreeMap<&str, Vec<OffsetCommitRequestPartition>> = BTreeMap::new();
    for ((name, partition), offset) in offsets {
        let committed = OffsetCommitRequestPartition::default()
            .with_partition_index(*partition)
            .with_committed_offset(*offset)
            .with_committed_metadata(Some(StrBytes::default()));
        topics.entry(name).or_default().push(committed);
    }
    let topics = topics.into_iter().map(|(name, partitions)| {
        OffsetCommitRequestTopic::default().with_name(topic(name)).with_partitions(partitions)
    });
    // No member and no generation: taken only while nobody is in the group.
    let request = OffsetCommitRequest::default()
        .with_group_id(id(group))
        .with_generation_id_or_member_epoch(-1)
        .with_topics(topics.collect());
    let answer = nodes.ask_coordinator(
        group,
        |coordinator| coordinator.ask(8, &request),
        |answer| {
            answer.topics.iter().flat_map(|it| &it.partitions).map(|it| it.error_code).collect()
        },
    )?;
    for partition in answer.topics.into_iter().flat_map(|topic| topic.partitions) {
        if is_missing(partition.error_code) {
            return Err(missing(nodes.coordinator(group)?, group));
        }
        check(&format!("group {group}"), partition.error_code, None)?;
    }
    Ok(())
}

fn delete(nodes: &mut Nodes, groups: &[String]) -> Result<(), String> {
    let mut results = Vec::new();
    for group in progress::over("groups", groups) {
        let request = DeleteGroupsRequest::default().with_groups_names(vec![id(group)]);
        // Not asked again where the answer is lost: the group would be gone.
        let answer = nodes.ask_coordinator(
            group,
            |coordinator| Ok(coordinator.ask(2, &request)),
            |answer| answer.iter().flat_map(|it| &it.results).map(|it| it.error_code).collect(),
        )??;
        let codes = answer.results.into_iter().map(|result| result.error_code);
        results.extend(codes.map(|code| check(&format!("group {group}"), code, None)));
    }
    all_done(results.into_iter())
}
