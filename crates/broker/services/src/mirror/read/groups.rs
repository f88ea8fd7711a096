//! Reads the offsets that the source's groups have committed.

use std::collections::BTreeSet;

use gofka_client::{Client, Connection, Error, Target, group_id};
use gofka_core::error::ErrorCode;
use gofka_core::ids::Offset;
use gofka_mirror::Patterns;
use gofka_mirror::source_state::{Position, SourceGroups};
use gofka_wire::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, RequestGroup,
};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::{ListGroupsRequest, OffsetFetchRequest, OffsetFetchResponse};

use crate::mirror::problem::Problem;
use crate::mirror::run::Run;
use crate::mirror::source::probe_name;

const GROUPS_AT_ONCE: usize = 100;
/// The first versions of OffsetFetch that wait for open transactions, and that take many groups.
const STABLE_SINCE: i16 = 7;
const MANY_SINCE: i16 = 8;

/// One group's part of a response.
struct Fetched {
    group: String,
    code: i16,
    /// Topic, partition, position and error code.
    positions: Vec<(String, i32, Position, i16)>,
}

/// Reads the groups that the mirror selects. Those `known` from earlier calls are read even if no
/// broker lists them, as while their coordinator moves. Without `lists_all`, the source may hide
/// groups from the user.
pub(super) async fn read(
    run: &Run,
    client: &mut Client,
    known: &mut BTreeSet<String>,
    is_stable: bool,
    lists_all: bool,
) -> Result<SourceGroups, Problem> {
    let patterns = &run.definition.groups;
    let mut groups = SourceGroups::default();
    if patterns.include.is_empty() {
        return Ok(groups);
    }
    for broker in client.ids().await? {
        read_coordinator(client.node(broker).await?, patterns, is_stable, &mut groups).await?;
    }
    for name in known.iter() {
        if !groups.found.contains_key(name) {
            let request = request(client.any(), std::slice::from_ref(name), is_stable);
            let response =
                client.send_once(Target::Group(name), MANY_SINCE, &request, |_| Vec::new());
            match response.await {
                Err(error) if error.code() == Some(ErrorCode::GroupAuthorizationFailed) => {
                    groups.hidden.insert(name.clone());
                }
                response => add(&mut groups, flatten(name, response?))?,
            }
        }
    }
    for pattern in &patterns.include {
        if !lists_all
            && !groups.found.contains_key(pattern)
            && is_hidden(client.any(), pattern).await?
        {
            groups.hidden.insert(pattern.clone());
        }
    }
    known.retain(|name| groups.hidden.contains(name));
    let in_use = groups.found.iter().filter(|(_, group)| !group.positions.is_empty());
    known.extend(in_use.map(|(name, _)| name.clone()));
    Ok(groups)
}

async fn read_coordinator(
    connection: &mut Connection,
    patterns: &Patterns,
    is_stable: bool,
    groups: &mut SourceGroups,
) -> Result<(), Problem> {
    let listed = connection.send(4, &ListGroupsRequest::default()).await?;
    Error::check("the source's groups", listed.error_code, None, None)?;
    let mut consumers = Vec::new();
    for listed in listed.groups {
        let name = listed.group_id.to_string();
        if !patterns.matches(&name) {
            continue;
        }
        let group = groups.found.entry(name.clone()).or_default();
        group.has_members = !["", "Empty", "Dead"].contains(&&*listed.group_state);
        group.is_share = &*listed.protocol_type == "share";
        if group.is_share {
            add(groups, share_offsets(connection, &name).await?)?;
        } else {
            consumers.push(name);
        }
    }
    let at_once =
        if connection.supports::<OffsetFetchRequest>(MANY_SINCE) { GROUPS_AT_ONCE } else { 1 };
    for names in consumers.chunks(at_once) {
        let request = request(connection, names, is_stable);
        add(groups, flatten(&names[0], connection.send(MANY_SINCE, &request).await?))?;
    }
    Ok(())
}

async fn is_hidden(connection: &mut Connection, pattern: &str) -> Result<bool, Problem> {
    let request = request(connection, &[probe_name(pattern)], false);
    let fetched = flatten(pattern, connection.send(MANY_SINCE, &request).await?);
    Ok(fetched.iter().any(|group| group.code == ErrorCode::GroupAuthorizationFailed.code()))
}

fn request(to: &Connection, names: &[String], is_stable: bool) -> OffsetFetchRequest {
    let is_stable = is_stable && to.supports::<OffsetFetchRequest>(STABLE_SINCE);
    let request = OffsetFetchRequest::default().with_require_stable(is_stable);
    if !to.supports::<OffsetFetchRequest>(MANY_SINCE) {
        return request.with_group_id(group_id(&names[0])).with_topics(None);
    }
    let group = |name: &String| {
        OffsetFetchRequestGroup::default().with_group_id(group_id(name)).with_topics(None)
    };
    request.with_groups(names.iter().map(group).collect())
}

/// `name` is the group of a response in a version for one group.
fn flatten(name: &str, response: OffsetFetchResponse) -> Vec<Fetched> {
    // The two versions have different types with the same fields.
    macro_rules! fetched {
        ($name:expr, $group:expr) => {{
            let mut positions = Vec::new();
            for topic in &$group.topics {
                for partition in &topic.partitions {
                    let position = Position {
                        offset: Offset(partition.committed_offset),
                        metadata: partition.metadata.as_deref().unwrap_or_default().to_owned(),
                        unfinished: None,
                    };
                    let index = partition.partition_index;
                    positions.push((topic.name.to_string(), index, position, partition.error_code));
                }
            }
            Fetched { group: $name.to_string(), code: $group.error_code, positions }
        }};
    }
    if response.groups.is_empty() {
        return vec![fetched!(name, response)];
    }
    response.groups.into_iter().map(|group| fetched!(group.group_id, group)).collect()
}

async fn share_offsets(connection: &mut Connection, name: &str) -> Result<Vec<Fetched>, Problem> {
    let groups = vec![RequestGroup { group_id: group_id(name), topics: None }];
    let request = DescribeShareGroupOffsetsRequest { groups, ..Default::default() };
    let mut fetched = Vec::new();
    for group in connection.send(1, &request).await?.groups {
        let mut positions = Vec::new();
        for topic in &group.topics {
            for partition in &topic.partitions {
                let position = Position {
                    offset: Offset(partition.start_offset).max(Offset::NONE),
                    metadata: String::new(),
                    unfinished: (partition.lag >= 0).then_some(partition.lag),
                };
                let index = partition.partition_index;
                positions.push((
                    topic.topic_name.to_string(),
                    index,
                    position,
                    partition.error_code,
                ));
            }
        }
        fetched.push(Fetched { group: name.to_owned(), code: group.error_code, positions });
    }
    Ok(fetched)
}

fn add(groups: &mut SourceGroups, all: Vec<Fetched>) -> Result<(), Problem> {
    for Fetched { group: name, code, positions } in all {
        match code.into() {
            ErrorCode::GroupIdNotFound => {}
            ErrorCode::GroupAuthorizationFailed => drop(groups.hidden.insert(name.clone())),
            _ => Error::check(&format!("group {name} of the source"), code, None, None)?,
        }
        for (topic, index, position, code) in positions {
            let group = groups.found.entry(name.clone()).or_default();
            if code != 0 {
                group.positions.entry(topic.clone()).or_default();
                group.unstable.insert(topic);
            } else if position.offset >= Offset::ZERO || group.is_share {
                group.positions.entry(topic).or_default().insert(index, position);
            }
        }
    }
    Ok(())
}
