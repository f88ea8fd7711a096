//! The address that is advertised to a client for each broker in a response.
//!
//! A broker registers one address for each listener, and more under special names
//! (`broker/endpoints.rs`): `NAME@NETWORK` for clients from that network according to
//! `advertised.rules`, and `NAME~NETWORK` for its address in each network that it is in
//! ([ADR 12](../../../../docs/design/adr/0012-clients-hear-an-address-that-they-reach.md)). Every
//! broker must advertise the same addresses to a client, or the client would keep reconnecting.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use gofka_assembly::endpoint_names::{BY_INTERFACE, BY_RULE};
use gofka_config::{Address, SecurityProtocol};
use gofka_core::ids::NodeId;
use gofka_core::security::PlainAccess;
use gofka_core::tagged_fields::CONSOLE;
use gofka_raft::{BrokerImage, Endpoint, MetadataImage};
use ipnet::IpNet;

use crate::{ListenerKind, RequestContext};

/// Host and port of a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerAddress {
    pub host: String,
    pub port: u16,
}

/// The broker addresses to advertise to one client.
#[derive(Debug)]
pub struct AdvertisedAddresses<'a> {
    listener: &'a str,
    client: IpAddr,
    /// The address that the client connected to, if all brokers are on that machine.
    dialled: Option<IpAddr>,
    /// The endpoint name for a network that contains all brokers and the client.
    shared: Option<&'a str>,
    /// This broker's address for a local client that must keep using it, such as the console.
    own: Option<(NodeId, SocketAddr)>,
}

impl<'a> AdvertisedAddresses<'a> {
    /// The addresses for the sender of this request.
    pub fn of(context: &'a RequestContext, image: &'a MetadataImage) -> Self {
        let listener = &context.listener().name;
        let client = context.peer().ip().to_canonical();
        let ip = context.local().ip().to_canonical();
        let is_plain = context.broker.config.is_reached_as_dialled(listener);
        let dialled = Some(ip).filter(|ip| is_plain && has_one_meaning(*ip));
        let node = context.broker.node;
        let is_here = context.peer().ip() == context.local().ip();
        let mut addresses = Self::find(image, node, listener, client, dialled);
        if (is_here && context.client_id() == CONSOLE) || addresses.would_refuse(context, image) {
            addresses.own = Some((node, context.local()));
        }
        addresses
    }

    /// Whether this broker would send a local client to an address at which it refuses that client.
    /// After `gofka listener close`, a PLAINTEXT listener serves only connections to loopback.
    fn would_refuse(&self, context: &RequestContext, image: &MetadataImage) -> bool {
        if image.trust.policy.plain != PlainAccess::Local
            || context.listener().kind != ListenerKind::Client
            || !context.connection.is_same_machine()
        {
            return false;
        }
        let Some(broker) = image.brokers.get(&context.broker.node) else { return false };
        let protocol = named(broker, self.listener).map(|endpoint| endpoint.security_protocol);
        let host = self.to(broker).map(|address| address.host);
        protocol == Some(SecurityProtocol::Plaintext as i16)
            && !Address { host, port: 0 }.is_loopback()
    }

    /// The addresses for `client`, which is connected to `node`. `dialled` is the address that it
    /// connected to, if that address may be advertised.
    fn find(
        image: &'a MetadataImage,
        node: NodeId,
        listener: &'a str,
        client: IpAddr,
        dialled: Option<IpAddr>,
    ) -> Self {
        let brokers = Brokers { image, listener };
        let dialled = dialled.filter(|_| brokers.are_on_one_machine(node));
        let shared = if dialled.is_some() { None } else { brokers.shared_network(node, client) };
        Self { listener, client, dialled, shared, own: None }
    }

    /// The addresses to display to people, who may use them on another machine.
    pub fn for_people(self) -> Self {
        Self { own: None, ..self }
    }

    /// The address of `broker`, or `None` if it does not have the listener.
    pub fn to(&self, broker: &BrokerImage) -> Option<BrokerAddress> {
        let own = named(broker, self.listener)?;
        if let Some((_, address)) = self.own.filter(|(node, _)| *node == broker.id) {
            let host = address.ip().to_canonical().to_string();
            return Some(BrokerAddress { host, port: address.port() });
        }
        let rules = networks(broker, self.listener, BY_RULE);
        let rules = rules.filter(|(network, _)| network.contains(&self.client));
        if let Some((_, endpoint)) = rules.max_by_key(|(network, _)| network.prefix_len()) {
            return Some(BrokerAddress { host: endpoint.host.clone(), port: endpoint.port });
        }
        if let Some(ip) = self.dialled {
            return Some(BrokerAddress { host: ip.to_string(), port: own.port });
        }
        let shared = self.shared.and_then(|name| named(broker, name));
        let Endpoint { host, port, .. } = shared.unwrap_or(own);
        Some(BrokerAddress { host: host.clone(), port: *port })
    }
}

