//! The members of a group, whichever of Kafka's protocols it speaks.
//!
//! Asked of the group's coordinator. Groups of the newer protocol (KIP-848) have a question of
//! their own.

use bytes::{Buf as _, Bytes};
use gofka_core::error::ErrorCode;
use gofka_core::tagged_fields::REBALANCES;
use kafka_protocol::messages::consumer_group_describe_response as newer;
use kafka_protocol::messages::describe_groups_response as classic;
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerProtocolAssignment, DescribeGroupsRequest, GroupId,
    ListGroupsRequest, TopicName,
};
use kafka_protocol::protocol::{Decodable as _, StrBytes};

use super::client::Client;
use super::errors::{check, explained};
use super::nodes::Nodes;

/// A group as its coordinator describes it.
pub(super) struct Described {
    pub(super) state: String,
    pub(super) members: Vec<Member>,
    /// Why it rebalanced, as JSON; Gofka alone tells.
    pub(super) rebalances: Option<Bytes>,
}

pub(super) struct Member {
    pub(super) id: String,
    pub(super) client: String,
    pub(super) host: String,
    /// Topics and partitions that it reads.
    pub(super) partitions: Vec<(String, i32)>,
}

pub(super) fn id(group: &str) -> GroupId {
    GroupId(StrBytes::from_string(group.to_owned()))
}

pub(super) fn described(nodes: &mut Nodes, group: &str) -> Result<Described, String> {
    let ask = |coordinator: &mut Client| {
        let mut request = DescribeGroupsRequest::default().with_groups(vec![id(group)]);
        if coordinator.serves::<DescribeGroupsRequest>(5) {
            request.unknown_tagged_fields.insert(REBALANCES, Bytes::new());
        }
        Ok(coordinator.ask(6, &request)?.groups)
    };
    let codes = |groups: &Vec<classic::DescribedGroup>| {
        groups.iter().map(|group| group.error_code).collect()
    };
    let mut groups = nodes.ask_coordinator(group, ask, codes)?;
    let rebalances =
        groups.first().and_then(|it| it.unknown_tagged_fields.get(&REBALANCES).cloned());
    // Before version 6, one that does not exist is dead.
    groups.retain(|it| !is_missing(it.error_code) && it.group_state.as_str() != "Dead");
    if let Some(found) = groups.pop() {
        check(&format!("group {group}"), found.error_code, found.error_message.as_ref())?;
        return Ok(Described { rebalances, ..found.into() });
    }
    let coordinator = nodes.coordinator(group)?;
    if coordinator.serves::<ConsumerGroupDescribeRequest>(0) {
        let request = ConsumerGroupDescribeRequest::default().with_group_ids(vec![id(group)]);
        let mut groups = coordinator.ask(1, &request)?.groups;
        groups.retain(|it| !is_missing(it.error_code));
        if let Some(found) = groups.pop() {
            check(&format!("group {group}"), found.error_code, found.error_message.as_ref())?;
            return Ok(Described { rebalances, ..found.into() });
        }
    }
    Err(missing(coordinator, group))
}

pub(super) fn is_missing(code: i16) -> bool {
    code == ErrorCode::GroupIdNotFound.code()
}

/// Why there is no such group of consumers.
pub(super) fn missing(coordinator: &mut Client, group: &str) -> String {
    let listed = coordinator.ask(5, &ListGroupsRequest::default());
    let mut listed = listed.into_iter().flat_map(|answer| answer.groups);
    let found = listed.find(|it| it.group_id.as_str() == group);
    let why = match found.as_ref().map(|it| it.group_type.as_str()) {
        Some(kind @ ("share" | "streams")) => {
            format!("it is a {kind} group; kafka-{kind}-groups.sh describes it")
        }
        _ => explained(ErrorCode::GroupIdNotFound.code(), ""),
    };
    format!("group {group}: {why}")
}

impl From<classic::DescribedGroup> for Described {
    fn from(found: classic::DescribedGroup) -> Self {
        let members = found.members.iter().map(|member| Member {
            id: member.member_id.as_str().to_owned(),
            client: member.client_id.as_str().to_owned(),
            host: host(&member.client_host),
            partitions: assigned(member.member_assignment.clone()),
        });
        Self {
            state: found.group_state.as_str().to_owned(),
            members: members.collect(),
            rebalances: None,
        }
    }
}

impl From<newer::DescribedGroup> for Described {
    fn from(found: newer::DescribedGroup) -> Self {
        let members = found.members.iter().map(|member| {
            let topics = member.assignment.topic_partitions.iter();
            Member {
                id: member.member_id.as_str().to_owned(),
                client: member.client_id.as_str().to_owned(),
                host: host(&member.client_host),
                partitions: topics.flat_map(|it| named(&it.topic_name, &it.partitions)).collect(),
            }
        });
        let (state, members) = (found.group_state.as_str().to_owned(), members.collect());
        Self { state, members, rebalances: None }
    }
}

/// Java writes an address so.
fn host(host: &StrBytes) -> String {
    host.as_str().trim_start_matches('/').to_owned()
}

/// The partitions of a member of a consumer group. Other groups have assignments of their own kind.
fn assigned(mut bytes: Bytes) -> Vec<(String, i32)> {
    if bytes.len() < 2 {
        return Vec::new();
    }
    let version = bytes.get_i16().min(3);
    let Ok(assignment) = ConsumerProtocolAssignment::decode(&mut bytes, version) else {
        return Vec::new();
    };
    let topics = assignment.assigned_partitions.iter();
    topics.flat_map(|it| named(&it.topic, &it.partitions)).collect()
}

fn named(topic: &TopicName, partitions: &[i32]) -> impl Iterator<Item = (String, i32)> {
    partitions.iter().map(|partition| (topic.as_str().to_owned(), *partition))
}
