//! Finds the other nodes in `peers` and in Kafka's quorum settings, and decides whether this node
//! founds their cluster.

use gofka_core::config::{SettingError, broker_setting};

use super::Role;
use super::listeners::{self, Address};
use super::node_id::NodeName;
use super::problems::Problems;
use super::resolve::{BOOTSTRAP_SERVERS, Resolver, VOTERS};

impl Resolver<'_> {
    /// The internal addresses of the nodes, and whether this node founds the cluster if there is
    /// none yet. Of `controller.quorum.voters`, the first node does.
    pub(super) fn peers(&self, problems: &mut Problems) -> (Vec<Address>, bool) {
        let mut bootstrap =
            self.is_on(broker_setting::BOOTSTRAP) || self.is_only_bootstrap_server(None);
        let mut parsed = Vec::new();
        for peer in self.names(broker_setting::PEERS) {
            parsed.push(("peers", Address::parse(&peer)));
        }
        for server in self.ignored(BOOTSTRAP_SERVERS).into_iter().flatten() {
            parsed.push((BOOTSTRAP_SERVERS, listeners::parse_controller(server)));
        }
        let own_id = self.node(&mut Problems::default());
        for (position, voter) in self.ignored(VOTERS).into_iter().flatten().enumerate() {
            let Some((id, address)) = voter.split_once('@') else {
                parsed.push((VOTERS, Err(format!("\"{voter}\" must have the form ID@HOST:PORT"))));
                continue;
            };
            bootstrap |= position == 0 && NodeName::parse(id).ok() == own_id;
            parsed.push((VOTERS, listeners::parse_controller(address)));
        }
        let mut addresses = Vec::new();
        for (setting, peer) in parsed {
            match peer {
                Ok(peer) if peer.host.is_none() => {
                    let why = format!("the address {peer} must include a host");
                    problems.push(SettingError::prefixed(setting, why));
                }
                Ok(peer) if addresses.contains(&peer) => {}
                Ok(peer) => addresses.push(peer),
                Err(why) => problems.push(SettingError::prefixed(setting, why)),
            }
        }
        (addresses, bootstrap)
    }

    /// Whether `controller.quorum.bootstrap.servers` names only this node, by the host of a
    /// listener or by `host_name`. Of several servers, the first one founds the cluster by itself.
    pub(super) fn is_only_bootstrap_server(&self, host_name: Option<&str>) -> bool {
        let servers: Vec<&str> = self.ignored(BOOTSTRAP_SERVERS).into_iter().flatten().collect();
        let [server] = servers[..] else { return false };
        let Ok(server) = listeners::parse_controller(server) else { return false };
        let role = self.role(Role::Combined);
        if role == Role::Broker || self.0.contains_key(broker_setting::BOOTSTRAP.name()) {
            return false;
        }
        let Some((clients, Some(controller))) = self.listeners(role, &mut Problems::default())
        else {
            return false;
        };
        let advertised = self.text(broker_setting::ADVERTISED_LISTENERS);
        let advertised = listeners::parse_list("", &advertised).unwrap_or_default();
        let mut hosts = vec![host_name, controller.host.as_deref()];
        hosts.extend(clients.iter().chain(&advertised).map(|own| own.address.host.as_deref()));
        controller.port == server.port && hosts.contains(&server.host.as_deref())
    }
}

/// Whether `peer` names the internal listener of the node that is bound to `own`.
pub fn is_same_node(peer: &Address, own: &Address) -> bool {
    let is_loopback = |address: &Address| {
        matches!(address.host.as_deref(), Some("localhost" | "127.0.0.1" | "::1"))
    };
    let same_host =
        peer.host == own.host || (is_loopback(peer) && (is_loopback(own) || own.is_wildcard()));
    peer.port == own.port && same_host
}
