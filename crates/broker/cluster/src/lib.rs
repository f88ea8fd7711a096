//! This broker as a member of its cluster: registration, calls to other nodes, certificates, and
//! the tasks that report to the controller.
//!
//! Started by `gofka-assembly`, and called by handlers.

pub mod auto_creation;
pub mod balancer;
pub mod catch_up;
pub mod disk_report;
mod drains;
pub mod internal;
mod leader_return;
pub mod lifecycle;
pub mod links;
pub mod log_comparison;
pub mod readiness;
mod slow_link;
pub mod trust_keeper;
