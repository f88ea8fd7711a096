//! Listening sockets, bound before startup changes anything. Until the broker is ready, clients of
//! a single node wait in the backlog; clients of a cluster are refused and try another broker.
//!
//! Created by `broker/`; `listener.rs` accepts connections on them.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use gofka_auth::sasl::LoginRules;
use gofka_core::security::TLS_LISTENER;
use gofka_core::user_messages::plain;
use gofka_node::log;
use gofka_requests::ListenerInfo;
use gofka_tls::listener::TlsConfig;
use socket2::{Domain, Protocol, Socket, Type};

use super::options::NetOptions;
use super::owner_socket::OwnerSocket;

/// What a listener requires of clients before it serves their requests.
#[derive(Clone, Debug, Default)]
pub struct Protection {
    /// If set, clients must use TLS.
    pub tls: Option<TlsConfig>,
    /// If set, clients must authenticate with SASL.
    pub login: Option<Arc<LoginRules>>,
}

impl Protection {
    pub const fn is_plain(&self) -> bool {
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
    /// The port; 0 selects a free one.
    pub port: u16,
    /// What the listener requires of its clients.
    pub protection: Protection,
}

/// An address could not be bound.
#[derive(Debug, thiserror::Error)]
#[error("listener {listener} cannot listen on {address}: {why}", why = self.why())]
pub struct BindError {
    /// The listener's name.
    pub listener: String,
    /// The address as configured.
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
                "the address is already in use. Stop the process that uses it, or choose another \
                 address with {setting}"
            );
        }
        plain(&self.source)
    }
}

/// What all connections of a listener share.
pub(crate) struct ListenerContext {
    pub(crate) info: Arc<ListenerInfo>,
    pub(crate) protection: Protection,
}

pub(crate) struct BoundListener {
    pub(crate) context: Arc<ListenerContext>,
    pub(crate) sockets: Vec<Socket>,
    /// The owner's Unix sockets for these addresses, bound when listening starts.
    pub(crate) owner_sockets: Vec<OwnerSocket>,
    port: u16,
}

impl BoundListener {
    fn addresses(&self) -> Vec<SocketAddr> {
        let of = |socket: &Socket| socket.local_addr().ok()?.as_socket();
        self.sockets.iter().filter_map(of).collect()
    }
}

/// Listeners whose ports are bound.
pub struct Bound(pub(crate) Vec<BoundListener>);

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
            if spec.host.parse() == Ok(Ipv4Addr::UNSPECIFIED) {
                log::info!(
                    "listener {name} on 0.0.0.0 accepts only IPv4 clients, unlike Kafka's. To \
                     accept IPv6 clients too, remove its host, which leaves the address :{port}",
                    name = spec.info.name
                );
            }

            let info = Arc::new(spec.info.clone());
            let context = Arc::new(ListenerContext { info, protection: spec.protection.clone() });
            bound.push(BoundListener { context, sockets, owner_sockets: Vec::new(), port });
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

    /// Starts listening. Clients wait in the backlog until the listeners are started.
    pub fn listen(&mut self, options: &NetOptions) -> Result<(), BindError> {
        let backlog = i32::try_from(options.backlog).unwrap_or(i32::MAX);
        let has_plain = self.0.iter().any(|listener| listener.context.protection.is_plain());
        for listener in &mut self.0 {
            // With a plaintext listener, the owner is an ordinary client on the other listeners.
            let ListenerContext { info, protection } = &*listener.context;
            let is_for_owner = protection.is_plain() || (!has_plain && info.name != TLS_LISTENER);
            for (socket, address) in listener.sockets.iter().zip(listener.addresses()) {
                // Bound first, so that a command that finds the port also finds the owner socket.
                let is_there = listener.owner_sockets.iter().any(|it| it.is_beside(address));
                let owner =
                    (is_for_owner && !is_there).then(|| OwnerSocket::bind_all(address)).transpose();
                socket.listen(backlog).map_err(|source| BindError {
                    listener: listener.context.info.name.clone(),
                    address: address.to_string(),
                    source,
                })?;
                match owner {
                    Ok(owner) => listener.owner_sockets.extend(owner.into_iter().flatten()),
                    Err(error) => log::warn!(
                        "commands on this machine must authenticate at {address}, because the Unix \
                         socket for that listener cannot be created: {}",
                        plain(&error)
                    ),
                }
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
                // An automatically chosen port may be in use on IPv6. For a configured port, that
                // is an error.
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
                return Err(io::Error::new(
                    io::ErrorKind::NotFound,
                    "the host name does not resolve to any address",
                ));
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
