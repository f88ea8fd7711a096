//! Within one term of its leader, no record of a share group is locked twice at a time.

use std::collections::BTreeMap;

use gofka_core::ids::Offset;
use gofka_core::time::MonotonicMs;

use super::{CheckResult, Invariant, holds};
use crate::fact::{Fact, Term};
use crate::history::History;

#[derive(Default)]
pub(super) struct OneLock {
    /// Until when, by the leader's clock.
    locks: BTreeMap<(Term, Offset), MonotonicMs>,
}

impl Invariant for OneLock {
    fn name(&self) -> &'static str {
        "one lock on each record"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        match fact {
            Fact::Locks { term, offsets, lasts } => {
                for offset in (offsets.start.0..offsets.end.0).map(Offset) {
                    let before = self.locks.insert((*term, offset), lasts.end);
                    holds(before.is_none_or(|until| until <= lasts.start), || {
                        format!("{offset} of {term} is still locked")
                    })?;
                }
            }
            Fact::Unlocks { term, offset, .. } => _ = self.locks.remove(&(*term, *offset)),
            _ => {}
        }
        Ok(())
    }
}
