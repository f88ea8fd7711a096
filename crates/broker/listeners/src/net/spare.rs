//! Serves clients on spare threads while the usual ones wait for a disk (ADR 37).
//!
//! The server's watchdog provides the spare runtime. `listener.rs` accepts connections there, on
//! duplicates of its sockets.

use std::future::poll_fn;
use std::net::{SocketAddr, TcpListener};
use std::os::unix::net::UnixListener;
use std::sync::Arc;

use gofka_assembly::Broker;
use gofka_raft::long_work;
use gofka_requests::{BoxFuture, ListenerInfo};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::bind::ListenerContext;

/// A duplicate of a listening socket, which belongs to no runtime.
pub(crate) enum SpareSocket {
    Clients(TcpListener, Arc<ListenerContext>),
    Owner(UnixListener, SocketAddr, Arc<ListenerInfo>),
}

/// What the listeners keep for a stall.
#[derive(Default)]
pub(crate) struct Spare {
    pub(crate) sockets: Mutex<Vec<SpareSocket>>,
    /// Cancelled when the usual threads run again.
    pub(crate) recovered: Mutex<Option<CancellationToken>>,
}

impl Spare {
    /// The end of the current stall, if the spare threads are serving.
    pub(crate) fn current(&self) -> Option<CancellationToken> {
        self.recovered.lock().clone().filter(|recovered| !recovered.is_cancelled())
    }
}

/// Serves a connection in such a way that a request which blocks delays no other connection. After
/// the stall, the client has to reconnect, and so returns to the usual threads.
pub(crate) async fn serve_alone(
    mut serving: BoxFuture<'static, ()>,
    connection: u64,
    broker: Arc<Broker>,
    recovered: CancellationToken,
) {
    let mut serving = poll_fn(|cx| long_work::blocking(|| serving.as_mut().poll(cx)));
    if recovered.run_until_cancelled(&mut serving).await.is_none() {
        broker.client_sockets.close(connection);
        serving.await;
    }
}
