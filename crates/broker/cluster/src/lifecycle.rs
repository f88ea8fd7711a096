//! This broker's registration: created before its logs are opened, unfenced once they are, and
//! fenced at shutdown.
//!
//! Owned by `Broker`. Raft's own messages serve as heartbeats, so this file only reports changes.
//! One task, joined by [`Lifecycle::stop`], follows the metadata. It asks the controller to unfence
//! a live broker, and reports the replicas of a failed or full log directory. It also gives up all
//! leaderships if a hung disk keeps the broker behind the metadata, or if its network is too slow.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::error::ApiError;
use gofka_core::ids::NodeId;
use gofka_node::log;
use gofka_node::tasks::Tasks;
use gofka_raft::{BrokerEpoch, BrokerHeartbeat, BrokerHeartbeatResult, Controller, MetadataImage};
use gofka_replicas::partition::{Draining, Partitions};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::balancer::Balancer;
use super::drains;
use super::leader_return::{self, applied_here, led_where};
use super::log_comparison::LogCollector;
use super::slow_link::SlowLink;

/// For others to take over what this broker leads.
const LEAVE_LIMIT: Duration = Duration::from_secs(10);
/// Below the 30 s after which Kubernetes kills a process by default.
const DRAIN_LIMIT: Duration = Duration::from_secs(20);
/// For a controller to answer. They elect another leading one in less.
const ANSWER_LIMIT: Duration = Duration::from_secs(if cfg!(test) { 30 } else { 3 });
/// For the partitions here to follow the metadata.
const FOLLOW_LIMIT: Duration = Duration::from_secs(30);
/// Before the controller is asked again.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// A registration that serves.
#[derive(Debug)]
pub struct Lifecycle {
    controller: Controller,
    node: NodeId,
    epoch: BrokerEpoch,
    partitions: Partitions,
    stop: CancellationToken,
    tasks: Tasks,
}

impl Lifecycle {
    /// Goes into service with `partitions`, and sees to it that it stays.
    pub fn serve(controller: Controller, epoch: BrokerEpoch, partitions: Partitions) -> Self {
        let (stop, tasks) = (CancellationToken::new(), Tasks::new());
        let node = controller.node();
        let lifecycle =
            Self { controller, node, epoch, partitions: partitions.clone(), stop, tasks };

        let returning = leader_return::run(lifecycle.controller.clone(), partitions.clone());
        lifecycle.tasks.spawn(lifecycle.stop.clone().run_until_cancelled_owned(returning));
        let draining = drains::run(lifecycle.controller.clone(), partitions.clone());
        lifecycle.tasks.spawn(lifecycle.stop.clone().run_until_cancelled_owned(draining));

        let asked = lifecycle.controller.clone();
        let images = (asked.subscribe(), partitions.applied());
        let keep_up = async move {
            let ask = |heartbeat| asked.heartbeat(heartbeat);
            keep_up((node, epoch), images, FOLLOW_LIMIT, ask).await;
        };
        let stay = stay(lifecycle.controller.clone(), node, epoch, partitions);
        let stop = lifecycle.stop.clone();
        lifecycle.tasks.spawn(async move {
            tokio::select! {
                () = stop.cancelled() => {}
                ((), ()) = async { tokio::join!(stay, keep_up) } => {}
            }
        });
        lifecycle
    }

