//! Listening sockets: bound before anything is touched, accepting once the broker serves. Until
//! then clients of a lone node wait, and those of a cluster are refused and ask another broker.
//!
//! Made and stopped by `broker/`. One task per socket, one per connection, all in one tracker
//! that stopping waits for.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use gofka_core::principal::Principal;
use gofka_core::quota::QuotaKey;
use gofka_core::sasl::LoginRules;
use gofka_core::security::{PlainAccess, TLS_LISTENER};
use gofka_core::user_messages::plain;
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

use super::connection_context::ConnectionContext;
use super::login_budget::LoginPlace;
use super::options::NetOptions;
use super::owner_socket::OwnerSocket;
use super::quota::{ConnectionQuota, ConnectionSlot};
use super::tls_config::TlsConfig;
use super::{connection, renewal};
use crate::api::{ConnectionInfo, ListenerInfo, ListenerKind};
use crate::audit::SUM_UP_EVERY;
use crate::broker::Broker;

/// The wait before accepting again when the process or the machine is out of descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// The send buffer towards a client on this machine, as large as Kafka's. It takes what is sent at
/// once, so more would gain nothing, and cools down before it is read (docs/adr/0007).
const SAME_MACHINE_SEND_BYTES: usize = 100 << 10;

/// What clients of a listener have to do before they may ask for anything.
#[derive(Clone, Debug, Default)]
pub struct Protection {
    /// They speak TLS, where this is set.
    pub tls: Option<TlsConfig>,
    /// They log in, where this is set.
    pub login: Option<Arc<LoginRules>>,
}

impl Protection {
    const fn is_plain(&self) -> bool {
        self.tls.is_none() && self.login.is_none()
    }
}

/// Where one listener listens.
#[derive(Clone, Debug)]
pub struct ListenerSpec {
    /// Its name and kind.
    pub info: ListenerInfo,
    /// A host name or address; empty means every address, `localhost` both loopbacks.
    pub host: String,
    /// The port; 0 takes a free one.
    pub port: u16,
    /// What its clients have to do.
    pub protection: Protection,
}

/// An address could not be bound.
#[derive(Debug, thiserror::Error)]
#[error("listener {listener} cannot listen on {address}: {why}", why = self.why())]
pub struct BindError {
    /// The listener's name.
    pub listener: String,
    /// The address as it was asked for.
    pub address: String,
    source: io::Error,
}

impl BindError {
    /// Whether another process has the port.
    pub fn is_in_use(&self) -> bool {
        self.source.kind() == io::ErrorKind::AddrInUse
    }

    fn why(&self) -> String {
        if self.is_in_use() {
            let own = self.listener == TLS_LISTENER;
            let setting = if own { "--tls.addr" } else { "--addr or listeners" };
            return format!(
                "the address is already in use; stop what listens there, or choose another one \
                 with {setting}"
            );
        }
        plain(&self.source)
    }
}

/// What all connections of a listener share.
struct Entrance {
    info: Arc<ListenerInfo>,
    protection: Protection,
}

struct BoundListener {
    entrance: Arc<Entrance>,
    sockets: Vec<Socket>,
    /// Beside each socket, once it listens.
    owner_sockets: Vec<OwnerSocket>,
    port: u16,
}

impl BoundListener {
    fn addresses(&self) -> Vec<SocketAddr> {
        let of = |socket: &Socket| socket.local_addr().ok()?.as_socket();
        self.sockets.iter().filter_map(of).collect()
    }
}

/// Listeners whose ports are taken.
pub struct Bound(Vec<BoundListener>);

impl Bound {
    /// Binds every listener, or none. Needs a runtime.
    pub async fn bind(specs: &[ListenerSpec], options: &NetOptions) -> Result<Self, BindError> {
        let mut bound = Vec::new();
        for spec in specs {
            let fail = |source| BindError {
                listener: spec.info.name.clone(),
                address: format!("{}:{}", spec.host, spec.port),
                source,
            };
            let sockets = bind(spec, options).await.map_err(fail)?;
            let port = port_of(&sockets[0]).map_err(fail)?;
            let info = Arc::new(spec.info.clone());
            let entrance = Arc::new(Entrance { info, protection: spec.protection.clone() });
            bound.push(BoundListener { entrance, sockets, owner_sockets: Vec::new(), port });
        }
        Ok(Self(bound))
    }

