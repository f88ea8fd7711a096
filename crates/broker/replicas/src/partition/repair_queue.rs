//! The replicas on this broker that wait for a check or a repair.
//!
//! Reads, starts and the background check report them. `replication/repair.rs` takes one at a time.
//! A failed repair is tried again, with growing pauses.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::{Offset, TopicPartition};
use gofka_node::clock::timer_now;
use gofka_storage::RepairError;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

const FIRST_PAUSE: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(8);
/// Clients wait for this many attempts, because the other replicas may just be starting.
const QUIET_ATTEMPTS: u32 = 4;
/// A replica that was not reported for this long starts without failures again.
const MEMORY: Duration = Duration::from_secs(30);

/// Cheap to clone; clones share the queue.
#[derive(Clone, Debug, Default)]
pub struct RepairQueue(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    state: Mutex<State>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct State {
    entries: HashMap<TopicPartition, Entry>,
    due: BTreeSet<(Instant, TopicPartition)>,
    repaired: u64,
}

#[derive(Debug, Default)]
struct Entry {
    suspects: Vec<Range<Offset>>,
    /// There was a report since the last attempt began.
    is_reported: bool,
    failures: u32,
    error: Option<RepairError>,
    /// Set while the replica is neither due nor being repaired.
    idle_since: Option<Instant>,
}

/// One attempt, which has to end with [`RepairQueue::finish`].
#[derive(Debug)]
pub struct RepairJob {
    /// The replica.
    pub name: TopicPartition,
    /// The offsets whose segments have to be verified first.
    pub suspects: Vec<Range<Offset>>,
    began: Instant,
}

/// How an attempt has ended.
#[derive(Debug)]
pub enum RepairOutcome {
    /// The replica is whole again.
    Repaired,
    /// The replica has no damage, or is gone.
    NothingFound,
    /// The replica is still damaged.
    Failed(RepairError),
}

impl RepairQueue {
    /// Has `name` repaired, after a check of the `suspects`.
    pub(super) fn report(
        &self,
        name: &TopicPartition,
        suspects: impl IntoIterator<Item = Range<Offset>>,
    ) {
        let now = timer_now();
        let State { entries, due, .. } = &mut *self.0.state.lock();
        let new = Entry { idle_since: Some(now), ..Entry::default() };
        let entry = entries.entry(name.clone()).or_insert(new);

        entry.is_reported = true;
        for suspect in suspects {
            if !entry.suspects.contains(&suspect) {
                entry.suspects.push(suspect);
            }
        }

        if let Some(since) = entry.idle_since.take() {
            if now > since + MEMORY {
                entry.failures = 0;
            }
            due.insert((since + pause(entry.failures), name.clone()));
            self.0.changed.notify_waiters();
        }
    }

    /// Whether these offsets of `name` wait for a check already.
    pub(super) fn suspects(&self, name: &TopicPartition, offsets: &Range<Offset>) -> bool {
        let state = self.0.state.lock();
        state.entries.get(name).is_some_and(|entry| entry.suspects.contains(offsets))
    }

    /// Waits for the next replica that is due.
    pub async fn next(&self) -> RepairJob {
        loop {
            let changed = self.0.changed.notified();
            match self.take_due() {
                Ok(job) => return job,
                Err(Some(due)) => drop(tokio::time::timeout_at(due, changed).await),
                Err(None) => changed.await,
            }
        }
    }

    /// Without a job, the time of the next one.
    fn take_due(&self) -> Result<RepairJob, Option<Instant>> {
        let began = timer_now();
        let mut state = self.0.state.lock();
        let next = state.due.first().map(|(due, _)| *due);
        if next.is_none_or(|due| due > began) {
            return Err(next);
        }

        let (_, name) = state.due.pop_first().ok_or(None)?;
        let entry = state.entries.entry(name.clone()).or_default();
        entry.is_reported = false;
        Ok(RepairJob { name, suspects: std::mem::take(&mut entry.suspects), began })
    }

    /// Ends `job`. Returns true once, when clients stop waiting for the replica's repair.
    pub fn finish(&self, job: RepairJob, outcome: &RepairOutcome) -> bool {
        let now = timer_now();
        let State { entries, due, repaired } = &mut *self.0.state.lock();
        let entry = entries.entry(job.name.clone()).or_default();

        let had_failed = entry.error.take().is_some();
        let mut rest = Duration::ZERO;
        match outcome {
            RepairOutcome::Repaired => {
                *repaired += 1;
                entry.failures = 0;
            }
            RepairOutcome::NothingFound if had_failed => entry.failures = 0,
            RepairOutcome::NothingFound => entry.failures = entry.failures.saturating_add(1),
            RepairOutcome::Failed(error) => {
                entry.failures = entry.failures.saturating_add(1);
                entry.error = Some(error.clone());
                // Attempts that fail late must not keep the disk busy.
                rest = (now - job.began) * (entry.failures - 1).min(10);
            }
        }

        let gives_up = entry.failures == QUIET_ATTEMPTS;
        if entry.is_reported || entry.error.is_some() {
            due.insert((now + pause(entry.failures) + rest, job.name));
            self.0.changed.notify_waiters();
        } else if entry.failures == 0 {
            entries.remove(&job.name);
        } else {
            entry.idle_since = Some(now);
        }
        gives_up
    }

    /// Whether so many attempts have failed that clients get errors.
    pub(crate) fn has_given_up(&self, name: &TopicPartition) -> bool {
        let state = self.0.state.lock();
        state.entries.get(name).is_some_and(|entry| entry.failures >= QUIET_ATTEMPTS)
    }

    pub(super) fn last_error(&self, name: &TopicPartition) -> Option<RepairError> {
        self.0.state.lock().entries.get(name)?.error.clone()
    }

    /// How many repairs have succeeded since the start.
    pub fn repaired(&self) -> u64 {
        self.0.state.lock().repaired
    }
}

fn pause(failures: u32) -> Duration {
    match failures {
        0 => Duration::ZERO,
        _ => (FIRST_PAUSE * (1 << (failures - 1).min(10))).min(PAUSE_MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_failed_repair_returns_until_it_succeeds_and_clients_wait_only_at_first() {
        let queue = RepairQueue::default();
        let name = TopicPartition::new("orders", 0);
        queue.report(&name, [Offset(3)..Offset(4), Offset(3)..Offset(4)]);

        let failed = RepairOutcome::Failed(RepairError::Unavailable { offset: Offset(3) });
        for attempt in 1..10 {
            let job = queue.next().await;
            assert_eq!(job.suspects.len(), usize::from(attempt == 1));
            assert_eq!(queue.finish(job, &failed), attempt == QUIET_ATTEMPTS);
            assert_eq!(queue.has_given_up(&name), attempt >= QUIET_ATTEMPTS);
        }

        queue.finish(queue.next().await, &RepairOutcome::Repaired);
        assert!(!queue.has_given_up(&name));
        assert_eq!(queue.repaired(), 1);
        assert_eq!(queue.take_due().unwrap_err(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_report_during_an_attempt_causes_another_one_afterwards() {
        let queue = RepairQueue::default();
        let name = TopicPartition::new("orders", 0);
        queue.report(&name, None);

        let job = queue.next().await;
        queue.report(&name, Some(Offset(7)..Offset(8)));
        assert_eq!(queue.take_due().unwrap_err(), None);

        queue.finish(job, &RepairOutcome::Repaired);
        assert_eq!(queue.next().await.suspects[0], Offset(7)..Offset(8));
    }
}
