//! Drains partitions whose leadership is about to end, and warns if that was not possible.
//!
//! `lifecycle.rs` owns the task that serves the controller's requests.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use gofka_node::log;
use gofka_raft::{Controller, DRAIN_TIMEOUT, DrainRequest};
use gofka_replicas::partition::{Draining, Partition, Partitions};

/// For the response to reach the controller, and for its decision to be committed.
const MARGIN: Duration = Duration::from_secs(1);

pub(super) async fn run(controller: Controller, partitions: Partitions) {
    let mut requests = controller.handovers().drain_requests();
    let mut running = FuturesUnordered::new();

    loop {
        tokio::select! {
            Some(request) = requests.recv() => running.push(serve(request, &partitions)),
            Some(()) = running.next() => {}
            else => return,
        }
    }
}

/// The drains last until the partitions have other leaders, or the controller must have given up.
async fn serve(request: DrainRequest, partitions: &Partitions) {
    let map = partitions.snapshot();
    let mut led = Vec::new();
    for (topic, index) in request.partitions {
        if let Ok(partition) = map.topic_by_id(topic).and_then(|topic| topic.get(index)) {
            led.push(Arc::clone(partition));
        }
    }

    let handed_over = async {
        let mut drains = Draining::all(led, DRAIN_TIMEOUT.saturating_sub(MARGIN)).await;
        // The controller may have given up.
        let _ = request.done.send(!drains.iter().any(Draining::is_pending));

        let mut images = partitions.applied();
        loop {
            drains.retain(|drain| drain.partition().leads());
            if drains.is_empty() || images.changed().await.is_err() {
                return;
            }
        }
    };
    drop(tokio::time::timeout(DRAIN_TIMEOUT + MARGIN, handed_over).await);
}

pub(super) async fn drain_or_warn(led: Vec<Arc<Partition>>, limit: Duration) -> Vec<Draining> {
    let drains = Draining::all(led, limit).await;

    for drain in drains.iter().filter(|drain| drain.is_pending()) {
        log::warn!(partition = %drain.partition().name(),
            "handing the partition over before all in-sync replicas have the records that were \
             written with acks=1, so the next leader may lack them; acks=all prevents that");
    }
    drains
}
