//! Reports who can use the HTTP ports and the internal port without credentials.

use std::net::SocketAddr;

use gofka_assembly::{InternalPort, OtherPorts};
use gofka_config::Address;
use gofka_core::security::{Reach, RouteAccess};
use gofka_node::security::trust::keyring::Keyring;
use gofka_raft::image::trust::Encryption;

use crate::http::{Pages, Port};

pub(super) struct SidePorts {
    pages: Pages,
    http: Vec<(Port, SocketAddr)>,
    internal: Address,
    keyring: Keyring,
    lacks_secret: bool,
}

impl SidePorts {
    pub(super) fn new(pages: Pages, http: Vec<(Port, SocketAddr)>, port: &InternalPort) -> Self {
        Self {
            pages,
            http,
            internal: port.address.clone(),
            keyring: port.served.keyring.clone(),
            lacks_secret: port.calls.secret().admits_all(),
        }
    }
}

impl OtherPorts for SidePorts {
    fn routes(&self) -> Vec<RouteAccess> {
        let mut routes = Vec::new();
        for (port, address) in &self.http {
            routes.extend(self.pages.anonymous_access(*port, *address));
        }

        let is_open = self.lacks_secret && self.keyring.encryption() != Encryption::Required;
        routes.push(RouteAccess {
            address: self.internal.to_string(),
            route: "requests between nodes".to_owned(),
            reach: Reach::of_port(self.internal.is_loopback(), |_| is_open),
        });
        routes
    }

    fn warnings(&self) -> Vec<String> {
        let pages = self.http.iter().filter(|(port, _)| matches!(port, Port::Pages));
        let warnings = pages.filter_map(|(_, address)| self.pages.proxy_warning(*address));
        warnings.map(str::to_owned).collect()
    }
}
