//! The listener names of the endpoints that a broker registers for certain networks.

use gofka_core::security::TLS_LISTENER;
use gofka_raft::Endpoint;

/// Separates a listener name from a network of `advertised.rules`.
pub const BY_RULE: char = '@';
/// Separates a listener name from a network that the broker is in.
pub const BY_INTERFACE: char = '~';

/// Whether `endpoint` belongs to the listener that `gofka user add` opens.
pub fn is_of_tls_listener(endpoint: &Endpoint) -> bool {
    endpoint.listener.split(BY_INTERFACE).next() == Some(TLS_LISTENER)
}
