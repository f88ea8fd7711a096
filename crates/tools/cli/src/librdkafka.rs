//! What `gofka produce` and `gofka consume` share: librdkafka's configuration and its errors.

use gofka_admin::ConnectionSettings;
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
