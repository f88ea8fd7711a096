//! Reads all sources of settings, merges and checks them, and builds the [`ServerConfig`].

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use gofka_core::config::{ConfigLayers, CordonedDirs, SettingError, StaticConfig, broker_setting};
use gofka_storage::RESTORED_SETTINGS;

use super::problems::Problems;
use super::resolve::{self, Resolver};
use super::sources::{self, Layer};
use super::{
    Role, ServerConfig, authorizer, conflicts, environment, kafka_image, kerberos, layer_check,
    logins, misplaced_secrets, oauth, object_store, overrides, providers, security, tls_listener,
};

/// Where settings come from.
#[derive(Clone, Debug)]
pub struct Inputs {
    /// What the binary is.
    pub role: Role,
    /// `--config`
    pub file: Option<PathBuf>,
    /// All variables of the environment.
    pub environment: Vec<(String, String)>,
    /// What the flags say, by setting.
    pub flags: BTreeMap<String, String>,
}

/// Everything that is wrong with the settings, a line each.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub struct ConfigErrors(pub Vec<String>);

impl fmt::Display for ConfigErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join("; "))
    }
}

impl ServerConfig {
    /// Reads and checks all settings. Nothing is touched, whatever the outcome.
    pub fn load(inputs: &Inputs) -> Result<Self, ConfigErrors> {
        let config = Self::load_over(None, inputs)?;
        let Some(path) = config.log_dirs.first().map(|dir| dir.join(RESTORED_SETTINGS)) else {
            return Ok(config);
        };
        if !path.exists() {
            return Ok(config);
        }
        let restored = sources::file(&path).map_err(|problem| ConfigErrors(vec![problem]))?;
        Ok(Self { restored_file: Some(path), ..Self::load_over(Some(restored), inputs)? })
    }

    /// The same for a node that `gofka restore` is about to give the `restored` settings.
    pub fn load_restored(
        restored: BTreeMap<String, String>,
        inputs: &Inputs,
    ) -> Result<Self, ConfigErrors> {
        let name = "the settings in the backup".to_owned();
        Self::load_over(Some(Layer { name, settings: restored, ..Layer::default() }), inputs)
    }

    fn load_over(restored: Option<Layer>, inputs: &Inputs) -> Result<Self, ConfigErrors> {
        let mut problems = Problems::default();
        let mut warnings = Vec::new();
        let [image, variables] = environment::layers(&inputs.environment, &mut problems);
        let mut layers: Vec<Layer> = [image].into_iter().chain(restored).collect();
        let weakest = layers.len();
        if let Some(path) = &inputs.file {
            match sources::file(path) {
                Ok(layer) => layers.push(layer),
                Err(problem) => problems.push(problem),
            }
        }
        layers.push(variables);
        let (name, settings) = ("command line".to_owned(), inputs.flags.clone());
        layers.push(Layer { name, settings, ..Layer::default() });
        let kafka_layers =
            kafka_image::add_layers(&inputs.environment, &mut layers, weakest, &mut problems);
        // The settings in a backup must not read this machine's files.
        providers::resolve(&mut layers[weakest..], &inputs.environment, &mut problems);
        let kafka_image = kafka_layers.map(|added| added.derive(&mut layers, &mut problems));
        let misplaced: Vec<String> = layers.iter().flat_map(misplaced_secrets::in_values).collect();
        if !misplaced.is_empty() {
            return Err(ConfigErrors(misplaced));
        }
        for layer in &mut layers {
            layer.convert_units(&mut problems);
            layer_check::check(layer, &mut problems, &mut warnings);
        }
        let settings = overrides::merge(layers.clone(), &mut problems);
        let config = Self::typed(settings, inputs.role, &mut problems);
        if problems.is_empty() {
            problems.extend(config.iter().flat_map(|it| it.layers(&BTreeMap::new()).unusable()));
            let used = config.as_ref().map(|it| &it.log_dirs);
            problems.extend(used.and_then(|used| overrides::abandoned_directory(&layers, used)));
            let in_image = config.as_ref().filter(|_| kafka_image.is_some());
            problems.extend(in_image.and_then(kafka_image::kafkas_directory));
        }
        match config {
            Some(mut config) if problems.is_empty() => {
                if kafka_image.is_some() {
                    kafka_image::open_internal_port(&mut config);
                }
                // Kafka refuses them here, too; a broker that was started with them goes on.
                warnings.extend(config.layers(&BTreeMap::new()).misfits());
                let cordoned = config.fixed.0.get(CordonedDirs::SETTING);
                let cordoned = cordoned.map(|text| CordonedDirs::parse(text));
                warnings.extend(cordoned.and_then(|it| it.misfit(&config.log_dirs)));
                warnings.extend(Resolver(&config.fixed.0).too_many_replicas(config.role));
                warnings.extend(security::without_effect(&config.fixed.0, &config.listeners));
                warnings.extend(authorizer::without_effect(&config.fixed.0));
                warnings.extend(authorizer::open_tokens(&config));
                warnings.extend(conflicts::warnings(&config));
                Ok(Self {
                    warnings,
                    kafka_image,
                    may_have_published_port: may_have_published_port(&layers, inputs),
                    dev_node: environment::dev_node(&inputs.environment),
                    overrides: overrides::describe(&layers),
                    ..config
                })
            }
            _ => {
                // A line that was left out may be the cause.
                let left_out = layers.iter().flat_map(|layer| layer.warnings.clone());
                let problems = problems.0.into_iter().map(|problem| with_line(problem, &layers));
                Err(ConfigErrors(problems.chain(left_out).collect()))
            }
        }
    }

