//! Restores one topic into the running cluster (ADR 40).
//!
//! `incarnations.rs` finds the topics that have had a name, and `plan.rs` chooses the backup and
//! creates the topic. Its leaders then fill it (`fill.rs`), and restore its groups (`groups.rs`).

mod differences;
mod error;
pub(super) mod fill;
mod groups;
mod incarnations;
mod plan;

pub(super) use self::incarnations::list;
pub(super) use self::plan::restore;