    /// Starts to collect logs for elections. To be called once the controller knows of all leader
    /// epochs in the logs of this broker.
    pub fn collect_logs(&self, collector: LogCollector) {
        self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(collector.run()));
    }

    /// Starts this broker's part of the balancer.
    pub fn balance(&self, balancer: Arc<Balancer>) {
        self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(balancer.run()));
    }

    /// The number of the registration.
    pub fn epoch(&self) -> BrokerEpoch {
        self.epoch
    }

    /// Leaves it at what the controller knows.
    pub async fn stop(&self) {
        self.stop.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }

    /// Hands over what this broker leads, where somebody else can take it.
    pub async fn leave(&self) {
        self.stop().await;
        if self.controller.image().brokers.len() < 2 {
            return;
        }

        let with_successor = led_where(&self.partitions, |partition| partition.isr.len() > 1);
        let drains = Draining::all(with_successor, DRAIN_LIMIT).await;
        for drain in drains.iter().filter(|drain| drain.is_pending()) {
            log::warn!(partition = %drain.partition().name(),
                "handing the partition over before all in-sync replicas have the records that \
                 were written with acks=1, so the next leader may lack them; acks=all \
                 prevents that");
        }

        let left = async {
            loop {
                let image = self.controller.image();
                let asked = heartbeat(self.node, self.epoch, &image, true);
                let asked = self.controller.heartbeat(asked);
                match tokio::time::timeout(ANSWER_LIMIT, asked).await {
                    Ok(Ok(BrokerHeartbeatResult { should_shut_down: true, .. })) => {
                        return applied_here(&self.controller, &self.partitions).await;
                    }
                    Ok(Ok(_)) => tokio::time::sleep(RETRY_PAUSE).await,
                    Ok(Err(error)) => {
                        log::warn!(
                            %error,
                            "stopping without transferring partition leadership"
                        );
                        return;
                    }
                    Err(_) => {
                        log::warn!(
                            "stopping without transferring partition leadership: no controller \
                             responded"
                        );
                        return;
                    }
                }
            }
        };
        if tokio::time::timeout(LEAVE_LIMIT, left).await.is_err() {
            log::warn!(
                "stopping while still the leader of partitions that no other broker can take over"
            );
        }
    }
}

fn heartbeat(
    id: NodeId,
    epoch: BrokerEpoch,
    image: &MetadataImage,
    wants_shutdown: bool,
) -> BrokerHeartbeat {
    let applied_offset = image.offset;
    BrokerHeartbeat { id, epoch, applied_offset, wants_fence: false, wants_shutdown }
}

type Images = watch::Receiver<Arc<MetadataImage>>;

