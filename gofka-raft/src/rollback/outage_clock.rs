//! Decides when a partition without a leader stops waiting for absent replicas (ADR 29).
//!
//! Each broker times the waits by itself, so a restart never shortens one. There is no IO here.

use std::collections::BTreeMap;
use std::time::Duration;

use gofka_core::ids::{LeaderEpoch, NodeId};
use gofka_core::time::MonotonicMs;

use crate::image::{MetadataImage, PartitionId, PartitionImage, RecoveryWaits, Returned};

/// After a clean shutdown, replicas that start together get this long to be compared too. One of
/// them may have records that were acknowledged with `acks=1`.
const WAIT_AFTER_CLEAN_SHUTDOWN: Duration = Duration::from_secs(3);

/// The election that a partition is due for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Due {
    /// One of the present logs is complete.
    Election,
    /// `recovery.max.wait.ms` has passed.
    ForcedElection,
}

/// Since when this broker has seen each partition without a leader.
#[derive(Debug, Default)]
pub struct OutageClock(BTreeMap<PartitionId, (LeaderEpoch, MonotonicMs)>);

impl OutageClock {
    /// To be called for each new image.
    pub fn note(&mut self, image: &MetadataImage, now: MonotonicMs) {
        let since = image.leaderless().map(|(topic, index, partition)| {
            let (id, epoch) = ((topic.id, index), partition.leader_epoch);
            let known = self.0.get(&id).filter(|(known, _)| *known == epoch);
            (id, known.copied().unwrap_or((epoch, now)))
        });
        self.0 = since.collect();
    }

    /// How long the partition `id` has had no leader.
    pub fn waited(&self, id: PartitionId, now: MonotonicMs) -> Duration {
        self.0.get(&id).map_or(Duration::ZERO, |(_, since)| now.since(*since))
    }
}

impl Due {
    /// What is due for a partition that has `waited`, if the replicas that are `present` take part.
    pub fn of(
        partition: &PartitionImage,
        present: impl Fn(NodeId) -> bool,
        waited: Duration,
        waits: RecoveryWaits,
    ) -> Option<Self> {
        let wait = match partition.returned(present) {
            Returned::All => return Some(Self::Election),
            Returned::Clean => waits.for_replicas.map(|it| it.min(WAIT_AFTER_CLEAN_SHUTDOWN)),
            Returned::Two => waits.for_replicas,
            Returned::One => None,
            Returned::NoPeers => return None,
        };
        let is_over = |wait: Option<Duration>| wait.is_some_and(|wait| waited >= wait);
        let forced = is_over(waits.at_most).then_some(Self::ForcedElection);
        forced.or_else(|| is_over(wait).then_some(Self::Election))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decisions::testing::{Cluster, nodes};

    #[test]
    fn the_wait_depends_on_which_replicas_are_back() {
        let seconds = |limit: Option<u64>| limit.map(Duration::from_secs);
        // Replica 2 shut down cleanly. Replica 3 was out of sync.
        let partition = PartitionImage {
            last_known_elr: nodes(&[0, 1, 2]),
            elr: nodes(&[2]),
            ..PartitionImage::default()
        };
        for (present, limits, expected) in [
            (&[0, 1, 2][..], (None, None), Some((0, Due::Election))),
            (&[0, 1], (Some(30), None), Some((30, Due::Election))),
            (&[2, 3], (Some(30), None), Some((3, Due::Election))),
            (&[1, 2], (None, None), None),
            (&[0, 3], (Some(30), None), None),
            (&[0, 3], (Some(30), Some(90)), Some((90, Due::ForcedElection))),
            (&[3], (Some(30), Some(90)), None),
        ] {
            let waits =
                RecoveryWaits { for_replicas: seconds(limits.0), at_most: seconds(limits.1) };
            let is_present = |node: NodeId| present.contains(&node.0);
            let due = |time| Due::of(&partition, is_present, Duration::from_secs(time), waits);
            let first = (0..100).find_map(|time| Some((time, due(time)?)));
            assert_eq!(first, expected, "{present:?} {limits:?}");
        }
    }

    #[test]
    fn each_outage_is_timed_from_its_beginning() {
        let (mut cluster, mut clock) = (Cluster::of_brokers(1), OutageClock::default());
        cluster.place("a", &[0]);
        let id = (cluster.image.topic("a").unwrap().id, gofka_core::ids::PartitionIndex(0));
        for begin in [1_000, 5_000] {
            cluster.fence(0);
            clock.note(&cluster.image, MonotonicMs(begin));
            clock.note(&cluster.image, MonotonicMs(begin + 100));
            assert_eq!(clock.waited(id, MonotonicMs(begin + 700)), Duration::from_millis(700));
            cluster.catch_up(0);
        }
    }
}
