//! Tests of several nodes: replication, failover, growth, administration and upgrades.

mod addresses;
mod administration;
mod failover;
mod faults;
mod growth;
mod mixed_releases;
mod quiet_partitions;
mod replicas;
mod rollback;
mod rollback_matrix;
mod secret;
