//! The settings of this process: read from the file, the environment and flags, then validated.
//!
//! Called once by `cli/`, before anything is changed. [`ServerConfig::fixed`] keeps the settings as
//! text, for `DescribeConfigs` and the dynamic layers. The settings that startup needs are typed.

mod authorizer;
mod conflicts;
mod environment;
mod kafka_image;
mod kerberos;
mod limits;
mod listeners;
mod logins;
mod misplaced_secrets;
mod node_id;
mod oauth;
mod object_store;
mod overrides;
mod reference;
mod resolve;
mod role;
mod security;
mod sources;
mod tls_listener;
mod unsupported;

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use gofka_auth::authorizer::AuthorizerRules;
use gofka_auth::sasl::{LoginRules, TokenKey};
use gofka_core::config::{
    BrokerName, ConfigLayers, ConfigValue, CordonedDirs, Setting, StaticConfig, broker_name,
    broker_setting, listener_setting,
};
use gofka_core::security::TLS_LISTENER;
use gofka_storage::RESTORED_SETTINGS;
use gofka_tiered::store::StoreSettings;
use gofka_tls::settings::{ClientAuth, TlsSettings};

pub(crate) use kafka_image::BITNAMI_DEFAULT;
pub use kafka_image::{InitialUser, KafkaImage};
pub use kerberos::KerberosSettings;
pub use limits::connection_overrides;
pub use listeners::{Address, Listener, PortChoice, Rule, SecurityProtocol};
pub use node_id::NodeName;
pub use oauth::{ClaimRules, KeyServerTls, KeySource, OAuthSettings};
pub use reference::reference;
use resolve::Resolver;
pub(crate) use resolve::is_same_node;
pub use role::Role;
use sources::Layer;
pub use tls_listener::TlsListenerSettings;

/// Settings of Kafka's that say where other nodes are, as `peers` does.
const NAMES_OF_NODES: &[&str] =
    &["controller.quorum.bootstrap.servers", "controller.quorum.voters"];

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

/// The settings of this process.
#[derive(Clone, Debug)]
pub struct ServerConfig {
    /// What was set, by Kafka's names; defaults are not in it.
    pub fixed: Arc<StaticConfig>,
    /// What this process does.
    pub role: Role,
    /// This node, by number or word.
    pub node: NodeName,
    /// Whether somebody chose `node`; else any number will do in a cluster that is there.
    pub node_is_given: bool,
    /// Internal addresses of other nodes, and maybe of this one.
    pub peers: Vec<Address>,
    /// This node forms the cluster where there is none.
    pub bootstrap: bool,
    /// Where clients connect; at least one for a broker.
    pub listeners: Vec<Listener>,
    /// What clients are told instead of `listeners`.
    pub advertised: Vec<Listener>,
    /// What clients of certain networks are told instead.
    pub rules: Vec<Rule>,
    /// How those of `listeners` speak TLS that do, by name.
    pub tls: BTreeMap<String, TlsSettings>,
    /// How clients log in to those of `listeners` that ask for it, by name.
    pub logins: BTreeMap<String, Arc<LoginRules>>,
    /// What the passwords of delegation tokens follow from; `None` where there are none.
    pub token_key: Option<Arc<TokenKey>>,
    /// Which tokens those of them take that have OAUTHBEARER, by name.
    pub oauth: BTreeMap<String, OAuthSettings>,
    /// Which tickets those of them take that have GSSAPI, by name.
    pub kerberos: BTreeMap<String, KerberosSettings>,
    /// What clients may do beside what ACLs say; `None` lets them do everything.
    pub authorizer: Option<AuthorizerRules>,
    /// The listener that is opened for the first user.
    pub tls_listener: TlsListenerSettings,
    /// Metrics and health; `None` serves none.
    pub http: Option<PortChoice>,
    /// The schema registry's own port, if it has one.
    pub registry: Option<PortChoice>,
    /// The port of this node's own fault injector, if it has one.
    pub faults: Option<PortChoice>,
    /// Set if `gofka dev` has started this node.
    pub dev_node: Option<gofka_faults::DevNode>,
    /// Other nodes.
    pub raft: PortChoice,
    /// The setting that has nodes speak TLS with each other from the start, if one does.
    pub tls_between_nodes: Option<&'static str>,
    /// Where the data is; at least one.
    pub log_dirs: Vec<PathBuf>,
    /// Where the metadata log is.
    pub raft_dir: PathBuf,
    /// The object store for tiered storage and backups, of a broker that has one.
    pub object_store: Option<StoreSettings>,
    /// The file in which `gofka restore` has left the settings of the original, if there is one.
    pub restored_file: Option<PathBuf>,
    /// What is needed beside the settings, if the node replaces Kafka's container image.
    pub kafka_image: Option<KafkaImage>,
    /// Where one source of settings replaces the listeners or the directories of another.
    pub overrides: Vec<String>,
    /// Settings that were given and change nothing.
    pub warnings: Vec<String>,
}

