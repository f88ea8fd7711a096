//! Sorts the `KAFKA_` variables into settings, options for the JVM, and the images' own variables.

use std::collections::BTreeMap;
use std::path::PathBuf;

use gofka_core::config::{BrokerName, broker_name, encoding, properties};
use gofka_core::secrets::shown_path;

use crate::environment::{self, KAFKA_VARIABLES, SECURITY_PREFIXES};
use crate::problems::Problems;
use crate::sources::Layer;

const PREFIX: &str = "KAFKA_";
const BITNAMI_PREFIX: &str = "KAFKA_CFG_";
/// Only a broker or a controller has one of these. Clients share many other names with them.
const OF_A_NODE: [&str; 7] = [
    "ADVERTISED_LISTENERS",
    "BROKER_ID",
    "CONTROLLER_QUORUM_VOTERS",
    "LISTENERS",
    "NODE_ID",
    "PROCESS_ROLES",
    "ZOOKEEPER_CONNECT",
];
/// The beginnings of the variables that the other files here read, or that describe the image.
const OF_THE_IMAGE: [&str; 15] = [
    "CERTIFICATE_PASSWORD",
    "CLIENT_LISTENER_NAME",
    "CLIENT_PASSWORDS",
    "CLIENT_USERS",
    "CLUSTER_ID",
    "CONTROLLER_PASSWORD",
    "CONTROLLER_USER",
    "ENABLE_KRAFT",
    "INITIAL_CONTROLLERS",
    "INTER_BROKER_PASSWORD",
    "INTER_BROKER_USER",
    "KRAFT_",
    "TLS_",
    "VERSION",
    "ZOOKEEPER_",
];
/// Settings of clients that resemble those of a broker.
const OF_CLIENTS: [&str; 2] = ["sasl.mechanism", "security.protocol"];

/// The environment of a container. It has no `Debug`, because it contains passwords.
pub(super) struct Variables {
    all: BTreeMap<String, String>,
    /// The directory below which absolute paths are read.
    root: PathBuf,
}

impl Variables {
    pub(super) fn new(environment: &[(String, String)], root: PathBuf) -> Self {
        Self { all: environment.iter().cloned().collect(), root }
    }

    /// The value of the variable with exactly this name, unless it is empty.
    pub(super) fn raw(&self, name: &str) -> Option<&str> {
        self.all.get(name).map(String::as_str).filter(|value| !value.trim().is_empty())
    }

    /// The value of `name`, or the content of the file that `name` with `_FILE` names.
    pub(super) fn secret(&self, name: &str, problems: &mut Problems) -> Option<String> {
        let variable = format!("{name}_FILE");
        match self.raw(&variable) {
            Some(path) => self.read(&variable, path).map_err(|why| problems.push(why)).ok(),
            None => self.raw(name).map(str::to_owned),
        }
    }

    /// Where the file with the absolute `path` is.
    pub(super) fn path(&self, path: &str) -> PathBuf {
        path.strip_prefix('/').map_or_else(|| path.into(), |path| self.root.join(path))
    }

    /// The text of the file that `variable` names, without the end of its last line.
    pub(super) fn read(&self, variable: &str, path: &str) -> Result<String, String> {
        let path = self.path(path);
        let bytes = std::fs::read(&path).map_err(|error| {
            format!(
                "{variable}: {} cannot be read: {error}. Mount the file, and let this container's \
                 user read it",
                shown_path(&path)
            )
        })?;
        Ok(encoding::text(&bytes).trim_end_matches(['\r', '\n']).to_owned())
    }

    fn of_a_node_with(&self, prefix: &str) -> Option<String> {
        OF_A_NODE.iter().map(|name| format!("{prefix}{name}")).find(|it| self.raw(it).is_some())
    }

    /// A variable that shows that this environment was written for a Kafka node.
    pub(super) fn of_a_node(&self) -> Option<String> {
        self.of_a_node_with(BITNAMI_PREFIX).or_else(|| self.of_a_node_with(PREFIX))
    }

    /// Whether the environment was written for Bitnami's image.
    pub(super) fn is_bitnami(&self) -> bool {
        self.of_a_node_with(BITNAMI_PREFIX).is_some()
    }

    pub(super) fn cluster_id(&self) -> Option<&str> {
        let names = ["CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID", "KAFKA_CLUSTER_ID"];
        names.into_iter().find_map(|name| self.raw(name)).map(str::trim)
    }