    fn typed(
        settings: BTreeMap<String, String>,
        role: Role,
        problems: &mut Problems,
    ) -> Option<Self> {
        let resolver = Resolver(&settings);
        let role = resolver.role(role);
        let (listeners, controller) = resolver.listeners(role, problems)?;
        let advertised = resolver.advertised(&listeners, problems);
        let rules = resolver.rules(&listeners, problems);
        let tls = security::tls(&settings, &listeners, problems);
        let protocols = resolver.text(broker_setting::LISTENER_SECURITY_PROTOCOL_MAP);
        problems.extend(security::misspelt(&settings, &listeners, &protocols));
        let logins = logins::logins(&settings, &listeners, problems);
        let oauth = oauth::oauth(&settings, &listeners, problems);
        let kerberos = kerberos::kerberos(&settings, &listeners, problems);
        let authorizer = authorizer::rules(&settings, problems);
        let tls_listener = tls_listener::settings(&resolver, &listeners, &advertised, problems)?;
        let http = resolver.http(role, problems);
        let raft = resolver.raft_address(controller, problems)?;
        let (peers, bootstrap) = resolver.peers(problems);
        let registry = resolver.registry(problems);
        let faults = resolver.faults(role, problems);
        let ports = [
            ("http.addr", http.as_ref()),
            ("registry.addr", registry.as_ref()),
            ("faults.addr", faults.as_ref()),
            ("raft.addr", Some(&raft)),
        ];
        resolve::check_ports(&listeners, &ports, problems);
        resolver.check_limits(problems);
        let log_dirs: Vec<PathBuf> = resolver.log_dirs(problems);
        let raft_dir = match settings
            .get(broker_setting::RAFT_DIR.name())
            .or_else(|| settings.get(broker_setting::METADATA_LOG_DIR.name()))
        {
            Some(dir) => PathBuf::from(dir),
            None => log_dirs.first()?.clone(),
        };
        let node = resolver.node(problems)?;
        let node_is_given =
            ["node.id", "broker.id"].iter().any(|name| settings.contains_key(*name));
        Some(Self {
            role,
            node,
            node_is_given,
            peers,
            bootstrap,
            listeners,
            advertised,
            rules,
            tls,
            logins,
            oauth,
            kerberos,
            token_key: logins::token_key(&settings),
            authorizer,
            tls_listener,
            http,
            registry,
            faults,
            dev_node: None,
            raft,
            tls_between_nodes: resolver.tls_between_nodes(),
            log_dirs,
            raft_dir,
            object_store: object_store::settings(&settings, role, problems),
            restored_file: None,
            kafka_image: None,
            may_have_published_port: false,
            overrides: Vec::new(),
            warnings: Vec::new(),
            fixed: Arc::new(StaticConfig::new(settings)),
        })
    }

    /// The settings of the start over `nothing` that was set while it ran.
    pub(super) fn layers<'a>(&'a self, nothing: &'a BTreeMap<String, String>) -> ConfigLayers<'a> {
        let fixed = &self.fixed;
        ConfigLayers { own: nothing, broker: nothing, cluster: nothing, fixed, replicas: 1 }
    }
}

/// The first of `layers` has the defaults of the image.
fn may_have_published_port(layers: &[Layer], inputs: &Inputs) -> bool {
    const ADDRESSES: [&str; 4] = ["addr", "listeners", "advertised.listeners", "advertised.rules"];
    let mut given = layers[1..].iter().flat_map(|layer| layer.settings.keys());
    layers[0].settings.contains_key(broker_setting::ADDR.name())
        && !given.any(|name| ADDRESSES.contains(&name.as_str()))
        && inputs.environment.iter().all(|(name, _)| name != "KUBERNETES_SERVICE_HOST")
}

/// The message of a problem, after the file and the line if a file gives its setting.
fn with_line(problem: SettingError, layers: &[Layer]) -> String {
    let SettingError { setting, message } = problem;
    let Some(name) = setting else { return message };
    let strongest = layers.iter().rev().find(|layer| layer.settings.contains_key(&name));
    match strongest.filter(|layer| layer.lines.contains_key(&name)) {
        Some(layer) => format!("{}: {message}", layer.place(&name)),
        None => message,
    }
}
