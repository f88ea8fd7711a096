//! Lists and deletes groups of every type.

pub mod lag;
pub mod members;
pub mod past_end;
pub mod reset;
pub mod shares;
pub(crate) mod streams;
pub mod unread;

use std::collections::BTreeMap;

use gofka_auth::authorizer::Operation;
use gofka_client::blocking::{Client, wait};
use gofka_client::{PartitionName, Target, group_id, name_of};
use gofka_core::topic_name::CONSUMER_OFFSETS;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{DeleteGroupsRequest, DeleteGroupsResponse, ListGroupsRequest};
use kafka_protocol::protocol::StrBytes;
use serde_json::Value;

use crate::{List, Result, all_done, check, check_operation};
use members::{Described, Kind, Member};
use shares::COUNTS;
use streams::TASKS;

/// The state and type of groups, by name.
pub type States = BTreeMap<String, (String, String)>;

/// The groups that the brokers have listed.
pub struct Listing {
    pub groups: States,
    /// Why further groups may exist.
    pub warning: Option<String>,
}

impl Listing {
    /// For a caller whose result would be wrong if a group were missing.
    pub fn complete(self) -> Result<States> {
        match self.warning {
            Some(warning) => Err(warning.into()),
            None => Ok(self.groups),
        }
    }
}

/// Lists the groups that the brokers `ids` coordinate.
pub fn names(client: &mut Client, ids: impl IntoIterator<Item = i32>) -> Result<Listing> {
    // No broker lists the groups of an offline partition.
    let warning = has_offline(&client.topics(None)?, CONSUMER_OFFSETS, &[]).then(|| {
        format!("some groups may be missing, because {CONSUMER_OFFSETS} has offline partitions")
    });

    let mut found = States::new();
    for id in ids {
        // Each broker lists only the groups that it coordinates.
        let response =
            client.send(Target::Node(id), 5, &ListGroupsRequest::default(), |response| {
                vec![response.error_code]
            })?;
        check(&format!("groups of node {id}"), response.error_code, None)?;
        found.extend(response.groups.into_iter().map(|group| {
            let text = |text: &StrBytes| text.as_str().to_owned();
            (text(&group.group_id), (text(&group.group_state), text(&group.group_type)))
        }));
    }
    Ok(Listing { groups: found, warning })
}

/// Whether `topic` has partitions without a leader, other than those that will be `elected`.
pub fn has_offline(
    topics: &[MetadataResponseTopic],
    topic: &str,
    elected: &[PartitionName],
) -> bool {
    let found = topics.iter().filter(|found| name_of(found) == topic);

    found.flat_map(|found| &found.partitions).any(|partition| {
        let name = (topic.to_owned(), partition.partition_index);
        partition.leader_id.0 < 0 && !elected.contains(&name)
    })
}

/// A group for [`member_list`].
pub struct Shown<'a> {
    pub group: &'a str,
    pub kind: Kind,
    pub described: Described,
    /// The record counts of a share group, if they are shown in each member's row.
    pub counts: Option<[Value; 4]>,
}

/// Returns a row for each member and for each empty group. The columns for tasks and counts are
/// included only if at least one group has them.
pub fn member_list(groups: Vec<Shown<'_>>) -> List {
    let columns = ["group", "state", "member", "client", "host", "partitions"];
    let mut list = List::new(&[&columns[..], &TASKS, &COUNTS].concat());
    let has_tasks = groups.iter().any(|it| it.kind == Kind::Streams);
    let has_counts = groups.iter().any(|it| it.counts.is_some());
    for Shown { group, described, counts, .. } in groups {
        let mut rows: Vec<[Value; 7]> = described.members.into_iter().map(values).collect();
        if rows.is_empty() {
            rows.push(Default::default());
        }
        for own in rows {
            let names = [group, &described.state].map(Value::from);
            list.push_all([&names[..], &own, &counts.clone().unwrap_or_default()].concat());
        }
    }
    if !has_tasks {
        list.leave_out(&TASKS);
    }
    if !has_counts {
        list.leave_out(&COUNTS);
    }
    list
}

fn values(member: Member) -> [Value; 7] {
    let Member { id, client, host, partitions, tasks } = member;
    let partitions = partitions.iter().map(|(topic, index)| format!("{topic}-{index}")).collect();
    let [active, standby, warmup] = tasks.map(|all| all.map(Value::from)).unwrap_or_default();
    [id.into(), client.into(), host.into(), partitions, active, standby, warmup]
}

pub fn delete<'a>(client: &mut Client, groups: impl IntoIterator<Item = &'a String>) -> Result<()> {
    let mut results = Vec::new();
    for group in groups {
        let request = DeleteGroupsRequest::default().with_groups_names(vec![group_id(group)]);
        // Do not retry if the response is lost: the group may already be deleted.
        let codes = |it: &DeleteGroupsResponse| it.results.iter().map(|it| it.error_code).collect();
        let response = wait(client.send_once(Target::Group(group), 2, &request, codes))?;
        let codes = response.results.into_iter().map(|result| result.error_code);
        let what = format!("group {group}");
        results.extend(codes.map(|code| check_operation(Operation::Delete, &what, code, None)));
    }
    all_done(results.into_iter())
}

/// Why a group rebalanced; `None` if the broker does not record it.
pub fn rebalances(group: &Described) -> Option<Vec<Value>> {
    serde_json::from_slice(group.rebalances.as_ref()?).ok()
}
