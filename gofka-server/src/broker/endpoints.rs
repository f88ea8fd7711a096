//! The endpoints that this broker advertises to clients.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use gofka_assembly::endpoint_names::{BY_INTERFACE, BY_RULE};
use gofka_config::{Address, Listener, Rule, SecurityProtocol, ServerConfig};
use gofka_core::security::TLS_LISTENER;
use gofka_raft::{Endpoint, outward_address};
use if_addrs::IfAddr;
use ipnet::{IpNet, Ipv6Net};

/// A name that takes longer to look up is not worth holding up the start.
const LOOK_UP: Duration = Duration::from_millis(50);
/// Kept free for documents (RFC 5737 and 3849), so that they are nobody's.
const ELSEWHERE: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
const ELSEWHERE_V6: IpAddr = IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1));

/// For each listener what `advertised.listeners` says, else as it is bound, with the ports that it
/// got. Behind these come addresses for clients of certain networks (`requests/src/addresses.rs`).
pub(super) async fn advertised(config: &ServerConfig, ports: &[u16]) -> Vec<Endpoint> {
    let mut endpoints = Vec::new();
    let mut near = Vec::new();
    for (listener, port) in config.listeners.iter().zip(ports) {
        let given = config.advertised.iter().find(|given| given.name == listener.name);
        let (host, port) = match given {
            Some(Listener { address, .. }) => {
                let host = match address.host.clone().filter(|_| !address.is_wildcard()) {
                    Some(host) => host,
                    None => machine_name().await,
                };
                (host, if address.port == 0 { *port } else { address.port })
            }
            None => (own_host(listener).await, *port),
        };
        let security_protocol = listener.protocol as i16;
        let endpoint = Endpoint { listener: listener.name.clone(), host, port, security_protocol };
        if config.is_reached_as_dialled(&listener.name) {
            near.extend(in_each_network(&endpoint));
        }
        endpoints.push(endpoint);
    }
    endpoints.extend(near);
    endpoints.extend(config.rules.iter().map(|Rule { network, listener }| {
        let own = config.listeners.iter().find(|own| own.name == listener.name);
        Endpoint {
            listener: format!("{}{BY_RULE}{network}", listener.name),
            host: listener.address.host.clone().unwrap_or_default(),
            port: listener.address.port,
            security_protocol: own.map_or(0, |own| own.protocol as i16),
        }
    }));
    endpoints
}

/// The same for the listener of `tls_listener.rs`, which has got `port`.
pub(super) async fn of_tls_listener(config: &ServerConfig, port: u16) -> Vec<Endpoint> {
    let own = &config.tls_listener;
    let told = own.advertised.as_ref().unwrap_or(&own.port.address);
    let host = match &told.host {
        Some(host) if !told.is_wildcard() => host.clone(),
        // Settings with it are copied to other machines, which may not know this one's name.
        _ => match way_out(ELSEWHERE).or_else(first_address) {
            Some(ip) => ip.to_string(),
            None => machine_name().await,
        },
    };
    let port = own.advertised.as_ref().map(|told| told.port).filter(|it| *it != 0).unwrap_or(port);
    let (listener, security_protocol) = (TLS_LISTENER.to_owned(), SecurityProtocol::SaslSsl as i16);
    let mut endpoints = vec![Endpoint { listener, host, port, security_protocol }];
    if config.is_reached_as_dialled(TLS_LISTENER) {
        endpoints.extend(in_each_network(&endpoints[0]));
    }
    endpoints
}

/// Its host and port.
pub(super) fn address(endpoint: &Endpoint) -> Address {
    Address { host: Some(endpoint.host.clone()), port: endpoint.port }
}

/// `general` by this machine's address in each of its networks.
fn in_each_network(general: &Endpoint) -> Vec<Endpoint> {
    let there = |(network, ip): (IpNet, IpAddr)| Endpoint {
        listener: format!("{}{BY_INTERFACE}{network}", general.listener),
        host: ip.to_string(),
        ..general.clone()
    };
    interfaces(&general.host).into_iter().map(there).collect()
}

/// What a new user can try first. Where no listener is plain that needs more than a line.
pub(super) fn first_command(endpoints: &[Endpoint]) -> String {
    let is_plain = |it: &&Endpoint| it.security_protocol == SecurityProtocol::Plaintext as i16;
    let Some(address) = endpoints.iter().find(is_plain).map(address) else {
        return "see docs/guides/security.md for how to connect a client".to_owned();
    };
    format!("try: echo hello | gofka produce greetings -b {address}")
}

/// An address as a client on this machine writes it.
pub(super) fn reachable(address: SocketAddr) -> String {
    match address.ip() {
        ip if ip.is_unspecified() => format!("localhost:{}", address.port()),
        _ => address.to_string(),
    }
}

/// The networks of this machine, and its address in each: that of `host`, where it has several.
/// Who comes from elsewhere by IPv6 may reach nothing but IPv6.
fn interfaces(host: &str) -> Vec<(IpNet, IpAddr)> {
    let mut found: Vec<(IpNet, IpAddr)> = Vec::new();
    for interface in if_addrs::get_if_addrs().unwrap_or_default() {
        let ip = interface.ip();
        let netmask = match &interface.addr {
            IfAddr::V4(v4) => v4.netmask.into(),
            IfAddr::V6(v6) => v6.netmask.into(),
        };
        let is_link_local = matches!(ip, IpAddr::V6(v6) if v6.is_unicast_link_local());
        if interface.is_loopback() || is_link_local {
            continue;
        }
        let Ok(network) = IpNet::with_netmask(ip, netmask) else { continue };
        let network = network.trunc();
        match found.iter_mut().find(|(known, _)| *known == network) {
            Some((_, known)) if ip.to_string() == host => *known = ip,
            Some(_) => {}
            None => found.push((network, ip)),
        }
    }
    found.extend(way_out(ELSEWHERE_V6).map(|ip| (Ipv6Net::default().into(), ip)));
    found
}

/// That of the first interface which other machines may reach.
fn first_address() -> Option<IpAddr> {
    interfaces("").first().map(|(_, ip)| *ip)
}

async fn own_host(listener: &Listener) -> String {
    match &listener.address.host {
        Some(host) if !listener.address.is_wildcard() => host.clone(),
        // Certificates hold names.
        _ if listener.protocol.has_tls() => machine_name().await,
        _ => outward_host().await,
    }
}

/// What other machines most likely reach this one by.
async fn outward_host() -> String {
    match way_out(ELSEWHERE) {
        Some(ip) => ip.to_string(),
        None => machine_name().await,
    }
}

/// The machine's name where it can be looked up.
async fn machine_name() -> String {
    let uname = rustix::system::uname();
    if let Ok(name) = uname.nodename().to_str()
        && !name.is_empty()
        && let Ok(Ok(mut found)) =
            tokio::time::timeout(LOOK_UP, tokio::net::lookup_host((name, 0))).await
        && found.next().is_some()
    {
        return name.to_owned();
    }
    "localhost".to_owned()
}

/// The address on the way out of this machine to `elsewhere`.
fn way_out(elsewhere: IpAddr) -> Option<IpAddr> {
    const DISCARD: u16 = 9;
    outward_address(SocketAddr::new(elsewhere, DISCARD)).filter(|ip| !ip.is_loopback())
}
