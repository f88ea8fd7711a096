//! With idempotence no value is at two offsets.

use std::collections::BTreeMap;

use gofka_core::ids::Offset;

use super::{CheckResult, Invariant, holds};
use crate::fact::{Fact, Value};
use crate::history::History;

#[derive(Default)]
pub(super) struct NoValueTwice {
    seen: BTreeMap<Value, Offset>,
}

impl Invariant for NoValueTwice {
    fn name(&self) -> &'static str {
        "no value is there twice"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        let Fact::Committed { node, partition, to, .. } = fact else { return Ok(()) };
        for batch in history.newly_committed(*node, *partition, *to) {
            for (value, offset) in batch.values.iter().zip(batch.first.0..) {
                let other = self.seen.insert(*value, Offset(offset));
                holds(other.is_none(), || {
                    format!("{value} is at {offset} of {partition}, and at {other:?}")
                })?;
            }
        }
        Ok(())
    }
}
