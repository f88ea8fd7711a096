//! The end of a tunnel at the broker that has the HTTP clients. Each tunnel has one task.

use std::collections::{BTreeMap, HashMap};
use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_util::task::AtomicWaker;
use gofka_assembly::{Broker, REST_FEATURE};
use gofka_cluster::internal::keys::REST_TUNNEL;
use gofka_cluster::internal::{Calls, Destination};
use gofka_core::ids::NodeId;
use gofka_node::tasks::Tasks;
use gofka_node::transport::Duplex;
use gofka_raft::MetadataImage;
use gofka_rest_format::Error;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use super::{FRAMES_PER_TURN, Frame, Head};

const OPENING_LIMIT: Duration = Duration::from_secs(3);
/// A tunnel that is silent for this long gets a ping, and is closed after the same time again.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// Why a call to a broker has no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallError {
    /// It was not sent.
    Unreachable(NodeId),
    /// It was not sent, because the broker would not understand it.
    OlderRelease(NodeId),
    /// It may have taken effect.
    Lost(NodeId),
}

impl From<CallError> for Error {
    fn from(error: CallError) -> Self {
        let why = match error {
            CallError::Unreachable(node) => format!("broker {node} cannot be reached. Try again"),
            CallError::OlderRelease(node) => {
                format!("broker {node} runs a release without the REST API. Upgrade it")
            }
            CallError::Lost(node) => {
                format!("broker {node} did not respond, so the result is unknown. Try again")
            }
        };
        Self::new(503, why)
    }
}

/// The tunnels from this broker.
pub(crate) struct Tunnels {
    broker: Arc<Broker>,
    calls: Calls,
    tasks: Tasks,
    open: Mutex<HashMap<NodeId, Arc<Tunnel>>>,
}

#[derive(Default)]
struct Tunnel {
    state: Mutex<State>,
    task: AtomicWaker,
}

#[derive(Default)]
struct State {
    is_closed: bool,
    last_id: u64,
    /// The checks since the last frame has arrived.
    silent_checks: u8,
    /// Frames stay here while the socket is full, so that a dropped call frees its memory.
    unsent: BTreeMap<u64, Frame>,
    waiting: HashMap<u64, oneshot::Sender<Bytes>>,
}

/// Cancels its call when it is dropped.
struct Call {
    tunnel: Arc<Tunnel>,
    id: u64,
}

impl Drop for Call {
    fn drop(&mut self) {
        let id = self.id;
        let mut state = self.tunnel.state.lock();
        if state.waiting.remove(&id).is_some() && state.unsent.remove(&id).is_none() {
            state.unsent.insert(id, Frame { id, head: Head::Cancel, body: Bytes::new() });
            self.tunnel.task.wake();
        }
    }
}

impl Tunnels {
    pub(crate) fn new(broker: Arc<Broker>, calls: Calls, tasks: Tasks) -> Self {
        Self { broker, calls, tasks, open: Mutex::default() }
    }

    /// The response of `node`.
    pub(crate) async fn call(
        &self,
        node: NodeId,
        head: Head,
        body: Bytes,
    ) -> Result<Bytes, CallError> {
        let tunnel = self.tunnel_to(node)?;
        let (sender, response) = oneshot::channel();
        let id = {
            let mut state = tunnel.state.lock();
            if state.is_closed {
                return Err(CallError::Unreachable(node));
            }
            state.last_id += 1;
            let id = state.last_id;
            state.unsent.insert(id, Frame { id, head, body });
            state.waiting.insert(id, sender);
            id
        };
        tunnel.task.wake();
        let call = Call { tunnel, id };
        if let Ok(body) = response.await {
            return Ok(body);
        }
        let was_sent = call.tunnel.state.lock().unsent.remove(&id).is_none();
        Err(if was_sent { CallError::Lost(node) } else { CallError::Unreachable(node) })
    }

    fn tunnel_to(&self, node: NodeId) -> Result<Arc<Tunnel>, CallError> {
        let mut open = self.open.lock();
        if let Some(tunnel) = open.get(&node).filter(|tunnel| !tunnel.state.lock().is_closed) {
            return Ok(tunnel.clone());
        }
        let image = self.broker.controller.image();
        let registered = image.brokers.get(&node).ok_or(CallError::Unreachable(node))?;
        if !registered.features.contains_key(REST_FEATURE) {
            return Err(CallError::OlderRelease(node));
        }
        let tunnel = Arc::new(Tunnel::default());
        open.insert(node, tunnel.clone());
        self.tasks.spawn(tunnel.clone().run(self.broker.clone(), self.calls.clone(), node));
        Ok(tunnel)
    }
}

impl Tunnel {
    async fn run(self: Arc<Self>, broker: Arc<Broker>, calls: Calls, node: NodeId) {
        let carrying = async {
            let address = broker.controller.address_of(node)?;
            let directory = broker.controller.directory_of(node).unwrap_or_default();
            let opening =
                calls.open_duplex(Destination { address: &address, directory }, REST_TUNNEL, &[]);
            let mut duplex = timeout(OPENING_LIMIT, opening).await.ok()?.ok()?;
            poll_fn(|task| self.poll(&mut duplex, task)).await.ok()
        };
        // A broker that hangs would hold its calls after another one has taken over.
        let is_fenced =
            |image: &Arc<MetadataImage>| image.brokers.get(&node).is_none_or(|other| other.fenced);
        let mut images = broker.controller.subscribe();
        tokio::select! {
            _ = carrying => {}
            () = self.silence() => {}
            _ = images.wait_for(is_fenced) => {}
            () = broker.stopping.cancelled() => {}
        }
        self.close();
    }

    fn close(&self) {
        let mut state = self.state.lock();
        state.is_closed = true;
        state.waiting.clear();
    }

    /// Returns when the tunnel is unused, or dead. Watches alone would never notice that.
    async fn silence(&self) {
        loop {
            sleep(SILENCE_MAX).await;
            let mut state = self.state.lock();
            state.silent_checks += 1;
            if state.silent_checks == 1 {
                continue;
            }
            if state.silent_checks > 2 || state.waiting.is_empty() {
                return;
            }
            state.unsent.insert(0, Frame { id: 0, head: Head::Ping, body: Bytes::new() });
            self.task.wake();
        }
    }

    fn poll(&self, duplex: &mut Duplex, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.task.register(task.waker());
        if duplex.poll_flush(task)?.is_ready() {
            let unsent = std::mem::take(&mut self.state.lock().unsent);
            for frame in unsent.into_values() {
                frame.push_to(duplex)?;
            }
            let _ = duplex.poll_flush(task)?;
        }
        for _ in 0..FRAMES_PER_TURN {
            let frame = Frame::parse(&std::task::ready!(duplex.poll_receive(task))?)?;
            let mut state = self.state.lock();
            state.silent_checks = 0;
            if let (Some(sender), Head::Response) = (state.waiting.remove(&frame.id), frame.head) {
                let _ = sender.send(frame.body);
            }
        }
        task.waker().wake_by_ref();
        Poll::Pending
    }
}
