//! Marks a broker whose network is too slow, so that leaders keep it out of ISRs that can do
//! without it. Called by `membership/slow_brokers.rs`.

use gofka_core::ids::{BrokerEpoch, NodeId};

use super::brokers::registered;
use super::{Decision, Draft, Environment, step_aside};
use crate::image::{MetadataImage, PartitionId, SLOW_NETWORK};
use crate::record::MetadataRecord;

/// Marks `broker` as slow and takes it out of the ISRs of `partitions`, or removes the mark.
pub(crate) fn set_slow(
    image: &MetadataImage,
    environment: Environment<'_>,
    broker: (NodeId, BrokerEpoch),
    partitions: Option<&[PartitionId]>,
) -> Decision<()> {
    let mut draft = Draft::of(image);
    let Ok(now) = registered(image, broker.0, broker.1) else { return draft.decide(false, ()) };
    let mut next = now.clone();
    match partitions {
        Some(_) => next.features.insert(SLOW_NETWORK.to_owned(), (0, 0)),
        None => next.features.remove(SLOW_NETWORK),
    };
    if next.is_slow() != now.is_slow() {
        draft.add(vec![MetadataRecord::RegisterBroker(next)]);
    }
    let left = step_aside(&draft.image, environment, broker, partitions.unwrap_or_default());
    draft.add(left.records);
    draft.decide(false, ())
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::PartitionIndex;

    use super::*;
    use crate::decisions::testing::{Cluster, registration};

    #[test]
    fn the_mark_comes_with_the_removal_and_ends_on_request_or_with_the_process() {
        for restarts in [false, true] {
            let mut cluster = Cluster::of_brokers(3);
            cluster.place("a", &[2, 1, 0]);
            let (slow, all) = (
                (NodeId(2), cluster.epoch(2)),
                [(cluster.image.topic("a").unwrap().id, PartitionIndex(0))],
            );
            let is_slow = |cluster: &Cluster| {
                cluster.partition("a").members(&cluster.image.brokers).replicas[0].is_slow
            };
            cluster.run(|image, env| set_slow(image, env, slow, Some(&all)));
            assert_eq!((cluster.state("a").as_str(), is_slow(&cluster)), ("1 in 1, isr 1 0", true));
            if restarts {
                cluster.register(&registration(2, 2)).unwrap();
            } else {
                cluster.run(|image, env| set_slow(image, env, slow, None));
            }
            assert!(!is_slow(&cluster));
        }
    }
}
