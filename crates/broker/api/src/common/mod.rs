//! The code that handlers of several areas share.

pub(crate) mod addresses;
pub(crate) mod allowed_topics;
pub(crate) mod audit_events;
pub(crate) mod authorization;
pub(crate) mod budget;
pub(crate) mod context;
pub(crate) mod duplicates;
pub mod group_census;
pub(crate) mod group_protocols;
pub(crate) mod group_wire;
pub(crate) mod leader_hint;
pub(crate) mod mutations;
pub(crate) mod older_clients;
pub(crate) mod operations;
pub(crate) mod order;
pub(crate) mod permission;
pub mod reply;
pub(crate) mod spec;
pub(crate) mod throttle;
pub(crate) mod topic_naming;
pub mod topics;
pub(crate) mod txn_wire;
