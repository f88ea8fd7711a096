//! `gofka group topology`: the processors (KIP-1331) and the topics of a streams group.

use std::collections::BTreeMap;

use gofka_admin::groups::members::{self, Kind};
use gofka_admin::{List, Result, check, fail};
use gofka_client::blocking::Client;
use gofka_client::{Target, group_id};
use gofka_wire::messages::streams_group_describe::{
    DescribedGroup, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
};
use gofka_wire::messages::streams_group_topology_description_update::Node;

fn describe(client: &mut Client, group: &str, processors: bool) -> Result<DescribedGroup> {
    if members::described(client, group)?.0 != Kind::Streams {
        return fail!("group {group} has no topology, because it is not a streams group");
    }
    let request = StreamsGroupDescribeRequest {
        group_ids: vec![group_id(group)],
        include_topology_description: processors,
        ..Default::default()
    };
    let codes =
        |it: &StreamsGroupDescribeResponse| it.groups.iter().map(|it| it.error_code).collect();
    let found = client.send(Target::Group(group), 1, &request, codes)?.groups.pop();
    let found = found.ok_or_else(|| format!("the coordinator did not describe group {group}"))?;
    check(&format!("group {group}"), found.error_code, found.error_message.as_ref())?;
    Ok(found)
}

/// A row for each source, processor and sink.
pub(crate) fn processors(client: &mut Client, group: &str) -> Result<List> {
    let description = describe(client, group, true)?.topology_description.ok_or_else(|| {
        format!(
            "the broker has no description of the processors of group {group}, which needs Kafka \
             Streams 4.4 or later; pass --topics to list the topics of the group"
        )
    })?;
    let mut list = List::new(&["subtopology", "node", "type", "topics", "stores", "successors"]);
    let mut push = |subtopology: &str, node: &Node| {
        let kind = match node.node_type {
            1 => "source",
            2 => "processor",
            3 => "sink",
            _ => "unknown",
        };
        list.push([
            subtopology.into(),
            node.name.as_str().into(),
            kind.into(),
            node.source_topics.iter().chain(&node.sink_topic).map(|it| it.as_str()).collect(),
            node.stores.iter().map(ToString::to_string).collect(),
            node.successors.iter().map(ToString::to_string).collect(),
        ]);
    };
    for subtopology in &description.subtopologies {
        for node in &subtopology.nodes {
            push(&subtopology.subtopology_id, node);
        }
    }
    for store in &description.global_stores {
        push("global", &store.source);
        push("global", &store.processor);
    }
    Ok(list)
}

/// A row for each source, repartition and changelog topic.
pub(crate) fn topics(client: &mut Client, group: &str) -> Result<List> {
    let topology = describe(client, group, false)?.topology;
    let subtopologies = topology.and_then(|it| it.subtopologies).ok_or_else(|| {
        format!("the topology of group {group} is not known yet; start the application first")
    })?;
    let mut roles = BTreeMap::new();
    for it in &subtopologies {
        roles.extend(it.state_changelog_topics.iter().map(|it| (it.name.as_str(), "changelog")));
        roles.extend(
            it.repartition_source_topics.iter().map(|it| (it.name.as_str(), "repartition")),
        );
    }
    // A source topic can also serve as a changelog, but it is never an internal topic.
    let sources = subtopologies.iter().flat_map(|it| &it.source_topics);
    roles.extend(sources.map(|name| (name.as_str(), "source")));
    let mut list = List::new(&["topic", "role"]);
    for (name, role) in roles {
        list.push([name.into(), role.into()]);
    }
    Ok(list)
}
