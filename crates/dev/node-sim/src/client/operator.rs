//! Changes leaders and replicas while the other workloads run.

use anyhow::{Context, Result};
use gofka_client::name_of;
use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::{AlterPartitionReassignmentsRequest, BrokerId};

use super::cluster::{check, connect, elect_preferred_leaders};
use super::queue::JOBS;
use super::waiting::{LoadTime, attempt, pause_up_to};
use crate::links::NODES;

pub(super) async fn elect(time: LoadTime) -> usize {
    repeat(time, async || elect_preferred_leaders(&mut connect().await?).await).await
}

pub(super) async fn move_partitions(time: LoadTime) -> usize {
    repeat(time, move_one).await
}

/// Returns how often `change` has succeeded.
async fn repeat(time: LoadTime, change: impl AsyncFn() -> Result<()>) -> usize {
    let mut successes = 0;
    while !time.is_over() {
        successes += usize::from(attempt(change()).await.is_ok());
        pause_up_to(1_000).await;
    }
    successes
}

/// Gives a partition two or three random replicas. The queue keeps its preferred leader.
async fn move_one() -> Result<()> {
    let mut client = connect().await?;
    let topic = fastrand::choice(client.topics(None).await?).context("no topic exists")?;
    let partition = fastrand::choice(&topic.partitions).context("the topic has no partition")?;

    let mut replicas: Vec<BrokerId> = (0..NODES as i32).map(BrokerId).collect();
    fastrand::shuffle(&mut replicas);
    if name_of(&topic) == JOBS {
        replicas.sort_by_key(|replica| *replica != partition.replica_nodes[0]);
    }
    replicas.truncate(fastrand::usize(2..=NODES));

    let moved = ReassignablePartition::default()
        .with_partition_index(partition.partition_index)
        .with_replicas(Some(replicas));
    let moved = ReassignableTopic::default()
        .with_name(gofka_client::topic(name_of(&topic)))
        .with_partitions(vec![moved]);
    let request = AlterPartitionReassignmentsRequest::default().with_topics(vec![moved]);

    let response = client.any().send(0, &request).await?;
    let result = response.responses.first().and_then(|topic| topic.partitions.first());
    check(result.map_or(response.error_code, |partition| partition.error_code))
}
