//! Connects to a node's abstract Unix socket, and checks who listens there.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net;

use gofka_core::security::socket_name;
use tokio::net::UnixStream;

/// The `LISTEN` state in the kernel's socket tables.
const LISTENS: &str = "0A";

/// Any user can bind an unused socket name. The socket must therefore belong to the current user
/// or, if that is root, to the user that owns the TCP port.
pub(super) fn beside(listener: SocketAddr) -> Option<UnixStream> {
    let name = net::SocketAddr::from_abstract_name(socket_name(listener)).ok()?;
    let stream = net::UnixStream::connect_addr(&name).ok()?;
    stream.set_nonblocking(true).ok()?;
    let stream = UnixStream::from_std(stream).ok()?;
    let (own, theirs) = (rustix::process::geteuid().as_raw(), stream.peer_cred().ok()?.uid());
    let has_port = |table: &str| {
        let table = std::fs::read_to_string(table).unwrap_or_default();
        // A wildcard listener also has a socket for the IPv6 loopback address.
        let everywhere = SocketAddr::from((Ipv6Addr::UNSPECIFIED, listener.port()));
        let everywhere = (listener.ip() == Ipv6Addr::LOCALHOST).then_some(everywhere);
        let mut users =
            [listener].into_iter().chain(everywhere).flat_map(|it| users_at(&table, it));
        users.any(|user| user == theirs)
    };
    let is_node =
        own == theirs || (own == 0 && (has_port("/proc/net/tcp") || has_port("/proc/net/tcp6")));
    is_node.then_some(stream)
}

/// The users that listen on `address`, according to a kernel table (proc_net(5)). The table encodes
/// a host as 32-bit words in native byte order.
fn users_at(table: &str, address: SocketAddr) -> impl Iterator<Item = u32> {
    let host = match address.ip() {
        IpAddr::V4(v4) => v4.octets().to_vec(),
        IpAddr::V6(v6) => v6.octets().to_vec(),
    };
    let words = host.as_chunks().0.iter().map(|word| format!("{:08X}", u32::from_ne_bytes(*word)));
    let address = format!("{}:{:04X}", words.collect::<Vec<_>>().concat(), address.port());
    table.lines().filter_map(move |line| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, local, _, LISTENS, _, _, _, user, ..] if local == address => user.parse().ok(),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_owner_of_a_port_is_found() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let table = std::fs::read_to_string("/proc/net/tcp").unwrap();
        let mut users = users_at(&table, listener.local_addr().unwrap());
        assert!(users.any(|user| user == rustix::process::geteuid().as_raw()), "{table}");
        let beside = ([127, 0, 0, 2], listener.local_addr().unwrap().port());
        assert_eq!(users_at(&table, beside.into()).count(), 0);
    }
}
