//! Gives a restored cluster the settings that the original's nodes were started with.
//!
//! The settings that decide which records are deleted become cluster-wide values, so they also
//! apply on nodes that join later. The others go into a file that the new node reads before its own
//! settings. Those that describe a machine are left out.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;

use gofka_config::ServerConfig;
use gofka_core::config::{
    BACKUP_SETTINGS, ConfigLayers, StaticConfig, broker_key, broker_setting, topic_key,
};
use gofka_raft::{BACKUP_FEATURE, ConfigResource, MetadataImage};
use gofka_services::tiered::{Snapshot, location_in};
use gofka_storage::RESTORED_SETTINGS;

type Map = BTreeMap<String, String>;

const INTERVAL: &str = broker_setting::REMOTE_BACKUP_INTERVAL_MS.name();

/// The topic settings whose defaults decide which records are deleted.
const DELETING: [&str; 6] = [
    "cleanup.policy",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
];

/// How the settings begin that name the original's machines, listeners, files, number of nodes or
/// object store.
const OF_THE_MACHINE: [&str; 25] = [
    "addr",
    "advertised.",
    "bootstrap",
    "broker.",
    "cluster.",
    "controller.listener.",
    "cordoned.",
    "default.replication.factor",
    "delegation.",
    "faults.",
    "http.",
    "listener",
    "log.dir",
    "metadata.log.dir",
    "node.",
    "peers",
    "process.",
    "raft.",
    "registry.addr",
    "remote.backup.",
    "remote.log.storage.",
    "remote.storage.",
    "sasl.",
    "ssl.",
    "tls.",
];

const WITHOUT_SETTINGS: &str = "The backup lacks the settings from the old nodes' flags, files and \
                                variables, such as log.retention.ms and remote.backup.interval.ms. \
                                Give them to this command and to the new node.";

/// What a restore does with the settings of the original.
pub(super) struct Settings {
    /// What the original was started with; `None` for a backup of release 0.3.0.
    original: Option<Map>,
    /// The cluster-wide values to set.
    cluster: Map,
    /// The original's backup interval, unless the restore was given one.
    interval: Option<String>,
    location: Map,
}

impl Settings {
    /// The settings from `snapshot`, below those that the restore was given in `config`.
    pub(super) fn of(snapshot: &Snapshot, config: &ServerConfig) -> Self {
        let original = snapshot.backup.cut.as_ref().map(|cut| cut.settings.clone());
        let (given, none) = (&config.fixed.0, &Map::new());
        let dynamic = snapshot.image.configs_of(&ConfigResource::all_brokers());
        let old = &StaticConfig::new(original.clone().unwrap_or_default());
        let mut cluster = Map::new();
        for key in DELETING.into_iter().filter_map(topic_key) {
            let is_in = |map: &Map| key.synonyms.iter().any(|(name, _)| map.contains_key(*name));
            let fixed = if is_in(given) { &config.fixed } else { old };
            let layers =
                ConfigLayers { own: none, broker: none, cluster: none, fixed, replicas: 1 };
            if is_in(&fixed.0) && !is_in(dynamic) {
                cluster.extend(layers.own_value(key).map(|it| (key.synonyms[0].0.to_owned(), it)));
            }
        }
        let own = BACKUP_SETTINGS.iter().filter_map(|name| given.get_key_value(*name));
        cluster.extend(own.map(|(name, value)| (name.clone(), value.clone())));
        let interval = dynamic.get(INTERVAL).filter(|_| !given.contains_key(INTERVAL)).cloned();
        Self { original, cluster, interval, location: location_in(&config.fixed) }
    }

    fn is_used(name: &str) -> bool {
        broker_key(name).is_some()
            && !BACKUP_SETTINGS.contains(&name)
            && !OF_THE_MACHINE.iter().any(|start| name.starts_with(start))
    }

    /// The settings that the new node reads from its directory.
    pub(super) fn for_file(&self) -> Map {
        let mut settings = self.original.clone().unwrap_or_default();
        settings.retain(|name, _| Self::is_used(name));
        settings
    }

    /// The flag that makes the new cluster write backups as the original did. Without it, a
    /// rehearsal leaves nothing in the store that a later restore has to choose from.
    pub(super) fn flag(&self) -> Option<(&'static str, String)> {
        self.interval.clone().filter(|it| it.trim() != "0").map(|value| (INTERVAL, value))
    }

    /// What the user has to know.
    pub(super) fn notes(&self) -> Vec<String> {
        let mut notes = vec![match self.original {
            None => WITHOUT_SETTINGS.to_owned(),
            Some(_) => format!(
                "The new node gets the original's settings in {RESTORED_SETTINGS} in its \
                 directory, \
                 except for secrets, listeners and paths. Give that file to nodes that join."
            ),
        }];
        if !self.cluster.is_empty() {
            let all: Vec<String> =
                self.cluster.iter().map(|(name, it)| format!("{name}={it}")).collect();
            notes.push(format!("These become cluster-wide settings: {}.", all.join(", ")));
        }
        notes
    }

    /// Sets the cluster-wide values in `image`, and writes the file into `dir`.
    pub(super) fn apply(&self, image: &mut MetadataImage, dir: &Path) -> Result<(), String> {
        let all =
            Arc::make_mut(&mut image.configs).entry(ConfigResource::all_brokers()).or_default();
        let all = Arc::make_mut(all);
        all.retain(|name, _| name != INTERVAL || self.interval.is_none());
        all.extend(self.cluster.clone());
        Arc::make_mut(&mut image.bucket).location.clone_from(&self.location);
        Arc::make_mut(&mut image.features).insert(BACKUP_FEATURE.to_owned(), 1);
        let Some(original) = &self.original else { return Ok(()) };
        let mut text = "# The settings that the original of this cluster was started with.\n\
                        # Flags, variables and --config take precedence over them.\n"
            .to_owned();
        for (name, value) in original {
            let comment = if Self::is_used(name) { "" } else { "# " };
            let _ = writeln!(text, "{comment}{}={}", escaped(name), escaped(value));
        }
        let path = dir.join(RESTORED_SETTINGS);
        let write = |mut file: File| file.write_all(text.as_bytes()).and_then(|()| file.sync_all());
        File::create(&path)
            .and_then(write)
            .map_err(|error| format!("cannot write {}: {error}", path.display()))
    }
}

/// `text` on one line of a properties file.
fn escaped(text: &str) -> String {
    text.replace('\\', r"\\").replace('\n', r"\n").replace('\r', r"\r")
}
