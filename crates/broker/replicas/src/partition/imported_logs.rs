//! Logs whose files were copied from another cluster, for example from Apache Kafka. They may hold
//! leader epochs and producer ids that are higher than those that this cluster has given out.
//!
//! Called once when the broker starts, before it serves clients.

use gofka_core::ids::{LeaderEpoch, PartitionIndex, TopicId};
use gofka_node::log;
use gofka_raft::Controller;

use super::partitions::Partitions;

impl Partitions {
    /// Has the controller continue leader epochs and producer ids above those in the logs of this
    /// broker.
    pub async fn outrun(&self, controller: &Controller) {
        if let Some(known) = self.highest_producer_id()
            && let Err(error) = controller.skip_producer_ids(known).await
        {
            log::warn!(
                "could not reserve the producer IDs that imported logs contain, so new producers \
                 may get the same IDs: {error}"
            );
        }
        let ahead = self.epochs_ahead();
        if ahead.is_empty() {
            return;
        }
        log::info!(
            partitions = ahead.len(),
            "imported logs contain higher leader epochs; raising the partitions' leader epochs \
             above them"
        );
        match controller.skip_leader_epochs(ahead).await {
            Ok(()) => self.apply(controller.image()).await,
            Err(error) => {
                log::warn!(
                    "could not raise the leader epochs above those in imported logs, so clients \
                     may have to wait: {error}"
                );
            }
        }
    }

    /// The partitions whose log has a newer leader epoch than the metadata, each with that epoch.
    fn epochs_ahead(&self) -> Vec<(TopicId, PartitionIndex, LeaderEpoch)> {
        let map = self.snapshot();
        let ahead = map.here().filter_map(|partition| {
            let (seen, now) = (partition.log().latest_epoch(), partition.leader_epoch());
            let place = partition.id();
            (seen > now).then_some((place.0, place.1, seen))
        });
        ahead.collect()
    }
}
