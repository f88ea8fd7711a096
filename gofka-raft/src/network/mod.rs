//! Calls to other members over [`Peers`], including raft's. `rpc_server.rs` handles incoming ones.
//!
//! Each message names the directory that it is meant for, so that a node that has lost its vote and
//! log neither votes nor confirms entries under its former identity.

mod contacts;
pub(crate) mod handshakes;
pub(crate) mod messages;
pub(crate) mod peers;
mod relocations;

use std::fmt;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use gofka_core::ids::{NodeId, Uuid};
use gofka_core::leader_lease::Contact;
use gofka_core::leader_lease::times::{HEARTBEAT, MAJORITY_TIMEOUT};
use gofka_core::time::Now;
use openraft::error::{
    InstallSnapshotError, NetworkError, RPCError, RaftError, RemoteError, Unreachable,
};
use openraft::network::{Backoff, RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::raft::{ANSWER_LIMIT, Entry, Member, Metrics, Types, node_of, raft_id};

pub(crate) use contacts::Contacts;
use messages::Handshake;
use peers::{PeerApi, PeerError, Peers};
pub(crate) use relocations::Relocations;

type RpcError<E = openraft::error::Infallible> = RPCError<u64, Member, RaftError<u64, E>>;

/// The result of parsing a response.
pub(crate) type Parsed<T> = postcard::Result<Result<T, Refusal>>;

/// Before raft tries again to reach a member that cannot be reached.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// A response that takes longer holds the next heartbeat back.
pub(crate) const SLOW_ROUND_TRIP: Duration = HEARTBEAT;
/// The longest round trip of a member whose network is clearly not slow.
pub(crate) const QUICK_ROUND_TRIP: Duration =
    Duration::from_millis(SLOW_ROUND_TRIP.as_millis() as u64 / 2);

/// For a member's response, over a slow network and a new connection.
pub(crate) const QUESTION_TIMEOUT: Duration = Duration::from_secs(5);
/// The time limit for a handshake with a member that may be down.
pub(crate) const PROBE_TIMEOUT: Duration = Duration::from_millis(300);

/// Follows the entries of a leader that has no contact with a majority: another member may lead by
/// now. Releases that do not know this field do not read that far.
const ALONE: bool = true;

/// Around each message between members.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Envelope {
    /// The number of the node that sends it, see [`raft_id`].
    pub(crate) from: u64,
    /// The directory that it is meant for; nil for any node at that address.
    pub(crate) directory: Uuid,
}

/// Why a member did not take a message.
#[derive(Clone, Debug, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum Refusal {
    /// Another node is at that address now, or the node has lost its directory.
    #[error("the node at that address has a different directory ID")]
    OtherDirectory,
    /// It does not run raft yet, or not any more.
    #[error("the node is starting or stopping")]
    NotReady,
    /// The message does not read.
    #[error("the node could not parse the request")]
    Unreadable,
    /// Raft has rejected the message.
    #[error("{0}")]
    Raft(String),
}

/// Reads an envelope and its message, and returns whether more bytes follow.
pub(crate) fn unpack<T: DeserializeOwned>(bytes: &[u8]) -> Result<(Envelope, T, bool), Refusal> {
    let ((envelope, message), rest) =
        postcard::take_from_bytes(bytes).map_err(|_| Refusal::Unreadable)?;
    Ok((envelope, message, !rest.is_empty()))
}

/// The bytes of a response.
pub(crate) fn answer<T: Serialize>(result: &Result<T, Refusal>) -> Vec<u8> {
    postcard::to_stdvec(result).expect("an answer is plain data")
}

/// The bytes of a message from a node that is no member yet, for any node at the address.
pub fn message<T: Serialize>(directory: Uuid, message: &T) -> Vec<u8> {
    let envelope = Envelope { from: raft_id(NodeId::NONE), directory };
    postcard::to_stdvec(&(envelope, message)).expect("a message is plain data")
}

/// Reads the response to one.
pub fn read_answer<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, PeerError> {
    let read: Result<T, Refusal> = postcard::from_bytes(bytes)
        .map_err(|_| PeerError::NoAnswer("the response could not be parsed".to_owned()))?;
    read.map_err(|refusal| PeerError::Unreachable(refusal.to_string()))
}

