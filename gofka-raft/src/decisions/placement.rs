//! Places replicas on brokers, or checks the caller's assignment.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gofka_core::config::CordonedDirs;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{LeaderEpoch, NodeId, PartitionEpoch, Uuid};

use crate::image::{BrokerImage, ConfigResource, MetadataImage, PartitionImage};

/// Places `count` partitions with `factor` replicas each. Leaders rotate, continuing after the
/// existing topics, and a partition's replicas are in as many racks as possible. Unlike in Kafka, a
/// replica is never on a fenced broker while a live one has none.
pub(super) fn choose(
    image: &MetadataImage,
    count: i32,
    factor: i16,
) -> Result<Vec<Vec<NodeId>>, ApiError> {
    let unreachable = |why: String| {
        let text = format!("Unable to replicate the partition {factor} time(s): {why}");
        ApiError::new(ErrorCode::InvalidReplicationFactor, text)
    };
    let usable = image.brokers.values();
    let usable = usable.filter(|it| !is_cordoned(image, it) && !image.is_draining(it.id));
    let (live, others): (Vec<_>, Vec<_>) = usable.partition(|broker| broker.is_live());
    let copies = usize::try_from(factor).unwrap_or(0);
    if live.len() + others.len() < copies {
        return Err(unreachable(format!(
            "The target replication factor of {factor} cannot be reached because only {} \
             broker(s) are registered or some brokers have all their log directories cordoned.",
            live.len() + others.len()
        )));
    }
    if live.is_empty() {
        return Err(unreachable("All brokers are currently fenced.".to_owned()));
    }
    let rings = [striped(live), striped(others)];
    let first = image.partition_count();
    let replicas = 0..usize::try_from(count).unwrap_or(0);
    Ok(replicas.map(|index| spread(&rings, first + index, copies)).collect())
}

/// Whether all of its directories are. What it was started with is not known here.
pub(crate) fn is_cordoned(image: &MetadataImage, broker: &BrokerImage) -> bool {
    let own = image.configs_of(&ConfigResource::broker(broker.id)).get(CordonedDirs::SETTING);
    own.is_some_and(|dirs| CordonedDirs::parse(dirs).is_all())
}

/// `brokers` in an order in which their racks alternate.
fn striped(brokers: Vec<&Arc<BrokerImage>>) -> Vec<&BrokerImage> {
    let mut in_rack: BTreeMap<Option<&str>, usize> = BTreeMap::new();
    let mut striped: Vec<(usize, &BrokerImage)> = Vec::with_capacity(brokers.len());
    for broker in brokers {
        let before = in_rack.entry(broker.rack.as_deref()).or_default();
        striped.push((*before, broker));
        *before += 1;
    }
    striped.sort_by(|(a, left), (b, right)| (a, &left.rack).cmp(&(b, &right.rack)));
    striped.into_iter().map(|(_, broker)| broker).collect()
}

/// The replicas of the partition `turn`, from the first of `rings` while that has any. Each round
/// of leaders begins elsewhere with the followers, so that a broker that fails is followed by all
/// others alike.
fn spread(rings: &[Vec<&BrokerImage>], turn: usize, copies: usize) -> Vec<NodeId> {
    let mut chosen: Vec<&BrokerImage> = Vec::with_capacity(copies);
    for ring in rings {
        let size = ring.len().max(1);
        let mut begin = turn % size;
        while chosen.len() < copies {
            let from_here = ring.iter().cycle().skip(begin).take(ring.len());
            let free = from_here.filter(|broker| !chosen.iter().any(|other| other.id == broker.id));
            let beside = |broker: &&&BrokerImage| {
                chosen.iter().filter(|other| other.rack == broker.rack).count()
            };
            let Some(next) = free.min_by_key(beside) else { break };
            chosen.push(next);
            begin = (turn + 1 + turn / size % (size - 1).max(1)) % size;
        }
    }
    chosen.into_iter().map(|broker| broker.id).collect()
}

