//! Compaction keeps the last value of each key, tombstones during their retention, and all records
//! from the last stable offset on.

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;

pub(super) struct CompactionKeeps;

impl Invariant for CompactionKeeps {
    fn name(&self) -> &'static str {
        "compaction keeps what counts"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        let Fact::Compacted { node, partition, kept, .. } = fact else { return Ok(()) };
        let (before, after) = (&kept.before, &kept.after);
        holds(before.untouched == after.untouched, || {
            format!("node {node} changes {partition} beyond {}", kept.up_to)
        })?;
        let lost = before.latest.iter().find(|(key, value)| after.latest.get(*key) != Some(value));
        holds(lost.is_none() && before.latest.len() == after.latest.len(), || {
            let found = lost.and_then(|(key, _)| after.latest.get(key));
            format!("node {node} had {lost:?} in {partition}, and has {found:?}")
        })
    }
}
