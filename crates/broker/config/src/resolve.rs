//! Resolves the merged layers of settings to typed values, with every check that looks at more than
//! one setting.
//!
//! Called by `load.rs` alone.

use std::collections::BTreeMap;
use std::path::PathBuf;

use gofka_core::config::{ConfigValue, List, Setting, SettingError, broker_key, broker_setting};

use super::listeners::{self, Address, Listener, Rule};
use super::node_id::NodeName;
use super::problems::Problems;
use super::{PortChoice, Role};

/// Settings of Kafka's that say how brokers speak with each other.
const BETWEEN_BROKERS: &str = "inter.broker.listener.name";
const PROTOCOL: &str = "security.inter.broker.protocol";
/// Settings of Kafka's that say where other nodes are, as `peers` does.
pub(super) const VOTERS: &str = "controller.quorum.voters";
pub(super) const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";

/// Resolves settings, which it has as texts by their names.
pub(super) struct Resolver<'a>(pub(super) &'a BTreeMap<String, String>);

impl Resolver<'_> {
    pub(super) fn value<T>(&self, setting: Setting<T>) -> Option<ConfigValue> {
        let name = setting.name();
        let key = broker_key(name)?;
        let text = self.0.get(name).map(String::as_str).or(key.default)?;
        key.parse(text).ok()
    }

    pub(super) fn is_on(&self, setting: Setting<bool>) -> bool {
        self.value(setting) == Some(ConfigValue::Bool(true))
    }

    pub(super) fn text<T>(&self, setting: Setting<T>) -> String {
        self.value(setting).map(|value| value.to_string()).unwrap_or_default()
    }

    pub(super) fn names(&self, setting: Setting<List>) -> Vec<String> {
        match self.value(setting) {
            Some(ConfigValue::List(names)) => names,
            _ => Vec::new(),
        }
    }

    pub(super) fn role(&self, role: Role) -> Role {
        if !self.0.contains_key(broker_setting::PROCESS_ROLES.name()) {
            return role;
        }
        let roles = self.names(broker_setting::PROCESS_ROLES);
        let has = |role: &str| roles.iter().any(|name| name == role);
        match (has("broker"), has("controller")) {
            (false, true) => Role::Controller,
            (true, false) => Role::Broker,
            (true, true) | (false, false) => role,
        }
    }

    /// The security protocol for each listener name.
    pub(super) fn protocols(&self, problems: &mut Problems) -> Option<BTreeMap<String, String>> {
        let protocols = self.text(broker_setting::LISTENER_SECURITY_PROTOCOL_MAP);
        let mut protocols = collect(listeners::parse_protocols(&protocols), problems)?;
        if !self.0.contains_key(broker_setting::LISTENER_SECURITY_PROTOCOL_MAP.name()) {
            for name in self.names(broker_setting::CONTROLLER_LISTENER_NAMES) {
                protocols.insert(name.to_ascii_uppercase(), "PLAINTEXT".to_owned());
            }
        }
        Some(protocols)
    }

    /// The listeners for clients and for controllers.
    pub(super) fn all_listeners(&self, problems: &mut Problems) -> Option<Vec<Listener>> {
        let parsed = listeners::parse_list("listeners", &self.text(broker_setting::LISTENERS));
        let mut all = collect(parsed, problems)?;
        let protocols = self.protocols(problems)?;
        for listener in &mut all {
            match listeners::protocol_of(listener, &protocols) {
                Ok(protocol) => listener.protocol = protocol,
                Err(why) => problems.push(why),
            }
        }
        Some(all)
    }

    /// The listeners for clients, and the address for other nodes where `controller.listener.names`
    /// names a listener.
    pub(super) fn listeners(
        &self,
        role: Role,
        problems: &mut Problems,
    ) -> Option<(Vec<Listener>, Option<Address>)> {
        let all = self.all_listeners(problems)?;
        let internal = self.names(broker_setting::CONTROLLER_LISTENER_NAMES);
        let is_internal =
            |listener: &Listener| internal.iter().any(|i| i.eq_ignore_ascii_case(&listener.name));
        if role != Role::Controller {
            problems.extend(self.check_listener_between_brokers(&all));
        }
        let (controllers, clients): (Vec<_>, Vec<_>) = all.into_iter().partition(is_internal);
        if clients.is_empty() && role != Role::Controller {
            problems.push(SettingError::prefixed(
                "listeners",
                "a broker requires at least one listener for clients",
            ));
        }
        // Kafka's voters use the first of the names, whatever the order of the listeners.
        let for_voters = internal.iter().find_map(|name| {
            controllers.iter().find(|listener| listener.name.eq_ignore_ascii_case(name))
        });
        Some((clients, for_voters.map(|listener| listener.address.clone())))
    }

    fn check_listener_between_brokers(&self, all: &[Listener]) -> Option<SettingError> {
        let between = self.ignored(BETWEEN_BROKERS)?.next()?;
        let is_there = all.iter().any(|listener| listener.name.eq_ignore_ascii_case(between));
        (!is_there).then(|| {
            SettingError::prefixed(BETWEEN_BROKERS, format!("{between} is not in listeners"))
        })
    }

    /// The setting of Kafka's that wants TLS or a login between nodes, if one does. Nodes talk at
    /// `raft.addr` alone, and have both there by the certificates of their cluster.
    pub(super) fn tls_between_nodes(&self) -> Option<&'static str> {
        let map =
            listeners::parse_protocols(&self.text(broker_setting::LISTENER_SECURITY_PROTOCOL_MAP));
        let map = map.unwrap_or_default();
        let entries = |setting: &str| {
            self.ignored(setting).into_iter().flatten().map(str::to_ascii_uppercase)
        };
        let is_protected = |protocol: &String| protocol != "PLAINTEXT";
        let by_name = [BETWEEN_BROKERS, "controller.listener.names"]
            .into_iter()
            .find(|setting| entries(setting).any(|name| map.get(&name).is_some_and(is_protected)));
        by_name.or_else(|| entries(PROTOCOL).any(|it| is_protected(&it)).then_some(PROTOCOL))
    }

    pub(super) fn advertised(
        &self,
        listeners: &[Listener],
        problems: &mut Problems,
    ) -> Vec<Listener> {
        if !self.0.contains_key(broker_setting::ADVERTISED_LISTENERS.name()) {
            return Vec::new();
        }
        let text = self.text(broker_setting::ADVERTISED_LISTENERS);
        let parsed = listeners::parse_list("advertised.listeners", &text);
        let mut advertised = collect(parsed, problems).unwrap_or_default();
        let internal = self.names(broker_setting::CONTROLLER_LISTENER_NAMES);
        advertised.retain(|entry| !internal.iter().any(|i| i.eq_ignore_ascii_case(&entry.name)));
        for entry in &advertised {
            if !listeners.iter().any(|listener| listener.name == entry.name) {
                problems.push(SettingError::prefixed(
                    "advertised.listeners",
                    format!("{} is not in listeners", entry.name),
                ));
            }
            // As in Kafka, an empty host stands for the name of this machine.
            if entry.address.host.as_deref() == Some("0.0.0.0") {
                problems.push(SettingError::prefixed(
                    "advertised.listeners",
                    format!("{entry} must have a host that clients can connect to"),
                ));
            }
        }
        advertised
    }

    /// What clients of certain networks are told to connect to.
    pub(super) fn rules(&self, listeners: &[Listener], problems: &mut Problems) -> Vec<Rule> {
        let parsed = listeners::parse_rules(&self.text(broker_setting::ADVERTISED_RULES));
        let rules = collect(parsed, problems).unwrap_or_default();
        for Rule { listener, .. } in &rules {
            if !listeners.iter().any(|known| known.name == listener.name) {
                problems.push(SettingError::prefixed(
                    "advertised.rules",
                    format!("{} is not in listeners", listener.name),
                ));
            }
        }
        rules
    }

    /// Where metrics and health are served; `None` where they are turned off.
    pub(super) fn http(&self, role: Role, problems: &mut Problems) -> Option<PortChoice> {
        /// The default port of a controller on its own: a broker may run beside it.
        const CONTROLLER_PORT: u16 = 8081;
        let text = self.text(broker_setting::HTTP_ADDR);
        if matches!(text.trim(), "" | "none") {
            return None;
        }
        let mut choice = self.port_choice(broker_setting::HTTP_ADDR, problems)?;
        if role == Role::Controller && !choice.asked_for {
            choice.address.port = CONTROLLER_PORT;
        }
        Some(choice)
    }

    /// The schema registry's own port, if it has one.
    pub(super) fn registry(&self, problems: &mut Problems) -> Option<PortChoice> {
        let is_on = |setting| self.text(setting).trim().eq_ignore_ascii_case("true");
        if matches!(self.text(broker_setting::REGISTRY_ADDR).trim(), "" | "none") {
            if is_on(broker_setting::REGISTRY_ADDR_ONLY) {
                let why = "registry.addr.only is true, but registry.addr is not set. Set it, or \
                           turn the registry off with registry.enable=false";
                problems.push(SettingError::new("registry.addr.only", why));
            }
            return None;
        }
        if !is_on(broker_setting::REGISTRY_ENABLE) {
            let why = "registry.addr is set, but registry.enable is false. To serve the registry \
                       only on that address, set registry.addr.only=true instead";
            problems.push(SettingError::new("registry.addr", why));
        }
        self.port_choice(broker_setting::REGISTRY_ADDR, problems)
    }

    /// The port of the node's own fault injector, if it has one.
    pub(super) fn faults(&self, role: Role, problems: &mut Problems) -> Option<PortChoice> {
        if matches!(self.text(broker_setting::FAULTS_ADDR).trim(), "" | "none") {
            return None;
        }
        if role == Role::Controller {
            let why = "faults.addr is set, but a controller has no clients. Set it on the brokers";
            problems.push(SettingError::new("faults.addr", why));
        }
        self.port_choice(broker_setting::FAULTS_ADDR, problems)
    }

    pub(super) fn port_choice(
        &self,
        setting: Setting<String>,
        problems: &mut Problems,
    ) -> Option<PortChoice> {
        let parsed = Address::parse(&self.text(setting))
            .map_err(|why| vec![SettingError::prefixed(setting, why)]);
        let address = collect(parsed, problems)?;
        Some(PortChoice { address, asked_for: self.0.contains_key(setting.name()) })
    }

    pub(super) fn raft_address(
        &self,
        controller: Option<Address>,
        problems: &mut Problems,
    ) -> Option<PortChoice> {
        match controller {
            Some(address) if !self.0.contains_key(broker_setting::RAFT_ADDR.name()) => {
                Some(PortChoice { address, asked_for: true })
            }
            _ => self.port_choice(broker_setting::RAFT_ADDR, problems),
        }
    }

    /// A warning where new topics would have more replicas than there are nodes. Such a topic is
    /// not created, and a client that relies on its creation on demand is only told that the topic
    /// does not exist.
    pub(super) fn too_many_replicas(&self, role: Role) -> Option<String> {
        const NAME: Setting<i64> = broker_setting::DEFAULT_REPLICATION_FACTOR;
        let Some(ConfigValue::Integer(replicas)) = self.value(NAME) else { return None };
        let nodes = 1;
        let alone = [VOTERS, BOOTSTRAP_SERVERS, "peers"]
            .iter()
            .all(|name| self.ignored(name).into_iter().flatten().next().is_none());
        (alone && role != Role::Controller && replicas > nodes).then(|| {
            format!(
                "{NAME} is {replicas}, but this cluster has {nodes} node. Topics cannot be created \
                 automatically or without an explicit replication factor. Set {NAME} to {nodes}"
            )
        })
    }

    /// The entries of one of Kafka's settings that Gofka ignores otherwise.
    pub(super) fn ignored<'s>(
        &'s self,
        name: &str,
    ) -> Option<impl Iterator<Item = &'s str> + use<'s>> {
        let text = self.0.get(name)?;
        Some(text.split(',').map(str::trim).filter(|entry| !entry.is_empty()))
    }

    pub(super) fn check_limits(&self, problems: &mut Problems) {
        let overrides = self.text(broker_setting::MAX_CONNECTIONS_PER_IP_OVERRIDES);
        problems.extend(super::limits::connection_overrides(&overrides).1);
    }

    pub(super) fn log_dirs(&self, problems: &mut Problems) -> Vec<PathBuf> {
        let listed = self.names(broker_setting::LOG_DIRS);
        let dirs = if listed.is_empty() { self.names(broker_setting::LOG_DIR) } else { listed };
        let mut unique: Vec<PathBuf> = Vec::new();
        for dir in dirs.iter().map(|dir| dir.trim()).filter(|dir| !dir.is_empty()) {
            let dir = PathBuf::from(dir);
            if !unique.contains(&dir) {
                unique.push(dir);
            }
        }
        if unique.is_empty() {
            problems.push(SettingError::prefixed("log.dirs", "at least one directory is required"));
        }
        unique
    }

    pub(super) fn node(&self, problems: &mut Problems) -> Option<NodeName> {
        let broker_id = self.0.get(broker_setting::BROKER_ID.name()).filter(|id| id.trim() != "-1");
        let text = match (self.0.get(broker_setting::NODE_ID.name()), broker_id) {
            (None, Some(id)) => id.clone(),
            _ => self.text(broker_setting::NODE_ID),
        };
        if let (Some(new), Some(old)) = (self.0.get(broker_setting::NODE_ID.name()), broker_id)
            && NodeName::parse(new) != NodeName::parse(old)
        {
            problems.push(SettingError::new(
                "node.id",
                format!(
                    "node.id is {new}, but its older name broker.id is {old}. Set only one of them"
                ),
            ));
        }
        // The check of the single setting has refused an empty text.
        let parsed = NodeName::parse(if text.is_empty() { "0" } else { &text })
            .map_err(|why| vec![SettingError::prefixed("node.id", why)]);
        collect(parsed, problems)
    }
}

/// Adds a problem for each port that two sockets ask for. A default port is not checked: its socket
/// moves on to a free port.
pub(super) fn check_ports(
    listeners: &[Listener],
    ports: &[(&str, Option<&PortChoice>)],
    problems: &mut Problems,
) {
    let listeners = listeners.iter().map(|l| (format!("listener {}", l.name), &l.address));
    let others = ports.iter().filter_map(|(name, choice)| Some((*name, (*choice)?)));
    let others = others.filter(|(_, choice)| choice.asked_for);
    let others = others.map(|(name, choice)| (name.to_owned(), &choice.address));
    let sockets: Vec<(String, &Address)> = listeners.chain(others).collect();
    for (index, (name, address)) in sockets.iter().enumerate() {
        for (other, _) in sockets[..index].iter().filter(|(_, a)| address.clashes(a)) {
            problems.push(SettingError::new(
                name,
                format!("{name} and {other} cannot both listen on {address}"),
            ));
        }
    }
}

fn collect<T>(result: Result<T, Vec<SettingError>>, problems: &mut Problems) -> Option<T> {
    result.map_err(|found| problems.extend(found)).ok()
}
