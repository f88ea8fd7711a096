//! Accepts connections: decides whether each is admitted, and how it is served.
//!
//! Started and stopped by `broker/`. There is one task per socket and one per connection, all in
//! one tracker that shutdown waits for.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsFd as _;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use gofka_assembly::Broker;
use gofka_auth::principal::Principal;
use gofka_core::containment::contain_future;
use gofka_core::quota::QuotaKey;
use gofka_core::security::TLS_LISTENER;
use gofka_node::audit::SUM_UP_EVERY;
use gofka_node::log;
use gofka_node::metrics::{NOTABLE_DELAY, Resource, clients_at};
use gofka_node::security::handshake_budget::HandshakeSlot;
use gofka_node::security::{certificate_reload, policy};
use gofka_raft::MetadataImage;
use gofka_requests::{BoxFuture, ConnectionInfo, ListenerInfo, ListenerKind};
use gofka_tls::listener::TlsConfig;
use socket2::SockRef;
use tokio::net::{TcpListener, TcpStream, UnixListener};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::bind::{Bound, BoundListener, ListenerContext, Protection};
use super::connection;
use super::connection_context::ConnectionContext;
use super::options::NetOptions;
use super::owner_socket;
use super::quota::{ConnectionQuota, ConnectionSlot};
use super::spare::{self, SpareSocket};

/// The wait before accepting again when the process or the machine is out of descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// The send buffer for a local client, as large as Kafka's. Such a client reads at once, so a
/// larger buffer gains nothing, and its data goes cold before it is read (docs/design/adr/0007).
const SAME_MACHINE_SEND_BYTES: usize = 100 << 10;

impl Bound {
    /// Starts accepting connections once the sockets listen.
    pub fn start(self, broker: Arc<Broker>, options: NetOptions) -> io::Result<Listeners> {
        self.start_shared(Arc::new(ConnectionContext::new(broker, options)))
    }

    pub(crate) fn start_shared(self, shared: Arc<ConnectionContext>) -> io::Result<Listeners> {
        shared.tasks.spawn(sum_up(shared.clone()));
        self.serve(&shared).map(|()| Listeners { shared })
    }

    fn serve(self, shared: &Arc<ConnectionContext>) -> io::Result<()> {
        let tls = |listener: &BoundListener| listener.context.protection.tls.clone();
        // The TLS listener for users reloads its keys in a separate task.
        let set = self.0.iter().filter(|listener| listener.context.info.name != TLS_LISTENER);
        let with_tls: Vec<TlsConfig> = set.filter_map(tls).collect();
        if !with_tls.is_empty() {
            shared.tasks.spawn(certificate_reload::run(
                with_tls,
                shared.clock,
                shared.stopping.clone(),
            ));
        }
        for BoundListener { context, sockets, owner_sockets, .. } in self.0 {
            let info = ListenerInfo { name: context.info.name.clone(), kind: ListenerKind::Owner };
            let info = Arc::new(info);
            let mut spare = shared.spare.sockets.lock();
            for socket in owner_sockets {
                let duplicate = socket.listener().as_fd().try_clone_to_owned()?.into();
                spare.push(SpareSocket::Owner(duplicate, socket.dialled(), info.clone()));
                let info = info.clone();
                let served = shared.clone();
                shared.tasks.spawn(async move {
                    accept_owner(socket.listener(), socket.dialled(), info, served).await;
                });
            }
            for socket in sockets {
                spare.push(SpareSocket::Clients(socket.try_clone()?.into(), context.clone()));
                let listener = TcpListener::from_std(socket.into())?;
                shared.tasks.spawn(accept(listener, context.clone(), shared.clone()));
            }
        }
        Ok(())
    }
}

/// The running listeners.
pub struct Listeners {
    shared: Arc<ConnectionContext>,
}

/// Changes listeners while they run. Cheap to clone.
#[derive(Clone)]
pub struct ListenerControl(Arc<ConnectionContext>);

impl ListenerControl {
    /// The limits of connections.
    pub fn quota(&self) -> &ConnectionQuota {
        &self.0.quota
    }

    /// What the listeners were started with.
    pub fn options(&self) -> &NetOptions {
        &self.0.options
    }

