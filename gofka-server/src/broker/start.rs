//! Starts a node, from binding its sockets to reporting that it is ready, and stops it.

use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use gofka_assembly::{Broker, Common, InternalPort, Metadata, RunError};
use gofka_cluster::links::ClusterLinks;
use gofka_config::{Role, ServerConfig};
use gofka_core::config::broker_setting;
use gofka_core::ids::BrokerEpoch;
use gofka_faults::KafkaRelease;
use gofka_listeners::net::{Bound, ConnectionLimits, ListenerSpec, Listeners};
use gofka_node::log;
use gofka_node::logging::Logging;
use gofka_node::metrics::StateMetrics;
use gofka_node::quorum_runtime::QuorumRuntime;
use gofka_raft::{Controller, RpcServer};
use gofka_rest::RestApi;
use gofka_services::registry::Router;
use gofka_tls::settings::ClientAuth;

use super::dynamic_settings::{DynamicSettings, KnownLimits};
use super::fault_injection::FaultInjection;
use super::sampler::Sampler;
use super::side_servers::{SideServers, SideSockets};
use super::watchdog::{BrokerWatch, SpareThreads, Watchdog};
use super::{endpoints, health, options, state_metrics};
use crate::http::{
    Guard, Health, KafkaListeners, Pages, Registry, Rest, RestGuard, open_files_max,
};

/// How long answers in flight may take to leave when the broker stops.
const DRAIN_MAX: Duration = Duration::from_secs(5);

/// A node that serves, and everything that stops with it.
pub(super) struct Running {
    side_servers: SideServers,
    serving: Serving,
    watchdog: Watchdog,
    ready_line: String,
    pub(super) rpc_server: RpcServer,
    _faults: Option<FaultInjection>,
}

enum Serving {
    Broker {
        broker: Arc<Broker>,
        listeners: Listeners,
        settings: DynamicSettings,
        sampler: Sampler,
        rest: Arc<RestApi>,
    },
    Controller {
        controller: Controller,
        metadata: Box<Metadata>,
    },
}

impl Running {
    pub(super) async fn start(
        config: ServerConfig,
        logging: Logging,
        quorum: QuorumRuntime,
    ) -> Result<Self, RunError> {
        let common = Common::new(config, logging, quorum)?;
        match common.config.role {
            Role::Controller => Self::start_controller(common).await,
            Role::Combined | Role::Broker => Self::start_broker(common).await,
        }
    }

