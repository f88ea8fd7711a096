//! The groups and partitions that the flags of `kafka-consumer-groups` select.

use std::collections::BTreeMap;

use gofka_admin::{Result, check, fail, offsets};
use gofka_client::blocking::Client;
use gofka_client::{Offsets, Target, name_of};
use kafka_protocol::messages::ListGroupsRequest;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;

use crate::commands::kafka_tool::connection::connect;
use crate::commands::kafka_tool::flags::{Flags, number};

/// The type and state of each consumer group. Those of Kafka Connect, for example, are left out.
pub(super) fn all_groups(client: &mut Client) -> Result<BTreeMap<String, (String, String)>> {
    let mut found = BTreeMap::new();
    for id in client.ids()? {
        let request = ListGroupsRequest::default();
        let response =
            client.send(Target::Node(id), 5, &request, |response| vec![response.error_code])?;
        check(&format!("groups of node {id}"), response.error_code, None)?;
        for group in response.groups {
            if matches!(group.protocol_type.as_str(), "" | "consumer") {
                let is_newer = group.group_type.eq_ignore_ascii_case("consumer");
                let kind = if is_newer { "Consumer" } else { "Classic" };
                found.insert(
                    group.group_id.to_string(),
                    (kind.to_owned(), group.group_state.to_string()),
                );
            }
        }
    }
    Ok(found)
}

/// Connects, and returns the groups of `--group` or `--all-groups`.
pub(super) fn selected(mut flags: Flags) -> Result<(Client, Vec<String>)> {
    let mut names = flags.values("group");
    if names.is_empty() && !flags.switch("all-groups") {
        return fail!("--group or --all-groups is required");
    }
    let mut client = connect(flags)?;
    if names.is_empty() {
        names.extend(all_groups(&mut client)?.into_keys());
    }
    names.sort();
    names.dedup();
    Ok((client, names))
}

/// The partitions of the values of `--topic`, such as `orders` or `orders:0,1`.
pub(super) fn partitions(
    client: &mut Client,
    values: &[String],
) -> Result<Vec<MetadataResponseTopic>> {
    let mut all = Vec::new();
    for value in values {
        let (name, list) =
            value.split_once(':').map_or((&**value, None), |(name, list)| (name, Some(list)));
        let indexes = list.into_iter().flat_map(|list| list.split(','));
        let indexes = indexes.map(|index| number("topic", index)).collect::<Result<Vec<i32>>>()?;
        let mut topic = client.topics(Some(&[name.to_owned()]))?;
        offsets::choose(&mut topic, &indexes)?;
        all.append(&mut topic);
    }
    Ok(all)
}

/// The partitions of `offsets` that still exist.
pub(super) fn existing(
    client: &mut Client,
    offsets: &Offsets,
) -> Result<Vec<MetadataResponseTopic>> {
    let mut topics = client.topics(None)?;
    for topic in &mut topics {
        let name = name_of(topic).to_owned();
        topic
            .partitions
            .retain(|partition| offsets.contains_key(&(name.clone(), partition.partition_index)));
    }
    topics.retain(|topic| !topic.partitions.is_empty());
    Ok(topics)
}
