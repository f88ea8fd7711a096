//! Seeded models of what operators and mirrors do, around the production decisions.
//!
//! `gofka-node-sim` simulates a cluster. These models have no network and no replication, so they
//! can try many more orders of commands.
//!
//! **Invariant:** the same seed gives the same run: no clock, thread or hash map decides the order.

mod migration;
mod mirror;
mod operators;
mod random;

pub use migration::{MigrationShortcut, run_migration};
pub use mirror::{MirrorShortcut, Mirrored, run_mirror};
pub use operators::{Operated, Shortcut, run_operators};

/// A directory for logs: in memory if possible, since they sync all the time.
fn disk() -> std::io::Result<tempfile::TempDir> {
    let prefix = "gofka-sim-";
    let memory = tempfile::Builder::new().prefix(prefix).tempdir_in("/dev/shm");
    memory.or_else(|_| tempfile::Builder::new().prefix(prefix).tempdir())
}
