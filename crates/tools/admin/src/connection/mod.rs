//! How the commands and the console connect to brokers: addresses, TLS and credentials.
//!
//! Built from `-b`, `--command-config` or a profile before the first request. It applies to both
//! clients, `gofka-client` and librdkafka: files are read only here, and both get their contents.

pub mod owner_socket;
mod registry;
mod sasl;
pub mod settings;
mod stores;
#[cfg(test)]
mod tests;
mod tls;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use gofka_client::Config;
use gofka_client::blocking::Client;

use settings::Settings;

pub use registry::{Credentials, RegistrySettings};
pub use tls::Tls;

/// The address of a broker that runs with default settings.
const DEFAULT_SERVERS: &str = "127.0.0.1:9092";
pub const SERVERS: &str = "bootstrap.servers";

/// The settings files in a user's directory: for Java clients, and for librdkafka.
pub const CLIENT_FILES: [&str; 2] = ["java.properties", "librdkafka.conf"];

/// The connection settings of a cluster. Has no `Debug`, because it contains passwords.
#[derive(Clone)]
pub struct ConnectionSettings {
    /// The bootstrap servers, as `HOST:PORT,...`.
    pub servers: String,
    /// Whether a flag or a setting has given `servers`.
    pub has_servers: bool,
    /// Set if the brokers use TLS.
    pub tls: Option<Tls>,
    /// Set if the brokers require authentication.
    pub credentials: Option<gofka_client::Credentials>,
    /// The PEM file with the brokers' CA certificates, if any.
    pub ca_file: Option<PathBuf>,
    /// Whether a local node's Unix socket is preferred to its port.
    pub uses_owner_socket: bool,
    /// The settings for a schema registry. They are checked only by the commands that use one.
    pub registry: Settings,
    /// Gets each address that the client begins to wait for.
    pub on_wait: fn(&str),
    /// The client ID of our own client.
    pub client_id: &'static str,
}

impl ConnectionSettings {
    /// Enables the Unix socket of a local node, unless credentials or TLS are configured.
    pub fn by_owner_socket(self) -> Self {
        Self { uses_owner_socket: self.tls.is_none() && self.credentials.is_none(), ..self }
    }

    /// Parses the settings in `text`. Messages refer to them as `name`.
    pub(crate) fn of_text(name: &str, text: &str) -> Result<Self, String> {
        Self::of(None, &mut Settings::of(name, text)?)
    }

    /// Uses settings that were built in code.
    pub fn of_pairs(settings: &[(&str, String)]) -> Result<Self, String> {
        Self::of(None, &mut Settings::of_pairs(settings))
    }

    pub fn of(servers: Option<&str>, settings: &mut Settings) -> Result<Self, String> {
        let named = settings.take(SERVERS).map(|setting| setting.value);
        let has_servers = servers.is_some() || named.is_some();
        let servers = servers.or(named.as_deref()).unwrap_or(DEFAULT_SERVERS);
        let protocol = settings.take("security.protocol");
        let (has_tls, has_sasl) = match &protocol {
            None => (false, false),
            Some(setting) => match setting.value.to_ascii_uppercase().as_str() {
                "PLAINTEXT" => (false, false),
                "SSL" => (true, false),
                "SASL_PLAINTEXT" => (false, true),
                "SASL_SSL" => (true, true),
                _ => {
                    return Err(setting.wrong("must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"));
                }
            },
        };
        let ca_file = settings.ca_file();
        let tls = if has_tls { Some(Tls::of(settings)?) } else { None };
        let credentials = if has_sasl { Some(sasl::credentials(settings)?) } else { None };
        let registry = settings.split_off(registry::short_name);
        Ok(Self {
            servers: without_listener_names(servers),
            has_servers,
            tls,
            credentials,
            ca_file,
            uses_owner_socket: false,
            registry,
            on_wait: |_| {},
            client_id: gofka_core::tagged_fields::COMMANDS,
        })
    }

    /// The settings for a schema registry.
    pub fn registry(&self) -> Result<RegistrySettings, String> {
        RegistrySettings::of(&mut self.registry.clone())
    }

    /// The value of `security.protocol`.
    pub fn protocol(&self) -> &'static str {
        match (&self.tls, &self.credentials) {
            (None, None) => "PLAINTEXT",
            (Some(_), None) => "SSL",
            (None, Some(_)) => "SASL_PLAINTEXT",
            (Some(_), Some(_)) => "SASL_SSL",
        }
    }

    /// The properties of a librdkafka client.
    pub fn librdkafka(&self) -> BTreeMap<&str, &str> {
        let mut all = BTreeMap::from([(SERVERS, &*self.servers)]);
        all.insert("security.protocol", self.protocol());
        all.extend(self.tls.iter().flat_map(Tls::librdkafka));
        if let Some(gofka_client::Credentials { mechanism, user, password }) = &self.credentials {
            all.insert("sasl.mechanisms", mechanism.name());
            all.extend([("sasl.username", &**user), ("sasl.password", password)]);
        }
        all
    }

    /// The settings of our own client.
    pub fn config(&self) -> Config {
        let mut config = Config::new(&self.servers);
        config.tls = self.tls.clone().map(|tls| Arc::new(tls) as _);
        config.credentials.clone_from(&self.credentials);
        config.client_id = self.client_id;
        config.on_wait = self.on_wait;
        if self.uses_owner_socket {
            config.owner_socket = owner_socket::connect;
        }
        config
    }

    pub fn connect(&self) -> Result<Client, gofka_client::Error> {
        Client::connect(self.config())
    }
}

/// Accepts `PLAINTEXT://host:9092`. As in Kafka's Java client, the name does not select a protocol.
fn without_listener_names(servers: &str) -> String {
    let mut addresses = Vec::new();
    for server in servers.split(',') {
        let address = server.split_once("://").map_or(server, |(_, address)| address);
        // Java takes an empty host for this machine.
        let host = if address.rfind(':') == Some(0) { "localhost" } else { "" };
        addresses.push(format!("{host}{address}"));
    }
    addresses.join(",")
}