/// What every call from this member needs.
#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) node: NodeId,
    pub(crate) peers: Arc<dyn Peers>,
    pub(crate) contacts: Arc<Contacts>,
    pub(crate) relocations: Arc<Relocations>,
    pub(crate) clock: Arc<dyn Fn() -> Now + Send + Sync>,
    /// Raft's metrics, once it runs.
    pub(crate) metrics: Arc<OnceLock<watch::Receiver<Metrics>>>,
    /// While this is set, raft reaches no member: see `resignation.rs`.
    pub(crate) is_resigning: Arc<AtomicBool>,
}

impl fmt::Debug for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Caller").field("node", &self.node).finish_non_exhaustive()
    }
}

impl Caller {
    /// The time since this member sent the last message that a majority of the voters, this member
    /// included, has responded to. No other member was elected until then.
    pub(crate) fn silence_of_majority(&self) -> Duration {
        let Some(metrics) = self.metrics.get() else { return Duration::ZERO };
        let metrics = metrics.borrow();
        let now = (self.clock)().monotonic;
        let silence = |id: &u64| match self.contacts.answered_since(node_of(*id)) {
            _ if node_of(*id) == self.node => Duration::ZERO,
            Some(sent) => now.since(sent),
            None => Duration::MAX,
        };
        // While the voters change, a majority of the old and one of the new is needed.
        let configs = metrics.membership_config.membership().get_joint_config().iter();
        let majorities = configs.map(|voters| {
            let mut each: Vec<Duration> = voters.iter().map(silence).collect();
            each.sort_unstable();
            each.get(voters.len() / 2).copied().unwrap_or(Duration::MAX)
        });
        majorities.max().unwrap_or(Duration::ZERO)
    }

    /// The time since the last contact with a member; the maximum if its process has ended.
    pub(crate) fn silence_of(&self, member: NodeId) -> Duration {
        match self.contacts.of(member) {
            Some(Contact::Heard(at)) => (self.clock)().monotonic.since(at),
            Some(Contact::Gone(_)) | None => Duration::MAX,
        }
    }

    /// Requests the handshake of `member`, within [`PROBE_TIMEOUT`].
    pub(crate) async fn probe(
        &self,
        target: NodeId,
        member: &Member,
        message: &impl Serialize,
    ) -> Result<Result<Handshake, Refusal>, PeerError> {
        let response = self.call(target, member, PeerApi::Greet, message, PROBE_TIMEOUT).await;
        if let Ok(Ok(handshake)) = &response {
            self.disconnect_other_node(member, handshake);
        }
        response
    }

    /// Closes the connections to the address of `member` if another node has responded there.
    pub(crate) fn disconnect_other_node(&self, member: &Member, handshake: &Handshake) {
        if !member.directory.is_nil() && handshake.directory != member.directory {
            self.peers.disconnect(&self.relocations.address_of(member));
        }
    }

    /// Sends `message` to `member`, and reads its response.
    pub(crate) async fn call<Q: Serialize, A: DeserializeOwned>(
        &self,
        target: NodeId,
        member: &Member,
        api: PeerApi,
        message: &Q,
        limit: Duration,
    ) -> Result<Result<A, Refusal>, PeerError> {
        self.call_and_parse(target, member, api, message, limit, |bytes| {
            postcard::from_bytes(bytes)
        })
        .await
    }

    /// The same for a response whose type depends on the message.
    pub(crate) async fn call_and_parse<Q: Serialize, A>(
        &self,
        target: NodeId,
        member: &Member,
        api: PeerApi,
        message: &Q,
        limit: Duration,
        parse: impl FnOnce(&[u8]) -> Parsed<A>,
    ) -> Result<Result<A, Refusal>, PeerError> {
        let address = self.relocations.address_of(member);
        if address.is_empty() {
            return Err(PeerError::Unreachable(format!("node {target} has no address")));
        }
        let envelope = Envelope { from: raft_id(self.node), directory: member.directory };
        let body = postcard::to_stdvec(&(envelope, message)).expect("a message is plain data");
        let sent = (self.clock)().monotonic;
        let answered = self.peers.call(&address, api, body, limit).await;
        if answered.is_ok() && (self.clock)().monotonic.since(sent) <= QUICK_ROUND_TRIP {
            self.contacts.note_quick(target);
        }
        let answered: Result<Result<A, Refusal>, PeerError> = answered.and_then(|answer| {
            parse(&answer)
                .map_err(|_| PeerError::NoAnswer("the response could not be parsed".to_owned()))
        });
        match &answered {
            // Nothing else proves that raft itself is alive there.
            Ok(Ok(_)) if api == PeerApi::Append => {
                self.contacts.heard(target, (self.clock)().monotonic);
            }
            Err(PeerError::Gone) | Ok(Err(Refusal::OtherDirectory)) => {
                self.peers.disconnect(&address);
                self.contacts.gone(target, (self.clock)().monotonic);
            }
            Ok(_) | Err(_) => {}
        }
        answered
    }
}

