//! Reads the offsets that the source's groups have committed.

use std::collections::{BTreeMap, BTreeSet};

use gofka_client::{Client, Connection, Error, Target, group_id};
use gofka_core::error::ErrorCode;
use gofka_core::ids::Offset;
use gofka_wire::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, RequestGroup,
};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::{ListGroupsRequest, OffsetFetchRequest, OffsetFetchResponse};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::problem::Problem;
use super::run::Run;

const GROUPS_AT_ONCE: usize = 100;
/// The first versions of OffsetFetch that wait for open transactions, and that take many groups.
const STABLE_SINCE: i16 = 7;
const MANY_SINCE: i16 = 8;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct GroupOffsets {
    pub(super) group: String,
    pub(super) is_share: bool,
    /// Topic, partition, offset and metadata.
    pub(super) offsets: Vec<(String, i32, Offset, String)>,
    /// For a share group: the topics whose state here is an earlier copy, which this one replaces.
    pub(super) replaces: BTreeSet<String>,
}

/// What to read.
pub(super) struct Wanted<'a> {
    pub(super) topics: &'a BTreeSet<String>,
    /// Fails while a transaction has offsets that are not committed yet.
    pub(super) is_stable: bool,
    /// `None` leaves share groups out.
    pub(super) share_groups: Option<&'a CopiedShareGroups>,
}

/// The topics for which the earlier attempts of one cut-over have copied each share group.
pub(super) type CopiedShareGroups = Mutex<BTreeMap<String, BTreeSet<String>>>;

#[derive(Default)]
pub(super) struct Found {
    /// Those with offsets for the wanted topics.
    pub(super) groups: Vec<GroupOffsets>,
    /// The groups that have members.
    pub(super) active: BTreeSet<String>,
    pub(super) notes: Vec<String>,
}

/// A group's error code, and for each partition its topic, index, offset, metadata and error code.
type Fetched = (String, i16, Vec<(String, i32, i64, String, i16)>);

/// Reads the groups that the mirror selects. Those `known` from earlier calls are read even if no
/// broker lists them, as while their coordinator moves.
pub(super) async fn read(
    run: &Run,
    client: &mut Client,
    wanted: &Wanted<'_>,
    known: &mut BTreeSet<String>,
) -> Result<Found, Problem> {
    let (mut found, mut unlisted) = (Found::default(), known.clone());
    for broker in client.ids().await? {
        let connection = client.node(broker).await?;
        let listed = connection.send(4, &ListGroupsRequest::default()).await?;
        Error::check("the source's groups", listed.error_code, None, None)?;
        let (mut consumers, mut shares) = (Vec::new(), Vec::new());
        for group in listed.groups {
            let name = group.group_id.to_string();
            if run.definition.groups.matches(&name) {
                if !["", "Empty", "Dead"].contains(&&*group.group_state) {
                    found.active.insert(name.clone());
                }
                unlisted.remove(&name);
                if &*group.protocol_type == "share" { &mut shares } else { &mut consumers }
                    .push(name);
            }
        }
        let at_once =
            if connection.supports::<OffsetFetchRequest>(MANY_SINCE) { GROUPS_AT_ONCE } else { 1 };
        for names in consumers.chunks(at_once) {
            let request = request(connection, names, wanted);
            found.add(
                wanted,
                false,
                flatten(&names[0], connection.send(MANY_SINCE, &request).await?),
            )?;
        }
        for name in shares.into_iter().filter(|_| wanted.share_groups.is_some()).collect::<Vec<_>>()
        {
            found.add(wanted, true, share_offsets(connection, name).await?)?;
        }
    }
    for name in unlisted {
        let request = request(client.any(), std::slice::from_ref(&name), wanted);
        let response = client.send_once(Target::Group(&name), MANY_SINCE, &request, |_| Vec::new());
        let fetched = flatten(&name, response.await?);
        if fetched.iter().all(|(_, code, offsets)| *code == 0 && offsets.is_empty()) {
            known.remove(&name);
        }
        found.add(wanted, false, fetched)?;
    }
    known.extend(found.groups.iter().filter(|it| !it.is_share).map(|it| it.group.clone()));
    Ok(found)
}

fn request(to: &Connection, names: &[String], wanted: &Wanted<'_>) -> OffsetFetchRequest {
    let is_stable = wanted.is_stable && to.supports::<OffsetFetchRequest>(STABLE_SINCE);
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
    macro_rules! offsets {
        ($topics:expr) => {{
            let mut offsets = Vec::new();
            for topic in $topics {
                offsets.extend(topic.partitions.into_iter().map(|it| {
                    let metadata = it.metadata.as_deref().unwrap_or_default().to_owned();
                    let name = topic.name.to_string();
                    (name, it.partition_index, it.committed_offset, metadata, it.error_code)
                }));
            }
            offsets
        }};
    }
    if response.groups.is_empty() {
        return vec![(name.to_owned(), response.error_code, offsets!(response.topics))];
    }
    let groups = response.groups.into_iter();
    groups.map(|it| (it.group_id.to_string(), it.error_code, offsets!(it.topics))).collect()
}

async fn share_offsets(connection: &mut Connection, name: String) -> Result<Vec<Fetched>, Problem> {
    let groups = vec![RequestGroup { group_id: group_id(&name), topics: None }];
    let request = DescribeShareGroupOffsetsRequest { groups, ..Default::default() };
    let mut fetched = Vec::new();
    for group in connection.send(0, &request).await?.groups {
        let offsets = group.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|it| {
                let name = topic.topic_name.to_string();
                (name, it.partition_index, it.start_offset, String::new(), it.error_code)
            })
        });
        fetched.push((name.clone(), group.error_code, offsets.collect()));
    }
    Ok(fetched)
}

impl Found {
    fn add(
        &mut self,
        wanted: &Wanted<'_>,
        is_share: bool,
        all: Vec<Fetched>,
    ) -> Result<(), Problem> {
        for (group, code, fetched) in all {
            let subject = format!("group {group} of the source");
            match code.into() {
                ErrorCode::GroupIdNotFound => {}
                ErrorCode::GroupAuthorizationFailed => {
                    self.notes
                        .push(format!("group {group}: the user lacks Describe permission on it"));
                }
                _ => Error::check(&subject, code, None, None)?,
            }
            let mut offsets = Vec::new();
            for (topic, index, offset, metadata, code) in fetched {
                if wanted.topics.contains(&topic) {
                    Error::check(&subject, code, None, None)?;
                    offsets.extend((offset >= 0).then_some((
                        topic,
                        index,
                        Offset(offset),
                        metadata,
                    )));
                }
            }
            if !offsets.is_empty() {
                self.groups.push(GroupOffsets {
                    group,
                    is_share,
                    offsets,
                    replaces: BTreeSet::new(),
                });
            }
        }
        Ok(())
    }
}