/// A link-local address (`fe80::1`) is ambiguous without the interface name.
fn has_one_meaning(ip: IpAddr) -> bool {
    !matches!(ip, IpAddr::V6(v6) if v6.is_unicast_link_local())
}

/// The default endpoint of each listener of `broker`: the one that is not specific to a network.
pub fn general(broker: &BrokerImage) -> impl Iterator<Item = &Endpoint> {
    broker.endpoints.iter().filter(|endpoint| !endpoint.listener.contains([BY_RULE, BY_INTERFACE]))
}

fn named<'a>(broker: &'a BrokerImage, name: &str) -> Option<&'a Endpoint> {
    broker.endpoints.iter().find(|endpoint| endpoint.listener == name)
}

/// The endpoints that `broker` has for certain networks.
fn networks<'a>(
    broker: &'a BrokerImage,
    listener: &str,
    mark: char,
) -> impl Iterator<Item = (IpNet, &'a Endpoint)> {
    broker.endpoints.iter().filter_map(move |endpoint| {
        let network = endpoint.listener.strip_prefix(listener)?.strip_prefix(mark)?;
        Some((network.parse().ok()?, endpoint))
    })
}

/// All brokers, as seen by clients of one listener.
#[derive(Clone, Copy)]
struct Brokers<'a> {
    image: &'a MetadataImage,
    listener: &'a str,
}

impl<'a> Brokers<'a> {
    /// The brokers that have the listener.
    fn all(self) -> impl Iterator<Item = (&'a BrokerImage, &'a Endpoint)> {
        let brokers = self.image.brokers.values();
        brokers.filter_map(move |broker| Some((&**broker, named(broker, self.listener)?)))
    }

    /// Whether all brokers listen on every address of the machine of `node`, each on its own port.
    fn are_on_one_machine(self, node: NodeId) -> bool {
        let mut hosts = BTreeSet::new();
        let mut ports = BTreeSet::new();
        self.all().all(|(broker, own)| {
            hosts.insert(&own.host);
            let takes_all = || networks(broker, self.listener, BY_INTERFACE).next().is_some();
            hosts.len() == 1 && ports.insert(own.port) && (broker.id == node || takes_all())
        })
    }

