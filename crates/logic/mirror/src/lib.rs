//! The decisions of a mirror, which copies the topics of another cluster with their offsets.
//!
//! Nothing here does IO. The server's `mirror/` and the simulator carry out the decisions, and the
//! controller stores the [`Mirror`] and its topics. ADR 34 explains the design.

pub mod api;
pub mod batches;
mod change;
pub mod copy;
pub mod cut_over;
mod definition;
mod patterns;
pub mod settings;
#[cfg(test)]
mod tests;
mod topic;
pub mod verify;

pub use change::{Alteration, Change, Command, SourceTopic};
pub use definition::{Definition, Login, Mirror, MirrorState, Quota, Source, SourceTls};
pub use patterns::Patterns;
pub use topic::{CutOver, Failure, MirrorTopic, State};
