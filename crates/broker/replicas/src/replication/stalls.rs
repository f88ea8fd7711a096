//! Notices on the quorum's thread that no thread serves requests.
//!
//! If a write or a sync is the cause, the server's watchdog acts instead, within its own limit.

use std::sync::mpsc::{Receiver, RecvTimeoutError, TryRecvError, sync_channel};
use std::time::Duration;

use gofka_node::clock::timer_now;
use gofka_node::log;
use tokio::runtime::Handle;
use tokio::time::Instant;

use crate::partition::Partitions;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// A busy runtime runs a new task after a few others, which takes much less time.
const STALL_MAX: Duration = Duration::from_millis(700);

/// An empty task on the runtime of requests.
#[derive(Debug)]
pub(super) struct Probe {
    /// `None` if requests run on the quorum's runtime.
    requests: Option<Handle>,
    /// When the last task was spawned, and a channel that it closes.
    last: Option<(Instant, Receiver<()>)>,
}

impl Probe {
    pub(super) fn new(requests: Option<&Handle>) -> Self {
        Self { requests: requests.cloned(), last: None }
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

    fn block_during_stall(&mut self, waits_for_disk: impl Fn() -> bool) {
        if self.delay() < STALL_MAX || waits_for_disk() {
            return;
        }
        // A process that was frozen as a whole finds its task late too.
        if let Some((_, ended)) = &self.last
            && ended.recv_timeout(STALL_MAX) == Err(RecvTimeoutError::Timeout)
            && !waits_for_disk()
        {
            log::warn!(
                "no thread of this broker is serving requests, possibly because a disk hangs; its \
                 heartbeats are paused, so that other brokers can take over"
            );
            let _closed = ended.recv();
        }
    }
}

/// Stops the quorum's thread during a stall. The node then misses its heartbeats like a frozen
/// process, and other brokers take over. This is a task of its own, because a task that takes the
/// locks of partitions can wait for the same disk.
pub(super) async fn watch(mut probe: Probe, partitions: Partitions) {
    let mut images = partitions.applied();
    let disks = partitions.dirs().pending_io();
    while images.wait_for(|image| image.brokers.len() > 1).await.is_ok() {
        tokio::time::sleep(CHECK_INTERVAL).await;
        probe.block_during_stall(|| disks.iter().any(|disk| !disk.wait().is_zero()));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use tokio::runtime::Builder;

    use super::*;

    #[test]
    fn the_probe_blocks_until_a_stalled_runtime_runs_again() {
        let requests = Builder::new_current_thread().build().unwrap();
        let mut probe = Probe::new(Some(requests.handle()));
        assert_eq!(probe.delay(), Duration::ZERO);
        probe.last.as_mut().unwrap().0 -= STALL_MAX;
        assert!(probe.delay() >= STALL_MAX);
        probe.block_during_stall(|| true);
        let has_run = AtomicBool::new(false);
        std::thread::scope(|scope| {
            let has_run = &has_run;
            let checking = scope.spawn(move || {
                probe.block_during_stall(|| false);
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
