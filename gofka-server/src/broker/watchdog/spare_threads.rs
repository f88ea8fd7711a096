//! Serves clients and HTTP on further threads while the usual ones wait for a disk.
//!
//! The threads start at the first stall. They stay until the node stops, because requests leave
//! tasks and connections on them. HTTP has its own, so that clients cannot use all of them up.

use std::io;
use std::net::TcpListener;

use gofka_listeners::net::ListenerControl;
use tokio::runtime::{Builder, Runtime};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::http::{self, Pages, Port};

pub(in crate::broker) struct SpareThreads {
    listeners: ListenerControl,
    pages: Pages,
    http_sockets: Vec<(TcpListener, Port)>,
    client_runtime: LazyRuntime,
    http_runtime: LazyRuntime,
    serving: Option<DropGuard>,
}

impl SpareThreads {
    pub(in crate::broker) fn new(
        listeners: ListenerControl,
        pages: Pages,
        http_sockets: Vec<(TcpListener, Port)>,
    ) -> Self {
        Self {
            listeners,
            pages,
            http_sockets,
            client_runtime: LazyRuntime(None),
            http_runtime: LazyRuntime(None),
            serving: None,
        }
    }

    /// Accepts connections until [`Self::stop_serving`].
    pub(super) fn serve(&mut self) -> io::Result<()> {
        let recovered = CancellationToken::new();
        self.serving = Some(recovered.clone().drop_guard());
        for (socket, port) in &self.http_sockets {
            let stop = recovered.clone().cancelled_owned();
            let serving = http::serve(socket.try_clone()?, *port, self.pages.clone(), stop);
            self.http_runtime.get()?.spawn(serving);
        }
        let _entered = self.client_runtime.get()?.enter();
        self.listeners.serve_on_spare_threads(&recovered)
    }

    pub(super) fn stop_serving(&mut self) {
        self.serving = None;
    }
}

struct LazyRuntime(Option<Runtime>);

impl LazyRuntime {
    fn get(&mut self) -> io::Result<&Runtime> {
        let runtime = match self.0.take() {
            Some(runtime) => runtime,
            None => Builder::new_multi_thread()
                .thread_name("spare")
                .worker_threads(2)
                .enable_all()
                .build()?,
        };
        Ok(self.0.insert(runtime))
    }
}

impl Drop for LazyRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}
