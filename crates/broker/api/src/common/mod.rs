//! The code that handlers of several areas share.

pub(crate) mod audit_events;
pub(crate) mod duplicates;
pub mod group_census;
pub(crate) mod group_protocols;
pub(crate) mod group_wire;
pub(crate) mod mutations;
pub(crate) mod redirect;
pub(crate) mod topic_naming;
pub mod topics;