/// Checks replicas that the caller chose for one partition, which has those of `present` already.
pub(super) fn check(
    image: &MetadataImage,
    (replicas, present): (&[NodeId], &[NodeId]),
    copies: Option<usize>,
) -> Result<(), ApiError> {
    let refuse = |what: String| {
        let text = format!("The manual partition assignment includes {what}");
        Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, text))
    };
    if replicas.is_empty() {
        return refuse("an empty replica list.".to_owned());
    }
    let mut seen = BTreeSet::new();
    for node in replicas {
        let Some(broker) = image.brokers.get(node) else {
            return refuse(format!("broker {node}, but no such broker is registered."));
        };
        if is_cordoned(image, broker) && !present.contains(node) {
            return refuse(format!("broker {node}, but all its log directories are cordoned."));
        }
        if image.is_draining(*node) && !present.contains(node) {
            return refuse(format!("broker {node}, but that broker is being decommissioned."));
        }
        if !seen.insert(node) {
            return refuse(format!("the broker {node} more than once."));
        }
    }
    match copies {
        Some(copies) if copies != replicas.len() => refuse(format!(
            "a partition with {} replica(s), but this is not consistent with previous \
             partitions, which have {copies} replica(s).",
            replicas.len()
        )),
        _ => Ok(()),
    }
}

/// A new partition on `replicas`, led by the first that is not fenced.
pub(super) fn partition(
    image: &MetadataImage,
    replicas: Vec<NodeId>,
    leader_epoch: LeaderEpoch,
) -> Result<PartitionImage, ApiError> {
    let isr: Vec<NodeId> = replicas.iter().filter(|node| image.is_live(**node)).copied().collect();
    if isr.is_empty() {
        let text = "All brokers specified in the manual partition assignment are fenced or in \
                    controlled shutdown.";
        return Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, text));
    }
    Ok(PartitionImage {
        directories: replicas.iter().map(|node| only_directory(image, *node)).collect(),
        leader: isr.first().copied(),
        isr,
        replicas,
        leader_epoch,
        partition_epoch: PartitionEpoch(0),
        ..PartitionImage::default()
    })
}

/// The directory of a new replica on `node`. A broker with several reports its choice later.
pub(super) fn only_directory(image: &MetadataImage, node: NodeId) -> Uuid {
    match image.brokers.get(&node).map(|broker| broker.log_dirs.as_slice()) {
        Some([only]) => *only,
        _ => Uuid::nil(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{Cluster, registration};
    use super::*;
    use crate::request_types::BrokerRegistration;

    /// Broker after broker in these racks.
    fn cluster(racks: &[&str]) -> Cluster {
        let mut cluster = Cluster::of_brokers(0);
        for (id, rack) in (0..).zip(racks) {
            let rack = Some((*rack).to_owned()).filter(|rack| !rack.is_empty());
            let registration = BrokerRegistration { rack, unfenced: true, ..registration(id, 1) };
            cluster.register(&registration).unwrap();
        }
        cluster
    }

    /// For each broker: how many partitions it leads, and of how many it has a copy.
    fn shares(cluster: &Cluster, placed: &[Vec<NodeId>]) -> Vec<(usize, usize)> {
        let share = |id: &NodeId| {
            let leads = placed.iter().filter(|replicas| replicas[0] == *id).count();
            (leads, placed.iter().filter(|replicas| replicas.contains(id)).count())
        };
        cluster.image.brokers.keys().map(share).collect()
    }

    #[test]
    fn replicas_are_in_different_racks_and_brokers_get_equal_shares() {
        for racks in [&["a", "b", "c"][..], &["a", "a", "b", "b", "c", "c"]] {
            let cluster = cluster(racks);
            let placed = choose(&cluster.image, 36, 3).unwrap();
            for replicas in &placed {
                let racks: BTreeSet<_> =
                    replicas.iter().map(|id| &cluster.image.brokers[id].rack).collect();
                assert_eq!(racks.len(), 3, "{replicas:?}");
            }
            let count = racks.len();
            let share = (36 / count, 36 * 3 / count);
            assert_eq!(shares(&cluster, &placed), vec![share; count]);
        }
    }

    #[test]
    fn the_partitions_of_a_failed_broker_fail_over_evenly() {
        let cluster = cluster(&["", "", "", ""]);
        let placed = choose(&cluster.image, 12, 2).unwrap();
        let mut pairs: Vec<_> = placed.iter().map(|replicas| (replicas[0], replicas[1])).collect();
        pairs.sort_unstable();
        pairs.dedup();
        assert_eq!(pairs.len(), 12);
    }

    #[test]
    fn a_fenced_broker_gets_replicas_only_if_live_ones_do_not_suffice() {
        let mut cluster = cluster(&["a", "a", "b"]);
        cluster.fence(2);
        for (copies, expected) in [(2, [3, 3, 0]), (3, [3, 3, 3])] {
            let placed = choose(&cluster.image, 3, copies).unwrap();
            let shares = shares(&cluster, &placed);
            assert_eq!(shares.iter().map(|share| share.1).collect::<Vec<_>>(), expected);
            assert_eq!(shares[2].0, 0, "it cannot lead");
        }
    }
}
