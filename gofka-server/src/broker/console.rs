//! The web console of `gofka-client`, a client of this node like any other.
//!
//! Called by `broker/start.rs`, where the feature `commands` brings it in.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use gofka_client::console::{Access, Console};
use gofka_core::security::PlainAccess;

use super::Broker;
use super::endpoints::reachable;
use crate::config::{SecurityProtocol, ServerConfig};
use crate::http::Pages;

/// The same pages with the console, for whom `console.access` lets in. It asks the broker at the
/// first address of a plain listener; `addresses` has those of each.
pub(super) fn add(
    pages: Pages,
    config: &ServerConfig,
    addresses: &[Vec<SocketAddr>],
    broker: Arc<OnceLock<Arc<Broker>>>,
) -> Pages {
    let setting = config.text("console.access");
    let access = match setting.as_str() {
        "local" => Access::Local,
        "localhost" => Access::Localhost,
        "all" => Access::All,
        _ => return pages,
    };
    let mut listeners = config.listeners.iter().zip(addresses);
    let plain = listeners.find(|(it, _)| it.protocol == SecurityProtocol::Plaintext);
    let Some(first) = plain.and_then(|(_, addresses)| addresses.first()) else {
        tracing::warn!("no web console: it needs a listener with PLAINTEXT, and there is none");
        return pages;
    };
    let has_rules = !config.logins.is_empty() || config.authorizer.is_some();
    if access != Access::Local && has_rules {
        tracing::warn!(
            "console.access = {setting}: browsers on other machines may get to the web console, \
             which asks for no password and shows all that User:ANONYMOUS may see"
        );
    }
    let has_users = move || {
        // A request that comes during the start is answered after it.
        let Some(image) = broker.get().map(|broker| broker.controller.image()) else {
            return true;
        };
        image.trust.policy.has_tls_listener || image.trust.policy.plain != PlainAccess::Open
    };
    let console = Console::new(&reachable(*first), access).local_while(has_users);
    let router = console.clone().router();
    pages.with_console(router, move |peer, headers| console.welcomes(peer, headers))
}
