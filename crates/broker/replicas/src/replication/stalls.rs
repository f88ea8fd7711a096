//! Notices on the quorum's thread that no thread serves requests.
//!
//! A busy runtime runs a probe late too, but it keeps reading requests, and is left alone.
//! If a write or a sync is the cause, the server's watchdog acts instead, within its own limit.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, TryRecvError, sync_channel};
use std::time::Duration;

use gofka_core::handover::Handover;
use gofka_node::clock::timer_now;
use gofka_node::log;
use gofka_raft::{Handovers, Symptom};
use tokio::runtime::Handle;
use tokio::time::Instant;

use crate::partition::Partitions;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const PROGRESS_INTERVAL: Duration = Duration::from_millis(20);
/// How late a probe has to be.
const STALL_MAX: Duration = Duration::from_millis(700);

/// An empty task on the runtime of requests.
#[derive(Debug)]
pub(super) struct Probe {
    /// `None` if requests run on the quorum's runtime.
    requests: Option<Handle>,
    /// When the last task was spawned, and a channel that it closes.
    last: Option<(Instant, Receiver<()>)>,
    /// The number of requests when a task was last found waiting.
    requests_seen: u64,
}

impl Probe {
    pub(super) fn new(requests: Option<&Handle>) -> Self {
        Self { requests: requests.cloned(), last: None, requests_seen: 0 }
    }

    /// For how long the last task has been waiting to run. If it has run, this spawns the next.
    pub(super) fn delay(&mut self) -> Duration {
        if let Some((spawned, ended)) = &self.last
            && ended.try_recv() == Err(TryRecvError::Empty)
        {
            return spawned.elapsed();
        }
        if let Some(requests) = &self.requests {
            let (running, ended) = sync_channel(0);
            self.last = Some((timer_now(), ended));
            requests.spawn(async move { drop(running) });
        }
        Duration::ZERO
    }

    /// `requests` counts the requests that have been read. `may_hand_over` gets each delay.
    fn block_during_stall(
        &mut self,
        may_hand_over: impl Fn(Duration) -> bool,
        waits_for_disk: impl Fn() -> bool,
        requests: impl Fn() -> u64,
    ) {
        let delay = self.delay();
        if delay.is_zero() {
            return;
        }

        let has_successor = may_hand_over(delay);
        let count = requests();
        let has_progressed = std::mem::replace(&mut self.requests_seen, count) != count;
        if has_progressed || delay < STALL_MAX || !has_successor || waits_for_disk() {
            return;
        }

        // A process that was frozen as a whole finds its task late too.
        if self.stalls_for(STALL_MAX, &requests) && !waits_for_disk() {
            log::warn!(
                "no thread of this broker is serving requests, possibly because a disk hangs; its \
                 heartbeats are paused, so that other brokers can take over"
            );
            self.stalls_for(Duration::MAX, &requests);
        }
    }

    /// Blocks for `duration`. Returns false as soon as the task runs, or a request is read.
    fn stalls_for(&self, duration: Duration, requests: &impl Fn() -> u64) -> bool {
        let Some((_, ended)) = &self.last else { return false };

        let began = timer_now();
        while began.elapsed() < duration {
            let has_run = ended.recv_timeout(PROGRESS_INTERVAL) != Err(RecvTimeoutError::Timeout);
            if has_run || requests() != self.requests_seen {
                return false;
            }
        }
        true
    }
}

/// Stops the quorum's thread during a stall. The node then misses its heartbeats like a frozen
/// process, and other brokers take over. This is a task of its own, because a task that takes the
/// locks of partitions can wait for the same disk.
pub(super) async fn watch(mut probe: Probe, partitions: Partitions, handovers: Arc<Handovers>) {
    let mut images = partitions.applied();
    let disks = partitions.dirs().pending_io();
    while images.wait_for(|image| image.brokers.len() > 1).await.is_ok() {
        tokio::time::sleep(CHECK_INTERVAL).await;
        probe.block_during_stall(
            |delay| {
                handovers.note(Symptom::Threads, delay);
                matches!(handovers.decide(Symptom::Threads), Handover::To(_))
            },
            || disks.iter().any(|disk| !disk.wait().is_zero()),
            || partitions.request_count(),
        );
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::sync::atomic::{AtomicBool, Ordering};

    use tokio::runtime::Builder;

    use super::*;

    #[test]
    fn a_runtime_that_reads_requests_is_only_busy() {
        let requests = Builder::new_current_thread().build().unwrap();
        let mut probe = Probe::new(Some(requests.handle()));
        probe.delay();
        probe.last.as_mut().unwrap().0 -= STALL_MAX;

        // The first call sees a new request at once, and the second one while it blocks.
        let counts = RefCell::new([1, 1, 1, 2].into_iter());
        for remaining in [3, 0] {
            probe.block_during_stall(|_| true, || false, || counts.borrow_mut().next().unwrap());
            assert_eq!(counts.borrow().len(), remaining);
        }
        assert!(probe.delay() >= STALL_MAX);
    }

    #[test]
    fn the_probe_blocks_until_a_stalled_runtime_runs_again() {
        let requests = Builder::new_current_thread().build().unwrap();
        let mut probe = Probe::new(Some(requests.handle()));
        assert_eq!(probe.delay(), Duration::ZERO);
        probe.last.as_mut().unwrap().0 -= STALL_MAX;
        assert!(probe.delay() >= STALL_MAX);
        probe.block_during_stall(|_| true, || true, || 0);
        probe.block_during_stall(|_| false, || false, || 0);
        let has_run = AtomicBool::new(false);
        std::thread::scope(|scope| {
            let has_run = &has_run;
            let checking = scope.spawn(move || {
                probe.block_during_stall(|_| true, || false, || 0);
                has_run.load(Ordering::SeqCst)
            });
            let (_open, never) = sync_channel::<()>(0);
            assert!(never.recv_timeout(Duration::from_millis(50)).is_err());
            has_run.store(true, Ordering::SeqCst);
            requests.block_on(tokio::task::yield_now());
            drop(requests);
            assert!(checking.join().unwrap());
        });
    }
}