    /// The variables that are settings.
    pub(super) fn layer(&self, problems: &mut Problems) -> Layer {
        let mut layer = Layer { name: KAFKA_VARIABLES.to_owned(), ..Layer::default() };
        let (mut of_jvm, mut unknown) = (Vec::new(), Vec::new());
        let has_cfg = self.is_bitnami() || self.of_a_node().is_none();
        // Bitnami's prefix comes last, because it overrides the other one.
        let mut ordered: Vec<_> = self.all.iter().collect();
        ordered.sort_by_key(|(variable, _)| variable.starts_with(BITNAMI_PREFIX));
        for (variable, value) in ordered {
            if variable.ends_with("_COMMAND") && self.is_bitnami() && !value.is_empty() {
                problems.extend(refuse_command(variable));
            }
            let cfg = variable.strip_prefix(BITNAMI_PREFIX).filter(|_| has_cfg);
            let Some(rest) = cfg.or_else(|| variable.strip_prefix(PREFIX)) else { continue };
            let written = environment::decoded(rest);
            if let Some(name) = environment::setting_of(&written).or_else(|| other_name(&written)) {
                // For one listener, an empty value means the same as none. An empty directory would
                // replace the image's volume.
                let needs_value =
                    name.starts_with("listener.name.") || ["log.dir", "log.dirs"].contains(&&*name);
                if !(needs_value && value.trim().is_empty()) {
                    layer.settings.insert(name, as_property(value));
                }
            } else if is_for_jvm(rest) {
                of_jvm.push(variable.as_str());
            } else if let Some(meant) = misspelt_security_setting(&written) {
                problems.push(format!("{variable} is not a known setting. Did you mean {meant}?"));
            } else if !is_of_the_image(rest) || (is_for_users(rest) && !self.is_bitnami()) {
                unknown.push(variable.as_str());
            }
        }
        problems.extend(unknown.iter().filter_map(|it| self.ignored_security_setting(it, &layer)));
        raise_segment_bytes(&mut layer);
        if !of_jvm.is_empty() {
            let names = of_jvm.join(", ");
            layer.warnings.push(format!(
                "Gofka has no JVM, and ignores the options for it, apart from a JAAS file: {names}"
            ));
        }
        if !unknown.is_empty() {
            let names = unknown.join(", ");
            layer.warnings.push(format!(
                "these variables are not Kafka 4 broker settings and have no effect: {names}"
            ));
        }
        layer
    }

    /// Bitnami's image also reads `KAFKA_CFG_` variables beside plain ones, and Apache's does not.
    fn ignored_security_setting(&self, variable: &str, layer: &Layer) -> Option<String> {
        let rest =
            variable.strip_prefix(BITNAMI_PREFIX).filter(|_| self.raw(variable).is_some())?;
        let name = environment::setting_of(&environment::decoded(rest))?;
        let is_security = SECURITY_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        (is_security && !layer.settings.contains_key(&name)).then(|| {
            format!(
                "{variable} would be ignored, because the node's other variables lack CFG_. Rename \
                 it to {PREFIX}{rest}, or remove it"
            )
        })
    }
}

/// Files for the images of Kafka 3 may have smaller segments than Kafka 4 allows.
fn raise_segment_bytes(layer: &mut Layer) {
    const MIN: i32 = gofka_core::config::SEGMENT_BYTES_MIN;
    let Some(value) = layer.settings.get_mut("log.segment.bytes") else { return };
    if let Ok(bytes @ 1..MIN) = value.trim().parse() {
        *value = MIN.to_string();
        layer.warnings.push(format!(
            "log.segment.bytes is raised from {bytes} to {MIN}, the minimum since Kafka 4"
        ));
    }
}

fn is_for_users(name: &str) -> bool {
    name.starts_with("CLIENT_USERS") || name.starts_with("CLIENT_PASSWORDS")
}

/// A setting of Kafka's that `environment::setting_of` does not know, because it has no effect.
fn other_name(written: &str) -> Option<String> {
    let is_known =
        matches!(broker_name(written), BrokerName::Ignored(_) | BrokerName::AtRunTime(_));
    is_known.then(|| written.to_owned())
}

/// The images copy values into a properties file, where a backslash escapes or continues a line.
fn as_property(value: &str) -> String {
    match properties::parse(&format!("name={value}")).as_deref() {
        Ok([(_, parsed)]) => parsed.clone(),
        _ => value.to_owned(),
    }
}

fn is_for_jvm(name: &str) -> bool {
    name == "OPTS"
        || name.ends_with("_OPTS")
        || ["JMX_", "LOG4J", "TOOLS_LOG4J"].iter().any(|prefix| name.starts_with(prefix))
}

fn is_of_the_image(name: &str) -> bool {
    let is_store = name.starts_with("SSL_")
        && ["_FILENAME", "_CREDENTIALS"].iter().any(|suffix| name.ends_with(suffix));
    is_store || OF_THE_IMAGE.iter().any(|prefix| name.starts_with(prefix))
}

/// Kafka ignores a name that it does not know. If that name is close to a security setting, the
/// node would be less protected than the file meant.
fn misspelt_security_setting(written: &str) -> Option<&'static str> {
    let of_listener = written.strip_prefix("listener.name.").and_then(|it| it.split_once('.'));
    let base = of_listener.map_or(written, |(_, base)| base);
    let BrokerName::Unknown(Some(meant)) = broker_name(base) else { return None };
    let is_security = SECURITY_PREFIXES.iter().any(|prefix| meant.starts_with(prefix));
    (is_security && !OF_CLIENTS.contains(&base)).then_some(meant)
}

/// Bitnami's image computes a few settings with shell commands.
fn refuse_command(variable: &str) -> Option<String> {
    let setting = variable.strip_suffix("_COMMAND")?;
    let setting = setting.strip_prefix(PREFIX).unwrap_or(setting);
    ["BROKER_ID", "NODE_ID", "BROKER_RACK", "CONTROLLER_QUORUM_VOTERS"].contains(&setting).then(
        || {
            format!(
                "{variable} is not supported, because Gofka does not run commands from variables. \
                 Set {BITNAMI_PREFIX}{setting} instead"
            )
        },
    )
}
