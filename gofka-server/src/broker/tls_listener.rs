//! Opens the built-in listener with TLS and passwords when the metadata requires it. It presents
//! the certificate of `security/trust/server_certificate.rs`.
//!
//! One task, started and joined by `dynamic_settings.rs`. The broker's registration includes the
//! listener, which preserves its port across restarts.

use std::sync::Arc;
use std::time::Duration;

use gofka_assembly::Broker;
use gofka_assembly::endpoint_names::is_of_tls_listener;
use gofka_auth::sasl::{LoginRules, Mechanism, ScramMechanism};
use gofka_config::{Address, ServerConfig};
use gofka_core::config::broker_setting;
use gofka_core::security::TLS_LISTENER;
use gofka_listeners::net::{Bound, ListenerControl, Protection};
use gofka_node::log;
use gofka_tls::listener::TlsConfig;

use super::{endpoints, options};

/// How many ports after the default one are tried.
const PORTS_TRIED: u16 = 100;
/// For the cluster to sign a certificate, before a person hears of it.
const CERTIFICATE_TIMEOUT: Duration = Duration::from_secs(10);
/// Before a port, or the controller, is tried again.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Opens the listener when it is wanted.
pub(super) async fn run(broker: Arc<Broker>, listeners: ListenerControl) {
    let mut images = broker.controller.subscribe();
    if images.wait_for(|image| image.trust.policy.has_tls_listener).await.is_err() {
        return;
    }
    let certificate = broker.trust.certificate();
    if tokio::time::timeout(CERTIFICATE_TIMEOUT, certificate.wait()).await.is_err() {
        log::warn!(
            "the TLS listener cannot open until this node has a certificate; run gofka cert show \
             for details"
        );
    }
    let tls = certificate.wait().await;
    let mut logged = None;
    let port = loop {
        match open(&broker, &listeners, &tls).await {
            Ok(port) => break port,
            Err(why) if logged.as_ref() == Some(&why) => {}
            Err(why) => log::error!("{}", logged.insert(why)),
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    };
    let endpoints = endpoints::of_tls_listener(&broker.config, port).await;
    log::info!(
        "the TLS listener for authenticated users is open on {}",
        endpoints::address(&endpoints[0])
    );
    let hosts: Vec<String> = endpoints.iter().map(|endpoint| endpoint.host.clone()).collect();
    if let Some(Err(why)) = certificate.files().map(|_| tls.check(&hosts, broker.clock.now().wall))
    {
        log::error!("{why}");
    }
    tls.keep_for(hosts);
    loop {
        let image = broker.controller.image();
        let own = image.brokers.get(&broker.node).into_iter().flat_map(|own| &own.endpoints);
        let others = own.filter(|endpoint| !is_of_tls_listener(endpoint));
        let all = others.chain(&endpoints).cloned().collect();
        match broker.controller.set_endpoints(broker.lifecycle.epoch(), all).await {
            Ok(()) => break,
            Err(error) => log::debug!(
                %error,
                "could not register the TLS listener with the controller; retrying"
            ),
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

/// Binds the listener and serves it; its port.
async fn open(
    broker: &Broker,
    listeners: &ListenerControl,
    tls: &TlsConfig,
) -> Result<u16, String> {
    let login = Arc::new(login_rules(&broker.config));
    let protection = Protection { tls: Some(tls.clone()), login: Some(login) };
    let mut problem = String::new();
    for port in ports(broker) {
        let address = Address { port, ..broker.config.tls_listener.port.address.clone() };
        let spec = options::listener(TLS_LISTENER, &address, protection.clone());
        let bound = Bound::bind(&[spec], listeners.options()).await;
        // Of two nodes that have bound a port at once, only one can listen.
        match bound.and_then(|mut bound| bound.listen(listeners.options()).map(|()| bound)) {
            Ok(bound) => {
                let port = bound.ports()[0];
                if let Some(first) = bound.addresses().concat().first() {
                    let _ = broker.tls_address.set(endpoints::reachable(*first));
                }
                listeners.serve(bound).map_err(|error| error.to_string())?;
                return Ok(port);
            }
            Err(error) if error.is_in_use() => problem = error.to_string(),
            Err(error) => return Err(error.to_string()),
        }
    }
    Err(problem)
}

/// Both kinds of SCRAM, with the lifetime that is set for all listeners.
pub(super) fn login_rules(config: &ServerConfig) -> LoginRules {
    let mechanisms = [ScramMechanism::Sha512, ScramMechanism::Sha256].map(Mechanism::Scram);
    let mut rules = LoginRules { mechanisms: mechanisms.into(), ..LoginRules::default() };
    if let Ok(ms @ 1..) = u64::try_from(config.integer(broker_setting::CONNECTIONS_MAX_REAUTH_MS)) {
        rules.lifetimes = mechanisms.map(|it| (it, Duration::from_millis(ms))).into();
    }
    rules
}

/// The port that is set; else the one that clients know, and then the default and those after it.
fn ports(broker: &Broker) -> Vec<u16> {
    let settings = &broker.config.tls_listener;
    let first = settings.port.address.port;
    if settings.port.asked_for || settings.advertised.is_some() {
        return vec![first];
    }
    let image = broker.controller.image();
    let own = image.brokers.get(&broker.node).into_iter().flat_map(|own| &own.endpoints);
    let before = own.filter(|endpoint| endpoint.listener == TLS_LISTENER).map(|it| it.port);
    before.chain(first..first + PORTS_TRIED).collect()
}

#[cfg(test)]
mod tests {
    use gofka_config::{Inputs, Role};

    use super::*;

    #[test]
    fn logins_end_as_at_all_listeners() {
        for (ms, expected) in [("0", vec![]), ("7", vec![Duration::from_millis(7); 2])] {
            let flags = [("connections.max.reauth.ms".to_owned(), ms.to_owned())].into();
            let inputs =
                Inputs { role: Role::Combined, file: None, environment: Vec::new(), flags };
            let rules = login_rules(&ServerConfig::load(&inputs).unwrap());
            assert_eq!(rules.lifetimes.into_values().collect::<Vec<_>>(), expected);
        }
    }
}