    /// The port of each listener, in the order they were given.
    pub fn ports(&self) -> Vec<u16> {
        self.0.iter().map(|listener| listener.port).collect()
    }

    /// The addresses that each listener listens on.
    pub fn addresses(&self) -> Vec<Vec<SocketAddr>> {
        self.0.iter().map(BoundListener::addresses).collect()
    }

    /// Has clients that connect wait until the listeners are started.
    pub fn listen(&mut self, options: &NetOptions) -> Result<(), BindError> {
        let backlog = i32::try_from(options.backlog).unwrap_or(i32::MAX);
        let has_plain = self.0.iter().any(|listener| listener.entrance.protection.is_plain());
        for listener in &mut self.0 {
            // Where there is a plain listener, the owner finds out at the others what clients do.
            let Entrance { info, protection } = &*listener.entrance;
            let is_for_owner = protection.is_plain() || (!has_plain && info.name != TLS_LISTENER);
            for (socket, address) in listener.sockets.iter().zip(listener.addresses()) {
                // First: a command that finds the port finds this, too.
                let is_there = listener.owner_sockets.iter().any(|it| it.is_beside(address));
                let owner =
                    (is_for_owner && !is_there).then(|| OwnerSocket::bind_all(address)).transpose();
                socket.listen(backlog).map_err(|source| BindError {
                    listener: listener.entrance.info.name.clone(),
                    address: address.to_string(),
                    source,
                })?;
                match owner {
                    Ok(owner) => listener.owner_sockets.extend(owner.into_iter().flatten()),
                    Err(error) => tracing::warn!(
                        "commands on this machine have to log in at {address}: the Unix socket \
                         beside it cannot be made: {}",
                        plain(&error)
                    ),
                }
            }
        }
        Ok(())
    }

    /// Begins to accept, once it listens.
    pub fn start(self, broker: Arc<Broker>, options: NetOptions) -> io::Result<Listeners> {
        self.start_shared(Arc::new(ConnectionContext::new(broker, options)))
    }

    pub(super) fn start_shared(self, shared: Arc<ConnectionContext>) -> io::Result<Listeners> {
        shared.tasks.spawn(sum_up(shared.clone()));
        self.serve(&shared).map(|()| Listeners { shared })
    }

    fn serve(self, shared: &Arc<ConnectionContext>) -> io::Result<()> {
        let tls = |listener: &BoundListener| listener.entrance.protection.tls.clone();
        // The keys of the listener for users have a keeper of their own.
        let set = self.0.iter().filter(|listener| listener.entrance.info.name != TLS_LISTENER);
        let with_tls: Vec<TlsConfig> = set.filter_map(tls).collect();
        if !with_tls.is_empty() {
            shared.tasks.spawn(renewal::run(with_tls, shared.clock, shared.stopping.clone()));
        }
        for BoundListener { entrance, sockets, owner_sockets, .. } in self.0 {
            let info = ListenerInfo { name: entrance.info.name.clone(), kind: ListenerKind::Owner };
            let info = Arc::new(info);
            for socket in owner_sockets {
                shared.tasks.spawn(accept_owner(socket, info.clone(), shared.clone()));
            }
            for socket in sockets {
                let listener = TcpListener::from_std(socket.into())?;
                shared.tasks.spawn(accept(listener, entrance.clone(), shared.clone()));
            }
        }
        Ok(())
    }
}

