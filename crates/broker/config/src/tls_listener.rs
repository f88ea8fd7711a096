//! The settings of the listener that a broker opens by itself for the first user.
//!
//! Called by `load.rs`. `broker/tls_listener.rs` opens the listener.

use std::path::PathBuf;

use gofka_core::config::{Setting, SettingError, broker_setting};
use gofka_core::security::TLS_LISTENER;
use rustls::pki_types::ServerName;

use super::PortChoice;
use super::listeners::{Address, Listener};
use super::problems::Problems;
use super::resolve::Resolver;

/// Where the listener is, and what it is called.
#[derive(Clone, Debug)]
pub struct TlsListenerSettings {
    /// Where it listens.
    pub port: PortChoice,
    /// What clients are told; a port of 0 is the listener's own.
    pub advertised: Option<Address>,
    /// Further names and addresses for its certificate.
    pub names: Vec<String>,
    /// A key and a certificate to show in the place of that one.
    pub files: Vec<PathBuf>,
}

/// The listener takes after the first one of `listeners` in what no setting says: it keeps to the
/// same address, unless that is loopback, and clients are told the same host.
pub(super) fn settings(
    resolver: &Resolver<'_>,
    listeners: &[Listener],
    advertised: &[Listener],
    problems: &mut Problems,
) -> Option<TlsListenerSettings> {
    const ADVERTISED: Setting<String> = broker_setting::TLS_ADVERTISED_ADDR;
    if listeners.iter().any(|listener| listener.name == TLS_LISTENER) {
        problems.push(SettingError::prefixed(
            "listeners",
            format!(
                "the name {TLS_LISTENER} is reserved for the listener at tls.addr. Choose another \
                 name"
            ),
        ));
    }
    let mut port = resolver.port_choice(broker_setting::TLS_ADDR, problems)?;
    let first = listeners.first();
    if let Some(first) = first.filter(|first| !port.asked_for && !first.address.is_loopback()) {
        port.address.host.clone_from(&first.address.host);
    }
    let advertised = if resolver.text(ADVERTISED).is_empty() {
        let told = advertised.iter().find(|told| first.is_some_and(|it| it.name == told.name));
        told.map(|told| Address { port: 0, ..told.address.clone() })
    } else {
        Some(resolver.port_choice(ADVERTISED, problems)?.address)
    };
    if advertised.as_ref().is_some_and(Address::is_wildcard)
        && resolver.0.contains_key(ADVERTISED.name())
    {
        problems.push(SettingError::new(
            ADVERTISED,
            format!("{ADVERTISED} must have a host that clients can connect to"),
        ));
    }
    let names = resolver.names(broker_setting::TLS_NAMES);
    for name in &names {
        if ServerName::try_from(name.strip_prefix("*.").unwrap_or(name)).is_err() {
            problems.push(SettingError::prefixed(
                "tls.names",
                format!("{name} is not a valid host name or IP address"),
            ));
        }
    }
    let files = resolver.names(broker_setting::TLS_FILES).into_iter().map(PathBuf::from).collect();
    Some(TlsListenerSettings { port, advertised, names, files })
}

#[cfg(test)]
mod tests {
    use crate::{Inputs, Role, ServerConfig};

    fn load(flags: &str) -> Result<String, String> {
        let pairs = flags.split_whitespace().filter_map(|flag| flag.split_once('='));
        let flags = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let inputs = Inputs { role: Role::Combined, file: None, environment: Vec::new(), flags };
        let own = ServerConfig::load(&inputs).map_err(|it| it.to_string())?.tls_listener;
        let told = own.advertised.map(|told| told.to_string()).unwrap_or_default();
        Ok(format!("{} {told}", own.port.address))
    }

    #[test]
    fn the_listener_takes_after_the_first_one() {
        for (flags, expected) in [
            ("", ":9094 "),
            ("addr=10.0.0.1:9092", "10.0.0.1:9094 "),
            ("addr=:9092 advertised.listeners=PLAINTEXT://b1:1", ":9094 b1:0"),
            ("addr=10.0.0.1:9092 tls.addr=:7 tls.advertised.addr=b2:8", ":7 b2:8"),
        ] {
            assert_eq!(load(flags).as_deref(), Ok(expected), "{flags}");
        }
        for wrong in ["tls.addr=9094", "tls.advertised.addr=:1", "tls.names=b1:9094"] {
            let name = wrong.split('=').next().unwrap();
            assert!(load(wrong).is_err_and(|why| why.starts_with(name)), "{wrong}");
        }
    }
}
