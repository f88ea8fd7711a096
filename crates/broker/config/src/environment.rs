//! Reads settings from environment variables that begin with `GOFKA_`.
//!
//! As in Kafka's container image, `_` stands for a dot, `__` for an underscore, and `___` for a
//! hyphen. A single `_` may stand for the other two wherever the setting is clear without them.

use gofka_core::config::{
    SASL_MECHANISMS, all_broker_keys, key_of_broker_or_listener, nearest, providers,
};
use gofka_faults::{DEV_NODE_VARIABLE, DevNode};

use super::problems::Problems;
use super::sources::Layer;

const PREFIX: &str = "GOFKA_";
/// The container image gives its defaults with this prefix. Every other source overrides them.
const IMAGE_PREFIX: &str = "GOFKA_IMAGE_";
const IMAGE_SETTINGS: [&str; 3] = ["addr", "http.addr", "log.dir"];
/// The name of the layer with those defaults.
pub(super) const IMAGE: &str = "the image's defaults";
/// These select the cluster and its services for commands, and mean nothing to a broker.
const OF_COMMANDS: [&str; 3] = ["GOFKA_FAULTS_URL", "GOFKA_PROFILE", "GOFKA_REGISTRY"];
/// Asks `kafka_image/` to read the variables of Kafka's container images.
pub(super) const KAFKA_SWITCH: &str = "GOFKA_KAFKA_ENV";
/// The name of the layer with those variables.
pub(super) const KAFKA_VARIABLES: &str = "the KAFKA_ variables";
/// The mounted `server.properties` that the image's start script has found.
pub(super) const KAFKA_FILE: &str = "GOFKA_IMAGE_KAFKA_FILE";
/// The arguments of `kafka-storage format --add-scram`, one on each line.
pub(super) const FORMATTED_USERS: &str = "GOFKA_IMAGE_SCRAM_USERS";
const OF_KAFKA_IMAGE: [&str; 3] = [KAFKA_SWITCH, KAFKA_FILE, FORMATTED_USERS];
const LISTENER: &str = "listener.name.";
/// A node that ignored an unknown setting with such a beginning could be less protected than meant.
pub(super) const SECURITY_PREFIXES: [&str; 10] = [
    "allow.everyone",
    "authorizer.",
    "delegation.token",
    "listener.",
    "principal.",
    "sasl.",
    "security.",
    "ssl.",
    "super.user",
    "tls.",
];

/// The image's defaults, and the layer of all other variables.
///
/// An unknown variable is a problem if it looks like a setting. Others only cause a warning,
/// because orchestrators put `GOFKA_PORT` and the like into every process beside a service.
pub(super) fn layers(variables: &[(String, String)], problems: &mut Problems) -> [Layer; 2] {
    let [mut image, mut layer] =
        [IMAGE, "environment"].map(|name| Layer { name: name.to_owned(), ..Layer::default() });
    let is_read_elsewhere = |name| {
        OF_COMMANDS.contains(&name) || OF_KAFKA_IMAGE.contains(&name) || name == DEV_NODE_VARIABLE
    };
    for (variable, value) in variables.iter().filter(|it| !is_read_elsewhere(it.0.as_str())) {
        let default = variable.strip_prefix(IMAGE_PREFIX).map(decoded);
        if let Some(name) = default.filter(|name| IMAGE_SETTINGS.contains(&name.as_str())) {
            image.settings.insert(name, value.clone());
            continue;
        }
        let Some(written) = variable.strip_prefix(PREFIX).map(decoded) else { continue };
        let subject = format!("the environment variable {variable}");
        match setting_of(&written) {
            // Applications and their tests use this name for the address of a broker.
            Some(name) if name == "bootstrap" && value.contains(':') => {
                layer.warnings.push(format!("{subject} has an address, and is ignored"));
            }
            Some(name) if layer.settings.get(&name).is_some_and(|other| other != value) => {
                problems.push(format!("{subject} sets {name}, and so does another variable"));
            }
            Some(name) => drop(layer.settings.insert(name, value.clone())),
            None => match why_not_ignored(&written) {
                Some(why) => problems.push(format!("{subject} is not a known setting. {why}")),
                None => {
                    layer.warnings.push(format!("{subject} is not a known setting and is ignored"));
                }
            },
        }
    }
    [image, layer]
}

