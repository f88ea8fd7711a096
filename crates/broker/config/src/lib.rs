//! The settings of this process: read from the file, the environment and flags, then validated.
//!
//! Called once by `cli/`, before anything is changed. [`ServerConfig::fixed`] keeps the settings as
//! text, for `DescribeConfigs` and the dynamic layers. The settings that startup needs are typed.

mod authorizer;
mod conflicts;
mod environment;
mod kafka_image;
mod kerberos;
mod layer_check;
mod limits;
mod listeners;
mod load;
mod logins;
mod misplaced_secrets;
mod node_id;
mod oauth;
mod object_store;
mod overrides;
mod peers;
mod problems;
mod providers;
mod reference;
mod resolve;
mod role;
mod security;
mod server_config;
mod sources;
mod tls_listener;
mod unsupported;

pub use kafka_image::BITNAMI_DEFAULT;
pub use kafka_image::{InitialUser, KafkaImage};
pub use kerberos::KerberosSettings;
pub use limits::connection_overrides;
pub use listeners::{Address, Listener, PortChoice, Rule, SecurityProtocol};
pub use load::{ConfigErrors, Inputs};
pub use node_id::NodeName;
pub use oauth::{ClaimRules, KeyServerTls, KeySource, OAuthSettings};
pub use peers::is_same_node;
pub use reference::reference;
pub use role::Role;
pub use server_config::ServerConfig;
pub use tls_listener::TlsListenerSettings;

#[cfg(test)]
mod kafka_differences;
#[cfg(test)]
mod kafka_tests;
#[cfg(test)]
mod tests;
