//! Asks the guard of each route whom it admits without credentials, for `gofka doctor`.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use axum::http::{HeaderMap, HeaderValue, header};
use gofka_core::security::{Reach, RouteAccess};

use super::{Pages, Peer, Port};

/// Reserved for examples (RFC 5737), so no ACL is likely to name it.
const OTHER_MACHINE: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

const PROXY_SKIPS_LOGIN: &str = "rest.access=users admits programs on this machine without \
    credentials. The clients of a proxy on this machine can count as such programs. To require a \
    login, set rest.access=login, and behind a proxy also console.access=login, \
    registry.access=login and metrics.access=login";

const OTHER_ROUTES_ARE_OPEN: &str = "rest.access=login does not cover the console and the schema \
    registry. At least one of them admits programs on this machine without credentials, such as a \
    proxy with all its clients. Set console.access=login and registry.access=login too";

const CONSOLE: &str = "the console";
const REGISTRY: &str = "the schema registry";

impl Pages {
    /// The routes of `port`, which is bound to `address`.
    pub(crate) fn anonymous_access(&self, port: Port, address: SocketAddr) -> Vec<RouteAccess> {
        // Any client can send this header.
        let mut headers = HeaderMap::new();
        headers.insert(header::HOST, HeaderValue::from_static("localhost"));

        let mut routes = Vec::new();
        let mut add = |route: &str, admits: &dyn Fn(Peer) -> bool| {
            let admits = |is_same_machine| admits(client(address, is_same_machine));
            let reach = Reach::of_port(address.ip().is_loopback(), admits);
            routes.push(RouteAccess { address: address.to_string(), route: route.into(), reach });
        };

        let is_pages = matches!(port, Port::Pages);
        if is_pages {
            add("the health status", &|_| true);
            add("metrics", &|peer| self.guard.trusts(peer, &headers));
            #[cfg(feature = "commands")]
            if let Some(console) = &self.console {
                add(CONSOLE, &|peer| console.is_open_to(self, peer, &headers));
            }
            if let Some(rest) = &self.rest {
                add("the REST API", &|peer| rest.guard.admits_anonymous(peer));
            }
        }
        if let Some(registry) = &self.registry
            && (self.has_registry_path || !is_pages)
        {
            add(REGISTRY, &|peer| registry.admits_anonymous(peer));
        }
        routes
    }

    /// A warning if a proxy in front of `address` would let its clients skip the login.
    pub(crate) fn proxy_warning(&self, address: SocketAddr) -> Option<&'static str> {
        let guard = &self.rest.as_ref()?.guard;
        if guard.can_skip_login(client(address, true)) {
            return Some(PROXY_SKIPS_LOGIN);
        }

        let has_open_data = self.anonymous_access(Port::Pages, address).iter().any(|route| {
            route.reach != Reach::Nowhere && [CONSOLE, REGISTRY].contains(&route.route.as_str())
        });
        (guard.requires_login() && has_open_data).then_some(OTHER_ROUTES_ARE_OPEN)
    }
}

/// A client of the port at `address`.
fn client(address: SocketAddr, is_same_machine: bool) -> Peer {
    let source = if is_same_machine { Ipv4Addr::LOCALHOST.into() } else { OTHER_MACHINE };
    let local = if address.ip().is_unspecified() { source } else { address.ip() };

    Peer { address: SocketAddr::new(source, 0), local, is_same_machine, has_tls: false }
}
