//! `kafka-consumer-groups --describe`.

use gofka_admin::groups::lag::Position;
use gofka_admin::groups::members::{self, Described, Kind};
use gofka_admin::{OffsetSpec, Result, check, offsets};
use gofka_client::blocking::Client;
use gofka_client::{Offsets, PartitionName, Target, group_id, text};
use kafka_protocol::messages::consumer_group_describe_response::DescribedGroup;
use kafka_protocol::messages::{ConsumerGroupDescribeRequest, FindCoordinatorRequest};

use super::selection::{existing, selected};
use super::table::Table;
use crate::commands::kafka_tool::flags::Flags;
use crate::commands::kafka_tool::java::{self, ERRORS};
use crate::output::print;
use crate::{Stop, say};

pub(super) fn run(mut flags: Flags) -> Result<(), Stop> {
    let (view, value) = flags.one_of(&["offsets", "members", "state"])?.unwrap_or_default();
    if !value.is_empty() {
        return Err("with --describe, --state takes no value".into());
    }
    let is_verbose = view == "members" && flags.switch("verbose");
    // A description always has all topics.
    flags.switch("all-topics");
    let (mut client, names) = selected(flags)?;
    for name in &names {
        let found = members::find(&mut client, name)?;
        if found.kind != Some(Kind::Consumers) {
            let why = if found.kind.is_some() { "is not a consumer group" } else { "not found" };
            print(&format!(
                "\nError: Executing consumer group command failed due to \
                 {ERRORS}.GroupIdNotFoundException: Group {name} {why}."
            ))?;
            continue;
        }
        let group = found.described?;
        match group.state.as_str() {
            "Stable" => {}
            "Empty" => say(&format!("\nConsumer group '{name}' has no active members.")),
            _ => say(&format!("\nWarning: Consumer group '{name}' is rebalancing.")),
        }
        let table = match view {
            "members" => member_table(&mut client, name, &group, is_verbose)?,
            "state" => state_table(&mut client, name, &group)?,
            _ => offset_table(&mut client, name, &group)?,
        };
        if view == "members" || !table.rows.is_empty() {
            print(&format!("\n{}", table.text()))?;
        }
    }
    Ok(())
}

fn offset_table(client: &mut Client, name: &str, group: &Described) -> Result<Table> {
    let mut table = Table::new(&[
        ("GROUP", 15),
        ("TOPIC", 15),
        ("PARTITION", 10),
        ("CURRENT-OFFSET", 15),
        ("LOG-END-OFFSET", 15),
        ("LAG", 15),
        ("CONSUMER-ID", 15),
        ("HOST", 15),
        ("CLIENT-ID", 0),
    ]);
    let mut committed = Position::of(client, name, false)?.offsets;
    for partition in group.members.iter().flat_map(|member| &member.partitions) {
        committed.entry(partition.clone()).or_insert(-1);
    }
    let topics = offsets::led(&existing(client, &committed)?);
    let ends = offsets::resolve(client, &topics, OffsetSpec::End)?;
    for (partition, offset) in &committed {
        let offset = (*offset >= 0).then_some(*offset);
        let end = ends.get(partition).copied();
        let lag = end.zip(offset).map(|(end, offset)| end - offset);
        let mut row = vec![name.to_owned(), partition.0.clone(), partition.1.to_string()];
        row.extend(
            [offset, end, lag]
                .map(|value| value.map_or_else(String::new, |value| value.to_string())),
        );
        if let Some(member) =
            group.members.iter().find(|member| member.partitions.contains(partition))
        {
            row.extend([member.id.clone(), format!("/{}", member.host), member.client.clone()]);
        }
        row.resize(table.columns.len(), String::new());
        table.rows.push(row);
    }
    Ok(table)
}

fn member_table(
    client: &mut Client,
    name: &str,
    group: &Described,
    is_verbose: bool,
) -> Result<Table> {
    let mut table =
        Table::new(&[("GROUP", 15), ("CONSUMER-ID", 15), ("HOST", 15), ("CLIENT-ID", 15)]);
    let mut newer = DescribedGroup::default();
    if is_verbose {
        table.columns.extend([
            ("#PARTITIONS", 15),
            ("CURRENT-EPOCH", 15),
            ("CURRENT-ASSIGNMENT", 20),
            ("TARGET-EPOCH", 15),
            ("TARGET-ASSIGNMENT", 20),
        ]);
        newer = with_epochs(client, name)?;
    } else {
        table.columns.push(("#PARTITIONS", 16));
    }
    for member in &group.members {
        let mut row = vec![name.to_owned(), member.id.clone(), format!("/{}", member.host)];
        row.extend([member.client.clone(), member.partitions.len().to_string()]);
        let current = assignment(member.partitions.clone());
        if let Some(own) = newer.members.iter().find(|own| *own.member_id == *member.id) {
            let mut target = Vec::new();
            for topic in &own.target_assignment.topic_partitions {
                target.extend(
                    topic.partitions.iter().map(|index| (topic.topic_name.to_string(), *index)),
                );
            }
            row.extend([own.member_epoch.to_string(), current]);
            row.extend([newer.assignment_epoch.to_string(), assignment(target)]);
        } else {
            row.extend([String::new(), current]);
        }
        row.resize(table.columns.len(), String::new());
        table.rows.push(row);
    }
    Ok(table)
}

/// The group with the details of KIP-848. A classic group has no members here.
fn with_epochs(client: &mut Client, name: &str) -> Result<DescribedGroup> {
    let request = ConsumerGroupDescribeRequest::default().with_group_ids(vec![group_id(name)]);
    match client.send(Target::Group(name), 1, &request, |_| Vec::new()) {
        Err(gofka_client::Error::Unsupported { .. }) => Ok(DescribedGroup::default()),
        response => Ok(response?.groups.pop().unwrap_or_default()),
    }
}

/// Formats partitions as `a:0,1;b:0`.
fn assignment(partitions: Vec<PartitionName>) -> String {
    let mut sorted = Offsets::new();
    sorted.extend(partitions.into_iter().map(|partition| (partition, 0)));
    let topics = offsets::by_topic(&sorted, |index, _| index);
    let topics = topics.map(|(name, indexes)| format!("{}:{}", *name, java::joined(&indexes)));
    topics.collect::<Vec<_>>().join(";")
}

fn state_table(client: &mut Client, name: &str, group: &Described) -> Result<Table> {
    let node = client.any().call(3, &FindCoordinatorRequest::default().with_key(text(name)))?;
    check(&format!("the coordinator of {name}"), node.error_code, node.error_message.as_ref())?;
    let mut table = Table::new(&[
        ("GROUP", 15),
        ("COORDINATOR (ID)", 25),
        ("ASSIGNMENT-STRATEGY", 20),
        ("STATE", 20),
        ("#MEMBERS", 0),
    ]);
    table.rows.push(vec![
        name.to_owned(),
        format!("{}:{}  ({})", node.host, node.port, node.node_id.0),
        group.assignor.clone(),
        group.state.clone(),
        group.members.len().to_string(),
    ]);
    Ok(table)
}
