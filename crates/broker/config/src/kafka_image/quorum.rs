//! Derives how Gofka's nodes form and protect their cluster from Kafka's controller settings.

use gofka_core::config::{LoginModule, SettingError, broker_setting};
use uuid::Uuid;

use super::given::Given;
use super::jaas;
use crate::listeners::{self, Address, Listener, SecurityProtocol};
use crate::problems::Problems;
use crate::resolve::Resolver;
use crate::sources::Layer;

/// The `cluster.secret` for a PLAINTEXT controller listener. Such a Kafka cluster accepts any node,
/// and still has users and ACLs. Gofka stores those only if nodes have a secret.
const PUBLIC_SECRET: &str = "the controller listener is PLAINTEXT";
/// With one of these, an operator has chosen how the nodes find and trust each other.
const OWN_SETTINGS: [&str; 5] =
    ["cluster.secret", "cluster.token", "cluster.token.file", "peers", "raft.addr"];

pub(super) fn derive(given: &Given<'_>, derived: &mut Layer, problems: &mut Problems) {
    let has_zookeeper = given.get("zookeeper.connect").is_some()
        || ["KAFKA_ZOOKEEPER_CONNECT", "KAFKA_CFG_ZOOKEEPER_CONNECT"]
            .iter()
            .any(|name| given.variables.raw(name).is_some());
    if has_zookeeper && given.get("process.roles").is_none() {
        problems.push(SettingError::new(
            "zookeeper.connect",
            "zookeeper.connect is set, but Gofka does not use ZooKeeper. Use Kafka's KRaft mode: \
             set process.roles, controller.quorum.voters and controller.listener.names. For a \
             single node, it is enough to remove zookeeper.connect",
        ));
    }
    let Some(listener) = controller_listener(given) else { return };
    if Resolver(&given.settings).is_only_bootstrap_server(given.variables.raw("HOSTNAME")) {
        derived.settings.insert("bootstrap".to_owned(), "true".to_owned());
    }
    if OWN_SETTINGS.iter().any(|name| given.get(name).is_some()) {
        return;
    }
    let secret = if listener.protocol == SecurityProtocol::Plaintext {
        derived.warnings.push(format!(
            "the controller listener {} is PLAINTEXT, so anyone who can connect to the internal \
             port of a node has full access to the cluster. Set the same GOFKA_CLUSTER_SECRET on \
             all nodes to prevent that",
            listener.name
        ));
        PUBLIC_SECRET.to_owned()
    } else if let Some(password) = password(given, &listener, problems) {
        password
    } else if is_only_node(given) {
        Uuid::new_v4().to_string()
    } else {
        problems.push(format!(
            "the controller listener {} is protected without a password, but Gofka's nodes \
             authenticate each other with certificates from the cluster's own CA. Set the same \
             GOFKA_CLUSTER_SECRET on all nodes, so that they can obtain these",
            listener.name
        ));
        return;
    };
    derived.settings.insert(broker_setting::CLUSTER_SECRET.name().to_owned(), secret);
}

/// The first controller listener. A broker has no address for it.
fn controller_listener(given: &Given<'_>) -> Option<Listener> {
    let resolver = Resolver(&given.settings);
    let name = resolver.names(broker_setting::CONTROLLER_LISTENER_NAMES).into_iter().next()?;
    let mut listener = Listener {
        name: name.to_ascii_uppercase(),
        address: Address { host: None, port: 0 },
        protocol: SecurityProtocol::Plaintext,
    };
    let protocols = resolver.protocols(&mut Problems::default())?;
    listener.protocol = listeners::protocol_of(&listener, &protocols).ok()?;
    Some(listener)
}

/// The password with which Kafka's nodes authenticate at their controllers.
fn password(given: &Given<'_>, listener: &Listener, problems: &mut Problems) -> Option<String> {
    let mechanism = jaas::mechanisms(given, listener).into_iter().next()?;
    let module = given.get(&jaas::setting(listener, mechanism)).map(str::to_owned);
    let module = module.or_else(|| jaas::in_file(given, listener, mechanism, problems));
    let of_module = module.and_then(|text| LoginModule::parse(&text)?.options.remove("password"));
    let password =
        of_module.or_else(|| given.variables.secret("KAFKA_CONTROLLER_PASSWORD", problems));
    password.filter(|password| !password.is_empty())
}

fn has_role(given: &Given<'_>, role: &str) -> bool {
    Resolver(&given.settings).names(broker_setting::PROCESS_ROLES).iter().any(|it| it == role)
}

/// Whether this node is a broker and the only controller.
fn is_only_node(given: &Given<'_>) -> bool {
    let (peers, _) = Resolver(&given.settings).peers(&mut Problems::default());
    peers.len() == 1 && has_role(given, "broker") && has_role(given, "controller")
}