    async fn start_broker(common: Common) -> Result<Self, RunError> {
        let config = common.config.clone();
        let mut faults = FaultInjection::open(&config)?;
        let mut net_options = options::net(&config, ConnectionLimits::default());
        net_options.providers =
            gofka_node::security::oauth::Provider::all(&config).map_err(RunError)?;
        #[cfg(feature = "gssapi")]
        {
            net_options.acceptors =
                gofka_node::security::kerberos::Acceptor::all(&config).map_err(RunError)?;
        }
        let specs = options::listeners(&config)?;
        let mut bound = Bound::bind(&specs, &net_options).await.map_err(RunError::new)?;
        let mut sockets = SideSockets::bind(&config, &bound.ports())?;
        let started: Arc<OnceLock<Arc<Broker>>> = Arc::default();
        let seen = started.clone();
        let addresses = bound.addresses();
        let (port, internal) = sockets.open_internal(&common, started.clone())?;
        let rpc_server = port.served.rpc_server.clone();
        let health = move || health::of_broker(seen.get().map(AsRef::as_ref), &rpc_server);
        let admitted =
            Arc::new(KafkaListeners::new(&config, &specs, &addresses, &net_options.providers));
        let (pages, guard) = pages(&common, &port, (&specs, admitted.clone()), health);
        let rest_guard = RestGuard::new(guard.clone(), admitted)?;
        let rest_routes = Arc::new(Rest::new(rest_guard, common.metrics.clone()));
        let pages = pages.with_rest(rest_routes.clone());
        #[cfg(feature = "commands")]
        let pages = super::console::add(pages, &config, &specs, &addresses, started.clone());
        let spare_http = sockets.duplicate_http().map_err(RunError::new)?;
        let http = sockets.open_pages(&pages)?;
        let metadata = Metadata::open(&common, &config.log_dirs, &port).await?;
        let ports = bound.ports();
        let mut listen = || bound.listen(&net_options).map_err(RunError::new);
        if metadata.controller.is_alone() {
            listen()?;
        }
        sockets.warn(&config, &port);

        let side_servers = SideServers::new(http, &pages, &port, internal);
        let endpoints = endpoints::advertised(&config, &ports).await;
        let hint = endpoints::first_command(&endpoints);
        let broker =
            gofka_assembly::open_broker(common.clone(), metadata, endpoints, listen).await?;
        let weak = Arc::downgrade(&broker);
        broker.metrics.observe_state(move || {
            let broker = weak.upgrade();
            broker.map_or_else(StateMetrics::default, |it| state_metrics::of_broker(&it, &specs))
        });
        let addresses: Vec<String> =
            addresses.into_iter().flatten().map(|address| address.to_string()).collect();
        let known = KnownLimits::of(&broker).await;
        net_options.limits = known.limits.clone();
        net_options.pages = side_servers.pages_address();
        if let Some(location) = side_servers.registry_location(&config) {
            let _ = broker.schemas.served_at.set(location);
        }
        // A client that gets a response on the Kafka port may use the registry next.
        pages.open_registry(broker.schemas.router.clone());
        guard.serve(broker.controller.clone());
        side_servers.report_to(&broker);
        if let Some(faults) = &mut faults {
            faults.attach(&broker);
            pages.inject_faults(&broker);
        }
        if let Some(faults) = broker.faults.get() {
            net_options.find_api = crate::faults::find;
            net_options.serves_old_versions =
                faults.kafka_release.is_none_or(KafkaRelease::has_old_versions);
        }
        let rest =
            Arc::new(RestApi::new(broker.clone(), &port, net_options.find_api, open_files_max()));
        rest_routes.open(rest.clone());
        let listeners = bound.start(broker.clone(), net_options).map_err(RunError::new)?;
        let settings = DynamicSettings::follow(broker.clone(), listeners.control(), known);
        let sampler = Sampler::start(broker.clone());
        let spare_threads = SpareThreads::new(listeners.control(), pages, spare_http);
        let watch = Some(BrokerWatch::new(&common, broker.clone(), spare_threads));
        let watchdog =
            Watchdog::start(common, broker.controller.clone(), watch).map_err(RunError::new)?;
        broker.metrics.broker_up.set(1);
        let _ = started.set(broker.clone());
        let ready_line = broker_ready_line(&broker, &addresses, &side_servers, &hint);
        let cluster = &broker.controller.image().cluster_id;
        log::debug!(node = %broker.node, %cluster, "serving");
        let serving = Serving::Broker { broker, listeners, settings, sampler, rest };
        let rpc_server = port.served.rpc_server;
        Ok(Self { side_servers, serving, watchdog, ready_line, rpc_server, _faults: faults })
    }

    async fn start_controller(common: Common) -> Result<Self, RunError> {
        let config = common.config.clone();
        let mut sockets = SideSockets::bind(&config, &[])?;
        let dir = std::slice::from_ref(&config.raft_dir);
        let started: Arc<OnceLock<Controller>> = Arc::default();
        let seen = started.clone();
        let (port, internal) = sockets.open_internal(&common, Arc::default())?;
        let rpc_server = port.served.rpc_server.clone();
        let health = move || health::of_controller(seen.get(), &rpc_server);
        let (pages, guard) = pages(&common, &port, (&[], Arc::default()), health);
        let http = sockets.open_pages(&pages)?;
        let metadata = Box::new(Metadata::open(&common, dir, &port).await?);
        sockets.warn(&config, &port);
        let controller = metadata.controller.clone();
        controller.finish_rebuild().map_err(RunError::new)?;
        let seen = controller.clone();
        common.metrics.observe_state(move || state_metrics::of_controller(&seen));
        let _ = started.set(controller.clone());
        // Only brokers have an epoch, and the registry's calls do not use it.
        let (calls, epoch) = (metadata.calls.clone(), BrokerEpoch(-1));
        let links = Arc::new(ClusterLinks { controller: controller.clone(), calls, epoch });
        pages.open_registry(Router::new(controller.clone(), links, None));
        guard.serve(controller.clone());
        let side_servers = SideServers::new(http, &pages, &port, internal);
        let ready_line = format!(
            "gofka controller is listening on {}; data in {}; {}",
            side_servers.internal_address,
            absolute(&config.raft_dir),
            side_servers.where_pages_are(),
        );
        let watchdog = Watchdog::start(common, controller.clone(), None).map_err(RunError::new)?;
        let serving = Serving::Controller { controller, metadata };
        let rpc_server = port.served.rpc_server;
        Ok(Self { side_servers, serving, watchdog, ready_line, rpc_server, _faults: None })
    }

