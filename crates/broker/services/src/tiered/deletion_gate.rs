//! Keeps the starts of partitions where they were at a cut, until the backup has their records.
//!
//! A client such as Kafka Streams deletes its input once it has committed the output. If the output
//! comes after the cut, the backup needs that input. So DeleteRecords waits for the cut that is
//! open when it arrives. If it cannot wait any longer, the cut fails for its partitions.

use std::collections::HashSet;
use std::time::Duration;

use gofka_core::time::MonotonicMs;
use gofka_tiered::layout::PartitionId;
use tokio::sync::watch;

/// No deletion waits longer after the beginning of a cut. The keeper may have given the cut up.
const HOLD_LIMIT: Duration = Duration::from_secs(10);

/// One gate for all partitions of a broker.
#[derive(Debug, Default)]
pub(super) struct DeletionGate(watch::Sender<Option<Hold>>);

#[derive(Debug)]
struct Hold {
    cut: u64,
    since: MonotonicMs,
    /// The partitions in which a deletion has stopped waiting.
    deleted: HashSet<PartitionId>,
}

impl DeletionGate {
    /// Closes the gate for `cut`, unless that has happened.
    pub(super) fn close(&self, cut: u64, now: MonotonicMs) {
        self.0.send_modify(|hold| {
            if !is_for(hold.as_ref(), cut) {
                *hold = Some(Hold { cut, since: now, deleted: HashSet::new() });
            }
        });
    }

    /// Opens the gate. Returns the partitions whose starts may have moved since `cut`, or `None` if
    /// the gate was not closed for it.
    pub(super) fn open(&self, cut: u64) -> Option<HashSet<PartitionId>> {
        let mut ended = None;
        self.0.send_modify(|hold| ended = hold.take_if(|hold| hold.cut == cut));
        ended.map(|hold| hold.deleted)
    }

    /// Waits until records of `partitions` may be deleted, but at most for `limit`. A later cut
    /// does not delay the deletion, because it has all that the client had committed before.
    pub(super) async fn pass(
        &self,
        partitions: Vec<PartitionId>,
        now: MonotonicMs,
        limit: Duration,
    ) {
        let open_cut = self.0.borrow().as_ref().map(|hold| (hold.cut, now.since(hold.since)));
        let Some((cut, age)) = open_cut.filter(|_| !partitions.is_empty()) else { return };
        let limit = limit.min(HOLD_LIMIT.saturating_sub(age));
        if !limit.is_zero() {
            let mut changes = self.0.subscribe();
            let ended = changes.wait_for(|hold| !is_for(hold.as_ref(), cut));
            let _ = tokio::time::timeout(limit, ended).await;
        }
        self.0.send_modify(|hold| {
            if let Some(hold) = hold.as_mut().filter(|hold| hold.cut == cut) {
                hold.deleted.extend(partitions);
            }
        });
    }
}

fn is_for(hold: Option<&Hold>, cut: u64) -> bool {
    hold.is_some_and(|hold| hold.cut == cut)
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use gofka_core::ids::{PartitionIndex, TopicId, Uuid};

    use super::*;

    const INPUT: PartitionId = (TopicId(Uuid::nil()), PartitionIndex(0));
    const START: MonotonicMs = MonotonicMs(0);

    #[tokio::test]
    async fn a_deletion_waits_only_for_the_cut_that_it_meets() {
        let gate = DeletionGate::default();
        assert!(gate.pass(vec![INPUT], START, HOLD_LIMIT).now_or_never().is_some());
        gate.close(1, START);
        let mut deletion = Box::pin(gate.pass(vec![INPUT], START, HOLD_LIMIT));
        assert!((&mut deletion).now_or_never().is_none());
        gate.close(2, START);
        assert!(deletion.now_or_never().is_some());
        assert_eq!(gate.open(1), None);
        assert_eq!(gate.open(2), Some(HashSet::new()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_deletion_waits_for_the_rest_of_the_hold_or_for_its_own_timeout() {
        for (age, timeout, expected) in [(0, 30, 10), (7, 30, 3), (0, 2, 2)] {
            let gate = DeletionGate::default();
            gate.close(1, START);
            let started = gofka_node::clock::timer_now();
            let now = START.after(Duration::from_secs(age));
            gate.pass(vec![INPUT], now, Duration::from_secs(timeout)).await;
            assert_eq!(started.elapsed().as_secs(), expected);
            assert_eq!(gate.open(1), Some(HashSet::from([INPUT])));
        }
    }

    #[test]
    fn a_deletion_that_overtakes_a_slow_cut_is_reported() {
        let gate = DeletionGate::default();
        let late = START.after(HOLD_LIMIT);
        gate.close(1, START);
        assert!(gate.pass(vec![INPUT], late, HOLD_LIMIT).now_or_never().is_some());
        gate.close(1, late);
        assert_eq!(gate.open(1), Some(HashSet::from([INPUT])));
    }
}
