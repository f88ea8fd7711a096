//! A partition's committed objects can be read and never overlap. Those of a tiered partition leave
//! no gap, never lose an offset, and have exactly the committed batches of their offsets.

use std::ops::Range;

use gofka_core::ids::Offset;

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::store_fact::StoreFact;

pub(super) struct ObjectsMatchTheLog;

impl Invariant for ObjectsMatchTheLog {
    fn name(&self) -> &'static str {
        "committed objects match the log"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        let Fact::Store(StoreFact::Committed { partition, objects }) = fact else { return Ok(()) };
        if let Some(error) = &objects.error {
            return Err(format!("an object of {partition} cannot be read: {error}"));
        }
        let mut next = objects.offsets.start;
        for Range { start, end } in &objects.ranges {
            // Compaction leaves gaps in a backup.
            let follows = if objects.is_tiered { *start == next } else { *start >= next };
            holds(follows, || format!("{partition} has the object {start}..{end} after {next}"))?;
            next = *end;
        }
        if !objects.is_tiered {
            return Ok(());
        }
        // The simulator applies no retention, so every record stays in the store.
        let before = history.uploaded_end(*partition);
        holds(objects.offsets == (Offset::ZERO..next) && next >= before, || {
            let offsets = &objects.offsets;
            format!(
                "{partition} was uploaded to {before}, and has {offsets:?} in objects to {next}"
            )
        })?;
        let committed = history.committed(*partition);
        for (Range { start, end }, batches) in &objects.added {
            let [from, to] = [start, end].map(|at| committed.partition_point(|it| it.first < *at));
            holds(committed[from..to] == batches[..], || {
                format!("the object {start}..{end} of {partition} differs from the committed log")
            })?;
        }
        Ok(())
    }
}
