//! Addresses at which other machines reach the members on this machine.
//!
//! Members of one machine find each other over loopback. A node of another machine would look for
//! them there on its own machine. So `members.rs` asks here before it admits a node, and
//! `announce.rs` when a node starts. A member that is bound to every address is registered with the
//! address that routes to the others.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

use openraft::ChangeMembers;
use tokio::net::lookup_host;

use super::voters::Voters;
use crate::network::messages::NotAdmitted;
use crate::node::Node;
use crate::raft::{Member, raft_id};

/// Records the members of this machine with an address at which a node at `newcomer` reaches them.
pub(crate) async fn show_members_to(
    newcomer: &str,
    node: &Node,
    voters: &Voters,
) -> Result<(), NotAdmitted> {
    let mut hidden = node.members();
    hidden.retain(|_, member| is_loopback(&member.address));
    if hidden.is_empty() {
        return Ok(());
    }
    let Some(host) = own_host_towards(newcomer).await else { return Ok(()) };
    let mut shown = BTreeMap::new();
    for (id, member) in hidden {
        let port = member.address.rsplit(':').next().unwrap_or_default();
        let reachable = Member { address: address_of(host, port), ..member.clone() };
        if node.is_alive(id, &reachable).await {
            tracing::info!(
                node = id.0,
                address = %reachable.address,
                "found an address at which other machines can reach a node"
            );
            shown.insert(raft_id(id), reachable);
        } else if node.is_alive(id, &member).await {
            let text = format!(
                "node {id} has the address {}, which other machines cannot reach. Restart that \
                 node with a --raft.addr that they can reach",
                member.address
            );
            return Err(NotAdmitted::NotYet(text));
        }
    }
    if shown.is_empty() {
        return Ok(());
    }
    voters.change(ChangeMembers::SetNodes(shown)).await
}

/// The host at which other members find a node that calls from `caller`. A node that calls over
/// loopback is on this machine.
pub(crate) async fn host_of_newcomer(caller: IpAddr, node: &Node) -> IpAddr {
    if !caller.to_canonical().is_loopback() {
        return caller;
    }
    own_host_for_others(node).await.unwrap_or(caller)
}

/// Whether `address` is reachable from this machine alone, and there are members on other machines.
pub(crate) async fn is_hidden_at(address: &str, node: &Node) -> bool {
    is_loopback(address) && own_host_for_others(node).await.is_some()
}

/// This machine's address on the way to a member on another machine.
async fn own_host_for_others(node: &Node) -> Option<IpAddr> {
    for member in node.members().values().filter(|member| !is_loopback(&member.address)) {
        if let Some(host) = own_host_towards(&member.address).await {
            return Some(host);
        }
    }
    None
}

/// A host and a port as one text.
pub(crate) fn address_of(host: IpAddr, port: &str) -> String {
    match host.to_canonical() {
        IpAddr::V6(v6) => format!("[{v6}]:{port}"),
        IpAddr::V4(v4) => format!("{v4}:{port}"),
    }
}

/// Whether at most this machine reaches `address`. Nothing listens on port 0.
pub(crate) fn is_near(address: &str) -> bool {
    is_loopback(address) || address.ends_with(":0")
}

fn is_loopback(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let ip = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host == "localhost" || ip.is_ok_and(|ip| ip.to_canonical().is_loopback())
}

/// This machine's address on the way to `other`. `None` where `other` is on this machine, or no way
/// to it can be found.
async fn own_host_towards(other: &str) -> Option<IpAddr> {
    let other = lookup_host(other).await.ok()?.next()?;
    outward_address(other).filter(|own| *own != other.ip() && !own.is_loopback())
}

/// The address that packets to `other` would leave from. No packet is sent: connecting a UDP socket
/// only picks a route.
pub fn outward_address(other: SocketAddr) -> Option<IpAddr> {
    let any: IpAddr = match other {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect(other).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn another_loopback_address_is_not_another_machine() {
        assert_eq!(own_host_towards("127.0.0.3:9093").await, None);
    }

    #[test]
    fn loopback_has_several_spellings() {
        for (address, expected) in [
            ("127.0.0.1:19093", true),
            ("127.8.0.1:19093", true),
            ("[::1]:19093", true),
            ("[::ffff:127.0.0.1]:19093", true),
            ("localhost:19093", true),
            ("192.0.2.1:19093", false),
            ("[2001:db8::1]:19093", false),
            ("node-1:19093", false),
            (":19093", false),
            ("", false),
        ] {
            assert_eq!(is_loopback(address), expected, "{address}");
        }
    }

    #[tokio::test]
    async fn a_machine_is_not_outside_of_itself() {
        assert_eq!(own_host_towards("127.0.0.1:19093").await, None);
        assert_eq!(own_host_towards("[::1]:19093").await, None);
    }
}
