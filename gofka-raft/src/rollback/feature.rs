//! Finalizes the recovery feature as soon as all members of a cluster run a release that has it.
//!
//! One task, owned by the controller, which ends then. A single node does not need the feature.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::ServerState;

use super::RollbackReport;
use crate::decisions::raise_recovery_feature;
use crate::node::Node;
use crate::propose::Proposer;
use crate::requests::RaiseRecoveryFeature;

/// Before a controller that is down, or runs an earlier release, is asked again.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// How long a member waits for a leader that has gone back to metadata without the feature.
const WAIT_MAX: Duration = Duration::from_secs(15);

/// Waits until the leader has finalized the feature. It never does beside an earlier release.
pub(crate) async fn wait_until_finalized(node: &Node) {
    let mut images = node.images.clone();
    let finalized = images.wait_for(|image| image.compares_logs());

    drop(tokio::time::timeout(WAIT_MAX, finalized).await);
}

/// Runs until the feature is finalized. Returns `None` if raft stops first.
pub(crate) async fn finalize(node: Arc<Node>, proposer: Arc<Proposer>) -> Option<()> {
    let (mut images, mut metrics) = (node.images.clone(), node.raft.server_metrics());
    loop {
        let image = images.borrow_and_update().clone();
        if image.compares_logs() {
            return Some(());
        }
        let leads = metrics.borrow_and_update().state == ServerState::Leader;
        let members = node.members();
        if !leads || members.len() < 2 || raise_recovery_feature(&image).records.is_empty() {
            tokio::select! {
                changed = images.changed() => changed.ok()?,
                changed = metrics.changed() => changed.ok()?,
            }
            continue;
        }
        // Brokers name their features when they register. Other members have to be asked.
        let others =
            members.iter().filter(|(id, _)| **id != node.id && !image.brokers.contains_key(id));
        let greetings = join_all(others.map(|(id, member)| node.peers.greet(*id, member))).await;
        let all_support = greetings.iter().all(|greeting| {
            greeting
                .as_ref()
                .is_ok_and(|greeting| greeting.testimony != RollbackReport::Unsupported)
        });
        if !all_support || proposer.request(RaiseRecoveryFeature {}).await.is_err() {
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}
