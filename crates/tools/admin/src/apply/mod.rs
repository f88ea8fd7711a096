//! Makes a cluster match a file, for `gofka apply` and `gofka dev --seed`.
//!
//! `document/` parses YAML, TOML or JSON, and `file/` checks the result without a cluster.
//! `plan.rs` compares the file with a cluster and orders the changes. Each kind of entry has its
//! own module.
//!
//! **Invariant:** each change is safe to repeat, also by another process at the same time.

mod acls;
mod cluster;
mod context;
mod difference;
mod document;
mod export;
pub mod file;
mod line;
mod plan;
mod prune;
mod quotas;
mod schemas;
mod settings;
mod topics;
mod users;
mod warnings;

pub use context::Options;
pub use difference::{Action, Allowed, Difference, Obstacle};
pub use export::export;
pub use line::Line;
use line::at_line;
pub use plan::{Cluster, Plan};