    /// Updates which clients plaintext listeners admit, and disconnects the other clients.
    pub fn set_plain_access(&self, image: &MetadataImage) {
        self.0
            .plain
            .set(|is_local| policy::admits_anonymous(&self.0.broker.config, image, is_local));
    }

    /// Accepts connections on additional listeners, which are already listening.
    pub fn serve(&self, bound: Bound) -> io::Result<()> {
        bound.serve(&self.0)
    }

    /// Accepts connections on the caller's runtime too, until `recovered` is cancelled.
    pub fn serve_on_spare_threads(&self, recovered: &CancellationToken) -> io::Result<()> {
        *self.0.spare.recovered.lock() = Some(recovered.clone());
        for socket in &*self.0.spare.sockets.lock() {
            let shared = self.0.clone();
            let accepting: BoxFuture<'static, ()> = match socket {
                SpareSocket::Clients(socket, context) => {
                    let socket = TcpListener::from_std(socket.try_clone()?)?;
                    Box::pin(accept(socket, context.clone(), shared))
                }
                SpareSocket::Owner(socket, local, info) => {
                    let socket = UnixListener::from_std(socket.try_clone()?)?;
                    let local = *local;
                    let info = info.clone();
                    Box::pin(async move { accept_owner(&socket, local, info, shared).await })
                }
            };
            self.0.tasks.spawn(recovered.clone().run_until_cancelled_owned(accepting));
        }
        Ok(())
    }
}

impl Listeners {
    /// A handle to change the listeners while they run.
    pub fn control(&self) -> ListenerControl {
        ListenerControl(self.shared.clone())
    }

    /// Stops accepting and reading, waits at most `bound` for in-flight responses to be sent, and
    /// closes the remaining connections.
    pub async fn stop(self, bound: Duration) {
        self.shared.stopping.cancel();
        self.shared.spare.sockets.lock().clear();
        self.shared.tasks.close();
        if tokio::time::timeout(bound, self.shared.tasks.wait()).await.is_err() {
            self.shared.aborting.cancel();
            self.shared.tasks.wait().await;
        }
        self.shared.broker.audit.end(self.shared.clock.monotonic());
    }
}

async fn sum_up(shared: Arc<ConnectionContext>) {
    while tokio::time::timeout(SUM_UP_EVERY, shared.stopping.cancelled()).await.is_err() {
        shared.broker.audit.sum_up(shared.clock.monotonic());
    }
}

async fn accept(
    socket: TcpListener,
    context: Arc<ListenerContext>,
    shared: Arc<ConnectionContext>,
) {
    let mut pauses = false;
    loop {
        let accepted = tokio::select! {
            biased;
            () = shared.stopping.cancelled() => return,
            accepted = accept_one(&socket, &shared, &mut pauses) => accepted,
        };
        if let Some((stream, peer, slot)) = accepted {
            open(stream, peer, slot, &context, &shared);
        }
    }
}