/// Raft's connection to one member, and the factory of the others.
#[derive(Clone, Debug)]
pub(crate) struct Network {
    caller: Caller,
    /// [`NodeId::NONE`] in the factory.
    target: NodeId,
    member: Member,
}

impl Network {
    pub(crate) fn new(caller: Caller) -> Self {
        Self { caller, target: NodeId::NONE, member: Member::default() }
    }

    async fn send<Q, A, E>(&self, api: PeerApi, message: &Q) -> Result<A, RpcError<E>>
    where
        Q: Serialize,
        A: DeserializeOwned,
        E: std::error::Error + 'static,
    {
        if self.caller.is_resigning.load(Ordering::Relaxed) {
            let resigns = io::Error::other("this node is resigning as the leader");
            return Err(RPCError::Unreachable(Unreachable::new(&resigns)));
        }
        let called = self.caller.call(self.target, &self.member, api, message, ANSWER_LIMIT).await;
        match called {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(refusal)) => Err(RPCError::Unreachable(Unreachable::new(&refusal))),
            Err(error @ PeerError::NoAnswer(_)) => {
                Err(RPCError::Network(NetworkError::new(&error)))
            }
            Err(error) => Err(RPCError::Unreachable(Unreachable::new(&error))),
        }
    }
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Self;

    async fn new_client(&mut self, target: u64, member: &Member) -> Self {
        Self { caller: self.caller.clone(), target: node_of(target), member: member.clone() }
    }
}

impl RaftNetwork<Types> for Network {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, RpcError> {
        // Raft reads them when it sends them: this member may follow another leader by then, whose
        // entries have replaced its own.
        let follows =
            |entry: &Entry| entry.log_id.index == rpc.prev_log_id.map_or(0, |prev| prev.index + 1);
        let is_own = |entry: &Entry| entry.log_id.leader_id.term <= rpc.vote.leader_id.term;
        if !rpc.entries.first().is_none_or(follows) || !rpc.entries.last().is_none_or(is_own) {
            let gone = io::Error::other("this node is no longer the leader");
            return Err(RPCError::Unreachable(Unreachable::new(&gone)));
        }
        let sent = (self.caller.clock)().monotonic;
        let mut answer = std::pin::pin!(async {
            if self.caller.silence_of_majority() < MAJORITY_TIMEOUT {
                self.send(PeerApi::Append, &rpc).await
            } else {
                self.send(PeerApi::Append, &(&rpc, ALONE)).await
            }
        });
        let answer = if let Ok(answer) = tokio::time::timeout(SLOW_ROUND_TRIP, &mut answer).await {
            answer?
        } else {
            self.caller.contacts.note_late(self.target);
            answer.await?
        };
        if !matches!(answer, AppendEntriesResponse::HigherVote(_)) {
            self.caller.contacts.followed(self.target, sent);
        }
        let now = (self.caller.clock)().monotonic;
        if rpc.entries.is_empty() {
            self.caller.contacts.note_round_trip(self.target, now.since(sent), now);
        }

        let is_late = now.since(sent) > SLOW_ROUND_TRIP;
        if is_late && self.caller.silence_of_majority() > SLOW_ROUND_TRIP {
            self.caller.contacts.majority_late.notify_one();
        }
        Ok(answer)
    }

    async fn install_snapshot(
        &mut self,
        rpc: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Result<InstallSnapshotResponse<u64>, RpcError<InstallSnapshotError>> {
        type Response = Result<InstallSnapshotResponse<u64>, InstallSnapshotError>;
        let answer: Response = self.send(PeerApi::Snapshot, &rpc).await?;
        answer.map_err(|error| {
            let target = raft_id(self.target);
            RPCError::RemoteError(RemoteError::new(target, RaftError::APIError(error)))
        })
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<u64>,
        _: RPCOption,
    ) -> Result<VoteResponse<u64>, RpcError> {
        self.send(PeerApi::Vote, &rpc).await
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(RETRY_PAUSE))
    }
}
