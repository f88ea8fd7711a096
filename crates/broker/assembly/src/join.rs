//! Joins a cluster before any log or client listener is opened: from the metadata directory,
//! through another member, or as the first node of a new cluster.

use std::net::IpAddr;
use std::time::Duration;

use gofka_cluster::internal::{Calls, enrolment};
use gofka_config::{Address, NodeName, Role, ServerConfig, is_same_node};
use gofka_core::config::broker_setting;
use gofka_core::ids::{NodeId, Uuid};
use gofka_core::time::MonotonicMs;
use gofka_node::clock::Clock;
use gofka_node::log;
use gofka_node::security::trust::names;
use gofka_node::security::trust::token::Token;
use gofka_raft::{
    Admission, Handshake, JoinRequest, Member, MemberRole, NotAdmitted, PeerApi, PeerError,
    Peers as _, RequestedNodeId, RpcServer,
};

use super::{RunError, other_cluster};

/// For a member to admit this node, with all that the member has to ask other members for.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);
/// For a member to greet back.
const GREET_TIMEOUT: Duration = Duration::from_millis(500);
/// Before members that did not admit this node are asked again.
const RETRY_PAUSE: Duration = Duration::from_millis(300);
/// How often a node that waits to join logs the reason.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// This node as a member of its cluster.
#[derive(Clone, Debug)]
pub(super) struct Membership {
    pub(super) node: NodeId,
    pub(super) node_name: Option<String>,
    /// The cluster, where its id is known.
    pub(super) cluster_id: Option<String>,
    /// Whether another member has just admitted this node.
    pub(super) joined: bool,
    /// Why this node must not start if it is the only member of its cluster.
    pub(super) doubt: Option<String>,
}

/// A node on its way into a cluster.
pub(super) struct JoiningNode<'a> {
    pub(super) config: &'a ServerConfig,
    pub(super) clock: Clock,
    pub(super) calls: &'a Calls,
    pub(super) rpc_server: &'a RpcServer,
    /// Where the internal listener is bound, `:PORT` for every address.
    pub(super) address: &'a Address,
}

