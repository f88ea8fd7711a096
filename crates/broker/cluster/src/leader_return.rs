//! Gives partitions back to their preferred leaders, when the active controller asks for that.
//!
//! The current leader starts the election, because it first has to drain the partition. Otherwise
//! records that it has acknowledged alone would be lost. Owned by `lifecycle.rs`.

use std::sync::Arc;
use std::time::Duration;

use gofka_node::log;
use gofka_raft::{Controller, ELECTED_AT_ONCE, ElectionKind, PartitionImage};
use gofka_replicas::partition::{Draining, Partition, Partitions};

/// Followers need about `produce.backlog.max.ms`. Clients with `acks=1` wait for this long at most.
const DRAIN_LIMIT: Duration = Duration::from_secs(3);

pub(super) async fn run(controller: Controller, partitions: Partitions) {
    loop {
        controller.handovers().leader_return_requested().await;

        for some in led_where(&partitions, has_preferred_follower).chunks(ELECTED_AT_ONCE) {
            elect(&controller, &partitions, some.to_vec()).await;
        }
    }
}

/// The partitions that this broker leads, and for whose metadata `is_wanted` holds.
pub(super) fn led_where(
    partitions: &Partitions,
    is_wanted: impl Fn(&PartitionImage) -> bool,
) -> Vec<Arc<Partition>> {
    let image = partitions.applied().borrow().clone();
    let node = partitions.node();

    let mut led = Vec::new();
    for partition in partitions.snapshot().here() {
        let name = partition.name();
        let known = image.partition(name.topic.as_str(), name.partition);
        if known.is_some_and(|known| known.leader == Some(node) && is_wanted(known)) {
            led.push(partition.clone());
        }
    }
    led
}

fn has_preferred_follower(partition: &PartitionImage) -> bool {
    let is_in_sync = partition.replicas.first().is_some_and(|node| partition.isr.contains(node));
    is_in_sync && !partition.has_preferred_leader()
}

/// A partition whose drain does not complete keeps its leader until the next request.
async fn elect(controller: &Controller, partitions: &Partitions, led: Vec<Arc<Partition>>) {
    let mut drains = Draining::all(led, DRAIN_LIMIT).await;
    drains.retain(Draining::is_complete);
    if drains.is_empty() {
        return;
    }

    let names = drains.iter().map(|drain| drain.partition().name().clone()).collect();
    if let Err(error) = controller.elect_leaders(ElectionKind::Preferred, Some(names)).await {
        log::warn!(%error, "could not return partitions to their preferred leaders");
    }

    applied_here(controller, partitions).await;
}

/// Waits until the partitions here know their new leaders. Their drains must last until then.
pub(super) async fn applied_here(controller: &Controller, partitions: &Partitions) {
    let elected_at = controller.image().offset;
    let mut images = partitions.applied();

    let applied = images.wait_for(|applied| applied.offset >= elected_at);
    drop(tokio::time::timeout(DRAIN_LIMIT, applied).await);
}
