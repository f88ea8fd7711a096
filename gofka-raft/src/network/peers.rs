//! The transport to other members, as an argument: the server provides sockets, and a simulation
//! its own network.
//!
//! A call is one request to a member's internal listener and its response. Bodies are this crate's
//! own messages (postcard); both ends run the same or neighbouring releases.

use std::fmt;
use std::net::SocketAddr;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use gofka_core::time::MonotonicMs;

/// The APIs between members: private keys of the internal listener, far above Kafka's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i16)]
pub enum PeerApi {
    /// Raft: entries of the leader, or a heartbeat.
    Append = 20_000,
    /// Raft: a candidate asks for a vote.
    Vote = 20_001,
    /// Raft: a part of a snapshot.
    Snapshot = 20_002,
    /// Whether a voter would vote for the sender, before a term is begun for that.
    PreVote = 20_003,
    /// A request to the active controller.
    Request = 20_004,
    /// A node wants to become a member, or has moved.
    Join = 20_005,
    /// Which node is there, and how far its log is committed.
    Greet = 20_006,
    /// How the quorum stands, or a change of its voters.
    Quorum = 20_007,
    /// The member's wall clock.
    Time = 20_008,
    /// Whether a voter reaches a majority quickly without the sender, which would resign then.
    CanLead = 20_009,
    /// Whether the sender's committed metadata is the same as the leader's.
    Digest = 20_010,
    /// A snapshot of all committed metadata, for a voter that was restored.
    Metadata = 20_011,
    /// Whether the disks or threads of a broker are stalled too.
    Symptoms = 20_012,
    /// A broker should return the partitions that it leads to their preferred leaders.
    ReturnLeaders = 20_013,
    /// A leader should drain partitions, because they are about to get another leader.
    Drain = 20_014,
}

impl PeerApi {
    const ALL: [Self; 15] = [
        Self::Append,
        Self::Vote,
        Self::Snapshot,
        Self::PreVote,
        Self::Request,
        Self::Join,
        Self::Greet,
        Self::Quorum,
        Self::Time,
        Self::CanLead,
        Self::Digest,
        Self::Metadata,
        Self::Symptoms,
        Self::ReturnLeaders,
        Self::Drain,
    ];

    /// The API of this key, if it is one of these.
    pub fn from_key(key: i16) -> Option<Self> {
        Self::ALL.into_iter().find(|api| *api as i16 == key)
    }
}

/// The ends of a connection: a new node's address, and the one at which it reached this node.
#[derive(Clone, Copy, Debug)]
pub struct Ends {
    /// The caller's address.
    pub peer: SocketAddr,
    /// The address that the caller dialled.
    pub local: SocketAddr,
}

/// A connection of another member to this one. The member sends a message only after it has the
/// response to the one before.
#[derive(Clone, Copy, Debug)]
pub struct PeerConnection {
    /// Its addresses.
    pub ends: Ends,
    /// When this member followed the entries of a leader for the last time.
    followed_at: Option<MonotonicMs>,
}

impl PeerConnection {
    /// One on which nothing was asked yet.
    pub fn new(ends: Ends) -> Self {
        Self { ends, followed_at: None }
    }

    /// Notes the response to a leader whose entries were taken.
    pub(crate) fn follow(&mut self, now: MonotonicMs) {
        self.followed_at = Some(now);
    }

    /// When this member sent the last such response, which the leader has by now.
    pub(crate) fn followed_at(&self) -> Option<MonotonicMs> {
        self.followed_at
    }
}

/// Why a call had no response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// The address refuses connections: the process is gone. Nothing was sent.
    #[error("no process is listening at that address")]
    Gone,
    /// It is no member of this cluster, or this node none of its cluster. Nothing was asked.
    #[error("the other node has a different cluster.secret than this node")]
    Stranger,
    /// Its cluster speaks TLS alone, and this node has no certificate. Nothing was asked.
    #[error(
        "the other node's cluster requires TLS, and this node has no certificate from that cluster"
    )]
    Encrypted,
    /// There was no connection. Nothing was asked.
    #[error("{0}")]
    Unreachable(String),
    /// The request was sent, but no response came. It may have taken effect.
    #[error("no response: {0}")]
    NoAnswer(String),
}

/// The future response.
pub type PeerReply<'a> = Pin<Box<dyn Future<Output = Result<Bytes, PeerError>> + Send + 'a>>;

/// Sends requests to other members.
pub trait Peers: fmt::Debug + Send + Sync + 'static {
    /// Asks the internal listener at `address`, for at most `limit`.
    fn call<'a>(
        &'a self,
        address: &'a str,
        api: PeerApi,
        body: Vec<u8>,
        limit: Duration,
    ) -> PeerReply<'a>;

    /// Whether the machine at `address` accepts a connection, which takes one round trip and
    /// nothing of the member's process.
    fn accepts<'a>(&'a self, address: &'a str) -> BoxFuture<'a, bool>;

    /// Closes the idle connections to `address`, so that the next call resolves its name again.
    fn disconnect(&self, address: &str);
}
