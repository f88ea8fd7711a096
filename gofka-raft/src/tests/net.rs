//! Members of a quorum in one process, for tests.

#![expect(clippy::disallowed_methods, reason = "the members' clock, and a deadline for waiting")]

use std::collections::{HashMap, HashSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use gofka_core::config::StaticConfig;
use gofka_core::ids::{NodeId, Uuid};
use gofka_core::time::{MonotonicMs, Now, TimestampMs};
use parking_lot::Mutex;

use crate::{
    Admission, Controller, ControllerOptions, Ends, JoinRequest, Member, MemberRole, NotAdmitted,
    PeerApi, PeerConnection, PeerError, PeerReply, Peers, RequestedNodeId, RpcServer,
};

/// Too short for a voter to miss its leader.
const SLOW: Duration = Duration::from_millis(400);

/// A network that leads from an address to a member, unless one of its ends is cut off.
#[derive(Clone, Debug, Default)]
pub(crate) struct Net {
    pub(crate) servers: Arc<Mutex<HashMap<String, RpcServer>>>,
    pub(crate) cut: Arc<Mutex<HashSet<String>>>,
    /// Each call from or to one of these takes [`SLOW`] longer.
    pub(crate) slow: Arc<Mutex<HashSet<String>>>,
    /// Calls take as long for these, but the kernel accepts connections at once.
    pub(crate) busy: Arc<Mutex<HashSet<String>>>,
    /// Names that resolve to another address. A connection keeps the address that it has got.
    pub(crate) stale_names: Arc<Mutex<HashMap<String, String>>>,
    /// The delay of each response that needs a disk write first.
    pub(crate) disk: Arc<Mutex<Duration>>,
    /// The settings of all members.
    pub(crate) settings: Arc<StaticConfig>,
}

/// The network as one member sees it.
#[derive(Debug)]
pub(crate) struct Port {
    pub(crate) net: Net,
    pub(crate) own: String,
    /// Those on which nothing is asked now, by address.
    idle: Mutex<HashMap<String, PeerConnection>>,
    resolved: Mutex<HashMap<String, String>>,
}

pub(crate) const ENDS: Ends = Ends {
    peer: SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 1),
    local: SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 2),
};

impl Port {
    pub(crate) fn new(net: Net, own: &str) -> Self {
        Self { net, own: own.to_owned(), idle: Mutex::default(), resolved: Mutex::default() }
    }

    fn resolve(&self, name: &str) -> String {
        let current = self.net.stale_names.lock().get(name).cloned();
        let current = current.unwrap_or_else(|| name.to_owned());
        self.resolved.lock().entry(name.to_owned()).or_insert(current).clone()
    }
}

impl Peers for Port {
    fn call<'a>(
        &'a self,
        address: &'a str,
        api: PeerApi,
        body: Vec<u8>,
        limit: Duration,
    ) -> PeerReply<'a> {
        Box::pin(async move {
            let is_cut = |one: &str| self.net.cut.lock().contains(one);
            if is_cut(address) || is_cut(&self.own) {
                tokio::time::sleep(limit).await;
                return Err(PeerError::Unreachable("cut off".to_owned()));
            }
            let found = self.net.servers.lock().get(&self.resolve(address)).cloned();
            let Some(server) = found else {
                self.disconnect(address);
                return Err(PeerError::Gone);
            };
            let syncs = matches!(api, PeerApi::Append | PeerApi::Vote);
            let disk = if syncs { *self.net.disk.lock() } else { Duration::ZERO };
            let is_slow = |one: &str| {
                self.net.slow.lock().contains(one) || self.net.busy.lock().contains(one)
            };
            let answer = async {
                if is_slow(address) || is_slow(&self.own) {
                    tokio::time::sleep(SLOW).await;
                }
                let idle = self.idle.lock().remove(address);
                let mut connection = idle.unwrap_or(PeerConnection::new(ENDS));
                let answer = server.answer(api, body.into(), &mut connection).await;
                tokio::time::sleep(disk).await;
                self.idle.lock().insert(address.to_owned(), connection);
                answer
            };
            let answer = tokio::time::timeout(limit, answer)
                .await
                .map_err(|_| PeerError::NoAnswer("late".to_owned()))?;
            Ok(Bytes::from(answer))
        })
    }

    fn disconnect(&self, address: &str) {
        self.idle.lock().remove(address);
        self.resolved.lock().remove(address);
    }

    fn accepts<'a>(&'a self, address: &'a str) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            let is_in = |set: &Mutex<HashSet<String>>| {
                let set = set.lock();
                set.contains(address) || set.contains(&self.own)
            };
            if is_in(&self.net.slow) {
                tokio::time::sleep(SLOW).await;
            }
            !is_in(&self.net.cut) && self.net.servers.lock().contains_key(address)
        })
    }
}

