//! Nodes, the controller quorum, features, log directories and client metrics.

pub mod add_raft_voter;
pub mod alter_replica_log_dirs;
pub mod api_versions;
pub(crate) mod balancing;
pub mod describe_cluster;
pub mod describe_log_dirs;
pub mod describe_quorum;
pub mod get_telemetry_subscriptions;
pub(crate) mod mirrors;
pub mod push_telemetry;
pub mod remove_raft_voter;
pub(crate) mod storage;
pub mod unregister_broker;
pub mod unregister_controller;
pub mod update_features;