/// Serves the node's owner. Connection limits do not apply, because the owner must be able to
/// change them.
async fn accept_owner(
    socket: &UnixListener,
    local: SocketAddr,
    info: Arc<ListenerInfo>,
    shared: Arc<ConnectionContext>,
) {
    while let Some(accepted) =
        shared.stopping.run_until_cancelled(owner_socket::accept(socket)).await
    {
        match accepted {
            Ok(Some((stream, user))) => {
                let info = connection_info(&shared, &info, SocketAddr::new(local.ip(), 0), local);
                let _ = info.principal.set(Principal::owner(user));
                let (counted, served) =
                    (Counted::new(shared.clone(), info.id, None), shared.clone());
                spawn(counted, shared.aborting.clone(), || connection::run(stream, served, info));
            }
            // Another user's command falls back to the listener itself.
            Ok(None) => {}
            Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
    }
}

/// Accepts the next connection, unless it fails or is rejected. `pauses` means that the last
/// attempt failed for lack of resources, which is logged once and not on every attempt.
async fn accept_one(
    socket: &TcpListener,
    shared: &ConnectionContext,
    pauses: &mut bool,
) -> Option<(TcpStream, SocketAddr, ConnectionSlot)> {
    match socket.accept().await {
        Ok((stream, peer)) => {
            *pauses = false;
            let slot = wait_for_slot(shared, peer.ip()).await;
            let now = shared.clock.monotonic();
            let Some(slot) = slot else {
                let problem = "connection refused: the client's address has reached \
                               max.connections.per.ip";
                shared.log_limiter.warn(now, peer, problem);
                return None;
            };
            let early = shared.broker.client_quotas.connected(peer.ip(), now);
            if early.is_zero() {
                return Some((stream, peer, slot));
            }
            turn_away(stream, slot, early, shared);
            None
        }
        Err(error) if is_of_one_connection(&error) => None,
        Err(error) => {
            if !std::mem::replace(pauses, true) {
                log::warn!(%error, "new connections cannot be accepted at the moment");
            }
            tokio::time::sleep(ACCEPT_PAUSE).await;
            None
        }
    }
}

/// Reports the shortage while a connection waits, because its client only sees a timeout.
async fn wait_for_slot(shared: &ConnectionContext, address: IpAddr) -> Option<ConnectionSlot> {
    let mut admitted = pin!(shared.quota.admit(address));
    let mut is_counted = false;
    loop {
        if let Ok(slot) = tokio::time::timeout(NOTABLE_DELAY, &mut admitted).await {
            return slot;
        }

        let holders = shared.quota.holders_if_full();
        if holders.is_empty() {
            continue;
        }
        if !std::mem::replace(&mut is_counted, true) {
            shared.metrics.shortages.count(Resource::Connections);
        }

        let holders = holders.into_iter();
        let holders = holders.map(|(address, count)| (clients_at(address), count));
        shared.metrics.shortages.blame(Resource::Connections, holders, shared.clock.monotonic());
    }
}

/// Closes a connection that exceeds the quota of its address, after the delay `early`: a client
/// that retries at once would only be rejected again (KIP-612).
fn turn_away(stream: TcpStream, slot: ConnectionSlot, early: Duration, shared: &ConnectionContext) {
    let key = QuotaKey::ConnectionCreationRate;
    shared.metrics.requests.throttled(key.name(), early);
    let stopping = shared.stopping.clone();
    shared.tasks.spawn(async move {
        // The time is up, or the broker stops.
        let _ = tokio::time::timeout(early, stopping.cancelled()).await;
        drop((stream, slot));
    });
}

/// Whether the client disconnected before it was accepted; the listener itself still works.
fn is_of_one_connection(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted)
}

fn open(
    stream: TcpStream,
    peer: SocketAddr,
    slot: ConnectionSlot,
    context: &ListenerContext,
    shared: &Arc<ConnectionContext>,
) {
    let Ok(local) = stream.local_addr() else { return };
    let peer = SocketAddr::new(peer.ip().to_canonical(), peer.port());
    let local = SocketAddr::new(local.ip().to_canonical(), local.port());
    let info = connection_info(shared, &context.info, peer, local);
    let Protection { tls, login } = context.protection.clone();
    let end = if context.protection.is_plain() {
        shared.admit_anonymous(&info)
    } else {
        Some(shared.aborting.clone())
    };
    let Some(end) = end else { return };
    if tls.is_none() {
        set_up(&stream, is_same_machine(&info), &shared.options);
    }
    let counted = Counted::new(shared.clone(), info.id, Some(slot));
    let shared = shared.clone();
    // Each case has its own task type, so that plaintext connections use no memory for TLS.
    match (tls, login) {
        (None, None) => spawn(counted, end, move || connection::run(stream, shared, info)),
        (None, Some(rules)) => {
            let Some(place) = login_place(&shared, &info) else { return };
            let serve = move || connection::run_after_login(stream, rules, place, shared, info);
            spawn(counted, end, serve);
        }
        (Some(tls), login) => {
            let Some(place) = login_place(&shared, &info) else { return };
            let serve = move || connection::run_with_tls(stream, tls, login, place, shared, info);
            spawn(counted, end, serve);
        }
    }
}

