//! The registry through its public API: requests go in, and records go through the coordinator's
//! runner into a log in memory.

mod compaction;
mod compatibility;
mod contexts;
mod deleting;
mod harness;
mod id_ranges;
mod log;
mod metadata;
mod modes;
mod other_registries;
mod permissions;
mod redpanda;
mod references;
mod routes;
mod scale;
mod settings;
mod subjects;
