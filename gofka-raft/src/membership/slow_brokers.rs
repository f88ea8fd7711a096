//! Takes a broker whose network has turned slow out of its ISRs, so that producers need not wait
//! for it.
//!
//! Such a broker still responds to the active controller, so it is not fenced. A late response
//! makes the controller time some TCP handshakes with it. The kernel completes those, so a busy
//! process or a slow disk does not count. Neither does a broker that was always far away, one whose
//! link is full of records, or one that is cut off: its lease has to end first. The broker stays
//! out until it has been quick for a while. It hands over its leaderships itself, because only it
//! knows which acknowledged records its followers lack. One task, owned by the controller.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future;
use gofka_core::ids::{BrokerEpoch, NodeId};
use gofka_core::time::MonotonicMs;

use crate::decisions::partitions_that_can_spare;
use crate::handovers;
use crate::image::{BrokerImage, MetadataImage};
use crate::network::handshakes::first_handshake;
use crate::network::{QUICK_ROUND_TRIP, SLOW_ROUND_TRIP};
use crate::node::Node;
use crate::propose::Proposer;
use crate::requests::SetSlow;

/// Handshakes at once, because a congested link drops some.
const HANDSHAKES: usize = 6;
/// A member with more extra time has just had a heartbeat that was over 200 ms late.
const LATE_EXTRA_TIME: Duration = Duration::from_secs(2);
/// After each check.
const CHECK_PAUSE: Duration = Duration::from_millis(200);
/// How long a slow broker has to be quick before it rejoins. Each relapse doubles that.
const FIRST_PAUSE: Duration = Duration::from_secs(5);
const PAUSE_MAX: Duration = Duration::from_secs(320);
/// A broker that turns slow later than this after it has rejoined gets the first pause again.
const RELAPSE_WINDOW: Duration = Duration::from_secs(600);

/// Checks the brokers that are slow or respond late, while this member is the active controller.
pub(crate) async fn run(node: Arc<Node>, proposer: Arc<Proposer>) {
    let remove = async {
        loop {
            let late = node.peers.contacts.take_late().await;
            future::join_all(late.into_iter().map(|broker| check(&node, &proposer, broker))).await;
            tokio::time::sleep(CHECK_PAUSE).await;
        }
    };
    tokio::select! {
        () = remove => {}
        () = readmit(&node, &proposer) => {}
    }
}

/// How long one slow broker has been quick, and how long it has to be.
#[derive(Clone, Copy, Debug, Default)]
struct Probation {
    relapses: u32,
    quick_since: Option<MonotonicMs>,
    ended_at: Option<MonotonicMs>,
}

impl Probation {
    /// Notes one measurement. True if the broker may rejoin.
    fn is_over(&mut self, is_quick: bool, now: MonotonicMs) -> bool {
        if let Some(ended_at) = self.ended_at.take() {
            let is_relapse = now.since(ended_at) < RELAPSE_WINDOW;
            self.relapses = if is_relapse { self.relapses.saturating_add(1) } else { 0 };
        }
        self.quick_since = is_quick.then(|| self.quick_since.unwrap_or(now));
        let pause = FIRST_PAUSE.saturating_mul(2_u32.saturating_pow(self.relapses)).min(PAUSE_MAX);
        let is_over = self.quick_since.take_if(|since| now.since(*since) >= pause).is_some();
        self.ended_at = is_over.then_some(now);
        is_over
    }
}

