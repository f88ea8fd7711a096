//! The metadata quorum: which brokers, topics, partitions and settings there are.
//!
//! [`Controller`] is the handle the server holds. A request is decided by a pure function over the
//! latest image, its records go through raft, and what is committed makes the next
//! [`MetadataImage`], which brokers follow. The node on its own runs exactly this, as a quorum of
//! one; there is no second path for metadata.

pub mod balancer;
mod confirmations;
mod controller;
pub mod decisions;
mod drain_requests;
mod drains;
mod election;
mod handovers;
pub mod image;
mod leader_return;
mod leader_tasks;
mod log;
pub mod long_work;
mod membership;
mod network;
mod node;
mod optional_field;
mod options;
mod propose;
mod raft;
pub mod record;
mod request_types;
mod requests;
mod resignation;
mod restore;
pub mod rollback;
mod rpc_server;
mod snapshots;
mod start;
mod start_error;
#[cfg(test)]
mod tests;

pub use controller::Controller;
pub use decisions::{
    AGREED_SETTINGS, GROUP_FEATURE, METADATA_VERSION_MAX, NODE_NAME_CONFIG, OWN_FEATURES,
    RECOVERY_FEATURE, RECOVERY_LEVEL_MAX, SECURITY_FEATURE, SHARE_FEATURE, STREAMS_FEATURE,
    began_to_sync, list_reassignments,
};
pub use drain_requests::DrainRequest;
pub use drains::DRAIN_TIMEOUT;
pub use handovers::{Handovers, Symptom};
pub use image::{
    BACKUP_FEATURE, BrokerImage, ConfigResource, Endpoint, MIRROR_FEATURE, MIRROR_LEVEL_MAX,
    MetadataImage, MirrorImage, PartitionImage, PartitionList, ResourceKind, TIERING_FEATURE,
    TopicImage,
};
pub use leader_return::ELECTED_AT_ONCE;
pub use log::{RemovedTopics, read_stopped, replace_file};
pub use membership::outward_address;
pub use network::messages::{
    Admission, Handshake, JoinRequest, MemberView, NotAdmitted, QuorumView, RequestedNodeId,
    VoterChange,
};
pub use network::peers::{Ends, PeerApi, PeerConnection, PeerError, PeerReply, Peers};
pub use network::{message, read_answer};
pub use options::{ControllerOptions, RaftState, RaftStatus};
pub use raft::{Member, MemberRole};
pub use request_types::{
    AlterOp, AlterPartitions, BalancerChange, BalancerMove, BrokerEpoch, BrokerHeartbeat,
    BrokerHeartbeatResult, BrokerRegistration, ConfigAlteration, CreatedTopic, ElectionKind,
    FeatureRange, FeatureUpdate, IsrChange, IsrMember, LogComparison, NewPartitions, NewTopic,
    OngoingReassignment, PartitionState, ProducerIdBlock, QuotaAlteration, Reassignment,
    ReplicaSummary, TieringChange, TokenChange, TopicRef, TrustChange, UserChange,
};
pub use restore::write_restored_metadata;
pub use rpc_server::RpcServer;
pub use start::{Identity, identity, node_number};
pub use start_error::StartError;