/// A slot for an unauthenticated connection. Logs the address that is denied a slot or loses one.
fn login_place(shared: &ConnectionContext, info: &ConnectionInfo) -> Option<HandshakeSlot> {
    let (now, lost) = (shared.clock.monotonic(), shared.stopping.child_token());
    let connection = (info.id, info.peer.ip());
    let has_backlog = shared.handshake_threads.has_backlog();
    let place =
        shared.login_budget.enter(connection, shared.quota.total_max(), has_backlog, now, lost);
    let closed = place.as_ref().map_or(Some(info.peer.ip()), |place| place.taken_from);
    if let Some(address) = closed {
        let problem = "connection closed: too many connections have not finished their TLS \
                       handshake or authentication. The limit is a quarter of max.connections in \
                       total, and half of that limit for one address";
        shared.log_limiter.warn(now, SocketAddr::new(address, 0), problem);
    }
    place
}

fn connection_info(
    shared: &ConnectionContext,
    listener: &Arc<ListenerInfo>,
    peer: SocketAddr,
    local: SocketAddr,
) -> Arc<ConnectionInfo> {
    Arc::new(ConnectionInfo::new(shared.next_connection_id(), peer, local, listener.clone()))
}

/// Spawns a task that serves a connection until it closes or `end` is cancelled.
fn spawn<F: Future<Output = ()> + Send + 'static>(
    counted: Counted,
    end: CancellationToken,
    serve: impl FnOnce() -> F + Send + 'static,
) {
    let shared = counted.shared.clone();
    let connection = counted.connection;
    let serving: BoxFuture<'static, ()> = Box::pin(async move {
        let _counted = counted;
        tokio::select! {
            biased;
            () = contain_future(serve()) => {}
            () = end.cancelled() => {}
        }
    });
    match shared.spare.current() {
        None => shared.tasks.spawn_boxed(serving, &Handle::current()),
        Some(recovered) => {
            let broker = shared.broker.clone();
            shared.tasks.spawn(spare::serve_alone(serving, connection, broker, recovered));
        }
    }
}

pub(super) fn is_same_machine(info: &ConnectionInfo) -> bool {
    info.peer.ip().is_loopback() || info.peer.ip() == info.local.ip()
}

/// Ignores errors: they mean that the connection is closed, which its reader detects.
pub(super) fn set_up(stream: &TcpStream, is_same_machine: bool, options: &NetOptions) {
    // Replies are written whole; waiting to fill a packet only delays them.
    let _ = stream.set_nodelay(true);
    let socket = SockRef::from(stream);
    let _ = socket.set_keepalive(true);
    if is_same_machine && options.send_buffer_bytes.is_none() {
        let _ = socket.set_send_buffer_size(SAME_MACHINE_SEND_BYTES);
    }
}

/// Counts a connection as open until it is dropped, also when its task panics.
struct Counted {
    shared: Arc<ConnectionContext>,
    connection: u64,
    _slot: Option<ConnectionSlot>,
}

impl Counted {
    fn new(shared: Arc<ConnectionContext>, connection: u64, slot: Option<ConnectionSlot>) -> Self {
        shared.metrics.connections_accepted.inc();
        shared.metrics.active_connections.inc();
        Self { shared, connection, _slot: slot }
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.shared.metrics.connections_closed.inc();
        self.shared.metrics.active_connections.dec();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_client_on_this_machine_has_a_small_send_buffer() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let asked = NetOptions { send_buffer_bytes: Some(8192), ..NetOptions::default() };
        let size = async |is_same_machine, options: &NetOptions| {
            let stream = TcpStream::connect(address).await.expect("a connection");
            let before = SockRef::from(&stream).send_buffer_size().expect("a size");
            set_up(&stream, is_same_machine, options);
            (before, SockRef::from(&stream).send_buffer_size().expect("a size"))
        };
        // Linux keeps twice what it is asked for.
        let (_, near) = size(true, &NetOptions::default()).await;
        assert_eq!(near, 2 * SAME_MACHINE_SEND_BYTES);
        let (before, far) = size(false, &NetOptions::default()).await;
        assert_eq!(far, before);
        let (before, chosen) = size(true, &asked).await;
        assert_eq!(chosen, before, "the listening socket has what was asked for");
    }
}