async fn bind(spec: &ListenerSpec, options: &NetOptions) -> io::Result<Vec<Socket>> {
    let v4 = |address| SocketAddr::new(IpAddr::V4(address), spec.port);
    let v6 = |address| SocketAddr::new(IpAddr::V6(address), spec.port);
    match spec.host.as_str() {
        "" => match open_at(v6(Ipv6Addr::UNSPECIFIED), options) {
            Ok(both) => Ok(vec![both]),
            Err(error) if has_no_ipv6(&error) => {
                Ok(vec![open_at(v4(Ipv4Addr::UNSPECIFIED), options)?])
            }
            Err(error) => Err(error),
        },
        "localhost" => {
            let first = open_at(v4(Ipv4Addr::LOCALHOST), options)?;
            let port = port_of(&first)?;
            let mut sockets = vec![first];
            match open_at(SocketAddr::new(Ipv6Addr::LOCALHOST.into(), port), options) {
                Ok(second) => sockets.push(second),
                Err(error) if has_no_ipv6(&error) => {}
                // A port of our own choice may be taken on the other family; one that was asked
                // for may not.
                Err(_) if spec.port == 0 => {}
                Err(error) => return Err(error),
            }
            Ok(sockets)
        }
        host => {
            let mut addresses: Vec<_> = tokio::net::lookup_host((host, spec.port)).await?.collect();
            addresses.dedup();
            let sockets: io::Result<Vec<_>> =
                addresses.into_iter().map(|address| open_at(address, options)).collect();
            let sockets = sockets?;
            if sockets.is_empty() {
                return Err(io::Error::new(io::ErrorKind::NotFound, "the name has no address"));
            }
            Ok(sockets)
        }
    }
}

fn has_no_ipv6(error: &io::Error) -> bool {
    use rustix::io::Errno;
    [Errno::AFNOSUPPORT, Errno::ADDRNOTAVAIL]
        .iter()
        .any(|errno| error.raw_os_error() == Some(errno.raw_os_error()))
}

fn port_of(socket: &Socket) -> io::Result<u16> {
    Ok(socket.local_addr()?.as_socket().map_or(0, |address| address.port()))
}

fn open_at(address: SocketAddr, options: &NetOptions) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    if address.is_ipv6() {
        socket.set_only_v6(!address.ip().is_unspecified())?;
    }
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    // Inherited by accepted sockets; must be set before listening to shape the TCP window.
    if let Some(bytes) = options.receive_buffer_bytes {
        socket.set_recv_buffer_size(bytes)?;
    }
    if let Some(bytes) = options.send_buffer_bytes {
        socket.set_send_buffer_size(bytes)?;
    }
    socket.bind(&address.into())?;
    Ok(socket)
}

/// Listeners that accept.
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

    /// Says who is served at plain listeners from now on. The connections of others end.
    pub fn set_plain_access(&self, access: PlainAccess) {
        self.0.plain.set(access);
    }

    /// Accepts at further listeners, which listen already.
    pub fn serve(&self, bound: Bound) -> io::Result<()> {
        bound.serve(&self.0)
    }
}

impl Listeners {
    /// What changes them while they run.
    pub fn control(&self) -> ListenerControl {
        ListenerControl(self.shared.clone())
    }

