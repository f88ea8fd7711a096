//! An acknowledged record is committed, and has the offset and timestamp that its producer got.

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;

pub(super) struct AcknowledgedAsStored;

impl Invariant for AcknowledgedAsStored {
    fn name(&self) -> &'static str {
        "what is acknowledged is committed, where it is said to be"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        let Fact::Acknowledged { partition, value, offset, timestamp: given } = fact else {
            return Ok(());
        };
        let committed = history.committed(*partition);
        let at = committed.partition_point(|batch| batch.last < *offset);
        let found = committed.get(at).and_then(|batch| {
            let index = usize::try_from(offset.0 - batch.first.0).ok()?;
            Some((batch.values.get(index)?, batch.timestamp))
        });
        holds(found == Some((value, *given)), || match found {
            Some((other, time)) => {
                format!("{other} of {time} is at {offset} of {partition}, not {value} of {given}")
            }
            None => format!("nothing is committed at {offset} of {partition}, where {value} is"),
        })
    }
}
