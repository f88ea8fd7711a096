//! After a check of its targets, the balancer has no move to a full disk that it could revert.

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;

pub(super) struct MovesAvoidFullDisks;

impl Invariant for MovesAvoidFullDisks {
    fn name(&self) -> &'static str {
        "no move waits for a full disk"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        let Fact::TargetsChecked { full, metadata } = fact else { return Ok(()) };
        let state = metadata.image.balancer();
        for now in state.moving.iter().filter_map(|id| metadata.image.partition_by_id(*id)) {
            let waits = now.adding.contains(full) && !now.isr.contains(full);
            let can_go_back = now.original_replicas().all(|node| now.isr.contains(&node));
            holds(state.is_paused || !waits || !can_go_back, || {
                format!("{now:?} still waits for node {full}")
            })?;
        }
        Ok(())
    }
}
