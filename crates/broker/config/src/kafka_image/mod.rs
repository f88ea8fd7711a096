//! Reads the variables and files that configure the container images of Apache Kafka, Confluent and
//! Bitnami, so that Gofka's image can replace them.
//!
//! Called by `load.rs`. Clients use names that begin with `KAFKA_` too, so all this needs
//! `GOFKA_KAFKA_ENV=true`, which the image sets. The result is up to three layers: a mounted
//! `server.properties`, the variables, and what those images derive from both. Gofka's own file,
//! variables and flags override them.

mod given;
mod jaas;
mod key_stores;
mod quorum;
mod scram_users;
mod variables;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use given::Given;
use gofka_core::config::broker_setting;
pub use jaas::BITNAMI_DEFAULT;
pub use scram_users::InitialUser;
use variables::Variables;

use super::environment::{KAFKA_FILE, KAFKA_SWITCH};
use super::listeners::{self, Listener};
use super::resolve::Resolver;
use super::sources::{self, Layer};
use super::{Role, ServerConfig, overrides};
use crate::problems::Problems;

/// What a node that replaces Kafka's image needs beside its settings.
#[derive(Clone, Debug, Default)]
pub struct KafkaImage {
    /// The SCRAM users to create, if the cluster has never had users.
    pub users: Vec<InitialUser>,
}

/// Inserts Kafka's layers into `layers` at `position`. The first of `layers` has the defaults of
/// Gofka's image. Returns `None` if nothing describes a Kafka node.
pub(super) fn add_layers(
    environment: &[(String, String)],
    layers: &mut Vec<Layer>,
    position: usize,
    problems: &mut Problems,
) -> Option<AddedLayers> {
    let variables = Variables::new(environment, PathBuf::from("/"));
    match variables.raw(KAFKA_SWITCH).map(|it| it.trim().to_ascii_lowercase()).as_deref() {
        Some("true") => add(variables, layers, position, problems),
        Some("false") => None,
        Some(_) => {
            problems.push(format!("the environment variable {KAFKA_SWITCH} must be true or false"));
            None
        }
        None => {
            layers[0].warnings.extend(variables.of_a_node().map(|name| {
                format!(
                    "{name} and all other KAFKA_ variables are ignored. Set {KAFKA_SWITCH}=true \
                     to use them as Kafka's container image does, or false to hide this warning"
                )
            }));
            None
        }
    }
}

fn add(
    variables: Variables,
    layers: &mut Vec<Layer>,
    position: usize,
    problems: &mut Problems,
) -> Option<AddedLayers> {
    let file = variables.raw(KAFKA_FILE).map(|path| sources::file(Path::new(path)));
    let file = file.and_then(|file| file.map_err(|problem| problems.push(problem)).ok());
    let is_kafka = file.is_some() || variables.of_a_node().is_some();
    let added: Vec<Layer> = file.into_iter().chain([variables.layer(problems)]).collect();
    let end = position + added.len();
    layers.splice(position..position, added);
    is_kafka.then_some(AddedLayers { variables, end })
}

/// The layers of a Kafka node, which end before the index `end`.
pub(super) struct AddedLayers {
    variables: Variables,
    end: usize,
}

impl AddedLayers {
    /// Inserts the layer that Kafka's images derive from the others.
    pub(super) fn derive(self, layers: &mut Vec<Layer>, problems: &mut Problems) -> KafkaImage {
        let variables = &self.variables;
        // Kafka has no HTTP port, so Gofka's stays on loopback.
        layers[0].settings.remove(broker_setting::HTTP_ADDR.name());

        let name = "the settings that follow from the KAFKA_ variables".to_owned();
        let mut derived = Layer { name, ..Layer::default() };
        let mut settings = overrides::merge(layers[1..].to_vec(), &mut Problems::default());
        derived.settings.extend(defaults(variables, &settings));
        settings.extend(derived.settings.clone());
        // The usual checks report the problems of the listeners.
        let listeners =
            Resolver(&settings).all_listeners(&mut Problems::default()).unwrap_or_default();
        let given = Given { variables, settings, listeners };

        key_stores::derive(&given, &mut derived, problems);
        jaas::derive(&given, &mut derived, problems);
        quorum::derive(&given, &mut derived, problems);
        let is_protected = |it: &Listener| it.protocol.has_login() || it.protocol.has_tls();
        let console = broker_setting::CONSOLE_ACCESS.name();
        if given.listeners.iter().any(is_protected) && given.get(console).is_none() {
            // The console would show records to local programs that have no credentials.
            derived.settings.insert(console.to_owned(), "none".to_owned());
        }
        let users = scram_users::read(&given, &mut derived, problems);
        let cluster_id = broker_setting::ADVERTISED_CLUSTER_ID.name().to_owned();
        derived.settings.extend(variables.cluster_id().map(|id| (cluster_id, id.to_owned())));
        layers.insert(self.end, derived);
        KafkaImage { users }
    }
}

/// The defaults of those images for what `settings` lack.
fn defaults(variables: &Variables, settings: &BTreeMap<String, String>) -> Vec<(String, String)> {
    let mut defaults = Vec::new();
    if variables.is_bitnami() {
        let listeners =
            Resolver(settings).all_listeners(&mut Problems::default()).unwrap_or_default();
        if listeners.iter().any(|listener| listener.protocol.has_login()) {
            let mechanisms = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512";
            defaults.push(("sasl.enabled.mechanisms", mechanisms.to_owned()));
        }
        defaults.push(("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093".to_owned()));
        defaults.push(("controller.listener.names", "CONTROLLER".to_owned()));
    } else if let Some(advertised) = settings.get("advertised.listeners") {
        let advertised = listeners::parse_list("", advertised).unwrap_or_default();
        let on_all = advertised.iter().map(|it| format!("{}://:{}", it.name, it.address.port));
        let on_all = on_all.collect::<Vec<_>>().join(",");
        defaults.extend((!on_all.is_empty()).then_some(("listeners", on_all)));
    }
    defaults.retain(|(name, _)| !settings.contains_key(*name));
    defaults.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// A problem if a directory is one that Kafka has used, as after a change of only the image.
pub(super) fn kafkas_directory(config: &ServerConfig) -> Option<String> {
    const ONLY_OF_KAFKA: [&str; 2] =
        ["bootstrap.checkpoint", "__cluster_metadata-0/leader-epoch-checkpoint"];
    let mut dirs = config.log_dirs.iter().chain([&config.raft_dir]);
    let dir = dirs.find(|dir| ONLY_OF_KAFKA.iter().any(|file| dir.join(file).exists()))?;
    Some(format!(
        "{} has data of Apache Kafka, which Gofka cannot open and has not changed. Use an empty \
         volume. docs/getting-started/moving-from-kafka.md explains how to copy the records",
        dir.display()
    ))
}

/// Lets other nodes reach a broker without a controller listener. In Kafka, they need no such port.
pub(super) fn open_internal_port(config: &mut ServerConfig) {
    let has_remote_peers = config.peers.iter().any(|peer| !peer.is_loopback());
    if config.role == Role::Broker && !config.raft.asked_for && has_remote_peers {
        config.raft.address.host = None;
    }
}

#[cfg(test)]
mod tests;
