//! The port on which nodes call each other, and the parts that serve it.

use std::sync::{Arc, OnceLock};

use futures_util::future::BoxFuture;
use gofka_cluster::internal::link::Link;
use gofka_cluster::internal::{Calls, ClusterSecret};
use gofka_config::{Address, ServerConfig};
use gofka_core::config::{Setting, broker_setting};
use gofka_core::ids::NodeId;
use gofka_node::security::trust::keyring::Keyring;
use gofka_node::security::trust::server_certificate::ServerCertificate;
use gofka_node::transport::Duplex;
use gofka_raft::image::trust::Encryption;
use gofka_raft::{Admission, Controller, Identity, RpcServer};

use super::RunError;
use super::state::Broker;

/// The internal port: other members of the cluster call this node here, and this node calls them.
#[derive(Clone, Debug)]
pub struct InternalPort {
    pub calls: Calls,
    pub served: Served,
    /// What the node shows at its other ports, which may come from the same keys.
    pub certificate: ServerCertificate,
    /// Where the internal listener is bound.
    pub address: Address,
}

impl InternalPort {
    /// The port of the node that `config` describes, bound to `address`.
    pub fn new(config: &ServerConfig, address: Address) -> Result<Self, RunError> {
        let known = gofka_raft::identity(&config.raft_dir).map_err(RunError::new)?;
        let directory = known.as_ref().map(|known| known.directory).filter(|id| !id.is_nil());
        let keyring = Keyring::open(&config.raft_dir, known.is_some()).map_err(RunError::new)?;
        check_first_link(config, &keyring)?;
        let admission =
            known.map(|Identity { cluster_id, node, .. }| Admission { cluster_id, node });
        let directory = directory.unwrap_or_else(gofka_storage::new_id);
        let secret = ClusterSecret::new(&config.text(broker_setting::CLUSTER_SECRET))
            .with_previous(&config.text(broker_setting::CLUSTER_SECRET_PREVIOUS));
        let is_open = secret.admits_all() && address.port != 0 && !address.is_loopback();
        let rpc_server = RpcServer::new(directory).with_place(admission).with_openness(is_open);
        let calls =
            Calls::new(secret).with_keyring(keyring.clone()).with_members(rpc_server.clone());
        let certificate = ServerCertificate::open(keyring.clone(), config).map_err(RunError)?;
        Ok(Self { calls, served: Served::new(rpc_server, keyring), certificate, address })
    }

    /// The port of a node that no other node can reach.
    pub fn closed(config: &ServerConfig) -> Result<Self, RunError> {
        Self::new(config, Address { host: None, port: 0 })
    }
}

/// Until a node has its certificate, only the secret or a token keeps strangers from joining, which
/// a setting for TLS between nodes promises.
fn check_first_link(config: &ServerConfig, keyring: &Keyring) -> Result<(), RunError> {
    let is_set = |setting: Setting<String>| !config.text(setting).is_empty();
    let is_guarded = keyring.encryption() == Encryption::Required
        || config.raft.address.is_loopback()
        || [
            broker_setting::CLUSTER_SECRET,
            broker_setting::CLUSTER_TOKEN,
            broker_setting::CLUSTER_TOKEN_FILE,
        ]
        .into_iter()
        .any(is_set);
    match config.tls_between_nodes {
        Some(setting) if !is_guarded => Err(RunError(format!(
            "{setting} requires nodes to authenticate each other, but cluster.secret is not set. \
             Set the same cluster.secret on all nodes, so that they can obtain certificates from \
             the cluster"
        ))),
        _ => Ok(()),
    }
}

/// Serves the requests that other brokers forward for their HTTP clients.
pub trait TunnelServer: Send + Sync + std::fmt::Debug {
    /// Serves `tunnel` until it ends.
    fn serve(&self, tunnel: Duplex) -> BoxFuture<'_, std::io::Result<()>>;
}

/// The parts that serve requests. Each is set once it is running.
#[derive(Clone, Debug)]
pub struct Served {
    /// The metadata quorum.
    pub rpc_server: RpcServer,
    /// Serves the fetches of followers.
    pub broker: Arc<OnceLock<Arc<Broker>>>,
    /// Serves the tunnels of the REST API.
    pub rest: Arc<OnceLock<Arc<dyn TunnelServer>>>,
    /// Issues certificates to new nodes.
    pub controller: Arc<OnceLock<Controller>>,
    /// This node's keys and certificates.
    pub keyring: Keyring,
}

impl Served {
    /// The parts of a node that is still starting.
    pub fn new(rpc_server: RpcServer, keyring: Keyring) -> Self {
        Self {
            rpc_server,
            broker: Arc::default(),
            rest: Arc::default(),
            controller: Arc::default(),
            keyring,
        }
    }

    /// Whether `link` may still be used. This also checks the metadata, because this node may have
    /// lost its credentials.
    pub fn may_use(&self, link: &Link) -> bool {
        let is_too_plain = matches!(link, Link::Plain(_)) && self.rpc_server.requires_tls();
        !is_too_plain && link.is_trusted(&self.keyring, Encryption::Required)
    }

    /// Whether the other end of `link` may speak for `node`.
    pub fn is_from(&self, link: &Link, node: NodeId) -> bool {
        link.key().is_none_or(|key| self.rpc_server.member_with(key) == Some(node))
    }
}
