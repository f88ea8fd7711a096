//! Tests of several nodes: replication, failover, growth, administration and upgrades.

mod addresses;
mod administration;
mod balancing;
mod emptied_founder;
mod failover;
mod faults;
mod followers;
mod growth;
mod idle_connections;
mod mixed_releases;
mod new_addresses;
mod outages;
mod queues;
mod quiet_partitions;
mod racks;
mod replicas;
mod rollback;
mod rollback_matrix;
mod schema_registry;
mod secret;
mod slow_links;
mod streams;
mod tiered_faults;