    /// The endpoint name for the smallest network that contains the client and every broker. Each
    /// machine needs a distinct address in it: a container bridge has the same one on every
    /// machine.
    fn shared_network(self, node: NodeId, client: IpAddr) -> Option<&'a str> {
        let here = self.image.brokers.get(&node)?;
        // Machines behind NAT may all report the same address.
        let mut own = BTreeSet::new();
        let is_ambiguous = !self.all().all(|(_, it)| own.insert((&it.host, it.port)));
        // Brokers with the same addresses in all networks are on one machine.
        let machine = |broker| {
            let all = networks(broker, self.listener, BY_INTERFACE);
            all.map(|(network, endpoint)| (network, &endpoint.host))
        };
        let is_shared = |name: &str| {
            let mut at = BTreeMap::new();
            self.all().all(|(broker, _)| {
                let Some(Endpoint { host, .. }) = named(broker, name) else { return false };
                at.insert(host, broker).is_none_or(|other| machine(other).eq(machine(broker)))
            })
        };
        let found = networks(here, self.listener, BY_INTERFACE)
            .map(|(network, endpoint)| {
                ((network.contains(&client), network.prefix_len()), &*endpoint.listener)
            })
            .filter(|((has_client, _), name)| (*has_client || is_ambiguous) && is_shared(name));
        found.max_by_key(|(nearness, _)| *nearness).map(|(_, name)| name)
    }
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::Uuid;

    use super::*;

    /// Brokers 0, 1, ... with these endpoints: a name, a host and a port.
    fn image(brokers: &[&[(&str, &str, u16)]]) -> MetadataImage {
        let brokers = brokers.iter().enumerate().map(|(id, endpoints)| {
            let endpoints = endpoints.iter().map(|(listener, host, port)| Endpoint {
                listener: (*listener).to_owned(),
                host: (*host).to_owned(),
                port: *port,
                security_protocol: 0,
            });
            let broker = BrokerImage {
                id: NodeId(id as i32),
                epoch: 1,
                incarnation: Uuid::nil(),
                endpoints: endpoints.collect(),
                rack: None,
                features: BTreeMap::new(),
                log_dirs: Vec::new(),
                fenced: false,
                in_controlled_shutdown: false,
            };
            (broker.id, broker.into())
        });
        let brokers: BTreeMap<_, _> = brokers.collect();
        MetadataImage { brokers: brokers.into(), ..MetadataImage::default() }
    }

    /// What broker 0 advertises to `client`. `dialled` is as for `AdvertisedAddresses::find`.
    fn told(image: &MetadataImage, client: &str, dialled: Option<&str>) -> Vec<String> {
        let dialled = dialled.map(|ip| ip.parse().unwrap());
        let advertised =
            AdvertisedAddresses::find(image, NodeId(0), "A", client.parse().unwrap(), dialled);
        let addresses = image.brokers.values().map(|broker| advertised.to(broker).unwrap());
        addresses.map(|address| format!("{} {}", address.host, address.port)).collect()
    }

    #[test]
    fn a_network_counts_where_each_broker_has_an_address_of_its_own() {
        let image = image(&[
            &[
                ("A", "192.0.2.1", 9092),
                ("A~10.0.0.0/8", "10.0.0.1", 9092),
                ("A~10.1.0.0/16", "10.1.0.1", 9092),
                ("A~172.17.0.0/16", "172.17.0.1", 9092),
                ("A~192.168.0.0/16", "192.168.0.1", 9092),
                ("A~::/0", "2001:db8::1", 9092),
            ],
            &[
                ("A", "192.0.2.2", 9092),
                ("A~10.0.0.0/8", "10.0.0.2", 9092),
                ("A~10.1.0.0/16", "10.1.0.2", 9092),
                ("A~172.17.0.0/16", "172.17.0.1", 9093),
                ("A~::/0", "2001:db8::2", 9092),
                ("A@10.1.9.0/24", "proxy", 1),
            ],
        ]);
        for (client, expected) in [
            ("10.1.2.3", ["10.1.0.1 9092", "10.1.0.2 9092"]),
            ("10.2.2.3", ["10.0.0.1 9092", "10.0.0.2 9092"]),
            ("10.1.9.3", ["10.1.0.1 9092", "proxy 1"]),
            // A network with the same address on each machine, or that only one machine is in.
            ("172.17.0.9", ["192.0.2.1 9092", "192.0.2.2 9092"]),
            ("192.168.0.9", ["192.0.2.1 9092", "192.0.2.2 9092"]),
            ("127.0.0.1", ["192.0.2.1 9092", "192.0.2.2 9092"]),
            ("2001:db8:1::1", ["2001:db8::1 9092", "2001:db8::2 9092"]),
        ] {
            assert_eq!(told(&image, client, Some("127.0.0.1")), expected, "{client}");
        }
    }

    #[test]
    fn brokers_of_one_machine_are_where_the_client_dialled() {
        let all = |host, port| [("A", host, port), ("A~10.0.0.0/8", host, port)];
        let one_machine = image(&[&all("10.0.0.1", 9092), &all("10.0.0.1", 9093)]);
        for ip in ["127.0.0.1", "10.0.0.1", "::1"] {
            let expected = [format!("{ip} 9092"), format!("{ip} 9093")];
            assert_eq!(told(&one_machine, ip, Some(ip)), expected);
        }
        let registered = ["10.0.0.1 9092", "10.0.0.1 9093"];
        assert_eq!(told(&one_machine, "127.0.0.1", None), registered);
        // The second broker listens on this address only.
        let other = image(&[&all("10.0.0.1", 9092), &[("A", "10.0.0.1", 9093)]]);
        assert_eq!(told(&other, "127.0.0.1", Some("127.0.0.1")), registered);
    }

    #[test]
    fn brokers_may_share_a_machine_beside_another_one() {
        let on = |machine, port| {
            [
                ("A", "name", port),
                ("A~10.0.0.0/8", if machine == 0 { "10.0.0.1" } else { "10.0.0.2" }, port),
                ("A~172.17.0.0/16", "172.17.0.1", port),
            ]
        };
        let image = image(&[&on(0, 9092), &on(0, 9093), &on(1, 9092)]);
        let expected = ["10.0.0.1 9092", "10.0.0.1 9093", "10.0.0.2 9092"];
        for client in ["10.0.0.9", "172.17.0.9"] {
            assert_eq!(told(&image, client, Some("10.0.0.1")), expected, "{client}");
        }
    }

    #[test]
    fn an_address_that_two_machines_have_is_told_to_nobody() {
        let behind = |last| [("A", "10.0.2.15", 9092), ("A~192.168.0.0/16", last, 9092)];
        let image = image(&[&behind("192.168.0.1"), &behind("192.168.0.2")]);
        let expected = ["192.168.0.1 9092", "192.168.0.2 9092"];
        assert_eq!(told(&image, "127.0.0.1", Some("127.0.0.1")), expected);
    }
}
