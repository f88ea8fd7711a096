//! The servers beside the Kafka listeners: HTTP, and the internal listener for other nodes.
//!
//! Bound, started and stopped by `start.rs`.

use std::net::{SocketAddr, TcpListener};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use gofka_assembly::{Broker, Common, InternalPort, OtherPorts, RunError, Served};
use gofka_config::{Address, PortChoice, ServerConfig};
use gofka_core::config::broker_setting;
use gofka_listeners::internal_listener::InternalServer;
use gofka_node::log;
use gofka_raft::image::trust::Encryption;
use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::other_ports::SidePorts;
use super::{endpoints, state_metrics};
use crate::http::{self, BoundPort, Pages, Port};

/// How long pages may take to leave.
const HTTP_DRAIN_MAX: Duration = Duration::from_secs(1);

/// The sockets beside those of clients, bound before anything is touched.
pub(super) struct SideSockets {
    http: Option<TcpListener>,
    registry: Option<TcpListener>,
    internal: Option<TcpListener>,
    internal_address: Address,
    /// That other ports than the default ones are used.
    notices: Vec<String>,
}

impl SideSockets {
    pub(super) fn bind(config: &ServerConfig, clients: &[u16]) -> Result<Self, RunError> {
        // A port that was asked for comes first, so that a default port moves out of its way.
        let registry =
            config.registry.as_ref().map(|choice| http::bind("registry", choice, clients));
        let registry = registry.transpose().map_err(RunError)?.map(|socket| socket.listener);
        let http = config.http.as_ref().map(|choice| http::bind("HTTP", choice, clients));
        let http = http.transpose().map_err(RunError)?;
        let (http, http_notice) =
            http.map_or((None, None), |socket| (Some(socket.listener), socket.notice));
        let BoundPort { listener, notice } =
            http::bind("raft", &internal_choice(config)?, clients).map_err(RunError)?;
        let port = listener.local_addr().map_err(RunError::new)?.port();
        let host = config.raft.address.host.clone();
        let host = host.filter(|_| !config.raft.address.is_wildcard());
        Ok(Self {
            http,
            registry,
            internal: Some(listener),
            internal_address: Address { host, port },
            notices: http_notice.into_iter().chain(notice).collect(),
        })
    }

    /// Duplicates the HTTP sockets, for the watchdog's spare threads.
    pub(super) fn duplicate_http(&self) -> std::io::Result<Vec<(TcpListener, Port)>> {
        let mut duplicates = Vec::new();
        for (socket, port) in [(&self.http, Port::Pages), (&self.registry, Port::Registry)] {
            if let Some(socket) = socket {
                duplicates.push((socket.try_clone()?, port));
            }
        }
        Ok(duplicates)
    }

    /// Serves pages, so that a node that waits for other nodes can be asked how it does.
    pub(super) fn open_pages(&mut self, pages: &Pages) -> Result<HttpServers, RunError> {
        let start = |listener: Option<TcpListener>, port| {
            listener.map(|listener| HttpServer::start(listener, port, pages.clone())).transpose()
        };
        Ok(HttpServers {
            pages: start(self.http.take(), Port::Pages)?,
            registry: start(self.registry.take(), Port::Registry)?,
            has_console: pages.has_console(),
        })
    }

    /// Serves other members: they have to reach this node while it still starts.
    pub(super) fn open_internal(
        &mut self,
        common: &Common,
        broker: Arc<OnceLock<Arc<Broker>>>,
    ) -> Result<(InternalPort, InternalServer), RunError> {
        let port = InternalPort::new(&common.config, self.internal_address.clone())?;
        let rpc_server = port.served.rpc_server.clone();
        common.metrics.observe_state(move || state_metrics::of_starting(&rpc_server));
        let served = Served { broker, ..port.served.clone() };
        let listener = self.internal.take().expect("it is opened once");
        let secret = port.calls.secret().clone();
        let server = InternalServer::start(listener, secret, served, common.clock, &common.quorum);
        Ok((port, server.map_err(RunError::new)?))
    }

    /// What is worth a line, now that the start can hardly fail any more.
    pub(super) fn warn(&self, config: &ServerConfig, port: &InternalPort) {
        for warning in self.notices.iter().chain(&config.warnings) {
            log::warn!("{warning}");
        }
        for sentence in &config.overrides {
            log::info!("{sentence}");
        }
        if let Some(file) = &config.restored_file {
            log::info!(file = %file.display(), "using the settings from gofka restore");
        }
        let is_encrypted = port.served.keyring.encryption() == Encryption::Required;
        if is_encrypted || !port.calls.secret().admits_all() {
            return;
        }
        let (who, no_secret) = if !self.internal_address.is_loopback() {
            let helps = "set the same cluster.secret on all nodes, or use a firewall";
            ("anyone who can connect", helps)
        } else if config.authorizer.is_some() || !config.logins.is_empty() {
            ("every program on this machine", "set the same cluster.secret on all nodes")
        } else {
            // These programs can do everything at the listeners, too.
            return;
        };
        let helps = if config.text(broker_setting::CLUSTER_SECRET).is_empty() {
            no_secret
        } else {
            "remove cluster.secret.previous once all nodes have the new cluster.secret"
        };
        let address = &self.internal_address;
        log::warn!(
            "{who} has full access to the cluster through the internal address {address}: {helps}"
        );
    }
}

