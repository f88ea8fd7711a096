//! The requests that add partitions before the previous transaction has all its markers.
//!
//! They wait here, and the shard decides them in the step that completes that transaction (ADR 42).

use std::collections::BTreeMap;
use std::time::Duration;

use super::command::Add;
use crate::coordinator::{ReplyTo, Timers};
use crate::ids::TransactionalId;
use crate::time::MonotonicMs;

/// The waiting requests of a shard, in their order of arrival.
#[derive(Debug, Default)]
pub(super) struct EarlyAdds {
    waiting: BTreeMap<TransactionalId, Vec<(ReplyTo, Add)>>,
    timers: Timers<TransactionalId>,
}

impl EarlyAdds {
    /// The requests for one ID share the deadline of the first.
    pub(super) fn push(&mut self, to: ReplyTo, add: Add, now: MonotonicMs, wait: Duration) {
        if !self.timers.is_set(&add.id) {
            self.timers.schedule(add.id.clone(), now, wait);
        }
        self.waiting.entry(add.id.clone()).or_default().push((to, add));
    }

    pub(super) fn take(&mut self, id: &TransactionalId) -> Vec<(ReplyTo, Add)> {
        self.timers.cancel(id);
        self.waiting.remove(id).unwrap_or_default()
    }

    pub(super) fn next_deadline(&self) -> Option<MonotonicMs> {
        self.timers.next()
    }

    pub(super) fn take_overdue(&mut self, now: MonotonicMs) -> Vec<(ReplyTo, Add)> {
        let mut overdue = Vec::new();
        while let Some(id) = self.timers.pop_due(now) {
            overdue.extend(self.take(&id));
        }
        overdue
    }
}
