//! The messages between members, other than raft's own and the requests to the active controller
//! (`requests.rs`).
//!
//! Members of two neighbouring releases read these messages. Postcard identifies fields and
//! variants by position, so they keep their order, and new variants come last.

use gofka_core::error::ApiError;
use gofka_core::ids::{NodeId, Offset, Uuid};
use gofka_core::time::TimestampMs;
use serde::{Deserialize, Serialize};

use crate::optional_field::if_told;
use crate::raft::{LogId, Member};
use crate::rollback::RollbackReport;

/// The id that `node.id` requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestedNodeId {
    /// Any number that is free.
    Any,
    /// This number.
    Number(NodeId),
    /// The number of this word. A new word gets a new number.
    Word(String),
}

/// A node's request to become a member, or to record its new address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinRequest {
    /// The cluster that the node's directories belong to, if they belong to one.
    pub cluster_id: Option<String>,
    /// The number that the node asks for.
    pub node: RequestedNodeId,
    /// The node's directory, role and address. An address without a host is completed with the host
    /// that the request comes from.
    pub member: Member,
    /// The node's wall clock.
    pub clock: TimestampMs,
    /// The id of the node's process, as in its handshake.
    pub process: Uuid,
}

/// A member's cluster and node id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    /// The cluster.
    pub cluster_id: String,
    /// The node's number.
    pub node: NodeId,
}

/// Why a node is no member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum NotAdmitted {
    /// The node may become a member later: no controller leads for now, or none is known.
    #[error("{0}")]
    NotYet(String),
    /// A person has to change something first.
    #[error("{0}")]
    Never(String),
    /// The node's clock or the network is not as it has to be. A node that was a member before may
    /// wait for that.
    #[error("{0}")]
    Unfit(String),
    /// The cluster has a CA, and the node has to get a certificate of it first.
    #[error(
        "the cluster accepts only nodes that have a certificate. To get one, create a token with \
         gofka cluster invite"
    )]
    Uncertified,
}

/// A node's response to a handshake request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Handshake {
    /// The node's directory.
    pub directory: Uuid,
    /// The id of the node's process. A process on a copy of the directory has another id.
    pub process: Uuid,
    /// The cluster and the node's number there, once the node is a member.
    pub place: Option<Admission>,
    /// The node's release. The handshakes of earlier releases end before it.
    #[serde(deserialize_with = "if_told")]
    pub version: Option<String>,
    /// Whether other machines reach the node's internal listener, and need no secret there.
    #[serde(deserialize_with = "if_told")]
    pub is_open: bool,
    /// What the node has seen of the voters.
    #[serde(deserialize_with = "if_told")]
    pub testimony: RollbackReport,
    /// The addresses at which the node has found members that have moved.
    #[serde(deserialize_with = "if_told")]
    pub relocated: Vec<String>,
    /// Whether the node is about to found a cluster.
    #[serde(deserialize_with = "if_told")]
    pub is_founding: bool,
    /// The node's `raft.addr`, once Raft runs; `:PORT` if it listens on all addresses.
    #[serde(deserialize_with = "if_told")]
    pub address: Option<String>,
    /// A sentence for the operator, while the node's metadata directory is stalled.
    #[serde(deserialize_with = "if_told")]
    pub stall: Option<String>,
}

impl Handshake {
    /// Of a process of this release.
    pub(crate) fn of(
        directory: Uuid,
        process: Uuid,
        place: Option<Admission>,
        is_open: bool,
    ) -> Self {
        let version = Some(env!("CARGO_PKG_VERSION").to_owned());
        let (testimony, relocated) = (RollbackReport::NotReady, Vec::new());
        Self {
            directory,
            process,
            place,
            version,
            is_open,
            testimony,
            relocated,
            is_founding: false,
            address: None,
            stall: None,
        }
    }
}

/// Asks a voter whether it would vote for the sender.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PreVote {
    /// The last entry in the sender's log.
    pub(crate) last: Option<LogId>,
    #[serde(deserialize_with = "if_told")]
    pub(crate) testimony: RollbackReport,
}

/// The response to a [`PreVote`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PreVoteResponse {
    pub(crate) is_granted: bool,
    #[serde(deserialize_with = "if_told")]
    pub(crate) testimony: RollbackReport,
}

/// Why a member did not decide a request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum NotDecided {
    /// The member does not lead. Nothing was done.
    NotLeader,
    /// The member lost its leadership before it knew whether the decision is committed.
    Unknown,
    /// The member leads, and cannot decide.
    Refused(ApiError),
}

/// The response to a request, and the end of the metadata log that it reflects.
pub(crate) type Decided<T> = Result<(T, Offset), NotDecided>;

/// A member's request to the active controller about the quorum.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) enum QuorumRequest {
    Describe,
    Change(VoterChange),
    Forget(NodeId),
}

/// A change of the voters manually (KIP-853).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoterChange {
    /// The member.
    pub node: NodeId,
    /// The member's directory, as the caller knows it.
    pub directory: Uuid,
    /// Whether the member votes from now on, or no longer.
    pub votes: bool,
}

/// The metadata quorum, as its leader sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumView {
    /// The active controller.
    pub leader: NodeId,
    /// The term in which it leads.
    pub term: u64,
    /// Everything below this offset is committed.
    pub high_watermark: Offset,
    /// All members.
    pub members: Vec<MemberView>,
}

/// One member of the quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberView {
    /// The member's number.
    pub node: NodeId,
    /// The id of the member's directory.
    pub directory: Uuid,
    /// The member's internal listener.
    pub address: String,
    /// Whether the member votes.
    pub votes: bool,
    /// The end of the member's log, as far as the leader knows.
    pub log_end: Option<Offset>,
    /// The time since the member's last response; `None` if it never responded.
    pub silent_ms: Option<u64>,
}
