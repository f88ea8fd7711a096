//! What `gofka produce` and `gofka consume` share: librdkafka's configuration and its errors.

use gofka_admin::{ConnectionSettings, Error, Result, fail, security};
use gofka_client::explanations::explained;
use rdkafka::config::ClientConfig;
use rdkafka::error::KafkaError;

/// The configuration of a librdkafka client with the client ID `id`.
pub(crate) fn config(access: &ConnectionSettings, id: &str) -> ClientConfig {
    let mut config = ClientConfig::new();
    for (key, value) in access.librdkafka() {
        config.set(key, value);
    }
    config.set("client.id", id);
    config
}

/// Fails if only the node's owner may connect, or see `topics`. librdkafka is never the owner, and
/// would keep trying. It reports the other failures itself.
pub(crate) fn check_access(access: &ConnectionSettings, topics: &[String]) -> Result<()> {
    if !access.uses_owner_socket {
        return Ok(());
    }

    let as_client = ConnectionSettings { uses_owner_socket: false, ..access.clone() };
    if let Ok(mut client) = as_client.connect() {
        return match client.topics(Some(topics)).map_err(Error::from) {
            Err(error) if error.is_denial() => Err(error),
            _ => Ok(()),
        };
    }

    if security::is_closed(access.connect()?.any()) {
        return fail!(
            "the listener at {} is closed to unauthenticated clients. This command is an ordinary \
             client, also for the node's owner, so pass --command-config with a user's settings",
            access.servers
        );
    }
    Ok(())
}

/// The message for a librdkafka error.
pub(crate) fn plain(error: &KafkaError) -> String {
    if let KafkaError::ClientConfig(_, why, ..) = error {
        return format!(
            "{why}; see librdkafka's CONFIGURATION.md for the properties that -X accepts"
        );
    }
    match error.rdkafka_error_code().map(|code| code as i16) {
        // Codes above 0 come from the broker, the others from librdkafka itself.
        Some(code @ 1..) => explained(code, ""),
        _ => format!("{error}; run gofka doctor to check the cluster"),
    }
}
