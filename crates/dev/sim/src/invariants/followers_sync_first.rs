//! In `fsync` mode, a follower on a stream acknowledges only records that it has synced.
//!
//! No client would notice a violation as long as the leader's disk survives, so the invariants
//! about lost records do not find it.

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;

pub(super) struct FollowersSyncFirst;

impl Invariant for FollowersSyncFirst {
    fn name(&self) -> &'static str {
        "followers acknowledge only synced records"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        let Fact::FollowerAcknowledges { node, partition, offset, synced } = fact else {
            return Ok(());
        };
        holds(offset <= synced, || {
            format!("node {node} acknowledges {partition} to {offset}, but has synced to {synced}")
        })
    }
}
