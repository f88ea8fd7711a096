//! When the active controller has partitions return to their preferred leaders.
//!
//! That happens at fixed intervals, and a minute after a broker has recovered. Called by
//! `leader_tasks.rs`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use gofka_core::config::{StaticConfig, broker_setting};
use gofka_core::ids::{NodeId, Offset};
use gofka_core::time::MonotonicMs;
use tokio::sync::Notify;

use crate::image::MetadataImage;
use crate::network::peers::PeerApi;
use crate::node::Node;
use crate::propose::{Proposer, REQUEST_TIMEOUT};
use crate::requests::BalanceLeaders;

/// Leaders that change with one decision.
pub const ELECTED_AT_ONCE: usize = 1000;
/// Kubernetes' DNS and a Java client each cache an address for 30 s.
const DNS_CACHE_TIME: Duration = Duration::from_secs(60);
/// A broker has recovered once it has been live and in all of its ISRs for this long.
const RECOVERY_TIME: Duration = Duration::from_secs(60);
/// A broker that keeps restarting delays the election of preferred leaders for this many intervals.
const POSTPONEMENTS_MAX: u32 = 10;

/// The state of the active controller's checks.
#[derive(Default)]
pub(crate) struct LeaderReturn {
    last_election: MonotonicMs,
    /// The epoch of the latest registration of a broker, and when it was first seen.
    registered: (i64, MonotonicMs),
    /// The brokers that have a problem in the metadata at this offset.
    impaired: (Offset, BTreeSet<NodeId>),
    /// When each broker last had a problem, until an election follows its recovery.
    last_impaired: BTreeMap<NodeId, MonotonicMs>,
}

impl LeaderReturn {
    /// Whether the caller has to start the elections now.
    pub(crate) fn is_due(&mut self, node: &Node, fixed: &StaticConfig) -> bool {
        let image = node.image();
        let layers = image.broker_layers(node.id, fixed);
        let interval_setting = broker_setting::LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS;
        let interval = Duration::from_secs(layers.number(interval_setting).unwrap_or(300));
        let now = node.now();

        // An operator who has set the interval gets no other elections. Nor does a cluster with an
        // earlier release, whose elections can lose records with `acks=1`.
        let can_drain = image.brokers.values().all(|broker| broker.coordinates_handovers());
        if can_drain && !layers.is_set(interval_setting.name()) {
            if self.impaired.0 != image.offset {
                self.impaired = (image.offset, impaired_brokers(&image));
            }
            self.last_impaired.extend(self.impaired.1.iter().map(|broker| (*broker, now)));
        }

        let newest_epoch = image.brokers.values().map(|broker| broker.epoch).max().unwrap_or(0);
        self.take_if_due(newest_epoch, interval, now)
            && layers.is_on(broker_setting::AUTO_LEADER_REBALANCE_ENABLE)
    }

    /// Whether to elect preferred leaders now. A broker that has just registered with
    /// `newest_epoch` may have an address that the clients' DNS caches do not know yet.
    fn take_if_due(&mut self, newest_epoch: i64, interval: Duration, now: MonotonicMs) -> bool {
        if self.registered.0 != newest_epoch {
            self.registered = (newest_epoch, now);
        }

        let waited = now.since(self.last_election);
        let is_settled = now.since(self.registered.1) >= DNS_CACHE_TIME.min(interval);
        let has_recovered = self.last_impaired.values().any(|at| now.since(*at) >= RECOVERY_TIME);
        let is_due = is_settled && (has_recovered || waited >= interval)
            || waited >= interval.saturating_mul(POSTPONEMENTS_MAX);

        if is_due {
            self.last_election = now;
            self.last_impaired.retain(|_, at| now.since(*at) < RECOVERY_TIME);
        }
        is_due
    }
}

/// The brokers that are not live, or are missing from an ISR.
fn impaired_brokers(image: &MetadataImage) -> BTreeSet<NodeId> {
    let down = image.brokers.values().filter(|broker| !broker.is_live());
    let mut impaired: BTreeSet<NodeId> = down.map(|broker| broker.id).collect();

    for partition in image.unsteady_topics().flat_map(|topic| &topic.partitions) {
        impaired.extend(partition.lagging());
    }
    impaired
}

/// Asks the brokers to drain their partitions and to start the elections, whenever these are `due`.
/// Brokers of earlier releases cannot, so the controller then elects at once.
pub(crate) async fn run(node: &Node, proposer: &Proposer, due: &Notify) {
    loop {
        due.notified().await;

        let image = node.image();
        if image.live_brokers().all(|broker| broker.coordinates_handovers()) {
            join_all(image.live_brokers().map(|broker| ask(node, broker.id))).await;
        } else {
            let balance = || proposer.request(BalanceLeaders { most: ELECTED_AT_ONCE });
            while balance().await.unwrap_or(false) {}
        }
    }
}

async fn ask(node: &Node, broker: NodeId) {
    if broker == node.id {
        return node.handovers.request_leader_return();
    }
    let Some(member) = node.member(broker) else { return };

    let call = node.peers.call(broker, &member, PeerApi::ReturnLeaders, &(), REQUEST_TIMEOUT);
    if !matches!(call.await, Ok(Ok(()))) {
        tracing::debug!(%broker, "the broker has not confirmed that it returns its partitions");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decisions::testing::Cluster;

    /// The seconds of the elections, with the newest broker epoch at each second. Broker 1 is
    /// impaired from second 70 to `impaired_until`.
    fn elections(epoch_at: fn(u64) -> i64, impaired_until: u64) -> Vec<u64> {
        let mut state = LeaderReturn::default();
        let is_due = |second: &u64| {
            let now = MonotonicMs(1_000 * second);
            if (70..=impaired_until).contains(second) {
                state.last_impaired.insert(NodeId(1), now);
            }
            state.take_if_due(epoch_at(*second), Duration::from_secs(300), now)
        };
        (0..10_000).filter(is_due).take(2).collect()
    }

    #[test]
    fn preferred_leaders_wait_for_a_restarted_broker_but_not_for_ever() {
        assert_eq!(elections(|_| 1, 0), [300, 600]);
        assert_eq!(elections(|second| if second < 290 { 1 } else { 2 }, 0), [350, 650]);
        assert_eq!(elections(|second| (second / 10).cast_signed(), 0), [3_000, 6_000]);
    }

    #[test]
    fn leaders_return_once_a_minute_after_a_broker_has_recovered() {
        assert_eq!(elections(|_| 1, 80), [140, 440]);
        assert_eq!(elections(|_| 1, 290), [300, 350]);
        assert_eq!(elections(|second| if second < 100 { 1 } else { 2 }, 80), [160, 460]);
    }

    #[test]
    fn a_broker_is_impaired_while_an_isr_lacks_it() {
        let mut cluster = Cluster::of_brokers(3);
        cluster.place("a", &[2, 1, 0]);
        assert_eq!(impaired_brokers(&cluster.image), BTreeSet::new());

        let broker = (NodeId(2), cluster.epoch(2));
        let topic = cluster.image.topic("a").unwrap().id;
        let partitions = [(topic, gofka_core::ids::PartitionIndex(0))];
        cluster
            .run(|image, env| crate::decisions::step_aside(image, env, broker, &partitions))
            .unwrap();
        assert_eq!(impaired_brokers(&cluster.image), BTreeSet::from([NodeId(2)]));
    }
}