    /// What a person wants to know once it serves.
    pub(super) fn ready_line(&self) -> &str {
        &self.ready_line
    }

    /// The broker, of a node that is one.
    #[cfg(test)]
    pub(super) fn broker(&self) -> &Arc<Broker> {
        let Serving::Broker { broker, .. } = &self.serving else { panic!("it is no broker") };
        broker
    }

    /// Where other members reach the node.
    #[cfg(test)]
    pub(super) fn internal_address(&self) -> &str {
        &self.side_servers.internal_address
    }

    /// This node's member of the metadata quorum.
    pub(super) fn controller(&self) -> &Controller {
        match &self.serving {
            Serving::Broker { broker, .. } => &broker.controller,
            Serving::Controller { controller, .. } => controller,
        }
    }

    /// No new connections; answers in flight leave, while waiting members are told to come back;
    /// then everything is flushed and closed. Groups keep their members for the next start.
    pub(super) async fn stop(self) -> Result<(), RunError> {
        log::info!("stopping");
        let closed = match self.serving {
            Serving::Broker { broker, listeners, settings, sampler, rest } => {
                broker.metrics.broker_up.set(0);
                settings.stop().await;
                rest.drain().await;
                // While others take over, clients are still served.
                broker.lifecycle.leave().await;
                broker.stopping.cancel();
                tokio::join!(listeners.stop(DRAIN_MAX), broker.stop_coordinating(), sampler.join());
                rest.join().await;
                broker.close().await
            }
            Serving::Controller { controller, metadata } => {
                metadata.trust.stop().await;
                controller.shutdown().await;
                metadata.dirs.close(|_| None).map_err(RunError::new)
            }
        };
        drop(self.watchdog);
        let stopped = self.side_servers.stop().await.and(closed);
        if stopped.is_ok() {
            log::info!("stopped");
        }
        stopped
    }
}

/// The pages of a node, and what has to hear when it serves. HTTPS shows the files that are named
/// for it, else what one of `listeners` shows, else the cluster's own certificate.
fn pages(
    common: &Common,
    port: &InternalPort,
    (listeners, admitted): (&[ListenerSpec], Arc<KafkaListeners>),
    health: impl Fn() -> Health + Send + Sync + 'static,
) -> (Pages, Arc<Guard>) {
    let Common { config, clock, metrics, .. } = common.clone();
    let wants_none = |it: &&ListenerSpec| {
        config.tls.get(&it.info.name).is_some_and(|tls| tls.client_auth == ClientAuth::None)
    };
    let of_listener = listeners.iter().find(wants_none).and_then(|it| it.protection.tls.clone());
    let own = port.certificate.clone();
    let tls = move || of_listener.clone().filter(|_| own.files().is_none()).or_else(|| own.tls());
    let may_have_users = port.served.keyring.key().is_some();
    let has_registry = config.is_on(broker_setting::REGISTRY_ENABLE);
    let has_path = !config.is_on(broker_setting::REGISTRY_ADDR_ONLY);
    let guard = Arc::new(Guard::new(config, clock, metrics.clone(), may_have_users));
    let registry = has_registry.then(|| Registry::new(guard.clone(), admitted, metrics.clone()));
    (Pages::new(metrics, guard.clone(), health, tls).with_registry(registry, has_path), guard)
}

fn broker_ready_line(
    broker: &Broker,
    addresses: &[String],
    side_servers: &SideServers,
    hint: &str,
) -> String {
    let dirs: Vec<String> = broker.config.log_dirs.iter().map(|dir| absolute(dir)).collect();
    format!(
        "gofka is listening on {}; data in {}; {}; {}; {hint}",
        addresses.join(" and "),
        dirs.join(" and "),
        promise(&broker.config, broker),
        side_servers.where_pages_are(),
    )
}

/// What a record that was acknowledged survives. On one node there is one replica of everything, so
/// that `auto` is `fsync`; with others it depends on the topic.
fn promise(config: &ServerConfig, broker: &Broker) -> &'static str {
    let image = broker.controller.image();
    let layers = image.broker_layers(broker.node, &config.fixed);
    match layers.text(broker_setting::DURABILITY).trim() {
        "auto" if image.brokers.len() > 1 => {
            "acknowledged records survive power loss on one machine at a time (durability auto)"
        }
        "page-cache" => "acknowledged records survive a process crash (durability page-cache)",
        _ => "acknowledged records survive power loss (durability fsync)",
    }
}

fn absolute(dir: &Path) -> String {
    let path = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
    path.components().collect::<std::path::PathBuf>().display().to_string()
}
