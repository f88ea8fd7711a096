//! A broker's replicas (`partition`), and how they follow their leaders (`replication`).

pub mod partition;
pub mod replication;
