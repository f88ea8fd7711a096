//! The runtime of Raft, heartbeats and the leader lease (ADR 35).
//!
//! It has its own thread, timers and sockets. Requests may keep all other threads busy, for example
//! when they write to thousands of new partitions, and the node must not look failed meanwhile.
//! But a node whose requests make no progress at all has to look failed (`replication/stalls.rs`).

use std::future::poll_fn;
use std::time::Duration;

use futures_util::future::BoxFuture;
use gofka_raft::{PeerApi, PeerReply, Peers};
use tokio::runtime::Handle;

/// A handle to that runtime.
#[derive(Clone, Debug)]
pub struct QuorumRuntime {
    own: Handle,
    requests: Option<Handle>,
}

impl QuorumRuntime {
    pub fn new(own: &Handle, requests: &Handle) -> Self {
        Self { own: own.clone(), requests: Some(requests.clone()) }
    }

    /// The caller's runtime, for a node in a test or a benchmark.
    pub fn current() -> Self {
        Self { own: Handle::current(), requests: None }
    }

    pub const fn handle(&self) -> &Handle {
        &self.own
    }

    /// The runtime of requests, if that is another one.
    pub const fn requests(&self) -> Option<&Handle> {
        self.requests.as_ref()
    }

    /// Polls `future` on the caller's task. The tasks, timers and sockets that it creates belong to
    /// the quorum's runtime.
    pub async fn within<F: Future>(&self, future: F) -> F::Output {
        let mut future = Box::pin(future);
        poll_fn(|cx| {
            let _entered = self.own.enter();
            future.as_mut().poll(cx)
        })
        .await
    }

    /// Has `peers` open its connections here, because any of them may carry heartbeats later.
    pub fn peers<P: Peers>(&self, peers: P) -> QuorumPeers<P> {
        QuorumPeers { runtime: self.clone(), peers }
    }
}

/// The result of [`QuorumRuntime::peers`].
#[derive(Debug)]
pub struct QuorumPeers<P> {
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

    fn disconnect(&self, address: &str) {
        self.peers.disconnect(address);
    }
}
