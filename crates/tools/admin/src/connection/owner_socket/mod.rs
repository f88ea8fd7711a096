//! The Unix socket of a local node, on which root and the node's own system user have all
//! permissions without authenticating.
//!
//! The client prefers it to the network. It is not available for Apache Kafka, or for a node on
//! another machine or in another container.

#[cfg(all(target_os = "linux", not(feature = "portable")))]
mod linux;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
mod portable;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};

use tokio::net::UnixStream;

#[cfg(all(target_os = "linux", not(feature = "portable")))]
use linux::beside;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
use portable::beside;

/// Connects to the node at `address`, if it is on this machine and may accept this user.
///
/// A bootstrap server must be a loopback address, or one that a listener is bound to specifically,
/// because only for these the broker addresses are the same as without the socket.
pub fn connect(address: &str, is_bootstrapped: bool) -> Option<UnixStream> {
    address.to_socket_addrs().ok()?.find_map(|dialled| {
        let is_here = || is_bootstrapped && is_local_address(dialled.ip());
        let everywhere = [Ipv6Addr::UNSPECIFIED.into(), Ipv4Addr::UNSPECIFIED.into()];
        let everywhere = everywhere.into_iter().filter(|_| dialled.ip().is_loopback() || is_here());
        let mut hosts = [dialled.ip()].into_iter().chain(everywhere);
        hosts.find_map(|host| beside(SocketAddr::new(host, dialled.port())))
    })
}

/// Whether `address` belongs to this machine.
pub fn is_local_address(address: IpAddr) -> bool {
    // With `ip_nonlocal_bind`, a socket can also be bound to the address of another machine.
    let is_own = || UdpSocket::bind((address, 0)).is_ok() && source_for(address) == Some(address);
    address.is_loopback() || address.is_unspecified() || is_own()
}

/// The address from which this machine would send to `address`. Nothing is sent.
fn source_for(address: IpAddr) -> Option<IpAddr> {
    let any = match address {
        IpAddr::V4(_) => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        IpAddr::V6(_) => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
    };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect((address, 1)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}
