//! Finds the threads of a runtime that are stuck in one task.

use std::time::Duration;

use tokio::runtime::{Handle, RuntimeMetrics};

/// A thread that runs tasks reports its busy time far more often.
const STUCK_AFTER: Duration = Duration::from_millis(1_500);
/// After a pause of the whole process, the threads get time to report.
const CHECKS_MIN: u32 = 3;

/// How many threads are stuck.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stuck {
    None,
    Some,
    All,
}

pub(super) struct Workers {
    metrics: RuntimeMetrics,
    workers: Vec<Worker>,
}

#[derive(Clone, Copy, Default)]
struct Worker {
    busy: Duration,
    unchanged_for: Duration,
}

impl Workers {
    pub(super) fn new(runtime: &Handle) -> Self {
        let metrics = runtime.metrics();
        Self { workers: vec![Worker::default(); metrics.num_workers()], metrics }
    }

    pub(super) fn check(&mut self, elapsed: Duration) -> Stuck {
        let mut stuck = 0;
        for (index, worker) in self.workers.iter_mut().enumerate() {
            let is_parked = self.metrics.worker_park_unpark_count(index) % 2 == 1;
            let busy = self.metrics.worker_total_busy_duration(index);
            if is_parked || busy != worker.busy {
                *worker = Worker { busy, unchanged_for: Duration::ZERO };
            } else {
                worker.unchanged_for += elapsed.min(STUCK_AFTER / CHECKS_MIN);
            }
            stuck += usize::from(worker.unchanged_for >= STUCK_AFTER);
        }
        match stuck {
            0 => Stuck::None,
            _ if stuck == self.workers.len() => Stuck::All,
            _ => Stuck::Some,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::sync_channel;

    use gofka_node::clock::Clock;
    use tokio::runtime::Builder;

    use super::*;

    fn settles_at(workers: &mut Workers, expected: Stuck) {
        let started = Clock::start().stopwatch();
        while !(0..10).all(|_| workers.check(STUCK_AFTER) == expected) {
            assert!(started.elapsed() < Duration::from_secs(60), "never {expected:?}");
            std::thread::yield_now();
        }
    }

    #[test]
    fn blocked_threads_are_stuck_and_idle_ones_are_not() {
        let runtime = Builder::new_multi_thread().worker_threads(2).build().unwrap();
        let mut workers = Workers::new(runtime.handle());
        settles_at(&mut workers, Stuck::None);
        let mut releases = Vec::new();
        for expected in [Stuck::Some, Stuck::All] {
            let (release, released) = sync_channel::<()>(0);
            runtime.spawn(async move { released.iter().count() });
            release.send(()).unwrap();
            releases.push(release);
            settles_at(&mut workers, expected);
        }
        drop(releases);
        settles_at(&mut workers, Stuck::None);
    }
}
