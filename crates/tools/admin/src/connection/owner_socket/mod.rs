//! The Unix socket of a local node, on which root and the node's own system user have all
//! permissions without authenticating.
//!
//! The client prefers it to the network. It is not available for Apache Kafka, or for a node on
//! another machine or in another container.

#[cfg(all(target_os = "linux", not(feature = "portable")))]
mod linux;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
mod portable;

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};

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
        let is_here = || is_bootstrapped && UdpSocket::bind((dialled.ip(), 0)).is_ok();
        let everywhere = [Ipv6Addr::UNSPECIFIED.into(), Ipv4Addr::UNSPECIFIED.into()];
        let everywhere = everywhere.into_iter().filter(|_| dialled.ip().is_loopback() || is_here());
        let mut hosts = [dialled.ip()].into_iter().chain(everywhere);
        hosts.find_map(|host| beside(SocketAddr::new(host, dialled.port())))
    })
}