/// Has the broker fenced where its partitions are behind the metadata for `limit`. Once they are
/// not, the first thing that they hear is that it is fenced, and [`stay`] asks to be let in again.
async fn keep_up<Answer: Future<Output = Result<BrokerHeartbeatResult, ApiError>>>(
    (node, epoch): (NodeId, BrokerEpoch),
    (mut known, mut applied): (Images, Images),
    limit: Duration,
    ask: impl Fn(BrokerHeartbeat) -> Answer,
) {
    // Only a change of the metadata can leave them behind.
    while known.changed().await.is_ok() {
        let image = known.borrow_and_update().clone();
        let followed = applied.wait_for(|applied| applied.offset >= image.offset);
        let is_behind = tokio::time::timeout(limit, followed).await.is_err();
        // Where nobody else can lead, what is well here goes on.
        if !is_behind || !image.brokers.values().any(|other| other.id != node && !other.fenced) {
            continue;
        }
        log::error!(
            "this broker is not applying metadata updates, possibly because a disk hangs; asking \
             the controller to move leadership to other brokers"
        );
        while applied.borrow().offset < image.offset {
            let asked = heartbeat(node, epoch, &image, false);
            let asked = ask(BrokerHeartbeat { wants_fence: true, ..asked });
            let Err(error) = asked.await else { break };
            log::warn!(%error, "the request to fence this broker failed; retrying");
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}

/// Confirms that this broker runs, if the controller waits for that to forget former members of an
/// ISR. Returns false if the controller has not responded.
async fn confirm(
    controller: &Controller,
    (node, epoch): (NodeId, BrokerEpoch),
    image: &MetadataImage,
) -> bool {
    let mut partitions = image.unsteady_topics().flat_map(|topic| &topic.partitions);
    !partitions.any(|partition| partition.awaits_confirmation_by(node))
        || controller.heartbeat(heartbeat(node, epoch, image, false)).await.is_ok()
}

async fn stay(controller: Controller, node: NodeId, epoch: BrokerEpoch, partitions: Partitions) {
    let mut images = partitions.applied();
    let mut slow_link = SlowLink::new(node);
    loop {
        let image = images.borrow_and_update().clone();
        let lost = partitions.lost();
        match image.brokers.get(&node) {
            // Before it may lead anything.
            Some(own) if own.epoch == epoch.0 && !lost.is_empty() => {
                let count = lost.len();
                log::warn!(
                    partitions = count,
                    "replicas were lost together with their log directory"
                );
                if let Err(error) = controller.lose_replicas(node, epoch, lost).await {
                    log::warn!(%error, "could not report the lost replicas to the controller");
                }
                tokio::time::sleep(RETRY_PAUSE).await;
                continue;
            }
            Some(own) if own.epoch == epoch.0 && own.fenced => {
                let asked = heartbeat(node, epoch, &image, false);
                if let Err(error) = controller.heartbeat(asked).await {
                    log::warn!(
                        %error,
                        "this broker is fenced, and the request to unfence it failed; retrying"
                    );
                }
                tokio::time::sleep(RETRY_PAUSE).await;
                continue;
            }
            Some(own) if own.epoch > epoch.0 => {
                log::error!("another process has registered as broker {node}");
                return;
            }
            Some(own) if own.epoch == epoch.0 => {
                let step_aside = async |given_up: Vec<_>, why: &str| {
                    if given_up.is_empty() {
                        return;
                    }
                    log::warn!(
                        partitions = given_up.len(),
                        "{why}: moving partition leadership to other brokers"
                    );
                    if let Err(error) = controller.step_aside(node, epoch, given_up).await {
                        log::warn!(%error, "could not move partition leadership");
                    }
                };
                step_aside(partitions.without_room(), "the disk is full").await;
                step_aside(partitions.damaged_leaders(), "replicas are being repaired").await;
                let drained = slow_link.update(&image, &partitions);
                step_aside(drained, "the network of this broker is too slow").await;
                if own.is_live() && !confirm(&controller, (node, epoch), &image).await {
                    tokio::time::sleep(RETRY_PAUSE).await;
                    continue;
                }
            }
            _ => {}
        }
        tokio::select! {
            changed = images.changed() => if changed.is_err() { return },
            () = partitions.more_unavailable() => {}
            () = tokio::time::sleep(RETRY_PAUSE), if slow_link.is_handing_over() => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::future::ready;

    use gofka_core::error::ErrorCode;
    use gofka_replicas::partition::testing::{Fixture, NODE};
    use gofka_replicas::partition::testing_pair::{BOTH, OTHER};

    use super::*;

    const EPOCH: BrokerEpoch = BrokerEpoch(100);

    /// How often the broker asks to be fenced when the metadata becomes `image`. The first time no
    /// controller answers.
    async fn count_wishes(fixture: &Fixture, image: &MetadataImage, limit: Duration) -> usize {
        let known = watch::Sender::new(Arc::default());
        let images = (known.subscribe(), fixture.partitions.applied());
        known.send_replace(Arc::new(image.clone()));
        // It looks at this change, and ends.
        drop(known);
        let wishes = RefCell::new(Vec::new());
        let ask = |heartbeat: BrokerHeartbeat| {
            wishes.borrow_mut().push(heartbeat);
            let unheard = ApiError::new(ErrorCode::RequestTimedOut, "");
            let fenced = BrokerHeartbeatResult {
                is_caught_up: true,
                is_fenced: true,
                should_shut_down: false,
            };
            ready(if wishes.borrow().len() == 1 { Err(unheard) } else { Ok(fenced) })
        };
        keep_up((NODE, EPOCH), images, limit, ask).await;
        let wishes = wishes.into_inner();
        assert!(
            wishes.iter().all(|wish| wish.wants_fence && (wish.id, wish.epoch) == (NODE, EPOCH))
        );
        wishes.len()
    }

    #[tokio::test]
    async fn a_broker_that_does_not_follow_the_metadata_asks_until_it_is_fenced() {
        let mut fixture = Fixture::start("page-cache").await;
        fixture.register(&BOTH).await;
        let mut image = fixture.image.clone();
        assert_eq!(count_wishes(&fixture, &image, Duration::ZERO).await, 0, "it is there");
        image.offset = image.offset.plus(1);
        assert_eq!(count_wishes(&fixture, &image, Duration::ZERO).await, 2, "it is behind");
        let (wishes, ()) = tokio::join!(
            count_wishes(&fixture, &image, FOLLOW_LIMIT),
            fixture.partitions.apply(Arc::new(image.clone())),
        );
        assert_eq!(wishes, 0, "it follows in time");
        image.offset = image.offset.plus(1);
        let other = Arc::make_mut(&mut image.brokers).get_mut(&OTHER).unwrap();
        Arc::make_mut(other).fenced = true;
        assert_eq!(count_wishes(&fixture, &image, Duration::ZERO).await, 0, "nobody else can lead");
    }
}