impl ServerConfig {
    /// Whether that listener lets no client in without a certificate.
    pub fn requires_certificate(&self, listener: &str) -> bool {
        self.tls.get(listener).is_some_and(|tls| tls.client_auth == ClientAuth::Required)
    }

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
        let mut problems = Vec::new();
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
        let kafka_image =
            kafka_image::add_layers(&inputs.environment, &mut layers, weakest, &mut problems);
        let misplaced: Vec<String> = layers.iter().flat_map(misplaced_secrets::in_values).collect();
        if !misplaced.is_empty() {
            return Err(ConfigErrors(misplaced));
        }
        for layer in &mut layers {
            layer.convert_units(&mut problems);
            check(layer, &mut problems, &mut warnings);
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
                warnings.extend(conflicts::warnings(&config));
                Ok(Self {
                    warnings,
                    kafka_image,
                    dev_node: environment::dev_node(&inputs.environment),
                    overrides: overrides::describe(&layers),
                    ..config
                })
            }
            _ => {
                // A line that was left out may be the cause.
                let left_out = layers.iter().flat_map(|layer| layer.warnings.clone());
                let problems = problems.into_iter().map(|it| with_line(it, &layers));
                Err(ConfigErrors(problems.chain(left_out).collect()))
            }
        }
    }

    fn typed(
        settings: BTreeMap<String, String>,
        role: Role,
        problems: &mut Vec<String>,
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
            overrides: Vec::new(),
            warnings: Vec::new(),
            fixed: Arc::new(StaticConfig(settings)),
        })
    }

    /// The settings of the start over `nothing` that was set while it ran.
    fn layers<'a>(&'a self, nothing: &'a BTreeMap<String, String>) -> ConfigLayers<'a> {
        let fixed = &self.fixed;
        ConfigLayers { own: nothing, broker: nothing, cluster: nothing, fixed, replicas: 1 }
    }

    /// The value of a setting as the process was started; `None` where it has none.
    pub fn value<T>(&self, setting: Setting<T>) -> Option<ConfigValue> {
        Resolver(&self.fixed.0).value(setting)
    }

    /// A whole number.
    pub fn integer(&self, setting: Setting<i64>) -> i64 {
        match self.value(setting) {
            Some(ConfigValue::Integer(number)) => number,
            other => panic!("{setting} is no whole number: {other:?}"),
        }
    }

    /// Whether the value is `true`.
    pub fn is_on(&self, setting: Setting<bool>) -> bool {
        Resolver(&self.fixed.0).is_on(setting)
    }

    /// A text, empty where there is none.
    pub fn text(&self, setting: Setting<String>) -> String {
        self.value(setting).map(|value| value.to_string()).unwrap_or_default()
    }

    /// Whether clients may be told the address that they dialled: the listener takes all of the
    /// machine's, and nobody said what else to tell.
    pub fn is_reached_as_dialled(&self, listener: &str) -> bool {
        if listener == TLS_LISTENER {
            // Its certificate holds all addresses.
            let own = &self.tls_listener;
            return own.advertised.is_none() && own.port.address.is_wildcard();
        }
        let is_said = self.advertised.iter().any(|given| given.name == listener);
        let mut listeners = self.listeners.iter();
        // Certificates hold names.
        let may_tell = |it: &Listener| it.address.is_wildcard() && !it.protocol.has_tls();
        !is_said && listeners.any(|it| it.name == listener && may_tell(it))
    }

    /// The listeners at which other machines need neither a login nor a certificate.
    pub fn exposed_listeners(&self) -> impl Iterator<Item = &Listener> {
        self.listeners.iter().filter(|it| {
            !it.protocol.has_login()
                && !self.requires_certificate(&it.name)
                && !it.address.is_loopback()
        })
    }

    /// Whether a client can authenticate at one of the listeners in the settings.
    pub fn has_authenticating_listener(&self) -> bool {
        !self.logins.is_empty() || self.tls.values().any(|tls| tls.client_auth != ClientAuth::None)
    }

    /// The largest request: `socket.request.max.bytes`, raised so that a batch of
    /// `message.max.bytes` fits.
    pub fn request_bytes_max(&self) -> usize {
        /// What a Produce request holds beside its one batch.
        const AROUND_A_BATCH: i64 = 64 << 10;
        let batch = self.integer(broker_setting::MESSAGE_MAX_BYTES).saturating_add(AROUND_A_BATCH);
        usize::try_from(self.integer(broker_setting::SOCKET_REQUEST_MAX_BYTES).max(batch))
            .unwrap_or(usize::MAX)
    }
}

