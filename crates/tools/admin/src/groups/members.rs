//! The members of a group, for all of Kafka's group protocols.
//!
//! Requested from the group coordinator. Each group type has its own describe request, which
//! reports groups of other types as not found.

use bytes::{Buf as _, Bytes};
use gofka_client::blocking::Client;
use gofka_client::{Target, group_id};
use gofka_core::error::ErrorCode;
use gofka_core::tagged_fields::REBALANCES;
use gofka_core::topic_name;
use gofka_wire::messages::streams_group_describe::StreamsGroupDescribeRequest;
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, DescribeGroupsResponse,
    ShareGroupDescribeRequest, TopicName, consumer_group_describe_response as newer,
    describe_groups_response as classic, share_group_describe_response as share,
};
use kafka_protocol::protocol::{Request, StrBytes};

use super::streams;
use crate::{Result, check};

/// The types of groups, as far as commands have to tell them apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Classic groups, and those of KIP-848.
    Consumers,
    Share,
    Streams,
}

/// The result of looking up a group name at the coordinator.
pub struct Found {
    /// `None` where there is no such group.
    pub kind: Option<Kind>,
    /// The description, or why there is none.
    pub described: Result<Described>,
}

/// A group as its coordinator describes it.
pub struct Described {
    pub state: String,
    pub members: Vec<Member>,
    /// The name of the assignment strategy; empty if there is none.
    pub assignor: String,
    /// Why the group rebalanced, as JSON; only Gofka reports this.
    pub rebalances: Option<Bytes>,
    /// The repartition topics of a streams group.
    pub repartitions: Vec<String>,
    /// The topics that members subscribe to by name. A classic group reports none in a rebalance.
    pub subscribed: Vec<String>,
}

pub struct Member {
    pub id: String,
    pub client: String,
    pub host: String,
    /// Topics and partitions that it reads.
    pub partitions: Vec<(String, i32)>,
    /// In a streams group: its active, standby and warm-up tasks.
    pub tasks: Option<[Vec<String>; 3]>,
}

/// Describes a group; fails if it does not exist.
pub fn described(client: &mut Client, group: &str) -> Result<(Kind, Described)> {
    let Found { kind, described } = find(client, group)?;
    Ok((kind.unwrap_or(Kind::Consumers), described?))
}

pub fn find(client: &mut Client, group: &str) -> Result<Found> {
    let request = DescribeGroupsRequest::default().with_groups(vec![group_id(group)]);
    let request = request.with_unknown_tagged_field(REBALANCES, Bytes::new());
    let codes = |it: &DescribeGroupsResponse| it.groups.iter().map(|it| it.error_code).collect();
    let mut groups = client.send(Target::Group(group), 6, &request, codes)?.groups;
    let rebalances =
        groups.first().and_then(|it| it.unknown_tagged_fields.get(&REBALANCES).cloned());
    let found = |kind, code, message: Option<StrBytes>, described| {
        let checked = check(&format!("group {group}"), code, message.as_ref());
        let described = checked.map(|()| Described { rebalances, ..described });
        Ok(Found { kind: Some(kind), described })
    };
    // Before version 6, a nonexistent group is reported as Dead.
    groups.retain(|it| !is_missing(it.error_code) && it.group_state.as_str() != "Dead");
    if let Some(it) = groups.pop() {
        return found(Kind::Consumers, it.error_code, it.error_message.clone(), it.into());
    }
    let request = ConsumerGroupDescribeRequest::default().with_group_ids(vec![group_id(group)]);
    if let Some(it) = of_type(client, group, &request, |it| &it.groups, |it| it.error_code)? {
        return found(Kind::Consumers, it.error_code, it.error_message.clone(), it.into());
    }
    let request = ShareGroupDescribeRequest::default().with_group_ids(vec![group_id(group)]);
    if let Some(it) = of_type(client, group, &request, |it| &it.groups, |it| it.error_code)? {
        return found(Kind::Share, it.error_code, it.error_message.clone(), it.into());
    }
    let request =
        StreamsGroupDescribeRequest { group_ids: vec![group_id(group)], ..Default::default() };
    if let Some(it) = of_type(client, group, &request, |it| &it.groups, |it| it.error_code)? {
        let described = streams::described(client, &it)?;
        return found(Kind::Streams, it.error_code, it.error_message, described);
    }
    let missing = check(&format!("group {group}"), ErrorCode::GroupIdNotFound.code(), None);
    Ok(Found { kind: None, described: Err(missing.expect_err("the code is an error")) })
}

/// The coordinator's response to `request`, unless it has no such group of that type.
fn of_type<R: Request, G: Clone>(
    client: &mut Client,
    group: &str,
    request: &R,
    groups: impl Fn(&R::Response) -> &[G],
    code: impl Fn(&G) -> i16,
) -> Result<Option<G>> {
    let codes = |response: &_| groups(response).iter().map(&code).collect();
    let found = match client.send(Target::Group(group), 1, request, codes) {
        Err(gofka_client::Error::Unsupported { .. }) => return Ok(None),
        response => groups(&response?).last().cloned(),
    };
    let is_turned_off = |code| code == ErrorCode::UnsupportedVersion.code();
    Ok(found.filter(|it| !is_missing(code(it)) && !is_turned_off(code(it))))
}