    /// Stops accepting and reading, and waits at most `bound` for answers in flight to leave.
    /// What is still open then is closed.
    pub async fn stop(self, bound: Duration) {
        self.shared.stopping.cancel();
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

async fn accept(socket: TcpListener, entrance: Arc<Entrance>, shared: Arc<ConnectionContext>) {
    let mut pauses = false;
    loop {
        let accepted = tokio::select! {
            biased;
            () = shared.stopping.cancelled() => return,
            accepted = accept_one(&socket, &shared, &mut pauses) => accepted,
        };
        if let Some((stream, peer, slot)) = accepted {
            open(stream, peer, slot, &entrance, &shared);
        }
    }
}

/// Serves the node's owner, for whom no limit of connections holds: the owner has to be able to
/// change these.
async fn accept_owner(
    socket: OwnerSocket,
    info: Arc<ListenerInfo>,
    shared: Arc<ConnectionContext>,
) {
    while let Some(accepted) = shared.stopping.run_until_cancelled(socket.accept()).await {
        match accepted {
            Ok(Some((stream, user))) => {
                let local = socket.dialled();
                let info = connection_info(&shared, &info, SocketAddr::new(local.ip(), 0), local);
                let _ = info.principal.set(Principal::user(format!("uid={user}")));
                let (counted, served) = (Counted::new(shared.clone(), None), shared.clone());
                spawn(counted, shared.aborting.clone(), || connection::run(stream, served, info));
            }
            // A command of another user goes on at the listener itself.
            Ok(None) => {}
            Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
    }
}

/// Accepts the next connection, unless it fails or may not come. `pauses`: the last attempt
/// failed for want of something; that is said once, not at every attempt.
async fn accept_one(
    socket: &TcpListener,
    shared: &ConnectionContext,
    pauses: &mut bool,
) -> Option<(TcpStream, SocketAddr, ConnectionSlot)> {
    match socket.accept().await {
        Ok((stream, peer)) => {
            *pauses = false;
            let slot = shared.quota.admit(peer.ip()).await;
            let now = shared.clock.monotonic();
            let Some(slot) = slot else {
                let problem = "connection refused: max.connections.per.ip is reached";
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
                tracing::warn!(%error, "no connection can be accepted for now");
            }
            tokio::time::sleep(ACCEPT_PAUSE).await;
            None
        }
    }
}

/// Closes a connection that came too `early` for the quota of its address, once that time is over:
/// a client that tries again at once would only be turned away again (KIP-612).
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

/// The client was gone before it was accepted; the listener itself is well.
fn is_of_one_connection(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted)
}

fn open(
    stream: TcpStream,
    peer: SocketAddr,
    slot: ConnectionSlot,
    entrance: &Entrance,
    shared: &Arc<ConnectionContext>,
) {
    let Ok(local) = stream.local_addr() else { return };
    let peer = SocketAddr::new(peer.ip().to_canonical(), peer.port());
    let local = SocketAddr::new(local.ip().to_canonical(), local.port());
    let info = connection_info(shared, &entrance.info, peer, local);
    let Protection { tls, login } = entrance.protection.clone();
    let end = if entrance.protection.is_plain() {
        shared.plain.admit(info.is_same_machine())
    } else {
        Some(shared.aborting.clone())
    };
    let Some(end) = end else {
        let problem = "connection refused: this listener is closed, and users log in with TLS at \
                       another one; gofka listener open opens it again";
        return shared.log_limiter.warn(shared.clock.monotonic(), peer, problem);
    };
    set_up(&stream, info.is_same_machine(), &shared.options);
    let counted = Counted::new(shared.clone(), Some(slot));
    let shared = shared.clone();
    // Each has a task of its own size: one without TLS pays nothing for the other.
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

/// A place among the connections that have not logged in. The log names who gets or keeps none.
fn login_place(shared: &ConnectionContext, info: &ConnectionInfo) -> Option<LoginPlace> {
    let (now, lost) = (shared.clock.monotonic(), shared.stopping.child_token());
    let connection = (info.id, info.peer.ip());
    let place = shared.login_budget.enter(connection, shared.quota.total_max(), now, lost);
    let closed = place.as_ref().map_or(Some(info.peer.ip()), |place| place.taken_from);
    if let Some(address) = closed {
        let problem = "connection closed: too many have not finished their handshake or login; \
                       they may be a quarter of max.connections, and half of that from one address";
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

/// Has a connection be served until it ends, or `end` says that it has to.
fn spawn<F: Future<Output = ()> + Send + 'static>(
    counted: Counted,
    end: CancellationToken,
    serve: impl FnOnce() -> F + Send + 'static,
) {
    let shared = counted.shared.clone();
    shared.tasks.spawn(async move {
        let _counted = counted;
        tokio::select! {
            biased;
            () = serve() => {}
            () = end.cancelled() => {}
        }
    });
}

/// What fails here is a connection that is gone, which its reader finds out.
fn set_up(stream: &TcpStream, is_same_machine: bool, options: &NetOptions) {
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
    _slot: Option<ConnectionSlot>,
}

impl Counted {
    fn new(shared: Arc<ConnectionContext>, slot: Option<ConnectionSlot>) -> Self {
        shared.metrics.connections_accepted.inc();
        shared.metrics.active_connections.inc();
        Self { shared, _slot: slot }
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
