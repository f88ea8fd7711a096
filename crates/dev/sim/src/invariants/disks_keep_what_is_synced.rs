//! A reopened log is complete after a kill, and a prefix with all synced records after a power
//! loss.

use gofka_core::ids::Offset;

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;

pub(super) struct DisksKeepWhatIsSynced;

impl Invariant for DisksKeepWhatIsSynced {
    fn name(&self) -> &'static str {
        "a log is opened as it was left"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        let Fact::Opened { node, partition, batches, start } = fact else { return Ok(()) };
        let Some(log) = history.log(*node, *partition) else { return Ok(()) };
        if log.is_compacted {
            return Ok(());
        }
        if log.is_in_doubt && !log.was_synced {
            // A log removed before it was created may be back, since that was not synced either.
            return Ok(());
        }
        let is_tiered = history.is_tiered(*partition);
        let is_gone = |last: Offset| is_tiered && last < *start;
        let known = &log.batches[log.batches.partition_point(|batch| is_gone(batch.last))..];
        // Uploaded segments may be back if their removal was not synced.
        let known_from = log.batches.first().map_or(log.end, |first| first.first);
        let end = batches.last().map(|last| last.last.plus(1));
        let end = end.unwrap_or(if is_tiered { *start } else { Offset::ZERO });
        let batches = &batches[batches.partition_point(|it| is_tiered && it.last < known_from)..];
        let is_beginning = known.get(..batches.len()) == Some(batches);
        holds(is_beginning, || {
            let other = known.iter().zip(batches).find(|(known, found)| known != found);
            format!("node {node} finds other records in {partition}: {other:?}")
        })?;
        let least = if log.is_in_doubt { log.safe } else { log.end };
        holds(end >= least, || {
            format!("node {node} finds {partition} to {end}, and it was there to {least}")
        })
    }
}