pub(crate) struct Node {
    pub(crate) controller: Controller,
    pub(crate) address: String,
    pub(crate) options: ControllerOptions,
    pub(crate) dir: Arc<tempfile::TempDir>,
}

impl Net {
    pub(crate) fn options(
        &self,
        name: &str,
        role: MemberRole,
        dir: &tempfile::TempDir,
    ) -> ControllerOptions {
        let address = format!("{name}:1");
        let started = Instant::now();
        ControllerOptions {
            dir: dir.path().to_owned(),
            node_id: NodeId(0),
            node_name: None,
            cluster_id: "cluster".to_owned(),
            fixed: self.settings.clone(),
            clock: Arc::new(move || Now {
                monotonic: MonotonicMs(started.elapsed().as_millis() as u64),
                wall: TimestampMs(0),
            }),
            new_id: Arc::new(Uuid::new_v4),
            peers: Arc::new(Port::new(self.clone(), &address)),
            rpc_server: RpcServer::new(Uuid::new_v4()),
            address,
            role,
            joined: false,
            seeds: Vec::new(),
        }
    }

    pub(crate) async fn open(
        &self,
        options: ControllerOptions,
        dir: Arc<tempfile::TempDir>,
    ) -> Node {
        let address = options.address.clone();
        self.servers.lock().insert(address.clone(), options.rpc_server.clone());
        let controller = Controller::start(options.clone()).await.unwrap();
        Node { controller, address, options, dir }
    }

    pub(crate) async fn ask_to_join(
        &self,
        options: &ControllerOptions,
        node: RequestedNodeId,
        through: &str,
    ) -> Result<Admission, NotAdmitted> {
        self.servers.lock().insert(options.address.clone(), options.rpc_server.clone());
        let member = Member {
            address: options.address.clone(),
            directory: options.rpc_server.directory(),
            role: options.role,
            ..Member::default()
        };
        let clock = TimestampMs(0);
        let process = options.rpc_server.process();
        let request = JoinRequest { cluster_id: None, node, member, clock, process };
        let message = crate::message(Uuid::nil(), &request);
        let limit = Duration::from_secs(60);
        let answer = options.peers.call(through, PeerApi::Join, message, limit).await.unwrap();
        crate::read_answer(&answer).unwrap()
    }

    pub(crate) async fn join(&self, name: &str, role: MemberRole, through: &str) -> Node {
        self.join_as(RequestedNodeId::Any, name, role, through).await
    }

    pub(crate) async fn join_as(
        &self,
        wish: RequestedNodeId,
        name: &str,
        role: MemberRole,
        through: &str,
    ) -> Node {
        let dir = Arc::new(tempfile::tempdir().unwrap());
        let mut options = self.options(name, role, &dir);
        let place = self.ask_to_join(&options, wish, through).await.unwrap();
        options.node_id = place.node;
        options.joined = true;
        self.open(options, dir).await
    }

    /// Stops a node; its address refuses connections from now on.
    pub(crate) async fn take_down(&self, nodes: &mut Vec<Node>, index: usize) -> Node {
        let lost = nodes.remove(index);
        self.servers.lock().remove(&lost.address);
        lost.controller.shutdown().await;
        lost
    }

    /// One that forms the cluster and two that join.
    pub(crate) async fn of_three(&self, role: MemberRole) -> Vec<Node> {
        let dir = Arc::new(tempfile::tempdir().unwrap());
        let mut nodes = vec![self.open(self.options("a", role, &dir), dir).await];
        for name in ["b", "c"] {
            nodes.push(self.join(name, role, "a:1").await);
        }
        until_all_vote(&nodes).await;
        nodes
    }
}

/// Waits until the change of voters is complete. `Controller::voters` names the new ones while it
/// is under way, when the first node is still needed.
pub(crate) async fn until_all_vote(nodes: &[Node]) {
    let votes = async || {
        let quorum = nodes[0].controller.quorum().await;
        quorum.map_or(0, |quorum| quorum.members.iter().filter(|it| it.votes).count())
    };
    let deadline = Instant::now() + Duration::from_secs(60);
    while votes().await < nodes.len() {
        assert!(Instant::now() < deadline, "not all of them vote");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}