/// What `gofka dev` has told this node, if it has started it.
pub(super) fn dev_node(variables: &[(String, String)]) -> Option<DevNode> {
    let (_, json) = variables.iter().find(|(name, _)| name == DEV_NODE_VARIABLE)?;
    serde_json::from_str(json).ok()
}

pub(super) fn decoded(variable: &str) -> String {
    let dotted = variable.to_ascii_lowercase().replace('_', ".");
    dotted.replace("...", "-").replace("..", "_")
}

pub(super) fn setting_of(written: &str) -> Option<String> {
    if written.starts_with(providers::PREFIX) {
        return Some(written.to_owned());
    }
    let Some(rest) = written.strip_prefix(LISTENER) else {
        let mut names = all_broker_keys().iter().map(|key| key.name);
        let is_meant = |name: &&str| *name == written || name.replace(['-', '_'], ".") == written;
        return names.find(is_meant).map(str::to_owned);
    };
    let mechanisms = SASL_MECHANISMS.map(str::to_ascii_lowercase);
    let rest = mechanisms.iter().fold(rest.to_owned(), |rest, mechanism| {
        rest.replace(&mechanism.replace('-', "."), mechanism)
    });
    rest.match_indices('.').find_map(|(at, _)| {
        let name = format!("{LISTENER}{}{}", rest[..at].replace('.', "_"), &rest[at..]);
        key_of_broker_or_listener(&name).map(|_| name)
    })
}

fn why_not_ignored(written: &str) -> Option<String> {
    if let Some(name) = nearest(written, all_broker_keys().iter().map(|key| key.name)) {
        let meant = name.to_ascii_uppercase().replace(['.', '-'], "_");
        return Some(format!("Did you mean {PREFIX}{meant}?"));
    }
    // Kubernetes describes a service named gofka-tls in GOFKA_TLS_SERVICE_HOST and GOFKA_TLS_PORT.
    let is_of_service =
        written.split('.').any(|word| word == "port") || written.ends_with(".service.host");
    let is_security = SECURITY_PREFIXES.iter().any(|prefix| written.starts_with(prefix));
    (is_security && !is_of_service)
        .then(|| "It looks like a security setting, so correct it or remove it".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The setting that `GOFKA_{variable}` gives, or the kind of message about it.
    fn outcome(variable: &str, value: &str) -> String {
        let mut problems = Problems::default();
        let [_, layer] = layers(&[(format!("GOFKA_{variable}"), value.to_owned())], &mut problems);
        let warnings = layer.warnings.iter().map(|_| "ignored".to_owned());
        let problems = problems.0.into_iter().map(|problem| problem.message);
        layer.settings.keys().cloned().chain(warnings).chain(problems).collect()
    }

    #[test]
    fn every_setting_works_as_a_variable() {
        let of_listeners = [
            "listener.name.outside.ssl.client.auth",
            "listener.name.sasl_ssl.ssl.client.auth",
            "listener.name.sasl_plaintext.plain.sasl.jaas.config",
            "listener.name.a_b_c.scram-sha-512.sasl.jaas.config",
            "listener.name.a.max.connections",
        ];
        for name in all_broker_keys().iter().map(|key| key.name).chain(of_listeners) {
            let upper = name.to_ascii_uppercase();
            let as_in_kafka = upper.replace('_', "__").replace('-', "___").replace('.', "_");
            for variable in [as_in_kafka, upper.replace(['.', '-'], "_")] {
                assert_eq!(outcome(&variable, "1"), name, "{variable}");
            }
        }
        assert_eq!(
            outcome("LISTENER_NAME_A___B_SSL_PROTOCOL", ""),
            "listener.name.a-b.ssl.protocol"
        );
    }

    #[test]
    fn an_unknown_variable_stops_the_start_only_if_it_looks_like_a_setting() {
        for (variable, expected) in [
            ("NUM_PARTITION", "Did you mean GOFKA_NUM_PARTITIONS?"),
            ("LISTENER_NAME_OUTSIDE_SSL_CLIENT_AUTHENTICATION", "a security setting"),
            ("SSL_REQUIRE_CERTIFICATES", "a security setting"),
            ("SERVICE_PORT_KAFKA", "ignored"),
            ("TLS_SERVICE_HOST", "ignored"),
            ("TLS_PORT_9094_TCP_ADDR", "ignored"),
            ("BOOTSTRAP", "ignored"),
        ] {
            let found = outcome(variable, "host:9092");
            assert!(found.contains(expected), "{variable}: {found}");
        }
        assert_eq!(outcome("PROFILE", "prod"), "");
    }
}
