//! Finds the key store, the trust store and their passwords where Kafka's images look for them.

use super::given::{Given, listener_setting};
use crate::problems::Problems;
use crate::sources::Layer;

const SECRETS: &str = "/etc/kafka/secrets";
const BITNAMI_CERTIFICATES: [&str; 2] =
    ["/bitnami/kafka/config/certs", "/opt/bitnami/kafka/config/certs"];

pub(super) fn derive(given: &Given<'_>, derived: &mut Layer, problems: &mut Problems) {
    if !given.listeners.iter().any(|listener| listener.protocol.has_tls()) {
        return;
    }
    if given.variables.is_bitnami() {
        let mut found = bitnami(given, problems);
        found.retain(|(name, _)| given.get(name).is_none());
        derived.settings.extend(found);
    } else {
        derived.settings.extend(in_secrets(given, problems));
    }
}

/// For the images of Apache and Confluent, variables name files in one directory.
fn in_secrets(given: &Given<'_>, problems: &mut Problems) -> Vec<(String, String)> {
    let variables = given.variables;
    let asks_clients = |listener| {
        let value = given.of_listener(listener, "ssl.client.auth");
        value.is_some_and(|it| !it.eq_ignore_ascii_case("none"))
    };
    let needs_trust = given.listeners.iter().any(asks_clients);
    let mut found = Vec::new();
    for (variable, setting) in [
        ("KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"),
        ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"),
        ("KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"),
        ("KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"),
        ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"),
    ] {
        let is_needed = needs_trust || !setting.starts_with("ssl.truststore");
        let Some(file) = variables.raw(variable).filter(|_| is_needed) else { continue };
        let path = format!("{SECRETS}/{}", file.trim());
        let value = if variable.ends_with("_FILENAME") {
            Ok(variables.path(&path).display().to_string())
        } else {
            // People put the password itself there by mistake, so the message omits the value.
            variables.read(variable, &path).map_err(|_| {
                format!(
                    "{variable} must be the name of a file in {SECRETS} that contains the password \
                     and that this container's user can read"
                )
            })
        };
        match value {
            Ok(value) => found.push((setting.to_owned(), value)),
            Err(why) => problems.push(why),
        }
    }
    found
}

/// For Bitnami's image, the files have fixed names, and clients need certificates by default.
fn bitnami(given: &Given<'_>, problems: &mut Problems) -> Vec<(String, String)> {
    let variables = given.variables;
    let find = |name: &str| {
        let mut paths = BITNAMI_CERTIFICATES.iter().map(|dir| format!("{dir}/{name}"));
        paths.find(|path| variables.path(path).exists())
    };
    let location = |path: String| variables.path(&path).display().to_string();
    let is_pem = variables.raw("KAFKA_TLS_TYPE").is_some_and(|it| it.eq_ignore_ascii_case("PEM"));
    let password = variables.secret("KAFKA_CERTIFICATE_PASSWORD", problems);
    let trusted = variables.raw("KAFKA_TLS_TRUSTSTORE_FILE").map(str::to_owned);
    let client_auth = variables.raw("KAFKA_TLS_CLIENT_AUTH").unwrap_or("required");
    let mut found = vec![
        ("ssl.client.auth", Some(client_auth.to_owned())),
        ("ssl.key.password", password.clone()),
    ];
    if is_pem {
        let mut text = |path: Option<String>| {
            variables.read("KAFKA_TLS_TYPE", &path?).map_err(|why| problems.push(why)).ok()
        };
        found.extend([
            ("ssl.keystore.certificate.chain", text(find("kafka.keystore.pem"))),
            ("ssl.keystore.key", text(find("kafka.keystore.key"))),
            ("ssl.truststore.certificates", text(trusted.or_else(|| find("kafka.truststore.pem")))),
        ]);
    } else {
        let trusted = trusted.or_else(|| find("kafka.truststore.jks"));
        found.extend([
            ("ssl.keystore.location", find("kafka.keystore.jks").map(location)),
            ("ssl.keystore.password", password.clone()),
            ("ssl.truststore.location", trusted.map(location)),
            ("ssl.truststore.password", password),
        ]);
    }
    let of_listeners = given.listeners.iter().filter_map(|listener| {
        let value = variables.raw(&format!("KAFKA_TLS_{}_CLIENT_AUTH", listener.name))?;
        Some((listener_setting(listener, "ssl.client.auth"), value.to_owned()))
    });
    let found = found.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)));
    found.chain(of_listeners).collect()
}
