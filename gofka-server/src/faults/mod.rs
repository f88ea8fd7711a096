//! Carries out the decisions of `gofka-faults` on this node.
//!
//! A node with fault injection gives its client listeners another API table, whose handlers all
//! lead to `intercept.rs`. Other nodes never run this code, and no handler knows of it.

mod actions;
mod group_protocol;
mod inspected;
mod intercept;
mod leader_moves;
mod older_release;
mod per_partition;
mod per_request;
mod per_topic;
pub(crate) mod registry;
#[cfg(test)]
mod tests;

use std::sync::LazyLock;

pub(crate) use actions::respond;
use gofka_api::TABLE;
use gofka_requests::Entry;

static INTERCEPTED: LazyLock<Vec<Entry>> = LazyLock::new(|| {
    TABLE.iter().map(|entry| Entry { api: entry.api, handler: intercept::handle }).collect()
});

/// Replaces [`gofka_api::find`].
pub(crate) fn find(key: i16) -> Option<&'static Entry> {
    INTERCEPTED.binary_search_by_key(&key, |entry| entry.api.key()).ok().map(|at| &INTERCEPTED[at])
}
