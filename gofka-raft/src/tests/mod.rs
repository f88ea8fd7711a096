//! Several members in one process, on a network of the test's own.

mod dead_brokers;
mod drains;
mod full_disk;
pub(crate) mod golden;
mod messages;
pub(crate) mod net;
mod quorum;
mod rollback_messages;
mod slow_network;
mod stale_names;