/// Checks each setting of a layer by itself. What has no effect is one warning, by name, and so is
/// what Kafka does not know: it has retired it, or hands it to a plug-in. A name that is almost
/// that of a setting is most often a slip, which would go unnoticed.
fn check(layer: &Layer, problems: &mut Vec<String>, warnings: &mut Vec<String>) {
    let Layer { name: source, settings, .. } = layer;
    warnings.extend(layer.warnings.iter().cloned());
    let (mut ignored, mut later, mut unknown): (Vec<&str>, Vec<&str>, Vec<&str>) =
        Default::default();
    let asks_for_tls = Resolver(settings).tls_between_nodes();
    for (name, value) in settings {
        let source = layer.place(name);
        if let Some(why) = unsupported::refusal(name, value) {
            problems.push(format!("{source}: {why}"));
            continue;
        }
        let found = broker_name(name);
        let key = match found {
            BrokerName::Known(key) | BrokerName::Ignored(key) => Some(key),
            // What a listener has of its own counts where that listener uses it.
            BrokerName::Listener(_) | BrokerName::AtRunTime(_) | BrokerName::Unknown(_) => None,
        };
        if let Some(Err(why)) = key.map(|key| key.parse(value)) {
            problems.push(format!("{source}: {why}"));
        }
        match found {
            BrokerName::Known(_) => {}
            BrokerName::Ignored(_) if NAMES_OF_NODES.contains(&name.as_str()) => {}
            BrokerName::Ignored(_) if asks_for_tls == Some(name) => {}
            BrokerName::Listener(_) if listener_setting(name).is_some() => {}
            BrokerName::Ignored(_) | BrokerName::Listener(_) => ignored.push(name),
            BrokerName::Unknown(Some(meant)) => {
                problems.push(format!(
                    "{source}: {name} is not a known setting. Did you mean {meant}?"
                ));
            }
            BrokerName::AtRunTime(_) => later.push(name),
            BrokerName::Unknown(None) if name.starts_with("ssl.client.auth") => {
                problems.push(format!(
                    "{source}: {name} is not a known setting. Did you mean ssl.client.auth?"
                ));
            }
            BrokerName::Unknown(None) => unknown.push(name),
        }
    }
    if !ignored.is_empty() {
        warnings.push(format!(
            "{source}: these settings have no effect in Gofka: {}",
            ignored.join(", ")
        ));
    }
    if !later.is_empty() {
        let names = later.join(", ");
        warnings.push(format!(
            "{source}: these settings only take effect when set dynamically, while the broker is \
             running: {names}"
        ));
    }
    if !unknown.is_empty() {
        let names = unknown.join(", ");
        warnings.push(format!(
            "{source}: these are not Kafka 4 broker settings and have no effect: {names}"
        ));
    }
}

/// Adds the file and the line to a problem that begins with the name of a setting in that file.
fn with_line(problem: String, layers: &[Layer]) -> String {
    let name = problem.split([' ', ':']).next().unwrap_or_default();
    let strongest = layers.iter().rev().find(|layer| layer.settings.contains_key(name));
    match strongest.filter(|layer| layer.lines.contains_key(name)) {
        Some(layer) => format!("{}: {problem}", layer.place(name)),
        None => problem,
    }
}

#[cfg(test)]
mod kafka_differences;
#[cfg(test)]
mod kafka_tests;
#[cfg(test)]
mod tests;