/// Removes the mark of each slow broker that has been quick for long enough.
async fn readmit(node: &Node, proposer: &Proposer) {
    let (mut images, mut probations) = (node.images.clone(), BTreeMap::<_, Probation>::new());
    let has_slow = |image: &Arc<MetadataImage>| image.live_brokers().any(|it| it.is_slow());
    while images.wait_for(has_slow).await.is_ok() {
        let (image, is_leader) = (node.image(), node.leading_term().await.is_some());
        let slow = image.live_brokers().filter(|it| is_leader && it.is_slow());
        for (broker, epoch) in slow.map(|it| (it.id, BrokerEpoch(it.epoch))).collect::<Vec<_>>() {
            let time = first_handshake(node, [broker; HANDSHAKES].into_iter()).await;
            let is_quick = time.is_some_and(|time| time <= SLOW_ROUND_TRIP);
            if probations.entry(broker).or_default().is_over(is_quick, node.now()) {
                tracing::info!(%broker, "the network of a broker is quick again, so it may rejoin \
                                         the in-sync replicas");
                // If this fails, the broker is still marked, and is measured again.
                let _ = proposer.propose(&SetSlow { broker, epoch, partitions: None }.into()).await;
            }
        }
        tokio::time::sleep(CHECK_PAUSE).await;
    }
}

async fn check(node: &Node, proposer: &Proposer, broker: NodeId) {
    let image = node.image();
    let Some(registered) = image.brokers.get(&broker).filter(|it| it.is_live()) else { return };
    if !is_slow_without_load(node, registered).await || node.leading_term().await.is_none() {
        return;
    }
    let find = || partitions_that_can_spare(&node.image(), broker, (node.id, &proposer.fixed));
    let mut partitions = crate::long_work::run(image.partition_count(), find);
    if partitions.is_empty() {
        return;
    }

    let image = node.image();
    partitions.retain(|id| image.partition_by_id(*id).is_some_and(|it| it.leader != Some(broker)));
    if partitions.is_empty() && registered.is_slow() {
        return;
    }
    tracing::warn!(%broker, partitions = partitions.len(),
        "the network of a broker has become too slow: removing it from the in-sync replicas, and \
         asking it to hand over its leaderships");
    let (epoch, partitions) = (BrokerEpoch(registered.epoch), Some(partitions));
    if let Err(error) = proposer.propose(&SetSlow { broker, epoch, partitions }.into()).await {
        tracing::warn!(%broker, ?error, "could not remove the slow broker from the ISRs");
    }
}

/// A full link is slow too, but a handover would only fill another one.
pub(crate) async fn is_slow_without_load(node: &Node, broker: &BrokerImage) -> bool {
    if are_most_late(node, broker.id) || !is_slow(node, broker.id).await {
        return false;
    }

    // The other links may have filled up meanwhile.
    !handovers::is_busy(node, broker).await && !are_most_late(node, broker.id)
}

/// Whether the heartbeats of most other members have been late too. All links may be full then.
fn are_most_late(node: &Node, broker: NodeId) -> bool {
    let mut others: Vec<NodeId> = node.members().into_keys().collect();
    others.retain(|id| ![node.id, broker].contains(id));

    let late = others.iter().filter(|id| node.peers.contacts.extra_time(**id) > LATE_EXTRA_TIME);
    late.count() * 2 > others.len()
}

/// Whether `broker` was quick before, and is slow now while another member is quick.
pub(crate) async fn is_slow(node: &Node, broker: NodeId) -> bool {
    if !node.peers.contacts.was_quick(broker) {
        return false;
    }
    let mut others: Vec<NodeId> = node.members().into_keys().collect();
    others.retain(|id| ![node.id, broker].contains(id));
    others.sort_by_cached_key(|id| node.peers.silence_of(*id));
    let (own, best) = future::join(
        first_handshake(node, [broker; HANDSHAKES].into_iter()),
        first_handshake(node, others.into_iter().take(HANDSHAKES)),
    )
    .await;
    own.is_some_and(|time| time > SLOW_ROUND_TRIP)
        && best.is_some_and(|time| time <= QUICK_ROUND_TRIP)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_has_to_be_quick_for_longer_after_each_relapse() {
        let mut probation = Probation::default();
        // The broker is slow for three seconds from `begin` on. Returns when it may rejoin.
        let mut end = |begin: u64| {
            let is_over = |now: &u64| probation.is_over(*now >= begin + 3, MonotonicMs(now * 1000));
            (begin..begin + 1_000).find(is_over).unwrap()
        };
        assert_eq!([end(0), end(10), end(30), end(1_000)], [8, 23, 53, 1_008]);
    }
}
