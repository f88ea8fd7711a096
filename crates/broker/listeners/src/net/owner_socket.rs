//! A listener's Unix socket, on which the node's owner has all permissions. The owner is root or
//! the system user that runs the node; the kernel identifies the peer.
//!
//! Bound by `bind.rs`, and served by `listener.rs`. The socket is named after the listener's
//! address, so that a command finds it.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::OwnedFd;

use gofka_node::platform::{NamedListener, is_in_this_container};
use rustix::process::geteuid;
use tokio::net::{TcpStream, UnixListener, UnixStream};

/// The uid that the kernel reports for users that are not mapped in this process's namespace.
const NOBODY: u32 = 65_534;

/// The Unix socket that belongs to one address of a listener.
#[derive(Debug)]
pub(crate) struct OwnerSocket {
    listener: NamedListener,
    beside: SocketAddr,
}

impl OwnerSocket {
    /// Binds the sockets for the listener at `address`. The IPv6 wildcard gets a second one for its
    /// loopback, so that responses contain the address that a command dialled. Needs a runtime.
    pub(crate) fn bind_all(address: SocketAddr) -> io::Result<Vec<Self>> {
        let loopback = SocketAddr::from((Ipv6Addr::LOCALHOST, address.port()));
        let second = (address.ip() == Ipv6Addr::UNSPECIFIED).then_some(loopback);
        [address].into_iter().chain(second).map(Self::bind).collect()
    }

    fn bind(beside: SocketAddr) -> io::Result<Self> {
        Ok(Self { listener: NamedListener::bind(beside)?, beside })
    }

    /// Whether this socket belongs to the listener at `address`.
    pub(crate) fn is_beside(&self, address: SocketAddr) -> bool {
        self.beside == address
    }

    /// The listener's address for local programs. Responses name brokers as they would on a
    /// connection to that address.
    pub(crate) fn dialled(&self) -> SocketAddr {
        let is_everywhere = self.beside.ip().is_unspecified();
        if is_everywhere { (Ipv4Addr::LOCALHOST, self.beside.port()).into() } else { self.beside }
    }

    pub(crate) const fn listener(&self) -> &UnixListener {
        self.listener.socket()
    }
}

/// The next connection and its system user, or `None` if that user is not the owner.
pub(crate) async fn accept(listener: &UnixListener) -> io::Result<Option<(TcpStream, u32)>> {
    let (stream, _) = listener.accept().await?;
    let peer = stream.peer_cred()?;
    let is_owner = [0, geteuid().as_raw()].contains(&peer.uid()) && peer.uid() != NOBODY;
    if !is_owner || !peer.pid().is_some_and(is_in_this_container) {
        return Ok(None);
    }
    Ok(Some((as_socket(stream)?, peer.uid())))
}

/// Connections only read, write and wait, which is the same for every stream socket. The conversion
/// avoids compiling the connection code twice.
fn as_socket(stream: UnixStream) -> io::Result<TcpStream> {
    TcpStream::from_std(OwnedFd::from(stream.into_std()?).into())
}
