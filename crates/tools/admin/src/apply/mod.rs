//! Makes a cluster match a file, for `gofka apply` and `gofka dev --seed`.
//!
//! `document/` parses YAML, TOML or JSON, and `file/` checks the result without a cluster.
//! `plan.rs` compares the file with a cluster and orders the changes. Each kind of entry has its
//! own module.
//!
//! **Invariant:** each change is safe to repeat, also by another process at the same time.

mod acls;
mod difference;
mod document;
mod export;
pub mod file;
mod plan;
mod quotas;
mod record_loss;
mod schemas;
mod settings;
mod topics;
mod users;

pub use difference::{Action, Allowed, Difference, Obstacle};
pub use export::export;
pub use plan::{Cluster, Plan};

use crate::Error;

/// Names the line of the file that has caused `error`.
fn at_line(line: usize, error: impl Into<Error>) -> Error {
    error.into().after(format_args!("line {line}: "))
}
