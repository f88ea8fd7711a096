//! The checked settings of this process, and what follows from them. `load.rs` builds them.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use gofka_auth::authorizer::AuthorizerRules;
use gofka_auth::sasl::{LoginRules, TokenKey};
use gofka_core::config::{ConfigValue, List, Setting, StaticConfig, broker_setting};
use gofka_core::security::TLS_LISTENER;
use gofka_tiered::store::StoreSettings;
use gofka_tls::settings::{ClientAuth, TlsSettings};

use super::resolve::Resolver;
use super::{
    Address, KafkaImage, KerberosSettings, Listener, NodeName, OAuthSettings, PortChoice, Role,
    Rule, TlsListenerSettings,
};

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
    /// Whether the node runs in a container outside Kubernetes, with the image's own listener and
    /// no advertised address.
    pub may_have_published_port: bool,
    /// Where one source of settings replaces the listeners or the directories of another.
    pub overrides: Vec<String>,
    /// Settings that were given and change nothing.
    pub warnings: Vec<String>,
}

impl ServerConfig {
    /// Whether that listener asks clients for a certificate.
    pub fn accepts_certificate(&self, listener: &str) -> bool {
        self.tls.get(listener).is_some_and(|tls| tls.client_auth != ClientAuth::None)
    }

    /// Whether that listener lets no client in without a certificate.
    pub fn requires_certificate(&self, listener: &str) -> bool {
        self.tls.get(listener).is_some_and(|tls| tls.client_auth == ClientAuth::Required)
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

    /// The entries of a list. A list that is not set has none.
    pub fn list(&self, setting: Setting<List>) -> Vec<String> {
        Resolver(&self.fixed.0).names(setting)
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