impl JoiningNode<'_> {
    /// Finds the node's membership. Where another member has to admit the node, this waits until
    /// one does.
    pub(super) async fn find_membership(&self) -> Result<Membership, RunError> {
        let config = self.config;
        let others = self.others();
        other_cluster::check_not_marked(&config.raft_dir)?;
        let known = gofka_raft::identity(&config.raft_dir).map_err(RunError::new)?;
        if let Some(known) = known {
            let doubt = self.other_cluster(&known.cluster_id, &others).await?;
            if !config.node_is_given {
                let (node, node_name) = (known.node, known.name);
                let cluster_id = Some(known.cluster_id);
                return Ok(Membership { node, node_name, cluster_id, joined: false, doubt });
            }
            return Ok(Membership { doubt, ..self.by_directory(Some(known.cluster_id))? });
        }
        if others.is_empty() {
            // On loopback, a start must not wait. `other_cluster::detect` stops the node later.
            if !self.address.is_loopback() {
                other_cluster::check_not_sought(self.rpc_server).await?;
            }
            self.check_not_forgotten()?;
            return if config.peers.is_empty() || config.bootstrap || config.raft.asked_for {
                self.by_directory(None)
            } else {
                let peer = &config.peers[0];
                Err(RunError::new(format!(
                    "cannot connect to a node at {peer}: start that node first, or omit --peers to \
                     start a new cluster"
                )))
            };
        }
        if config.bootstrap && self.forms_the_cluster(&others).await {
            self.check_not_forgotten()?;
            return self.by_directory(None);
        }
        self.join(&others).await
    }

    fn by_directory(&self, cluster_id: Option<String>) -> Result<Membership, RunError> {
        let text = self.config.node.to_string();
        let (node, node_name) =
            gofka_raft::node_number(&self.config.raft_dir, &text).map_err(RunError::new)?;
        Ok(Membership { node, node_name, cluster_id, joined: false, doubt: None })
    }

    /// Refuses to found a cluster over logs whose metadata is missing: the new cluster would not
    /// know their topics, and would set the logs aside.
    fn check_not_forgotten(&self) -> Result<(), RunError> {
        let config = self.config;
        if config.role == Role::Controller {
            return Ok(());
        }
        let Some(log) = gofka_storage::any_log(&config.log_dirs) else { return Ok(()) };
        let (log, raft_dir) = (log.display(), config.raft_dir.display());
        Err(RunError::new(format!(
            "{log} contains records, but their metadata is missing from {raft_dir}. Check that \
             all disks are mounted. The metadata is stored in raft.dir, or by default in the \
             first of log.dirs: use the same directory as before. To start without these records, \
             move them elsewhere"
        )))
    }

    fn others(&self) -> Vec<String> {
        let peers = self.config.peers.iter();
        peers.filter(|peer| !is_same_node(peer, self.address)).map(ToString::to_string).collect()
    }

    async fn greet(&self, peer: &str) -> Result<Handshake, PeerError> {
        let message = gofka_raft::message(Uuid::nil(), &());
        let answer = self.calls.call(peer, (PeerApi::Greet as i16, 0), &message, GREET_TIMEOUT);
        let answer = answer.await;
        // The name may be stale, so each round resolves it again.
        self.calls.disconnect(peer);
        gofka_raft::read_answer(&answer?)
    }

    /// A sentence for a person where a peer belongs to another cluster than this node's directory.
    /// That is a mistake, unless the peer has lost its disk and has founded a new cluster.
    async fn other_cluster(
        &self,
        own: &str,
        others: &[String],
    ) -> Result<Option<String>, RunError> {
        for peer in others {
            match self.greet(peer).await {
                Ok(Handshake { place: Some(place), .. }) if place.cluster_id != own => {
                    return Ok(Some(format!(
                        "{} belongs to cluster {own}, but the node at {peer} belongs to cluster {}",
                        self.config.raft_dir.display(),
                        place.cluster_id
                    )));
                }
                Err(stranger @ PeerError::Stranger) => return Err(refused(peer, &stranger)),
                Ok(_) | Err(_) => {}
            }
        }
        Ok(None)
    }

    /// Whether this node is the first of several peers, and so founds their cluster.
    async fn is_first_peer(&self) -> bool {
        let [first, _, ..] = &self.config.peers[..] else { return false };
        self.config.role != Role::Broker
            && (is_same_node(first, self.address) || self.is_this_process(&first.to_string()).await)
    }

    async fn is_this_process(&self, peer: &str) -> bool {
        self.greet(peer).await.is_ok_and(|handshake| handshake.process == self.rpc_server.process())
    }

    /// Whether this node founds the cluster. The first of the peers or voters may have lost its
    /// disk: the node waits until a majority of them, itself included, knows no cluster. Of
    /// several nodes that are about to found one, the one with the lowest process id does.
    async fn forms_the_cluster(&self, others: &[String]) -> bool {
        self.rpc_server.set_founding(true);
        let founds = self.is_founder(others).await;
        self.rpc_server.set_founding(founds);
        founds
    }

    async fn is_founder(&self, others: &[String]) -> bool {
        let is_told_to = self.config.is_on(broker_setting::BOOTSTRAP);
        let (own, mut told) = (self.rpc_server.process(), false);
        loop {
            let (mut newcomers, mut has_rival) = (0, false);
            let mut missed = Vec::new();
            for peer in others {
                match self.greet(peer).await {
                    Ok(Handshake { place: Some(_), .. }) | Err(PeerError::Encrypted) => {
                        return false;
                    }
                    Ok(Handshake { process, .. }) if process == own => {}
                    Ok(Handshake { is_founding: true, process, .. }) if process < own => {
                        return false;
                    }
                    // That node either yields, or has decided before this one was there.
                    Ok(Handshake { is_founding: true, .. }) => has_rival = true,
                    Ok(_) => newcomers += 1,
                    Err(why) => missed.push(format!("{peer}: {why}")),
                }
            }
            if !has_rival && (is_told_to || newcomers >= missed.len()) {
                return true;
            }
            if !has_rival && !std::mem::replace(&mut told, true) {
                let missed = missed.join(", ");
                log::info!("waiting for a majority of the peers to form a cluster: {missed}");
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    async fn join(&self, others: &[String]) -> Result<Membership, RunError> {
        let token = self.token()?;
        let mut next_report = MonotonicMs::default();
        loop {
            // This is asked in each round, because the node's own name may not resolve at first.
            if token.is_none() && self.is_first_peer().await && self.forms_the_cluster(others).await
            {
                self.check_not_forgotten()?;
                return self.by_directory(None);
            }
            let mut problem = String::new();
            let mut objection = None;
            for peer in others {
                match self.ask(peer, token.as_ref()).await {
                    Ok(Admission { cluster_id, node }) => {
                        let node_name = match &self.config.node {
                            NodeName::Word(word) => Some(word.clone()),
                            NodeName::Number(_) => None,
                        };
                        let cluster_id = Some(cluster_id);
                        return Ok(Membership {
                            node,
                            node_name,
                            cluster_id,
                            joined: true,
                            doubt: None,
                        });
                    }
                    Err(NotAdmitted::NotYet(why)) => problem = format!("{peer}: {why}"),
                    // DNS may not have this node's name yet, or still have its old address.
                    Err(NotAdmitted::Unfit(why)) if self.has_name() => objection = Some(why),
                    Err(refusal) => return Err(refused(peer, &refusal)),
                }
            }
            if self.clock.monotonic() >= next_report {
                next_report = self.clock.monotonic().after(REPORT_INTERVAL);
                let advice = "--join must be the --raft.addr of a node (port 19093 by default)";
                if let [only] = others
                    && self.is_this_process(only).await
                {
                    objection = Some(format!(
                        "the only peer, {only}, is this node, whose ID is {}. If it is the first \
                         node, give it that ID in controller.quorum.voters, or set bootstrap=true",
                        self.config.node
                    ));
                }
                let why = objection.unwrap_or_else(|| format!("{problem}; {advice}"));
                log::warn!("waiting to join a cluster: {why}");
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// Whether other nodes need DNS to find this one.
    fn has_name(&self) -> bool {
        let is_name =
            self.address.host.as_ref().is_some_and(|host| host.parse::<IpAddr>().is_err());
        is_name && !self.address.is_loopback()
    }

    fn token(&self) -> Result<Option<Token>, RunError> {
        Token::of(self.config).map_err(RunError::new)
    }

    /// Gets this node's first certificate from `peer`. The key is on the disk before: a token
    /// serves one key, also where the answer is lost.
    async fn enrol(&self, peer: &str, token: Option<&Token>) -> Result<(), NotAdmitted> {
        let keyring = self.calls.keyring();
        let key = keyring.make_key().map_err(NotAdmitted::Never)?;
        let subject = key.subject(self.rpc_server.directory(), names::of_node(self.config));
        let credentials = enrolment::ask(peer, subject, token, self.calls.secret()).await?;
        keyring.install(credentials).map_err(NotAdmitted::Never)
    }

    /// For a member that starts: gets it a certificate where it has lost its own, whenever a peer
    /// answers. Returns only where the node is refused.
    pub(super) async fn regain_certificate(&self) -> RunError {
        let others = self.others();
        while self.calls.keyring().tls().is_none() && !others.is_empty() {
            tokio::time::sleep(RETRY_PAUSE).await;
            for peer in &others {
                if self.greet(peer).await != Err(PeerError::Encrypted) {
                    continue;
                }
                let enrolled = match self.token() {
                    Ok(token) => self.enrol(peer, token.as_ref()).await,
                    Err(error) => return error,
                };
                if let Err(NotAdmitted::Never(why)) = enrolled {
                    return refused(peer, &why);
                }
            }
        }
        std::future::pending().await
    }

    async fn ask(&self, peer: &str, token: Option<&Token>) -> Result<Admission, NotAdmitted> {
        // A node with a token says nothing in plain text: the token tells which cluster is meant.
        if token.is_none() || self.calls.keyring().tls().is_some() {
            match self.ask_to_join(peer).await {
                Err(NotAdmitted::Uncertified) => {}
                answer => return answer,
            }
        }
        self.enrol(peer, token).await?;
        self.ask_to_join(peer).await
    }

    async fn ask_to_join(&self, peer: &str) -> Result<Admission, NotAdmitted> {
        let config = self.config;
        let node = match &config.node {
            _ if !config.node_is_given => RequestedNodeId::Any,
            NodeName::Number(number) => RequestedNodeId::Number(*number),
            NodeName::Word(word) => RequestedNodeId::Word(word.clone()),
        };
        let member = Member {
            address: self.address.to_string(),
            directory: self.rpc_server.directory(),
            role: role(config.role),
            ..Member::default()
        };
        let (clock, process) = (self.clock.now().wall, self.rpc_server.process());
        let request = JoinRequest { cluster_id: None, node, member, clock, process };
        let message = gofka_raft::message(Uuid::nil(), &request);
        let answered =
            self.calls.call(peer, (PeerApi::Join as i16, 0), &message, JOIN_TIMEOUT).await;
        self.calls.disconnect(peer);
        let read = answered.and_then(|answer| gofka_raft::read_answer(&answer));
        read.unwrap_or_else(|error| {
            let why = error.to_string();
            Err(match error {
                PeerError::Stranger => NotAdmitted::Never(why),
                PeerError::Encrypted => NotAdmitted::Uncertified,
                _ => NotAdmitted::NotYet(why),
            })
        })
    }
}

fn refused(peer: &str, why: &dyn std::fmt::Display) -> RunError {
    RunError::new(format!("could not join the cluster through {peer}: {why}"))
}

/// The role in the quorum of a process with this role.
pub(super) fn role(role: Role) -> MemberRole {
    match role {
        Role::Combined => MemberRole::Combined,
        Role::Broker => MemberRole::Broker,
        Role::Controller => MemberRole::Controller,
    }
}