/// The servers beside the one for clients: for pages, and for other members of the cluster.
pub(super) struct SideServers {
    http: HttpServers,
    pub(super) internal_address: String,
    internal: InternalServer,
    /// The broker has only a weak reference, because the pages refer to the broker.
    ports: Arc<dyn OtherPorts>,
}

/// The HTTP servers of `http.addr` and `registry.addr`.
pub(super) struct HttpServers {
    pages: Option<HttpServer>,
    registry: Option<HttpServer>,
    has_console: bool,
}

/// Serves one HTTP port.
struct HttpServer {
    bound: SocketAddr,
    address: String,
    stop: DropGuard,
    task: JoinHandle<std::io::Result<()>>,
}

impl SideServers {
    pub(super) fn new(
        http: HttpServers,
        pages: &Pages,
        port: &InternalPort,
        internal: InternalServer,
    ) -> Self {
        let servers = [(Port::Pages, &http.pages), (Port::Registry, &http.registry)].into_iter();
        let bound = servers.filter_map(|(kind, server)| Some((kind, server.as_ref()?.bound)));
        let ports = Arc::new(SidePorts::new(pages.clone(), bound.collect(), port));

        Self { http, internal_address: port.address.to_string(), internal, ports }
    }

    /// Logs the warnings about these ports, and lets `broker` describe them to commands.
    pub(super) fn report_to(&self, broker: &Broker) {
        let _ = broker.other_ports.set(Arc::downgrade(&self.ports));

        for warning in self.ports.warnings() {
            log::warn!("{warning}");
        }
    }

    /// The address of `http.addr`, unless that is turned off.
    pub(super) fn pages_address(&self) -> Option<String> {
        self.http.pages.as_ref().map(|http| http.address.clone())
    }

    /// The address and the path of the schema registry, preferably for other machines too.
    pub(super) fn registry_location(
        &self,
        config: &ServerConfig,
    ) -> Option<(SocketAddr, &'static str)> {
        let has_path = config.is_on(broker_setting::REGISTRY_ENABLE)
            && !config.is_on(broker_setting::REGISTRY_ADDR_ONLY);
        let pages = self
            .http
            .pages
            .iter()
            .filter(|_| has_path)
            .map(|http| (http.bound, http::REGISTRY_PREFIX));
        let own = self.http.registry.iter().map(|http| (http.bound, ""));
        pages.chain(own).min_by_key(|(address, _)| address.ip().is_loopback())
    }

    pub(super) fn where_pages_are(&self) -> String {
        let HttpServers { pages, registry, has_console } = &self.http;
        let kinds = if *has_console { "console, metrics and health" } else { "metrics and health" };
        let pages = match pages {
            Some(http) => format!("{kinds} on http://{}", http.address),
            None => "metrics and health endpoints are disabled".to_owned(),
        };
        match registry {
            Some(http) => format!("{pages}; schema registry on http://{}", http.address),
            None => pages,
        }
    }

    pub(super) async fn stop(self) -> Result<(), RunError> {
        self.internal.stop().await;
        let mut stopped = Ok(());
        for http in self.http.pages.into_iter().chain(self.http.registry) {
            stopped = stopped.and(http.stop().await);
        }
        stopped
    }
}

impl HttpServer {
    fn start(listener: TcpListener, port: Port, pages: Pages) -> Result<Self, RunError> {
        let bound = listener.local_addr().map_err(RunError::new)?;
        let address = endpoints::reachable(bound);
        let stop = CancellationToken::new();
        let stopped = stop.clone().cancelled_owned();
        let task = tokio::spawn(http::serve(listener, port, pages, stopped));
        Ok(Self { bound, address, stop: stop.drop_guard(), task })
    }

    async fn stop(self) -> Result<(), RunError> {
        drop(self.stop);
        let abort = self.task.abort_handle();
        if let Ok(served) = tokio::time::timeout(HTTP_DRAIN_MAX, self.task).await {
            return served.map_err(RunError::new)?.map_err(RunError::new);
        }
        abort.abort();
        Ok(())
    }
}

/// Where other nodes are served. A port that nobody chose is the one of before, if it is free: all
/// nodes of one machine may have been stopped, and look for each other where they were.
pub(super) fn internal_choice(config: &ServerConfig) -> Result<PortChoice, RunError> {
    let mut choice = config.raft.clone();
    let known = gofka_raft::identity(&config.raft_dir).map_err(RunError::new)?;
    let before = known.and_then(|known| Address::parse(&known.internal_address).ok());
    if let Some(before) = before.filter(|_| !choice.asked_for) {
        choice.address.port = before.port;
    }
    Ok(choice)
}
