//! Moves leaders and coordinators: puts another in-sync replica first, and elects it.

use gofka_assembly::Broker;
use gofka_core::error::ApiError;
use gofka_core::ids::{NodeId, TopicPartition};
use gofka_raft::{ElectionKind, MetadataImage, Reassignment};

use super::actions::{Changes, Obstacle, apply_metadata};

pub(super) fn unknown_topic(topic: &str) -> Obstacle {
    Obstacle::Refused(format!("topic {topic} does not exist. Run gofka topic list to see all"))
}

pub(super) async fn of_topic(
    broker: &Broker,
    topic: Option<&str>,
    partition: Option<i32>,
    to: Option<i32>,
) -> Changes {
    apply_metadata(broker).await?;
    let image = broker.controller.image();
    let topics: Vec<_> = match topic {
        Some(name) => vec![image.topic(name).ok_or_else(|| unknown_topic(name))?],
        None => image.topics.values().collect(),
    };
    let all = topics.iter().flat_map(|found| {
        // Without a topic, those with one replica are left alone.
        let movable = found.partitions.iter().zip(0_i32..).filter(move |(it, index)| {
            partition.is_none_or(|it| it == *index) && (topic.is_some() || it.replicas.len() > 1)
        });
        movable.map(|(_, index)| TopicPartition::new(found.name.as_str(), index))
    });
    let all: Vec<TopicPartition> = all.collect();
    if let Some((topic, index)) = topic.zip(partition).filter(|_| all.is_empty()) {
        return Err(Obstacle::Refused(format!("topic {topic} has no partition {index}")));
    }
    move_leaders(broker, &image, all, to).await
}

pub(super) async fn of_coordinator(
    broker: &Broker,
    group: Option<String>,
    transactional_id: Option<String>,
    to: Option<i32>,
) -> Changes {
    let home = match (group, transactional_id) {
        (Some(group), None) => broker.groups.home_of(&group).await?,
        (None, Some(id)) => broker.transactions.home_of(&id).await?,
        _ => return Err(Obstacle::Refused("give either a group or a transactional ID".to_owned())),
    };
    apply_metadata(broker).await?;
    move_leaders(broker, &broker.controller.image(), vec![home], to).await
}

async fn move_leaders(
    broker: &Broker,
    image: &MetadataImage,
    partitions: Vec<TopicPartition>,
    to: Option<i32>,
) -> Changes {
    let (mut orders, mut changes) = (Vec::new(), Vec::new());
    for partition in partitions {
        let Some(replicas) = new_order(image, &partition, to.map(NodeId))? else { continue };
        changes.push(format!("node {} is now the leader of {partition}", replicas[0]));
        orders.push(Reassignment { partition, replicas: Some(replicas) });
    }
    let failed = |error: ApiError| Obstacle::Unavailable(error.to_string());
    let partitions = orders.iter().map(|it| it.partition.clone()).collect();
    let reordered = broker.controller.alter_reassignments(orders, false).await.map_err(failed)?;
    reordered.into_iter().collect::<Result<(), _>>().map_err(failed)?;
    let elected = broker.controller.elect_leaders(ElectionKind::Preferred, Some(partitions)).await;
    elected.map_err(failed)?.into_iter().try_for_each(|(_, result)| result).map_err(failed)?;
    Ok(changes)
}

/// The replicas with the new leader first; `None` if `to` is the leader already.
fn new_order(
    image: &MetadataImage,
    name: &TopicPartition,
    to: Option<NodeId>,
) -> Result<Option<Vec<NodeId>>, Obstacle> {
    let partition = image.partition(name.topic.as_str(), name.partition);
    let partition = partition.ok_or_else(|| unknown_topic(name.topic.as_str()))?;
    if to.is_some() && to == partition.leader {
        return Ok(None);
    }
    let mut replicas = partition.replicas.clone();
    let leader_at = replicas.iter().position(|node| Some(*node) == partition.leader).unwrap_or(0);
    replicas.rotate_left(leader_at);
    let is_eligible = |node: &NodeId| {
        Some(*node) != partition.leader
            && partition.isr.contains(node)
            && image.is_live(*node)
            && to.is_none_or(|to| to == *node)
    };
    let Some(next) = replicas.iter().position(is_eligible) else {
        return Err(Obstacle::Refused(match to {
            _ if replicas.len() == 1 => format!(
                "{name} has only one replica. Use gofka dev --nodes 3, and a topic with three \
                 replicas"
            ),
            Some(node) => format!("node {node} is not an in-sync replica of {name}"),
            None => format!("{name} has no other in-sync replica. Start the stopped nodes"),
        }));
    };
    replicas.rotate_left(next);
    Ok(Some(replicas))
}
