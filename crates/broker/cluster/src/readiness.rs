//! Whether this broker's replicas have caught up since it started. Until then, `/health/ready`
//! fails, so that a rolling restart does not stop the next node.
//!
//! Evaluated at each probe. A ready broker stays ready, or a busy cluster would have no ready node.
//! The broker does not wait for a replica that makes no progress, whether its disk is full or
//! records arrive faster than they are replicated.

use std::time::Duration;

use gofka_core::ids::{NodeId, PartitionIndex};
use gofka_core::time::MonotonicMs;
use gofka_node::log;
use gofka_raft::{MetadataImage, PartitionImage};
use gofka_replicas::partition::Partitions;
use parking_lot::Mutex;

/// How long copies may get no nearer to what their leaders have.
const STANDSTILL_MAX: Duration = Duration::from_secs(60);

/// Whether the copies have caught up, as far as is known since the start.
#[derive(Debug)]
pub struct Readiness(Mutex<Option<SmallestBacklog>>);

/// The smallest backlog so far, and when it was reached.
#[derive(Clone, Copy, Debug)]
struct SmallestBacklog {
    left: Backlog,
    since: MonotonicMs,
}

/// What remains to be replicated, ordered by size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Backlog {
    /// Copies whose leaders have not said how much they have.
    unknown: usize,
    /// Records that the others lack.
    records: u64,
    /// All copies that are not in sync: one that lacks nothing is still to be taken in.
    copies: usize,
}

impl Readiness {
    /// Begins with the broker.
    pub fn begin(now: MonotonicMs) -> Self {
        let left = Backlog { unknown: usize::MAX, ..Backlog::default() };
        Self(Mutex::new(Some(SmallestBacklog { left, since: now })))
    }

    /// How many copies are waited for.
    pub fn awaited(
        &self,
        image: &MetadataImage,
        partitions: &Partitions,
        now: MonotonicMs,
    ) -> usize {
        self.judge(now, || left(image, partitions))
    }

    fn judge(&self, now: MonotonicMs, left: impl FnOnce() -> Backlog) -> usize {
        let mut nearest = self.0.lock();
        let Some(before) = *nearest else { return 0 };
        let left = left();
        if left.copies == 0 {
            *nearest = None;
        } else if left < before.left {
            *nearest = Some(SmallestBacklog { left, since: now });
        } else if now.since(before.since) >= STANDSTILL_MAX {
            let copies = left.copies;
            log::warn!(
                copies,
                "some replicas are not catching up; this node reports ready without waiting for \
                 them"
            );
            *nearest = None;
            return 0;
        }
        left.copies
    }
}

/// What is to be copied from leaders elsewhere before all copies here are in sync.
fn left(image: &MetadataImage, partitions: &Partitions) -> Backlog {
    let node = partitions.node();
    let map = partitions.snapshot();
    let mut left = Backlog::default();
    for topic in image.topics.values() {
        let here = map.topic(topic.name.as_str());
        for (index, _) in (0..).zip(&topic.partitions).filter(|(_, it)| is_behind(it, node)) {
            let held = here.and_then(|topic| topic.get(PartitionIndex(index)));
            let lacks = held.ok().and_then(|partition| partition.lacks());
            left.copies += 1;
            left.unknown += usize::from(lacks.is_none());
            left.records += lacks.unwrap_or(0);
        }
    }
    left
}

fn is_behind(partition: &PartitionImage, node: NodeId) -> bool {
    // A replica that is moving here is still complete on its old node, and balancing can take
    // hours.
    let is_moving_here = partition.adding.contains(&node) && !partition.removing.is_empty();
    partition.replicas.contains(&node)
        && !is_moving_here
        && !partition.isr.contains(&node)
        && !partition.is_lost(node)
        && partition.leader != Some(node)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn readiness_waits_for_replicas_that_make_progress() {
        let readiness = Readiness::begin(MonotonicMs(0));
        let look = |seconds: u64, unknown, records, copies| {
            let left = Backlog { unknown, records, copies };
            readiness.judge(MonotonicMs(seconds * 1_000), || left)
        };
        assert_eq!(look(1, 2, 0, 2), 2);
        assert_eq!(look(59, 1, 500, 2), 2, "one leader has answered");
        assert_eq!(look(118, 1, 500, 2), 2);
        assert_eq!(look(200, 1, 499, 2), 2, "it was looked at late");
        assert_eq!(look(259, 1, 499, 1), 1);
        assert_eq!(look(318, 0, 900, 1), 1);
        assert_eq!(look(377, 0, 900, 1), 1);
        assert_eq!(look(378, 0, 950, 1), 0, "records come faster than they are copied");
        assert_eq!(look(379, 0, 950, 1), 0, "it is over");
    }

    #[test]
    fn a_broker_that_has_caught_up_stays_ready() {
        let readiness = Readiness::begin(MonotonicMs(0));
        assert_eq!(readiness.judge(MonotonicMs(0), Backlog::default), 0);
        let behind = Backlog { copies: 1, records: 7, unknown: 0 };
        assert_eq!(readiness.judge(MonotonicMs(1), || behind), 0);
    }
}
