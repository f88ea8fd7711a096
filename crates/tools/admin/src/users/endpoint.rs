//! Finds the listener at which a new user authenticates.

use gofka_auth::sasl::ScramMechanism;
use gofka_client::blocking::Client;
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;

use super::scram::MECHANISMS;
use crate::{ConnectionSettings, Result, configs, fail};

/// The broker settings that determine where and how users authenticate.
const LISTENERS: &str = "listeners";
const ADVERTISED: &str = "advertised.listeners";
const PROTOCOLS: &str = "listener.security.protocol.map";
const CONTROLLERS: &str = "controller.listener.names";
const ENABLED: &str = "sasl.enabled.mechanisms";
/// The placeholder used if no broker reports a suitable listener.
pub(crate) const PLACEHOLDER: &str = "HOST:PORT";

/// Where and how users authenticate.
pub struct SaslEndpoint {
    pub servers: String,
    pub has_tls: bool,
    pub mechanism: &'static str,
}

/// A client listener that requires authentication.
struct SaslListener<'a> {
    listener: &'a str,
    address: &'a str,
    has_tls: bool,
}

impl SaslEndpoint {
    /// Uses the ports that Gofka opened automatically.
    pub fn own(addresses: &[String]) -> Self {
        Self { servers: addresses.join(","), has_tls: true, mechanism: MECHANISMS[0].name() }
    }

    /// Uses this command's own connection settings, or else a broker's settings if readable.
    pub fn find(client: &mut Client, access: &ConnectionSettings) -> Result<Self> {
        if let Some(credentials) = &access.credentials {
            let offered = &client.any().mechanisms;
            // The mechanism that this command authenticated with is known to work.
            let own = scram_of([credentials.mechanism.name()]);
            if let Some(mechanism) = own.or_else(|| scram_of(offered.iter().map(String::as_str))) {
                let (servers, has_tls) = (access.servers.clone(), access.tls.is_some());
                return Ok(Self { servers, has_tls, mechanism });
            }
        }
        let brokers = client.ids()?;
        let asked = [LISTENERS, ADVERTISED, PROTOCOLS, CONTROLLERS, ENABLED];
        let reported = configs::of_one_broker(client, &brokers, &asked)?.unwrap_or_default();
        // Without advertised listeners, the broker advertises the addresses that it listens on.
        let listeners = match value(&reported, ADVERTISED) {
            "" => value(&reported, LISTENERS),
            advertised => advertised,
        };
        let found =
            with_sasl(listeners, value(&reported, PROTOCOLS), value(&reported, CONTROLLERS));
        if found.is_empty() && access.credentials.is_none() {
            // The listener may open once users exist.
            let (servers, mechanism) = (PLACEHOLDER.to_owned(), MECHANISMS[0].name());
            return Ok(Self { servers, has_tls: true, mechanism });
        }
        for SaslListener { listener, address, has_tls } in found {
            let own = format!("listener.name.{}.{ENABLED}", listener.to_ascii_lowercase());
            let of_listener =
                configs::of_one_broker(client, &brokers, &[&own])?.unwrap_or_default();
            let enabled = match value(&of_listener, &own) {
                "" => value(&reported, ENABLED),
                own => own,
            };
            if let Some(mechanism) = scram_of(enabled.split(',').map(str::trim)) {
                let servers = reachable(address, client.any().address());
                return Ok(Self { servers, has_tls, mechanism });
            }
        }
        fail!(
            "a new user would not be able to authenticate, because {ENABLED} does not include {}",
            MECHANISMS[0].name()
        )
    }
}

/// The strongest SCRAM mechanism among `names`.
fn scram_of<'a>(names: impl IntoIterator<Item = &'a str>) -> Option<&'static str> {
    let names: Vec<&str> = names.into_iter().collect();
    MECHANISMS.map(ScramMechanism::name).into_iter().find(|known| names.contains(known))
}

/// The address at which clients reach the listener `address`. If that is a wildcard address, `here`
/// is one of the broker's addresses.
fn reachable(address: &str, here: &str) -> String {
    let Some(("" | "0.0.0.0" | "[::]", port)) = address.rsplit_once(':') else {
        return address.to_owned();
    };
    let host = here.rsplit_once(':').map_or(here, |(host, _)| host);
    format!("{host}:{port}")
}

/// The listeners that require authentication, preferring encrypted ones.
fn with_sasl<'a>(listeners: &'a str, protocols: &str, controllers: &str) -> Vec<SaslListener<'a>> {
    let speaks = |name: &str, wanted: &str| {
        let mut known = protocols.split(',').filter_map(|pair| pair.trim().split_once(':'));
        // A listener that is not in the protocol map is named after its protocol.
        known.find(|(known, _)| *known == name).map_or(name, |(_, protocol)| protocol) == wanted
    };
    let is_controller = |name: &str| controllers.split(',').any(|known| known.trim() == name);
    let mut found = Vec::new();
    for (protocol, has_tls) in [("SASL_SSL", true), ("SASL_PLAINTEXT", false)] {
        let all = listeners.split(',').filter_map(|it| it.trim().split_once("://"));
        let its = all.filter(|(name, _)| speaks(name, protocol) && !is_controller(name));
        found.extend(its.map(|(listener, address)| SaslListener { listener, address, has_tls }));
    }
    found
}

/// The value that the broker reports for a setting; empty if it reports none.
fn value<'a>(reported: &'a [DescribeConfigsResourceResult], name: &str) -> &'a str {
    configs::value(Some(reported), name).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_listener_with_sasl_is_chosen_and_tls_is_preferred() {
        const MAP: &str = "IN:SASL_PLAINTEXT, OUT:SASL_SSL,CONTROLLER:SASL_SSL";
        for (listeners, protocols, expected) in [
            ("PLAINTEXT://a:1,SASL_SSL://a:2", "", "SASL_SSL a:2 true"),
            ("SASL_PLAINTEXT://a:1,SASL_SSL://a:2", "SSL:SSL", "SASL_SSL a:2 true"),
            ("IN://a:1, OUT://[::1]:2", MAP, "OUT [::1]:2 true"),
            ("CONTROLLER://a:1,IN://:2", MAP, "IN :2 false"),
            ("PLAINTEXT://a:1,SSL://a:2", "", ""),
            ("", "", ""),
        ] {
            let found = with_sasl(listeners, protocols, "CONTROLLER").into_iter();
            let shown = found.map(|it| format!("{} {} {}", it.listener, it.address, it.has_tls));
            assert_eq!(shown.take(1).collect::<String>(), expected, "{listeners}");
        }
    }

    #[test]
    fn clients_are_given_an_address_that_they_can_reach() {
        for (address, expected) in [
            ("b:2", "b:2"),
            ("[::1]:2", "[::1]:2"),
            (":2", "a:2"),
            ("0.0.0.0:2", "a:2"),
            ("[::]:2", "a:2"),
        ] {
            assert_eq!(reachable(address, "a:1"), expected);
        }
    }

    #[test]
    fn the_strongest_enabled_mechanism_is_chosen() {
        let found = |names: &str| scram_of(names.split(','));
        assert_eq!(found("PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"), Some("SCRAM-SHA-512"));
        assert_eq!(found("SCRAM-SHA-256"), Some("SCRAM-SHA-256"));
        assert_eq!(found("PLAIN"), None);
    }
}
