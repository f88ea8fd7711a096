//! What the Kafka listeners of a node accept, so that the schema registry admits the same clients.
//!
//! Created by `broker/start.rs`, and used by `registry_access.rs`.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use gofka_config::ServerConfig;
use gofka_listeners::net::ListenerSpec;
use gofka_node::clock::Clock;
use gofka_node::security::oauth::Provider;
use gofka_tls::listener::TlsConfig;
use gofka_tls::settings::ClientAuth;

use super::tls::Peer;

/// The ways into one node. A dedicated controller has none.
#[derive(Debug, Default)]
pub struct KafkaListeners {
    /// The addresses that PLAINTEXT listeners are bound to.
    plaintext: Vec<IpAddr>,
    /// The providers of the OAUTHBEARER listeners on which a token is enough.
    providers: Vec<Arc<Provider>>,
    /// The TLS settings of the first listener that takes its principals from certificates.
    pub(super) client_certificates: Option<TlsConfig>,
    /// Whether there are SASL listeners, and all of them also require a certificate.
    pub(super) sasl_requires_certificate: bool,
}

impl KafkaListeners {
    /// Describes `listeners`, each of which is bound to its entry in `addresses`.
    pub fn new(
        config: &ServerConfig,
        listeners: &[ListenerSpec],
        addresses: &[Vec<SocketAddr>],
        providers: &BTreeMap<String, Arc<Provider>>,
    ) -> Self {
        let plain = listeners.iter().zip(addresses).filter(|(it, _)| it.protection.is_plain());
        let providers = providers.iter().filter(|(name, _)| !config.requires_certificate(name));
        let without_sasl = listeners.iter().filter(|it| it.protection.login.is_none());
        let mut tls = without_sasl.filter_map(|it| it.protection.tls.clone());
        Self {
            plaintext: plain.flat_map(|(_, bound)| bound).map(SocketAddr::ip).collect(),
            providers: providers.map(|(_, provider)| provider.clone()).collect(),
            client_certificates: tls.find(|it| it.keys().settings.client_auth != ClientAuth::None),
            sasl_requires_certificate: !config.logins.is_empty()
                && config.logins.keys().all(|name| config.requires_certificate(name)),
        }
    }

    /// Whether `peer` could connect to a PLAINTEXT listener.
    pub(super) fn is_plaintext_open_to(&self, peer: Peer) -> bool {
        self.plaintext.iter().any(|bound| {
            let is_wildcard = bound.is_unspecified() && (bound.is_ipv6() || peer.local.is_ipv4());
            // A listener on one network does not open the registry on the node's other networks.
            peer.is_same_machine || is_wildcard || (*bound == peer.local && !bound.is_loopback())
        })
    }

    pub(super) fn has_plaintext(&self) -> bool {
        !self.plaintext.is_empty()
    }

    /// Whether a token that was accepted before still is.
    pub(super) fn is_token_valid(&self, token: &str, clock: Clock) -> bool {
        self.providers.iter().any(|provider| provider.check(token, clock).is_ok())
    }

    /// Whether a listener accepts OAuth tokens.
    pub(super) fn accept_tokens(&self) -> bool {
        !self.providers.is_empty()
    }

    /// The user that an OAuth token names, or why no listener accepts the token, for the log.
    pub(super) async fn check_token(&self, token: &str, clock: Clock) -> Result<String, String> {
        // A provider waits for new keys if it does not know the token's, so all get a try first.
        if let Some(bearer) = self.providers.iter().find_map(|it| it.check(token, clock).ok()) {
            return Ok(bearer.principal.name().to_owned());
        }
        let mut causes = Vec::new();
        for provider in &self.providers {
            match Box::pin(provider.judge(token, clock)).await {
                Ok(bearer) => return Ok(bearer.principal.name().to_owned()),
                Err(cause) => causes.push(cause),
            }
        }
        causes.dedup();
        Err(causes.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_machine_reaches_only_the_listeners_on_its_network() {
        for (bound, local, expected) in [
            ("::", "192.0.2.1", true),
            ("0.0.0.0", "192.0.2.1", true),
            ("0.0.0.0", "2001:db8::1", false),
            ("192.0.2.1", "192.0.2.1", true),
            ("198.51.100.1", "192.0.2.1", false),
            ("127.0.1.1", "192.0.2.1", false),
            // A proxy on this machine forwards the request.
            ("127.0.0.1", "127.0.0.1", false),
        ] {
            let plaintext = vec![bound.parse().unwrap()];
            let listeners = KafkaListeners { plaintext, ..KafkaListeners::default() };
            let (address, local) = ("192.0.2.9:5".parse().unwrap(), local.parse().unwrap());
            let peer = Peer { address, local, is_same_machine: false, has_tls: false };
            assert_eq!(listeners.is_plaintext_open_to(peer), expected, "{bound} at {local}");
        }
    }
}
