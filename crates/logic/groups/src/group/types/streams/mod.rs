//! The plain types of streams groups (KIP-1071): messages, tasks and topologies.

pub(in crate::group) mod messages;
pub(in crate::group) mod tasks;
pub(in crate::group) mod topology;
