//! Connects a node to its fault injector: the one in `gofka dev`, or its own at `faults.addr`.
//!
//! Opened by `start.rs` before anything else, because a node of `gofka dev` must end with that
//! process even while it starts.

use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use gofka_assembly::{Broker, RunError};
use gofka_config::{PortChoice, ServerConfig};
use gofka_faults::{
    DEV_DIRECTORY_PREFIX, DevNode, Injector, Link, NodeAction, NodeFaults, NodeOutcome,
    RefusedBatches,
};
use gofka_node::log;
use serde_json::json;
use tokio::net::{TcpListener, UnixStream};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::{faults, http};

/// Other threads and nodes may still create files while a directory is removed.
const REMOVAL_ATTEMPTS: usize = 20;

/// The tasks of fault injection, which end when this is dropped.
pub(super) struct FaultInjection {
    faults: Option<NodeFaults>,
    broker: watch::Sender<Weak<Broker>>,
    /// The node's own injector, and its link to this node.
    own: Option<(Arc<Injector>, Link)>,
    tasks: JoinSet<()>,
}

impl FaultInjection {
    /// `None` on a node without fault injection.
    pub(super) fn open(config: &ServerConfig) -> Result<Option<Self>, RunError> {
        let (broker, tasks) = (watch::Sender::new(Weak::new()), JoinSet::new());
        let mut opened = Self { faults: None, broker, own: None, tasks };
        match (&config.dev_node, &config.faults) {
            (Some(node), _) => opened.join_dev(node, config).map_err(RunError::new)?,
            (None, Some(choice)) => opened.start_own(choice)?,
            (None, None) => return Ok(None),
        }
        Ok(Some(opened))
    }

    fn join_dev(&mut self, node: &DevNode, config: &ServerConfig) -> std::io::Result<()> {
        let stdin = std::io::stdin().as_fd().try_clone_to_owned()?;
        let stream = std::os::unix::net::UnixStream::from(stdin);
        stream.set_nonblocking(true)?;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, node.faults_port));
        let carrying = self.link(UnixStream::from_std(stream)?, address, Some(node));
        let directory = config.raft_dir.parent().filter(|it| is_of_dev(it)).map(PathBuf::from);
        // The kernel sends SIGHUP to a paused node whose parent dies, which would end it at once.
        drop(signal(SignalKind::hangup())?);
        self.tasks.spawn(async move {
            carrying.await;
            // `gofka dev` has been killed, and cannot clean up.
            if let Some(directory) = directory {
                (0..REMOVAL_ATTEMPTS)
                    .any(|_| std::fs::remove_dir_all(&directory).is_ok() || !directory.exists());
            }
            std::process::exit(1);
        });
        Ok(())
    }

    fn start_own(&mut self, choice: &PortChoice) -> Result<(), RunError> {
        let listener = http::bind("faults", choice, &[]).map_err(RunError)?.listener;
        let address = listener.local_addr().map_err(RunError::new)?;
        let listener = TcpListener::from_std(listener).map_err(RunError::new)?;
        let (near, far) = UnixStream::pair().map_err(RunError::new)?;
        let injector = Injector::new(None);
        let (link, responding) = injector.clone().connect(far);
        let (carrying, serving) =
            (self.link(near, address, None), gofka_faults::serve(listener, injector.clone()));
        self.tasks.spawn(async move {
            let _ = tokio::join!(responding, carrying, serving);
        });
        self.own = Some((injector, link));
        log::warn!(
            "fault injection is on: anyone who can connect to http://{address} can make this \
             node's clients fail. Do not set faults.addr in production"
        );
        Ok(())
    }

    /// Creates the node's side of the link, and returns the future that carries its messages.
    fn link(
        &mut self,
        stream: UnixStream,
        address: SocketAddr,
        dev: Option<&DevNode>,
    ) -> impl Future<Output = ()> + Send + use<> {
        let broker = self.broker.subscribe();
        let (link, carrying) = Link::new(stream, move |action: NodeAction| {
            let mut broker = broker.clone();
            async move {
                let attached = broker.wait_for(|it| it.strong_count() > 0).await;
                json!(match attached.ok().and_then(|it| it.upgrade()) {
                    Some(broker) => faults::respond(&broker, action).await,
                    None => NodeOutcome::Unavailable("the node has stopped".to_owned()),
                })
            }
        });
        let (kafka_release, refused_batches) =
            (dev.and_then(|it| it.kafka_release), RefusedBatches::default());
        self.faults = Some(NodeFaults { link, address, kafka_release, refused_batches });
        carrying
    }

    /// To be called before `broker` serves clients.
    pub(super) fn attach(&mut self, broker: &Arc<Broker>) {
        if let Some(faults) = self.faults.take() {
            let _ = broker.faults.set(faults);
        }
        self.broker.send_replace(Arc::downgrade(broker));
        if let Some((injector, link)) = self.own.take() {
            injector.set_link(broker.node.0, Some(link));
        }
    }
}

fn is_of_dev(directory: &Path) -> bool {
    let name = directory.file_name().and_then(|name| name.to_str());
    name.is_some_and(|name| name.starts_with(DEV_DIRECTORY_PREFIX))
}
