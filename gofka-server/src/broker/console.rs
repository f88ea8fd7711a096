//! Connects the web console to this node as an ordinary client: to a plaintext listener, or with
//! the password of the authenticated user. The console has no permissions of its own.
//!
//! Called by `broker/start.rs`, in builds with the feature `commands`.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use gofka_assembly::Broker;
use gofka_auth::principal::Principal;
use gofka_config::{Address, SecurityProtocol, ServerConfig};
use gofka_console::ClientSettings;
use gofka_core::config::broker_setting;
use gofka_core::security::TLS_LISTENER;
use gofka_listeners::net::{ListenerSpec, Protection};
use gofka_node::security::policy;
use gofka_node::security::trust::certificates::to_pem;
use gofka_raft::MetadataImage;
use gofka_tls::listener::TlsConfig;

use super::{endpoints, tls_listener};
use crate::http::console::{self, Console, Listeners, UserLogin};
use crate::http::{Pages, Peer};

/// The listeners of this node.
struct LocalListeners {
    /// The first address of a plain one.
    plain: Option<String>,
    /// Those of the settings that take a password and want no certificate; with TLS first.
    with_login: Vec<ListenerSpec>,
    broker: Arc<OnceLock<Arc<Broker>>>,
}

/// The same pages with the console, unless `console.access` says none. `addresses` has those of
/// each of `listeners`.
pub(super) fn add(
    pages: Pages,
    config: &ServerConfig,
    listeners: &[ListenerSpec],
    addresses: &[Vec<SocketAddr>],
    broker: Arc<OnceLock<Arc<Broker>>>,
) -> Pages {
    let Some(access) = console::access_of(&config.text(broker_setting::CONSOLE_ACCESS)) else {
        return pages;
    };
    let mut all = config.listeners.iter().zip(addresses);
    let plain = all.find(|(it, _)| it.protocol == SecurityProtocol::Plaintext);
    let plain =
        plain.and_then(|(_, addresses)| addresses.first().copied()).map(endpoints::reachable);
    let takes_password = |listener: &&ListenerSpec| {
        listener.protection.login.is_some() && !config.requires_certificate(&listener.info.name)
    };
    let mut with_login: Vec<_> = listeners.iter().filter(takes_password).cloned().collect();
    with_login.sort_by_key(|listener| listener.protection.tls.is_none());
    let changes = console::changes_of(&config.text(broker_setting::CONSOLE_CHANGES));
    pages.with_console(Console::new(access, changes, LocalListeners { plain, with_login, broker }))
}

impl Listeners for LocalListeners {
    fn anonymous(&self) -> Option<ClientSettings> {
        let address = self.plain.clone()?;
        let is_local = Address::parse(&address).is_ok_and(|address| address.is_loopback());
        if let Some(broker) = self.broker.get()
            && !policy::admits_anonymous(&broker.config, &broker.controller.image(), is_local)
        {
            return None;
        }
        Some(ClientSettings(vec![("bootstrap.servers", address)]))
    }

    fn of_user(&self, user: &Principal, password: &str, peer: Peer) -> Result<UserLogin, String> {
        let broker = self.broker.get().ok_or("this node is starting")?;
        let (image, name) = (broker.controller.image(), user.name());
        let depends_on_address = has_rights_by_address(&image, user);
        if !peer.is_same_machine && depends_on_address {
            return Err(format!(
                "user {name} cannot use the console from another machine. The user's ACLs depend \
                 on the client's address, and brokers see only the console's address. Use a \
                 browser on the node's machine, or use the gofka command line"
            ));
        }
        let login = Some(Arc::new(tls_listener::login_rules(&broker.config)));
        let for_users = Protection { tls: broker.trust.certificate().tls(), login };
        let set = self.with_login.iter().map(|it| (it.info.name.as_str(), &it.protection));
        let found =
            [(TLS_LISTENER, &for_users)].into_iter().chain(set).find_map(|(listener, it)| {
                let mechanism = it.login.as_ref()?.mechanism_for(&image.users, name, password)?;
                let mut own = image.brokers.get(&broker.node)?.endpoints.iter();
                Some((own.find(|endpoint| endpoint.listener == listener)?, it, mechanism))
            });
        let (endpoint, Protection { tls, .. }, mechanism) = found.ok_or_else(|| {
            format!("no listener on this node accepts the password of user {name}")
        })?;
        let shows_files = broker.trust.certificate().files().is_some();
        // What users are told may lead nowhere from here. The cluster's certificate holds both.
        let near =
            broker.tls_address.get().filter(|_| endpoint.listener == TLS_LISTENER && !shows_files);
        let address = near.cloned().unwrap_or_else(|| endpoints::address(endpoint).to_string());
        let mut settings = vec![
            ("bootstrap.servers", address),
            (
                "security.protocol",
                if tls.is_some() { "SASL_SSL" } else { "SASL_PLAINTEXT" }.to_owned(),
            ),
            ("sasl.mechanism", mechanism.name().to_owned()),
            ("sasl.username", name.to_owned()),
            ("sasl.password", password.to_owned()),
        ];
        let roots = tls.iter().flat_map(TlsConfig::roots);
        let mut trusted: String = roots.map(|root| to_pem("CERTIFICATE", &root)).collect();
        // With none named, the system's list holds.
        if endpoint.listener == TLS_LISTENER && !(shows_files && trusted.is_empty()) {
            trusted.extend(image.trust.policy.authorities().map(|it| it.certificate.as_str()));
        }
        settings.extend((!trusted.is_empty()).then_some(("ssl.ca.pem", trusted)));
        let is_exposed = serves_other_machines(&broker.config, &endpoint.listener);
        let works_from_any_machine = is_exposed && !depends_on_address;
        Ok(UserLogin { settings: ClientSettings(settings), works_from_any_machine })
    }
}

/// Whether the listener with this name is bound to an address other than loopback.
fn serves_other_machines(config: &ServerConfig, listener: &str) -> bool {
    if listener == TLS_LISTENER {
        return !config.tls_listener.port.address.is_loopback();
    }
    config.listeners.iter().any(|it| it.name == listener && !it.address.is_loopback())
}

/// Whether what `user` may do depends on where it comes from.
fn has_rights_by_address(image: &MetadataImage, user: &Principal) -> bool {
    use gofka_auth::authorizer::WILDCARD;
    let principals = [user.to_string(), Principal::user(WILDCARD.to_owned()).to_string()];
    image.acls.all().any(|(_, acl)| acl.host != WILDCARD && principals.contains(&acl.principal))
}
