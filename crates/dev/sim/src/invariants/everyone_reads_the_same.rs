//! An offset has one record forever: a consumer reads what was committed there.

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;

pub(super) struct EveryoneReadsTheSame;

impl Invariant for EveryoneReadsTheSame {
    fn name(&self) -> &'static str {
        "everyone reads the same"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        let Fact::Read { client, partition, batches, .. } = fact else { return Ok(()) };
        let committed = history.committed(*partition);
        for batch in batches {
            let at = committed.partition_point(|committed| committed.first < batch.first);
            holds(committed.get(at) == Some(batch), || {
                let first = batch.first;
                format!("client {client} reads something else at {first} of {partition}")
            })?;
        }
        Ok(())
    }
}
