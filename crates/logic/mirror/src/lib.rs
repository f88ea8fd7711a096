//! The decisions of a mirror, which copies the topics of another cluster with their offsets.
//!
//! Nothing here does IO. The server's `mirror/` and the simulator carry out the decisions, and the
//! controller stores the [`Mirror`] and its topics. ADRs 34 and 39 explain the design.

pub mod acls;
pub mod advice;
pub mod api;
pub mod batches;
mod change;
pub mod copy;
pub mod cut_over;
mod definition;
pub mod groups;
pub mod keeper;
pub mod local_state;
mod patterns;
pub mod readiness;
mod report;
pub mod settings;
pub mod source_state;
#[cfg(test)]
mod tests;
mod topic;
pub mod verify;

pub use change::{Alteration, Change, Command, SourceTopic};
pub use definition::{Definition, Login, Mirror, MirrorState, Quota, Source, SourceTls};
pub use patterns::Patterns;
pub use topic::{CutOver, Failure, MirrorTopic, PendingCutOver, State};