pub(crate) fn is_missing(code: i16) -> bool {
    code == ErrorCode::GroupIdNotFound.code()
}

impl Described {
    pub fn new(state: &StrBytes, members: impl Iterator<Item = Member>) -> Self {
        let (state, members) = (state.as_str().to_owned(), members.collect());
        Self {
            state,
            members,
            assignor: String::new(),
            rebalances: None,
            repartitions: Vec::new(),
            subscribed: Vec::new(),
        }
    }
}

impl Member {
    pub fn new(
        id: &StrBytes,
        client: &StrBytes,
        address: &StrBytes,
        partitions: Vec<(String, i32)>,
    ) -> Self {
        let (id, client) = (id.as_str().to_owned(), client.as_str().to_owned());
        Self { id, client, host: host(address), partitions, tasks: None }
    }
}

impl From<classic::DescribedGroup> for Described {
    fn from(found: classic::DescribedGroup) -> Self {
        let members = found.members.iter().map(|member| {
            let partitions = assigned(&member.member_assignment).unwrap_or_default();
            Member::new(&member.member_id, &member.client_id, &member.client_host, partitions)
        });
        let consumers = found.members.iter().filter(|_| found.protocol_type.as_str() == "consumer");
        let topics = consumers.filter_map(|member| subscribed(&member.member_metadata)).flatten();
        Self {
            assignor: found.protocol_data.to_string(),
            subscribed: topics.collect(),
            ..Self::new(&found.group_state, members)
        }
    }
}

/// The two responses have the same fields but different types.
macro_rules! from_assigned_by_the_broker {
    ($($group:ty),*) => {$(
        impl From<$group> for Described {
            fn from(found: $group) -> Self {
                let members = found.members.iter().map(|member| {
                    let topics = member.assignment.topic_partitions.iter();
                    let read = topics.flat_map(|it| named(&it.topic_name, &it.partitions));
                    let (id, client) = (&member.member_id, &member.client_id);
                    Member::new(id, client, &member.client_host, read.collect())
                });
                let assignor = found.assignor_name.to_string();
                let topics = found.members.iter().flat_map(|member| &member.subscribed_topic_names);
                let subscribed = topics.map(|topic| topic.as_str().to_owned()).collect();
                Self { assignor, subscribed, ..Self::new(&found.group_state, members) }
            }
        }
    )*};
}

from_assigned_by_the_broker!(newer::DescribedGroup, share::DescribedGroup);

/// Converts a host from Java's address format.
fn host(host: &StrBytes) -> String {
    host.as_str().trim_start_matches('/').to_owned()
}

/// The partitions of a member of a consumer group. Other groups have assignments of their own kind.
///
/// A member wrote these bytes, so the codec, which allocates by claimed counts, must not read them.
fn assigned(mut bytes: &[u8]) -> Option<Vec<(String, i32)>> {
    let _version = bytes.try_get_i16().ok().filter(|version| *version >= 0)?;
    let mut partitions = Vec::new();
    for _ in 0..bytes.try_get_i32().ok()? {
        let name = next_topic(&mut bytes)?;
        for _ in 0..bytes.try_get_i32().ok()? {
            partitions.push((name.to_owned(), bytes.try_get_i32().ok()?));
        }
    }
    Some(partitions)
}

/// The topics in a classic consumer's subscription, which the member wrote too.
fn subscribed(mut bytes: &[u8]) -> Option<Vec<String>> {
    let _version = bytes.try_get_i16().ok()?;
    (0..bytes.try_get_i32().ok()?).map(|_| next_topic(&mut bytes).map(str::to_owned)).collect()
}

fn next_topic<'a>(bytes: &mut &'a [u8]) -> Option<&'a str> {
    let length = usize::from(bytes.try_get_u16().ok()?);
    let name = bytes.split_off(..length).filter(|_| length <= topic_name::LENGTH_MAX)?;
    str::from_utf8(name).ok()
}

fn named(topic: &TopicName, partitions: &[i32]) -> impl Iterator<Item = (String, i32)> {
    partitions.iter().map(|partition| (topic.as_str().to_owned(), *partition))
}

#[cfg(test)]
mod tests {
    use super::{assigned, subscribed};
    use crate::mutation::fuzz;

    #[test]
    fn an_assignment_is_read_without_trusting_its_counts() {
        let bytes = b"\0\x03\0\0\0\x01\0\x01t\0\0\0\x02\0\0\0\x04\0\0\0\x07\xff\xff\xff\xff";
        assert_eq!(assigned(bytes), Some(vec![("t".to_owned(), 4), ("t".to_owned(), 7)]));
        assert_eq!(assigned(b"\0\0\x7f\xff\xff\xff"), None);
        assert_eq!(assigned(b""), None);
    }

    #[test]
    fn fuzzed_subscriptions_give_the_topics_that_were_written() {
        fuzz(&[b"\0\x03\0\0\0\x02\0\x01t\0\x06orders\xff\xff\xff\xff"], |input| {
            let mut written = Vec::new();
            for topic in subscribed(input)? {
                written.extend_from_slice(&(topic.len() as u16).to_be_bytes());
                written.extend_from_slice(topic.as_bytes());
            }
            assert!(input[6..].starts_with(&written));
            Some(())
        });
    }
}
