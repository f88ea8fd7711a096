//! The runtime of Raft, heartbeats and the leader lease (ADR 35).
//!
//! It has its own thread, timers and sockets. Requests may keep all other threads busy, for example
//! when they write to thousands of new partitions, and the node must not look failed meanwhile.
//! But a node whose requests make no progress at all has to look failed ([`Watchdog`]).

use std::future::poll_fn;
use std::sync::mpsc::{Receiver, RecvTimeoutError, TryRecvError, sync_channel};
use std::time::Duration;

use futures_util::future::BoxFuture;
use gofka_raft::{PeerApi, PeerReply, Peers};
use tokio::runtime::Handle;
use tokio::time::Instant;

use crate::clock::timer_now;

/// A busy runtime runs a new task after a few others, which takes much less time.
const STALL_MAX: Duration = Duration::from_millis(700);

/// A handle to that runtime.
#[derive(Clone, Debug)]
pub(crate) struct QuorumRuntime {
    own: Handle,
    /// The runtime of requests, if that is another one.
    requests: Option<Handle>,
}

impl QuorumRuntime {
    pub(crate) fn new(own: &Handle, requests: &Handle) -> Self {
        Self { own: own.clone(), requests: Some(requests.clone()) }
    }

    /// The caller's runtime, for a node in a test or a benchmark.
    pub(crate) fn current() -> Self {
        Self { own: Handle::current(), requests: None }
    }

    pub(crate) const fn handle(&self) -> &Handle {
        &self.own
    }

    pub(crate) fn watchdog(&self) -> Watchdog {
        Watchdog { requests: self.requests.clone(), probe: None }
    }

    /// Polls `future` on the caller's task. The tasks, timers and sockets that it creates belong to
    /// the quorum's runtime.
    pub(crate) async fn within<F: Future>(&self, future: F) -> F::Output {
        let mut future = Box::pin(future);
        poll_fn(|cx| {
            let _entered = self.own.enter();
            future.as_mut().poll(cx)
        })
        .await
    }

    /// Has `peers` open its connections here, because any of them may carry heartbeats later.
    pub(crate) fn peers<P: Peers>(&self, peers: P) -> QuorumPeers<P> {
        QuorumPeers { runtime: self.clone(), peers }
    }
}

/// The result of [`QuorumRuntime::peers`].
#[derive(Debug)]
pub(crate) struct QuorumPeers<P> {
    runtime: QuorumRuntime,
    peers: P,
}

impl<P: Peers> Peers for QuorumPeers<P> {
    fn call<'a>(
        &'a self,
        address: &'a str,
        api: PeerApi,
        body: Vec<u8>,
        limit: Duration,
    ) -> PeerReply<'a> {
        Box::pin(self.runtime.within(self.peers.call(address, api, body, limit)))
    }

    fn accepts<'a>(&'a self, address: &'a str) -> BoxFuture<'a, bool> {
        self.peers.accepts(address)
    }
}

/// Stops the quorum's thread while no thread serves requests, for example because a disk hangs. The
/// node then misses its heartbeats like a frozen process, and other nodes take over.
#[derive(Debug)]
pub(crate) struct Watchdog {
    requests: Option<Handle>,
    /// When the last probe was spawned, and a channel that it closes.
    probe: Option<(Instant, Receiver<()>)>,
}

impl Watchdog {
    /// To be called twice per second, on the quorum's thread. Blocks during a stall.
    pub(crate) fn check(&mut self) {
        let Some(requests) = &self.requests else { return };
        if let Some((spawned, ended)) = &self.probe
            && ended.try_recv() == Err(TryRecvError::Empty)
        {
            if spawned.elapsed() < STALL_MAX {
                return;
            }
            // A process that was frozen as a whole finds its probe late too.
            if ended.recv_timeout(STALL_MAX) == Err(RecvTimeoutError::Timeout) {
                tracing::warn!(
                    "no thread of this broker is serving requests, possibly because a disk hangs; \
                     its heartbeats are paused, so that other brokers can take over"
                );
                let _closed = ended.recv();
            }
        }
        let (probe, ended) = sync_channel(0);
        self.probe = Some((timer_now(), ended));
        requests.spawn(async move { drop(probe) });
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use tokio::runtime::Builder;

    use super::*;

    #[test]
    fn the_watchdog_blocks_until_a_stalled_runtime_runs_again() {
        let requests = Builder::new_current_thread().build().unwrap();
        let mut watchdog = QuorumRuntime::new(requests.handle(), requests.handle()).watchdog();
        watchdog.check();
        watchdog.probe.as_mut().unwrap().0 -= STALL_MAX;
        let has_run = AtomicBool::new(false);
        std::thread::scope(|scope| {
            let has_run = &has_run;
            let checking = scope.spawn(move || {
                watchdog.check();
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
