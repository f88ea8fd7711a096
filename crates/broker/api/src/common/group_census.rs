//! Finds out whether the cluster has any group of a type by asking all coordinators. A partition of
//! `__consumer_offsets` without a responding coordinator is an error, never "no groups".
//!
//! Called by UpdateFeatures, and by ListGroups when another broker sends it for UpdateFeatures.

use std::collections::BTreeSet;
use std::time::Duration;

use gofka_assembly::Broker;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, NodeId};
use gofka_core::topic_name::CONSUMER_OFFSETS;
use gofka_groups::group::command::ListFilter;
use gofka_groups::group::reply::ListedGroup;
use gofka_groups::group::{Command, Reply};
use gofka_replicas::replication::call_body;
use gofka_wire::ApiKey;
use kafka_protocol::messages::{ListGroupsRequest, ListGroupsResponse};
use kafka_protocol::protocol::Decodable;

use super::group_wire::{text, unavailable};

/// The first version of ListGroups that supports group types.
const VERSION: i16 = 5;
const ANSWER_LIMIT: Duration = Duration::from_secs(10);

/// The id of a group of the type `kind`, if there is one.
pub async fn any_of_type(broker: &Broker, kind: &str) -> Result<Option<String>, ErrorCode> {
    let before = leaders(broker).await?;
    let nodes: BTreeSet<_> = before.iter().map(|(leader, _)| *leader).collect();
    for node in nodes {
        let found = match node.ok_or(ErrorCode::CoordinatorNotAvailable)? {
            node if node == broker.node => {
                let filter = ListFilter { states: Vec::new(), types: vec![kind.to_owned()] };
                all_here(broker, filter).await?.first().map(|it| it.group.as_str().to_owned())
            }
            node => any_at(broker, node, kind).await?,
        };
        if found.is_some() {
            return Ok(found);
        }
    }
    // A partition may have moved from a broker that was not asked yet to one that already was.
    if leaders(broker).await? == before { Ok(None) } else { Err(ErrorCode::NotCoordinator) }
}

/// The groups of all partitions that this broker has to coordinate at this moment.
pub(crate) async fn all_here(
    broker: &Broker,
    filter: ListFilter,
) -> Result<Vec<ListedGroup>, ErrorCode> {
    let leaders = leaders(broker).await?;
    let pending = broker.groups.submit_all(broker.clock.now(), &Command::List(filter));
    if pending.len() != leaders.iter().filter(|(leader, _)| *leader == Some(broker.node)).count() {
        return Err(ErrorCode::CoordinatorLoadInProgress);
    }
    let mut all = Vec::new();
    for pending in pending {
        match pending.reply().await {
            Reply::List(groups) => all.extend(groups),
            other => return Err(unavailable(&other)),
        }
    }
    Ok(all)
}

async fn any_at(broker: &Broker, node: NodeId, kind: &str) -> Result<Option<String>, ErrorCode> {
    let request = ListGroupsRequest::default().with_types_filter(vec![text(kind)]);
    let body = call_body(&request, VERSION);
    let answer = broker.links.call(node, (ApiKey::ListGroups as i16, VERSION), body, ANSWER_LIMIT);
    let answer = answer.await.ok();
    let answer = answer.and_then(|mut body| ListGroupsResponse::decode(&mut body, VERSION).ok());
    let answer = answer.ok_or(ErrorCode::CoordinatorNotAvailable)?;
    match ErrorCode::from(answer.error_code) {
        ErrorCode::None => Ok(answer.groups.first().map(|group| group.group_id.to_string())),
        error => Err(error),
    }
}

/// The leader of each partition, including all decisions of the controller so far.
async fn leaders(broker: &Broker) -> Result<Vec<(Option<NodeId>, LeaderEpoch)>, ErrorCode> {
    broker.controller.refresh().await.map_err(|error| error.code)?;
    let image = broker.controller.image();
    let partitions = image.topic(CONSUMER_OFFSETS).into_iter().flat_map(|topic| &topic.partitions);
    Ok(partitions.map(|partition| (partition.leader, partition.leader_epoch)).collect())
}
