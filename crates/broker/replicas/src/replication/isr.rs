//! Sends the pending ISR changes of this broker's leaders to the controller, in one request.

use std::sync::Arc;

use gofka_node::log;
use gofka_raft::{IsrChange, IsrMember};

use super::ReplicationOptions;
use crate::partition::{Partition, Wanted};

/// Asks until it is stopped.
pub(super) async fn run(options: Arc<ReplicationOptions>) {
    loop {
        let wanted = options.partitions.isr_changes().next().await;
        let changes = wanted.iter().map(change).collect();
        match options.links.alter_isr(changes).await {
            Ok(answers) => {
                for ((partition, change), answer) in wanted.iter().zip(answers) {
                    log::debug!(
                        partition = %partition.name(), ?answer,
                        "the controller responded to an ISR change"
                    );
                    partition.isr_altered(change, answer.map(|_| ()).map_err(|error| error.code));
                }
            }
            Err(error) => {
                let partitions = wanted.len();
                log::warn!(%error, partitions, "could not change the in-sync replicas");
                for (partition, change) in &wanted {
                    partition.isr_altered(change, Err(error.code));
                }
            }
        }
    }
}

fn change((partition, wanted): &Wanted<Partition>) -> IsrChange {
    let isr = wanted.isr.iter().map(|(id, epoch)| IsrMember {
        id: *id,
        epoch: Some(*epoch).filter(|epoch| *epoch != gofka_core::ids::BrokerEpoch::NONE),
    });
    IsrChange {
        topic: partition.topic_id(),
        index: partition.name().partition,
        leader_epoch: wanted.leader_epoch,
        partition_epoch: wanted.partition_epoch,
        isr: isr.collect(),
    }
}
